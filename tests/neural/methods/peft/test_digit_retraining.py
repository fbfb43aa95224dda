"""Retraining on digit tasks: the batched program against plain torch, and what must hold of any batch."""

from __future__ import annotations

import pytest
import torch
from torch import nn

from bandits.neural.errors import NumericalError
from bandits.neural.methods.peft import digit_retraining as methods
from bandits.neural.methods.peft.digit_tasks import TaskSet, draw_conflicting_tasks, draw_pair_tasks, few_shot
from bandits.neural.noise import Noise


def noise(stream, samples=range(3)):
    return Noise(0, samples, dtype=torch.float64, salt=(stream,))


def net(samples=range(3)):
    return methods.digit_networks(noise("net", samples), width=8)


def short(suite, n=60):
    """The first n training samples, so that tests take no time."""
    train = suite.train
    return TaskSet(train.x[:, :, :n], train.labels[..., :n], train.weight[..., :n])


def test_adapters_add_a_low_rank_part_to_every_matrix_and_at_first_nothing():
    nets, tasks = net(), short(draw_conflicting_tasks(noise("tasks"), tasks=2))
    adapters = methods.Adapters(nets, noise("adapters"), tasks=2, rank=2)
    assert torch.equal(methods.accuracy(nets, tasks, adapters()), methods.accuracy(nets, tasks))
    up, down = (adapters.parameters()[i] for i in (0, 3))  # of the first layer
    up.data = noise("up").normal(*up.shape[1:])
    accuracy = methods.accuracy(nets, tasks, adapters())
    for b in range(3):
        for t in range(2):
            alone = nets[b]
            alone[0].weight.data += up[b, t] @ down[b, t]
            right = alone(tasks.x[b, 0]).argmax(-1) == tasks.labels[b, t]
            assert accuracy[b, t] == right.double().mean()


def test_a_network_is_fitted_to_the_mean_loss_of_each_task_without_its_padding():
    suite = draw_pair_tasks(noise("tasks", [0]))
    learnt = methods.standard_retraining(net([0]), suite.train, epochs=3)[0]
    alone = net([0])[0]
    optimiser = torch.optim.Adam(alone.parameters(), lr=1e-3)
    for _ in range(3):
        optimiser.zero_grad()
        for x, labels, weight in zip(suite.train.x[0], suite.train.labels[0], suite.train.weight[0], strict=True):
            nn.functional.cross_entropy(alone(x[weight == 1]), labels[weight == 1]).backward()
        optimiser.step()
    assert torch.allclose(learnt[0].weight, alone[0].weight, rtol=1e-6)


def test_conflicting_tasks_are_half_of_the_classes_on_the_same_images():
    suite = draw_conflicting_tasks(noise("tasks"), tasks=4, new_tasks=2)
    assert suite.train.x.shape == (3, 1, 1200, 64)
    assert suite.test.x.shape == (3, 1, 597, 64)
    assert [part.labels.shape[1] for part in (suite.train, suite.new, suite.test)] == [4, 2, 2]
    assert 0.4 < suite.train.labels.double().mean() < 0.6
    assert float(suite.train.x.max()) == 1.0
    assert not torch.equal(suite.train.labels[:, 0], suite.train.labels[:, 1])


def test_pairs_hold_the_two_digits_of_each_task():
    from sklearn.datasets import load_digits

    known = {
        tuple((image / 16).tolist()): int(digit) for image, digit in zip(*load_digits(return_X_y=True), strict=True)
    }
    suite = draw_pair_tasks(noise("tasks", [0]))
    for t, first in enumerate([0, 2, 4, 6]):
        real = suite.train.weight[0, t] == 1
        digits = [known[tuple(image.tolist())] for image in suite.train.x[0, t, real]]
        assert suite.train.labels[0, t, real].tolist() == [int(digit == first + 1) for digit in digits]
        assert set(digits) == {first, first + 1}
    count = suite.new.weight.sum() + suite.test.weight.sum()
    assert count == sum(digit in (8, 9) for digit in load_digits().target)


def test_fewer_shots_are_among_more():
    new = draw_conflicting_tasks(noise("tasks"), tasks=1).new
    few, more = few_shot(noise("few"), new, 5), few_shot(noise("few"), new, 9)
    assert torch.equal(few.x, more.x[:, :, :5])
    assert torch.equal(few.labels, more.labels[..., :5])
    assert not torch.equal(few.x[:, 0], few.x[:, 1])


def trained(samples, which, base=None):
    suite = draw_conflicting_tasks(noise("tasks", samples), tasks=3)
    base, tasks = base or net(samples), short(suite)
    made = {
        "lora_ml": lambda: methods.lora_ml(base, tasks, noise("adapters", samples), epochs=30),
        "standard": lambda: methods.standard_retraining(base, tasks, epochs=30),
        "last_layer": lambda: methods.last_layer_ml(base, tasks, noise("heads", samples), epochs=30),
        "reptile": lambda: methods.reptile(base, tasks, outer=3, inner=5),
        "random": lambda: base,
    }
    return suite, made[which]()


