"""`TrainedAgent`: a trained network plays as an agent, with weights from a run folder or a file."""

from __future__ import annotations

import copy
import os
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch
from ray_nodes import QUIET, Nodes
from safetensors.torch import save_file, save_model
from torch import nn

from bandits import (
    Experiment,
    NeuralExperiment,
    Policy,
    agent,
    environment,
    load,
    register_agent,
    register_trial,
    simulate,
    step_through,
    trial,
)
from bandits.applications.tuning.trials import tune
from bandits.errors import BadParameter, PlayError, UnsupportedProblem
from bandits.neural.agents import TrainedAgent
from bandits.runs import start, verify
from bandits.scheduler.settings import Settings
from bandits.store import weights

SERIAL = Settings(backend="serial")
ROWS = np.random.default_rng(0).normal(size=(30, 2))
TABLE = environment("classification", data=(ROWS, np.arange(30) % 3), shape=(2,))


def make_net_favouring(arm: int) -> nn.Module:
    net = nn.Linear(2, 3).requires_grad_(False)
    net.weight.zero_()
    net.bias.copy_(torch.eye(3)[arm])
    return net


class Linear(TrainedAgent):
    def network(self):
        return nn.Linear(self.n_features, self.n_arms)


class Favourite:
    """Saves a network that plays the arm ``shift`` + replication."""

    at_once = 1

    def __init__(self, *, shift: int = 0):
        self.shift = shift

    def run(self, batch):
        batch.log(1, "loss", abs(self.shift - 1.0))
        save_model(make_net_favouring((self.shift + batch.replications[0]) % 3), batch.folder() / "net.safetensors")
        (batch.folder() / "notes.txt").write_text("no weights")


@pytest.fixture(autouse=True)
def registered_classes(tmp_path, monkeypatch, no_workers):
    monkeypatch.chdir(tmp_path)
    register_agent("trained_linear")(Linear)
    register_trial("favourite")(Favourite)


def train(*trials, replications=1, out="run"):
    start(NeuralExperiment(name="training", trials=trials, replications=replications), out, SERIAL)


def collect_played_arms(reference) -> set[int]:
    return {step.action for step in step_through(TABLE, agent("trained_linear", weights=reference), horizon=3)}


@pytest.mark.slow
def test_path_best_resolves_to_search_winner():
    study = NeuralExperiment(name="training", trials=[trial("favourite", shift=n) for n in range(3)], replications=1)

    tune(study, "loss", 12, out="run", settings=SERIAL)

    assert weights.read_weights("run/best") == Path("run/best/net.safetensors").read_bytes()
    assert weights.read_weights("run/best/1") == weights.read_weights("run/favourite(shift=1)/1")


@pytest.mark.slow
def test_run_path_resolves_to_only_weights_file():
    train(trial("favourite", shift=2))

    assert collect_played_arms("run") == collect_played_arms(Path("run")) == collect_played_arms("run/") == {2}


def test_path_selects_among_several_weights_and_ambiguous_path_is_rejected():
    train(trial("favourite").named("plain"), trial("favourite", shift=1), replications=2)

    assert collect_played_arms("run/plain/0") == {0}
    assert collect_played_arms("run/plain/1/net.safetensors") == {1}
    assert collect_played_arms("run/favourite(shift=1)/1") == {2}

    with pytest.raises(BadParameter, match=r"run holds 2 files of weights. Which one\? run/plain/0, run/plain/1$"):
        collect_played_arms("run/plain")
    with pytest.raises(BadParameter, match=r"holds no weights of 'plain/7'. It has run/plain/0, "):
        collect_played_arms("run/plain/7")


def test_changed_weights_file_changes_key_and_invalidates_old_spec():
    save_model(make_net_favouring(0), "net.safetensors")
    before = agent("trained_linear", weights="net.safetensors")

    save_model(make_net_favouring(1), "net.safetensors")

    assert agent("trained_linear", weights="net.safetensors").identity != before.identity

    weights._read_unchanged.cache_clear()
    with pytest.raises(BadParameter, match=r"the weights at net.safetensors have changed"):
        simulate(TABLE, before, horizon=2)


def test_replacing_weights_parameter_recomputes_digest():
    for arm in (0, 1):
        save_model(make_net_favouring(arm), f"{arm}.safetensors")

    changed = agent("trained_linear", weights="0.safetensors").with_parameters(weights="1.safetensors")

    assert collect_played_arms(changed.parameters["weights"]) == {1}


@pytest.mark.parametrize(
    ("tensors", "message"),
    [
        ({"weight": torch.zeros(3, 2)}, "the file has no weight 'bias'"),
        (make_net_favouring(0).state_dict() | {"scale": torch.ones(1)}, "the network has no weight 'scale'"),
        (nn.Linear(5, 3).state_dict(), r"'weight' has shape \(3, 5\) in the file, and \(3, 2\) in the network"),
        (make_net_favouring(0).state_dict() | {"bias": torch.full((3,), torch.nan)}, "'bias' is not finite"),
    ],
)
def test_weights_that_do_not_fit_the_network_are_rejected(tensors, message):
    save_file(tensors, "net.safetensors")

    with pytest.raises(BadParameter, match=message):
        collect_played_arms("net.safetensors")


