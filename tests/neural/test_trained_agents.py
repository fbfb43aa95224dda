"""A network that a trial has trained plays as an agent, from its run folder or from a file."""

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
from bandits.io.store import weights
from bandits.neural.agents import TrainedAgent
from bandits.runs import start, verify
from bandits.scheduler.settings import Settings

HERE = Settings(backend="serial")
ROWS = np.random.default_rng(0).normal(size=(30, 2))
TABLE = environment("classification", data=(ROWS, np.arange(30) % 3), shape=(2,))


def favouring(arm: int) -> nn.Module:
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
        save_model(favouring((self.shift + batch.replications[0]) % 3), batch.folder() / "net.safetensors")
        (batch.folder() / "notes.txt").write_text("no weights")


@pytest.fixture(autouse=True)
def registered(tmp_path, monkeypatch, no_workers):
    monkeypatch.chdir(tmp_path)
    register_agent("trained_linear")(Linear)
    register_trial("favourite")(Favourite)


def train(*trials, replications=1, out="run"):
    start(NeuralExperiment(name="training", trials=trials, replications=replications), out, HERE)


def arms_played(reference) -> set[int]:
    return {now.action for now in step_through(TABLE, agent("trained_linear", weights=reference), horizon=3)}


def test_best_names_the_winner_of_a_search():
    study = NeuralExperiment(name="training", trials=[trial("favourite", shift=n) for n in range(3)], replications=1)
    tune(study, "loss", 12, out="run", settings=HERE)
    assert weights.read_weights("run/best") == Path("run/best/net.safetensors").read_bytes()
    assert weights.read_weights("run/best/1") == weights.read_weights("run/favourite(shift=1)/1")


def test_the_only_weights_of_a_run_need_no_further_name():
    train(trial("favourite", shift=2))
    assert arms_played("run") == arms_played(Path("run")) == arms_played("run/") == {2}


def test_of_several_weights_the_path_selects_one_or_is_asked_about():
    train(trial("favourite").named("plain"), trial("favourite", shift=1), replications=2)
    assert arms_played("run/plain/0") == {0}
    assert arms_played("run/plain/1/net.safetensors") == {1}
    assert arms_played("run/favourite(shift=1)/1") == {2}
    with pytest.raises(BadParameter, match=r"run holds 2 files of weights. Which one\? run/plain/0, run/plain/1$"):
        arms_played("run/plain")
    with pytest.raises(BadParameter, match=r"holds no weights of 'plain/7'. It has run/plain/0, "):
        arms_played("run/plain/7")


def test_other_weights_at_one_path_give_another_key_and_are_refused_for_the_old_one():
    save_model(favouring(0), "net.safetensors")
    before = agent("trained_linear", weights="net.safetensors")
    save_model(favouring(1), "net.safetensors")
    assert agent("trained_linear", weights="net.safetensors").identity != before.identity
    weights._read_unchanged.cache_clear()
    with pytest.raises(BadParameter, match=r"the weights at net.safetensors have changed"):
        simulate(TABLE, before, horizon=2)


def test_a_changed_path_gets_its_own_digest():
    for arm in (0, 1):
        save_model(favouring(arm), f"{arm}.safetensors")
    changed = agent("trained_linear", weights="0.safetensors").with_parameters(weights="1.safetensors")
    assert arms_played(changed.parameters["weights"]) == {1}


@pytest.mark.parametrize(
    ("tensors", "said"),
    [
        ({"weight": torch.zeros(3, 2)}, "the file has no weight 'bias'"),
        (favouring(0).state_dict() | {"scale": torch.ones(1)}, "the network has no weight 'scale'"),
        (nn.Linear(5, 3).state_dict(), r"'weight' has shape \(3, 5\) in the file, and \(3, 2\) in the network"),
        (favouring(0).state_dict() | {"bias": torch.full((3,), torch.nan)}, "'bias' is not finite"),
    ],
)
def test_weights_that_do_not_fit_the_network_are_refused(tensors, said):
    save_file(tensors, "net.safetensors")
    with pytest.raises(BadParameter, match=said):
        arms_played("net.safetensors")


