"""The gallery's NeuralUCB against autograd and torch's SGD, on the long vectors of the paper."""

import runpy
from copy import deepcopy
from pathlib import Path

import numpy as np
import pytest

from bandits import Context, Problem

torch = pytest.importorskip("torch")
pytest.importorskip("sklearn")

EXAMPLE = Path(__file__).parents[2] / "docs/examples/neural_ucb_recipe.py"
K = 3
D = 4
UNITS = 5
STEPS = 15
ROUNDS = 22


def copy_network(player):
    """Return the agent's present network as a torch module."""
    hidden = torch.nn.Linear(player.W.size // UNITS, UNITS)
    network = torch.nn.Sequential(hidden, torch.nn.ReLU(), torch.nn.Linear(UNITS, 1)).double()
    tables = (player.W.reshape(-1, UNITS).T, player.b, player.v[None], [player.c])
    for parameter, table in zip(network.parameters(), tables, strict=True):
        parameter.data = torch.tensor(np.array(table))
    return network


def flatten(tensors):
    return torch.cat([tensor.detach().flatten() for tensor in tensors])


def train(network, seen, order, decay):
    optimiser = torch.optim.SGD(network.parameters(), lr=0.01, weight_decay=decay)
    for row in np.resize(order, STEPS):  # the rewards are too noisy for the stopping rule
        x, reward = seen[row]
        optimiser.zero_grad()
        ((network(x) - reward) ** 2).backward()
        optimiser.step()


@pytest.mark.parametrize("per_arm", [False, True])
@pytest.mark.parametrize(
    ("recipe", "ridge", "nu", "decay", "every"), [("authors", 1e-5, 1e-5, 1e-5, 1), ("EE-Net", 0.1, 0.001, 0.0, 10)]
)
def test_recipe_matches_torch(monkeypatch, per_arm, recipe, ridge, nu, decay, every):
    monkeypatch.setattr("bandits.register_agent", lambda name, compiled: lambda cls: cls)
    example = runpy.run_path(str(EXAMPLE))
    problem = Problem(n_arms=K, context=Context(n_features=D, per_arm=per_arm))
    constants = example["CONSTANTS"][recipe] | {"units": UNITS, "steps": STEPS}
    player = example["ReleasedNeuralUCB"](problem, K, D, ROUNDS, np.random.default_rng(0), **constants)
    network = copy_network(player)
    shuffles = deepcopy(player.rng)
    diagonal = torch.full_like(flatten(network.parameters()), ridge)
    rng = np.random.default_rng(1)
    seen = []

    for t in range(ROUNDS):
        context = rng.normal(size=(D, K) if per_arm else D)
        inputs = torch.tensor(context.T if per_arm else np.kron(np.eye(K), context))
        gradients = torch.stack([flatten(torch.autograd.grad(network(x), network.parameters())) for x in inputs])
        scores = network(inputs)[:, 0] + (ridge * nu * gradients**2 / diagonal).sum(dim=1).sqrt()
        arm = player.select_arm(context)
        assert arm == scores.argmax()

        reward = 3.0 * (-1) ** t
        player.update(arm, reward, context)
        diagonal += gradients[arm] ** 2
        seen.append((inputs[arm], reward))
        if t % every == 0:
            train(network, seen, shuffles.permutation(len(seen)), decay)

    np.testing.assert_allclose(flatten(copy_network(player).parameters()), flatten(network.parameters()), atol=1e-4)
    entries = [player.Z_W.reshape(-1, UNITS).T.ravel(), player.Z_b, player.Z_v, [ridge + player.n]]
    np.testing.assert_allclose(np.concatenate(entries), diagonal, rtol=1e-3)
