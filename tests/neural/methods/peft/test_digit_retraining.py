"""Retraining on digit tasks: batched methods against plain torch loops, batch independence and input checks."""

from __future__ import annotations

import pytest
import torch
from torch import nn

from bandits.neural.errors import NumericalError
from bandits.neural.methods.peft import digit_retraining as methods
from bandits.neural.methods.peft.digit_tasks import TaskSet, draw_conflicting_tasks, draw_pair_tasks, few_shot
from bandits.neural.noise import Noise


def make_noise(stream, samples=range(3)):
    return Noise(0, samples, dtype=torch.float64, salt=(stream,))


def make_networks(samples=range(3)):
    return methods.digit_networks(make_noise("net", samples), width=8)


def truncate_training_set(suite, n=60):
    """The first n training samples, so that tests take no time."""
    train = suite.train
    return TaskSet(train.x[:, :, :n], train.labels[..., :n], train.weight[..., :n])


def test_adapters_start_at_zero_and_add_a_low_rank_update():
    nets = make_networks()
    tasks = truncate_training_set(draw_conflicting_tasks(make_noise("tasks"), tasks=2))
    adapters = methods.Adapters(nets, make_noise("adapters"), tasks=2, rank=2)
    assert torch.equal(methods.accuracy(nets, tasks, adapters()), methods.accuracy(nets, tasks))

    up, down = (adapters.parameters()[i] for i in (0, 3))  # of the first layer
    up.data = make_noise("up").normal(*up.shape[1:])
    accuracy = methods.accuracy(nets, tasks, adapters())

    for b in range(3):
        for t in range(2):
            merged = nets[b]
            merged[0].weight.data += up[b, t] @ down[b, t]
            correct = merged(tasks.x[b, 0]).argmax(-1) == tasks.labels[b, t]
            assert accuracy[b, t] == correct.double().mean()


def test_standard_retraining_minimises_mean_task_losses_without_padding():
    suite = draw_pair_tasks(make_noise("tasks", [0]))

    learnt = methods.standard_retraining(make_networks([0]), suite.train, epochs=3)[0]

    reference = make_networks([0])[0]
    optimiser = torch.optim.Adam(reference.parameters(), lr=1e-3)
    for _ in range(3):
        optimiser.zero_grad()
        for x, labels, weight in zip(suite.train.x[0], suite.train.labels[0], suite.train.weight[0], strict=True):
            nn.functional.cross_entropy(reference(x[weight == 1]), labels[weight == 1]).backward()
        optimiser.step()

    assert torch.allclose(learnt[0].weight, reference[0].weight, rtol=1e-6)


def test_conflicting_tasks_are_half_of_the_classes_on_the_same_images():
    suite = draw_conflicting_tasks(make_noise("tasks"), tasks=4, new_tasks=2)

    assert suite.train.x.shape == (3, 1, 1200, 64)
    assert suite.test.x.shape == (3, 1, 597, 64)
    assert [part.labels.shape[1] for part in (suite.train, suite.new, suite.test)] == [4, 2, 2]
    assert 0.4 < suite.train.labels.double().mean() < 0.6
    assert float(suite.train.x.max()) == 1.0
    assert not torch.equal(suite.train.labels[:, 0], suite.train.labels[:, 1])


def test_pair_tasks_hold_two_digits_each():
    from sklearn.datasets import load_digits

    digit_of_image = {
        tuple((image / 16).tolist()): int(digit) for image, digit in zip(*load_digits(return_X_y=True), strict=True)
    }
    suite = draw_pair_tasks(make_noise("tasks", [0]))

    for t, first in enumerate([0, 2, 4, 6]):
        not_padding = suite.train.weight[0, t] == 1
        digits = [digit_of_image[tuple(image.tolist())] for image in suite.train.x[0, t, not_padding]]
        assert suite.train.labels[0, t, not_padding].tolist() == [int(digit == first + 1) for digit in digits]
        assert set(digits) == {first, first + 1}

    count = suite.new.weight.sum() + suite.test.weight.sum()
    assert count == sum(digit in (8, 9) for digit in load_digits().target)


def test_smaller_few_shot_set_is_a_prefix_of_a_larger_set():
    new = draw_conflicting_tasks(make_noise("tasks"), tasks=1).new

    few = few_shot(make_noise("few"), new, 5)
    more = few_shot(make_noise("few"), new, 9)

    assert torch.equal(few.x, more.x[:, :, :5])
    assert torch.equal(few.labels, more.labels[..., :5])
    assert not torch.equal(few.x[:, 0], few.x[:, 1])


def run_retraining(samples, method, base=None):
    suite = draw_conflicting_tasks(make_noise("tasks", samples), tasks=3)
    base = base or make_networks(samples)
    tasks = truncate_training_set(suite)
    retrainers = {
        "lora_ml": lambda: methods.lora_ml(base, tasks, make_noise("adapters", samples), epochs=30),
        "standard": lambda: methods.standard_retraining(base, tasks, epochs=30),
        "last_layer": lambda: methods.last_layer_ml(base, tasks, make_noise("heads", samples), epochs=30),
        "reptile": lambda: methods.reptile(base, tasks, outer=3, inner=5),
        "random": lambda: base,
    }
    return suite, retrainers[method]()


METHODS = ["lora_ml", "standard", "last_layer", "reptile"]