@pytest.mark.parametrize(
    ("reference", "said"),
    [("nowhere", "there are no weights at nowhere"), ("net.pt", "no .safetensors"), ("cut.safetensors", "damaged")],
)
def test_what_is_no_file_of_weights_is_refused(reference, said):
    Path("net.pt").write_bytes(b"a pickle")
    Path("cut.safetensors").write_bytes(b"12345678")
    with pytest.raises(BadParameter, match=said):
        arms_played(reference)


def test_the_run_of_a_simulation_holds_no_weights():
    start(Experiment(name="plain", environments=[TABLE], agents=["uniform"], horizon=2, replications=2), "run", HERE)
    with pytest.raises(BadParameter, match="run holds no weights"):
        arms_played("run")


def test_tied_weights_are_loaded_from_their_one_copy():
    class Tied(TrainedAgent):
        def network(self):
            layer = nn.Linear(2, 2)
            return nn.Sequential(layer, layer, nn.Linear(2, 3))

    trained = Tied.network(None)
    save_model(trained, "net.safetensors")
    now = next(step_through(TABLE, agent(Tied, weights="net.safetensors"), horizon=1))
    assert torch.equal(now.agent.net[1].weight, trained[0].weight)


def test_a_network_for_other_arms_or_a_problem_without_contexts_is_refused():
    class TwoArms(TrainedAgent):
        def network(self):
            return nn.Linear(2, 2)

    save_model(nn.Linear(2, 2), "net.safetensors")
    with pytest.raises(PlayError, match="a score for each of 3 arms, got 2"):
        simulate(TABLE, agent(TwoArms, weights="net.safetensors"), horizon=2, replications=2)
    with pytest.raises(UnsupportedProblem, match="needs a context"):
        simulate(environment("bernoulli", means=[0.1, 0.2]), agent(TwoArms, weights="net.safetensors"), horizon=2)


def test_late_and_missing_rewards_change_nothing_for_a_frozen_network():
    save_model(favouring(1), "net.safetensors")
    tables = [TABLE, TABLE.late(delay="exponential:2", missing=0.3)]
    log = simulate(tables, agent("trained_linear", weights="net.safetensors"), horizon=10, replications=3)
    assert log.summary()["regret"].nunique() == 1


@pytest.mark.slow
def test_copies_of_the_network_can_go_on_learning():
    class FineTuned(Linear):
        def __init__(self, problem, streams, *, weights: str):
            super().__init__(problem, streams, weights=weights)
            self.nets = self.networks("copies", lambda: copy.deepcopy(self.net).requires_grad_())
            self.adam = self.optimiser(self.nets, lr=0.3)

        def choose(self, t, context):
            return self.nets(context).argmax(1)

        def learn(self, t, context, action, reward):
            self.adam.step(self.nets(context).gather(1, action[:, None])[:, 0])  # lowers the arm's score

    save_model(favouring(1), "net.safetensors")
    played = [now.action for now in step_through(TABLE, agent(FineTuned, weights="net.safetensors"), horizon=10)]
    assert played[0] == 1
    assert len(set(played)) > 1


def test_a_saved_policy_serves_the_network():
    save_model(favouring(2), "net.safetensors")
    Policy(agent("trained_linear", weights="net.safetensors"), TABLE).save("policy.npz")
    assert Policy.load("policy.npz").act([0.1, 0.2]).arm == 2


@pytest.mark.slow
def test_a_network_is_trained_and_played_on_a_cluster_that_shares_no_files(tmp_path, monkeypatch):
    pytest.importorskip("ray")
    driver, node = tmp_path / "driver", tmp_path / "node"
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

    pd.testing.assert_frame_equal(
        load("play").to_pandas(), simulate(arms, learned, horizon=5, replications=20).to_pandas()
    )
    assert all(finding.ok for finding in verify("play", sample=1))