METHODS = ["lora_ml", "standard", "last_layer", "reptile"]


@pytest.mark.slow
@pytest.mark.parametrize("which", METHODS)
def test_a_replication_does_not_depend_on_its_batch(which):
    def play(samples):
        suite, nets = trained(samples, which)
        few = few_shot(noise("few", samples), suite.new, 20)
        path = methods.fine_tune(nets, few, suite.test, noise("tune", samples), steps=20)
        at = list(samples).index(1)
        return torch.cat([*(weight[at].flatten() for weight in nets.parameters()), path[20][at]])

    alone = play([1])
    for samples in ([0, 1, 2], [4, 1, 0, 2, 3, 5, 6, 7]):
        assert (play(samples) - alone).abs().max() < 1e-5


@pytest.mark.parametrize("which", METHODS)
def test_retraining_returns_a_new_base_and_leaves_the_first_one_alone(which):
    suite, base = trained(range(3), "random")
    before = base.copy().weights
    learnt = trained(range(3), which, base)[1].weights
    methods.fine_tune(base, suite.new, suite.test, noise("tune"), steps=1)
    assert all(torch.equal(before[name], weight) and weight.grad is None for name, weight in base.weights.items())
    assert {name: weight.shape for name, weight in learnt.items()} == {name: w.shape for name, w in before.items()}
    assert not torch.equal(learnt["0.weight"], before["0.weight"])


def test_reptile_moves_towards_the_mean_of_the_tasks_copies():
    suite = draw_conflicting_tasks(noise("tasks"), tasks=2)
    tasks, base = short(suite), net()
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
        far = (mean - start).abs() > 1e-5
        step = (moved.weights["0.weight"][b] - start)[far]
        assert torch.allclose(step, 1e-3 * (mean - start)[far].sign(), rtol=1e-2)


@pytest.mark.slow
def test_lora_ml_fits_contradicting_tasks_where_one_network_cannot():
    """Two tasks with opposite labels: one network cannot beat chance on both, log 2; with adapters both are learnt."""
    tasks = short(draw_conflicting_tasks(noise("tasks"), tasks=1))
    opposite = TaskSet(tasks.x, torch.cat([tasks.labels, 1 - tasks.labels], 1), tasks.weight.expand(-1, 2, -1))
    base = net()
    one = methods.standard_retraining(base, opposite, epochs=100, lr=1e-2)
    assert (one(tasks.x[:, 0]).diff(dim=-1).abs() < 0.5).all()  # it says neither
    ours = methods.lora_ml(base, opposite, noise("adapters"), epochs=100, lr=1e-2)
    path = methods.fine_tune(ours, opposite, opposite, noise("tune"), steps=60, lr=1e-2, record=[0, 30])
    assert list(path) == [0, 30, 60]
    assert (path[60] > 0.9).all()


def test_bad_input_is_refused_in_one_line_that_names_the_field():
    suite = draw_conflicting_tasks(noise("tasks"), tasks=2)
    tasks, base = short(suite), net()
    nan = TaskSet(tasks.x.clone(), tasks.labels, tasks.weight)
    nan.x[2, 0, 1, 5] = torch.inf
    cases = {
        "lr .*positive and finite, got 0": lambda: methods.standard_retraining(base, tasks, lr=0),
        "outer_lr must be": lambda: methods.reptile(base, tasks, outer_lr=-1.0),
        "inner_lr must be": lambda: methods.reptile(base, tasks, inner_lr=float("nan")),
        "rank .*1 and 2.*got 3": lambda: methods.lora_ml(base, tasks, noise("a"), rank=3),
        r"x\[2, 0, 1, 5\] = inf is not finite": lambda: methods.standard_retraining(base, nan),
        "n must be at most the 1200 samples": lambda: few_shot(noise("few"), suite.new, 1201),
        "n .*least 1, got 0": lambda: few_shot(noise("f"), suite.new, 0),
        "tasks .*least 1": lambda: draw_conflicting_tasks(noise("t"), tasks=0),
        "samples must be": lambda: methods.standard_retraining(base, TaskSet(tasks.x, tasks.labels, 0 * tasks.weight)),
        "the first axis is the batch": lambda: methods.standard_retraining(
            base, TaskSet(tasks.x[:2], tasks.labels, tasks.weight)
        ),
    }
    for message, call in cases.items():
        with pytest.raises(ValueError, match=message) as caught:
            call()
        assert "\n" not in str(caught.value)


def test_what_diverges_names_the_sample():
    tasks, base = short(draw_conflicting_tasks(noise("tasks"), tasks=1)), net()
    base.weights["4.weight"].data[1] = torch.inf
    with pytest.raises(NumericalError, match="diverged in sample 1"):
        methods.standard_retraining(base, tasks, epochs=1)
