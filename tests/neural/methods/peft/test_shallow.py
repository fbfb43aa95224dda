"""LoRA-ML on shallow networks."""

from __future__ import annotations

import pytest
import torch

from bandits.neural.methods.peft.shallow import ShallowNet, draw_shallow, fine_tune, init_net, observe, retrain
from bandits.neural.noise import Noise

TRAINING_TASKS = slice(0, 3)
NEW_TASK = slice(3, None)


def make_noise(stream, samples=range(3)):
    return Noise(0, samples, dtype=torch.float64, salt=(stream,))


def test_noiseless_outputs_match_the_network_formula():
    truth = draw_shallow(make_noise("tasks"), d=4, k=2)

    data = observe(make_noise("data"), truth, TRAINING_TASKS, samples=5, noise_std=0.0)

    for b in range(3):
        for t in range(3):
            W = truth.hidden.A[b] + truth.hidden.U[b, t] @ truth.hidden.U[b, t].T
            expected = torch.stack([truth.c[b] @ torch.sigmoid(W @ x) for x in data.x[b, t]])
            assert torch.allclose(data.y[b, t], expected)


def test_observation_noise_has_the_requested_sd():
    truth = draw_shallow(make_noise("tasks"), d=4)

    noisy = observe(make_noise("data"), truth, TRAINING_TASKS, samples=2000, noise_std=0.3)

    assert (noisy.y - truth(noisy.x, TRAINING_TASKS)).std().item() == pytest.approx(0.3, rel=0.02)


def retrain_and_fine_tune(samples, *, k=1, epochs=200):
    truth = draw_shallow(make_noise("tasks", samples), d=4)
    data = observe(make_noise("data", samples), truth, TRAINING_TASKS, samples=80)
    new = observe(make_noise("new", samples), truth, NEW_TASK, samples=40)
    net = retrain(
        init_net(make_noise("start", samples), 4), data, make_noise("adapters", samples), k=k, epochs=epochs, lr=1e-2
    )
    low_rank, path = fine_tune(net, new, make_noise("tune", samples), rank=1, steps=100, lr=1e-2, record=[0, 50, 100])
    return data, net, low_rank, path


@pytest.mark.slow
@pytest.mark.parametrize("k", [1, None])
def test_replication_does_not_depend_on_the_batch(k):
    def train_replication_1(samples):
        _, net, low_rank, _ = retrain_and_fine_tune(samples, k=k, epochs=50)
        lane = list(samples).index(1)
        return torch.cat([net.A[lane].flatten(), net.c[lane], low_rank[lane].flatten()])

    alone = train_replication_1([1])

    for samples in ([0, 1, 2], [4, 1, 0, 2, 3, 5, 6, 7]):
        assert (train_replication_1(samples) - alone).abs().max() < 1e-5


def test_retraining_matches_the_reference_loop():
    truth = draw_shallow(make_noise("tasks"), d=4)
    data = observe(make_noise("data"), truth, TRAINING_TASKS, samples=9)
    start = init_net(make_noise("start"), 4)

    retrained = retrain(start, data, make_noise("adapters"), k=1, epochs=30, lr=0.02, init=0.5)

    U0 = 0.5 * make_noise("adapters").normal(3, 4, 1)
    for b in range(3):
        A, c, U = (p.clone().requires_grad_() for p in (start.A[b], start.c[b], U0[b]))
        optimiser = torch.optim.AdamW([A, c, U], lr=0.02)
        for _ in range(30):
            optimiser.zero_grad()
            fits = [torch.sigmoid(data.x[b, t] @ (A + U[t] @ U[t].T).T) @ c for t in range(3)]
            sum(((fit - data.y[b, t]) ** 2).mean() for t, fit in enumerate(fits)).backward()
            optimiser.step()
        assert torch.allclose(retrained.A[b], A, atol=1e-9)
        assert torch.allclose(retrained.c[b], c, atol=1e-9)


@pytest.mark.slow
def test_per_task_adapters_fit_better_than_one_shared_network():
    """The loss that retraining ends with, measured by fitting the old tasks anew from either base."""
    errors = {}

    for k in (1, None):
        data, net, _, _ = retrain_and_fine_tune(range(3), k=k)
        low_rank, _ = fine_tune(net, data, make_noise("again"), rank=1, steps=300, lr=1e-2)
        errors[k] = (net(data.x, low_rank) - data.y).square().mean((1, 2))
        assert (errors[k] < (net(data.x) - data.y).square().mean((1, 2))).all()

    assert errors[1].mean() < errors[None].mean()


def test_fine_tuning_records_the_requested_steps():
    _, _, low_rank, path = retrain_and_fine_tune([0])

    assert list(path) == [0, 50, 100]
    assert torch.equal(path[100], low_rank)
    assert torch.linalg.matrix_rank(low_rank[0, 0]) == 1


def test_fine_tuning_leaves_the_base_unchanged():
    truth = draw_shallow(make_noise("tasks"), d=4)
    data = observe(make_noise("new"), truth, NEW_TASK, samples=40)
    net = init_net(make_noise("start"), 4)
    initial_A = net.A.clone()
    initial_c = net.c.clone()

    fine_tune(net, data, make_noise("tune"), rank=1, steps=5, lr=1e-2)

    assert torch.equal(net.A, initial_A)
    assert torch.equal(net.c, initial_c)


def test_bad_input_is_refused_in_one_line_that_names_the_field():
    truth = draw_shallow(make_noise("tasks"), d=4)
    data = observe(make_noise("data"), truth, TRAINING_TASKS, samples=5)
    net = init_net(make_noise("start"), 4)
    nan = type(data)(data.x, data.y.clone())
    nan.y[0, 2, 1] = torch.nan
    cases = {
        "k must lie between 1 and 4": lambda: retrain(net, data, make_noise("a"), k=5),
        "lr must be": lambda: retrain(net, data, make_noise("a"), k=1, lr=0),
        "init must be": lambda: fine_tune(net, data, make_noise("a"), rank=1, init=0),
        "rank must lie": lambda: fine_tune(net, data, make_noise("a"), rank=0),
        "steps must be": lambda: fine_tune(net, data, make_noise("a"), rank=1, steps=0),
        r"y\[0, 2, 1\] = nan": lambda: retrain(net, nan, make_noise("a"), k=1),
        "samples must be": lambda: observe(make_noise("d"), truth, TRAINING_TASKS, samples=0),
        "noise_std must be": lambda: observe(make_noise("d"), truth, TRAINING_TASKS, samples=5, noise_std=-1),
        "tasks must be": lambda: observe(make_noise("d"), truth, slice(0, 0), samples=5),
    }

    for message, call in cases.items():
        with pytest.raises(ValueError, match=message) as caught:
            call()
        assert "\n" not in str(caught.value)

    assert isinstance(net, ShallowNet)