@pytest.mark.parametrize(
    ("reference", "message"),
    [("nowhere", "there are no weights at nowhere"), ("net.pt", "no .safetensors"), ("cut.safetensors", "damaged")],
)
def test_missing_pickled_or_corrupt_weights_file_is_rejected(reference, message):
    Path("net.pt").write_bytes(b"a pickle")
    Path("cut.safetensors").write_bytes(b"12345678")

    with pytest.raises(BadParameter, match=message):
        collect_played_arms(reference)


def test_simulation_run_is_rejected_as_weights():
    start(Experiment(name="plain", environments=[TABLE], agents=["uniform"], horizon=2, replications=2), "run", SERIAL)

    with pytest.raises(BadParameter, match="run holds no weights"):
        collect_played_arms("run")


def test_tied_weights_load_from_single_stored_copy():
    class Tied(TrainedAgent):
        def network(self):
            layer = nn.Linear(2, 2)
            return nn.Sequential(layer, layer, nn.Linear(2, 3))

    trained = Tied.network(None)
    save_model(trained, "net.safetensors")

    step = next(step_through(TABLE, agent(Tied, weights="net.safetensors"), horizon=1))

    assert torch.equal(step.agent.net[1].weight, trained[0].weight)


def test_wrong_arm_count_or_missing_context_is_rejected():
    class TwoArms(TrainedAgent):
        def network(self):
            return nn.Linear(2, 2)

    save_model(nn.Linear(2, 2), "net.safetensors")

    with pytest.raises(PlayError, match="a score for each of 3 arms, got 2"):
        simulate(TABLE, agent(TwoArms, weights="net.safetensors"), horizon=2, replications=2)
    with pytest.raises(UnsupportedProblem, match="needs a context"):
        simulate(environment("bernoulli", means=[0.1, 0.2]), agent(TwoArms, weights="net.safetensors"), horizon=2)


def test_delayed_and_missing_rewards_do_not_affect_frozen_network():
    save_model(make_net_favouring(1), "net.safetensors")
    tables = [TABLE, TABLE.late(delay="exponential:2", missing=0.3)]

    log = simulate(tables, agent("trained_linear", weights="net.safetensors"), horizon=10, replications=3)

    assert log.summary()["regret"].nunique() == 1


@pytest.mark.slow
def test_copies_of_trained_network_can_be_fine_tuned():
    class FineTuned(Linear):
        def __init__(self, problem, streams, *, weights: str):
            super().__init__(problem, streams, weights=weights)
            self.nets = self.networks("copies", lambda: copy.deepcopy(self.net).requires_grad_())
            self.adam = self.optimiser(self.nets, lr=0.3)

        def choose(self, t, context):
            return self.nets(context).argmax(1)

        def learn(self, t, context, action, reward):
            self.adam.step(self.nets(context).gather(1, action[:, None])[:, 0])  # lowers the arm's score

    save_model(make_net_favouring(1), "net.safetensors")

    played = [step.action for step in step_through(TABLE, agent(FineTuned, weights="net.safetensors"), horizon=10)]

    assert played[0] == 1
    assert len(set(played)) > 1


def test_saved_policy_serves_the_network():
    save_model(make_net_favouring(2), "net.safetensors")
    Policy(agent("trained_linear", weights="net.safetensors"), TABLE).save("policy.npz")

    assert Policy.load("policy.npz").act([0.1, 0.2]).arm == 2


@pytest.mark.slow
def test_network_is_trained_and_played_on_a_cluster_that_shares_no_files(tmp_path, monkeypatch):
    pytest.importorskip("ray")
    driver = tmp_path / "driver"
    node = tmp_path / "node"
    driver.mkdir()
    node.mkdir()
    kernels = os.environ.get("XDG_CACHE_HOME") or str(Path.home() / ".cache")  # or both would compile anew
    for name, value in (QUIET | {"RAY_AUTH_MODE": "disabled", "XDG_CACHE_HOME": kernels, "HOME": str(driver)}).items():
        monkeypatch.setenv(name, value)
    small = trial("sampling_rule", method="average", n_arms=3, budget=5, steps=2, instances=4, episodes=1)
    arms = environment("bernoulli", means=[0.2, 0.5, 0.8])

    with Nodes(head_cpus=0, HOME=str(node)) as nodes:
        nodes.add()
        settings = Settings(ray_address=nodes.address)
        training = NeuralExperiment(name="training", trials=[small], replications=1)
        assert start(training, driver / "training", settings).failures == []
        learned = agent("learned_sampling", weights="~/training")
        study = Experiment(name="play", environments=[arms], agents=[learned], horizon=5, replications=20)
        assert start(study, "play", settings).failures == []

    expected = simulate(arms, learned, horizon=5, replications=20).to_pandas()
    pd.testing.assert_frame_equal(load("play").to_pandas(), expected)
    assert all(finding.ok for finding in verify("play", sample=1))
