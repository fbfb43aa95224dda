"""The long loops of a mixer give the bits of the plain kernels."""

import pickle

import numpy as np
import pytest

from bandits import Streams, agent, environment
from bandits.agents.multi_agent.consensus_ucb import ConsensusUCB
from bandits.fast_paths import allow_fast_paths
from bandits.network import mixing
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob

COINS = environment("bernoulli", means=[0.3, 0.6, 0.55, 0.1, 0.5])
TEAM = environment("multi_agent", of=COINS, n_learners=21, network="erdos_renyi", edge_probability=0.8)
FAULTS = [{}, {"loss": 0.2}, {"active_links": 0.8}, {"message_delay": 2, "away": [[3, 2, 5]]}, {"budget": 60}]


@pytest.mark.parametrize("faults", FAULTS, ids=str)
@pytest.mark.parametrize("outlier", [1e9, np.inf])
def test_mixed_values_keep_their_bits_also_after_pickling(faults, outlier):
    def list_steps(is_fast):
        network = TEAM.with_parameters(**faults).build(Streams(3, 3)).network
        with allow_fast_paths(is_fast):
            mixer = network.mixer()

        values = np.random.default_rng(1).normal(size=(21, 2, 5, 3))
        values[3, 1, 2, 0] = outlier
        steps = [values]
        for t in range(1, 10):
            steps.append(mixer.mix(t, steps[-1]))
            mixer = pickle.loads(pickle.dumps(mixer))
        return steps

    with np.errstate(invalid="ignore"):
        np.testing.assert_array_equal(list_steps(is_fast=True), list_steps(is_fast=False))


class Shifted(ConsensusUCB):
    def act(self, t, context=None):
        return (super().act(t, context) + (t % 7 == 0)) % 5


@pytest.mark.parametrize("player", ["consensus_ucb", Shifted])
def test_job_decides_on_the_long_loops(player, monkeypatch):
    calls = []
    add_flows = mixing._add_flows
    monkeypatch.setattr(mixing, "_add_flows", lambda *arguments: calls.append(add_flows(*arguments)))
    cell = Cell(TEAM.with_parameters(loss=0.2), agent(player), 3, (10, 60), 3)

    plain = SimulationJob(cell, compiled=False).rows(0, 3)
    assert not calls
    assert SimulationJob(cell, compiled=True).rows(0, 3).equals(plain)
    assert calls