@pytest.mark.slow
@pytest.mark.parametrize("method", METHODS)
def test_replication_does_not_depend_on_the_batch(method):
    def train_replication_1(samples):
        suite, nets = run_retraining(samples, method)
        few = few_shot(make_noise("few", samples), suite.new, 20)
        accuracy_at_step = methods.fine_tune(nets, few, suite.test, make_noise("tune", samples), steps=20)
        lane = list(samples).index(1)
        return torch.cat([*(weight[lane].flatten() for weight in nets.parameters()), accuracy_at_step[20][lane]])

    alone = train_replication_1([1])

    for samples in ([0, 1, 2], [4, 1, 0, 2, 3, 5, 6, 7]):
        assert (train_replication_1(samples) - alone).abs().max() < 1e-5


@pytest.mark.parametrize("method", METHODS)
def test_retraining_returns_a_new_base_and_keeps_the_original(method):
    suite, base = run_retraining(range(3), "random")
    before = base.copy().weights

    learnt = run_retraining(range(3), method, base)[1].weights
    methods.fine_tune(base, suite.new, suite.test, make_noise("tune"), steps=1)

    assert all(torch.equal(before[name], weight) and weight.grad is None for name, weight in base.weights.items())
    assert {name: weight.shape for name, weight in learnt.items()} == {name: w.shape for name, w in before.items()}
    assert not torch.equal(learnt["0.weight"], before["0.weight"])


def test_reptile_moves_towards_the_mean_of_the_tasks_copies():
    suite = draw_conflicting_tasks(make_noise("tasks"), tasks=2)
    tasks = truncate_training_set(suite)
    base = make_networks()

    moved = methods.reptile(base, tasks, outer=1, inner=4, inner_lr=0.1, outer_lr=1e-3)

    for b in range(3):
        mean = torch.zeros(8, 64).double()
        for labels in tasks.labels[b]:
            copy = base[b]
            optimiser = torch.optim.SGD(copy.parameters(), lr=0.1)
            for _ in range(4):
                optimiser.zero_grad()
                nn.functional.cross_entropy(copy(tasks.x[b, 0]), labels).backward()
                optimiser.step()
            mean += copy[0].weight.detach() / 2

        # the first step of Adam has length lr along the sign of the gradient
        start = base.weights["0.weight"][b]
        has_gradient = (mean - start).abs() > 1e-5
        step = (moved.weights["0.weight"][b] - start)[has_gradient]
        assert torch.allclose(step, 1e-3 * (mean - start)[has_gradient].sign(), rtol=1e-2)


@pytest.mark.slow
def test_lora_ml_fits_contradicting_tasks_where_one_network_cannot():
    """Two tasks with opposite labels: one network cannot beat chance on both, log 2; with adapters both are learnt."""
    tasks = truncate_training_set(draw_conflicting_tasks(make_noise("tasks"), tasks=1))
    opposite = TaskSet(tasks.x, torch.cat([tasks.labels, 1 - tasks.labels], 1), tasks.weight.expand(-1, 2, -1))
    base = make_networks()

    standard = methods.standard_retraining(base, opposite, epochs=100, lr=1e-2)
    assert (standard(tasks.x[:, 0]).diff(dim=-1).abs() < 0.5).all()  # the two logits are nearly equal

    meta_learnt = methods.lora_ml(base, opposite, make_noise("adapters"), epochs=100, lr=1e-2)
    accuracy_at_step = methods.fine_tune(
        meta_learnt, opposite, opposite, make_noise("tune"), steps=60, lr=1e-2, record=[0, 30]
    )
    assert list(accuracy_at_step) == [0, 30, 60]
    assert (accuracy_at_step[60] > 0.9).all()


def test_bad_input_is_refused_in_one_line_that_names_the_field():
    suite = draw_conflicting_tasks(make_noise("tasks"), tasks=2)
    tasks = truncate_training_set(suite)
    base = make_networks()
    non_finite = TaskSet(tasks.x.clone(), tasks.labels, tasks.weight)
    non_finite.x[2, 0, 1, 5] = torch.inf
    cases = {
        "lr .*positive and finite, got 0": lambda: methods.standard_retraining(base, tasks, lr=0),
        "outer_lr must be": lambda: methods.reptile(base, tasks, outer_lr=-1.0),
        "inner_lr must be": lambda: methods.reptile(base, tasks, inner_lr=float("nan")),
        "rank .*1 and 2.*got 3": lambda: methods.lora_ml(base, tasks, make_noise("a"), rank=3),
        r"x\[2, 0, 1, 5\] = inf is not finite": lambda: methods.standard_retraining(base, non_finite),
        "n must be at most the 1200 samples": lambda: few_shot(make_noise("few"), suite.new, 1201),
        "n .*least 1, got 0": lambda: few_shot(make_noise("f"), suite.new, 0),
        "tasks .*least 1": lambda: draw_conflicting_tasks(make_noise("t"), tasks=0),
        "samples must be": lambda: methods.standard_retraining(base, TaskSet(tasks.x, tasks.labels, 0 * tasks.weight)),
        "the first axis is the batch": lambda: methods.standard_retraining(
            base, TaskSet(tasks.x[:2], tasks.labels, tasks.weight)
        ),
    }

    for message, call in cases.items():
        with pytest.raises(ValueError, match=message) as caught:
            call()
        assert "\n" not in str(caught.value)


def test_divergence_error_names_the_sample():
    tasks = truncate_training_set(draw_conflicting_tasks(make_noise("tasks"), tasks=1))
    base = make_networks()
    base.weights["4.weight"].data[1] = torch.inf

    with pytest.raises(NumericalError, match="diverged in sample 1"):
        methods.standard_retraining(base, tasks, epochs=1)
