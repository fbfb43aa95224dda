"""External optimisers as agents: seeding, batches, delayed values and errors."""

from __future__ import annotations

import inspect
import random
import threading
import tracemalloc
from dataclasses import replace
from functools import partial

import numpy as np
import pytest
from agent_rules import SIZE, build, cell_of, play

from bandits import agent, environment, external_optimiser, register_function, simulate
from bandits.agents.optimisers.cma_es import CMA
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.registry import entries
from bandits.simulation.job import SimulationJob
from bandits.simulation.plain.optimiser import OptimiserAgent
from bandits.simulation.specs import Spec

OPTIMISERS = [entry for entry in entries("agent") if issubclass(entry.target, OptimiserAgent)]
PACKAGES = {"cma": "cma", "nsga2": "optuna", "tpe": "optuna", "pypop7": "pypop7"}
BRANIN = environment("black_box", sd=0.1)


@pytest.fixture(params=OPTIMISERS, ids=lambda entry: entry.name)
def entry(request):
    pytest.importorskip(PACKAGES.get(request.param.name, "scipy"))
    return request.param


@pytest.mark.slow
def test_log_is_independent_of_the_batch_and_global_generators_are_unchanged(entry):
    cell = replace(cell_of(BRANIN, agent(entry.name), replications=4), checkpoints=(1, 5, 12))
    before = np.random.get_state()[1].tobytes(), random.getstate()

    whole = SimulationJob(cell, 4).run(0, 4)

    assert (np.random.get_state()[1].tobytes(), random.getstate()) == before
    assert SimulationJob(cell, 2).run(0, 4).equals(whole)
    assert len(set(whole["lowest"].to_pylist()[::3])) == 4, "replications are copies"


def test_parameters_are_documented_keywords(entry):
    for parameter in list(inspect.signature(entry.target).parameters.values())[2:]:
        assert parameter.kind is parameter.KEYWORD_ONLY
        assert f"{parameter.name}:" in inspect.getdoc(entry.target)


@pytest.mark.slow
def test_optimiser_minimises_a_quadratic(entry):
    """0.3 % of the box lie below 0.1, so 80 random points reach it in one case of five."""
    register_function("bowl", x=(-5, 5), y=(-5, 5))(lambda x, y: (x - 1) ** 2 + (y + 2) ** 2)
    log = simulate(environment("bowl"), agent(entry.name), horizon=80, replications=4, checkpoints=[80])

    assert log.to_pandas().lowest.median() < 0.1


class Recorder:
    """Goes one step to the right each time, and keeps what it is told."""

    def __init__(self, box, seed):
        self.asked = 0
        self.values = []

    def ask(self):
        self.asked += 1
        return [self.asked, 0.0]

    def tell(self, point, value):
        self.values.append((point.tolist(), value))


def test_delayed_value_is_told_with_the_matching_point():
    recorders = []

    external_optimiser("recorder", lambda box, seed: recorders.append(Recorder(box, seed)) or recorders[-1])
    cell = replace(cell_of(environment("black_box", delay=3), agent("recorder")), checkpoints=(8,))
    env, player = build(cell)
    play(env, player, range(1, 9))
    recorder = recorders[-SIZE]

    assert recorder.asked == 8
    assert [point for point, _ in recorder.values] == [[float(t), 0.0] for t in range(1, 6)]

    x = np.arange(1.0, 6.0)  # Branin's function where the second coordinate is 0
    expected = (-5.1 / (4 * np.pi**2) * x**2 + 5 / np.pi * x - 6) ** 2 + 10 * (1 - 1 / (8 * np.pi)) * np.cos(x) + 10
    np.testing.assert_allclose([value for _, value in recorder.values], expected)


def test_callback_optimiser_repeats_the_result_and_leaves_no_thread():
    seen = []

    def search(function):
        seen.extend(function([x, 2.275]) for x in (0.0, np.pi))
        return [np.pi, 2.275]

    external_optimiser("two_points", lambda box, seed: search)
    before = threading.active_count()
    log = simulate(environment("black_box"), agent("two_points"), horizon=9, replications=2, checkpoints=[1, 2, 9])

    regret = log.to_pandas().groupby("t").regret.mean()

    assert regret[1] > 1
    assert regret[9] == pytest.approx(regret[1], abs=1e-9)

    for thread in [each for each in threading.enumerate() if each.name.startswith("optimiser")]:
        thread.join(timeout=120)
    assert threading.active_count() <= before


def test_sequential_optimiser_rejects_a_request_while_a_value_is_pending():
    """Otherwise the agent and the optimiser's thread would deadlock."""
    _, player = build(cell_of(environment("black_box"), agent("nelder_mead")))
    player.act(1)

    with pytest.raises(RuntimeError, match="needs the value of each point"):
        player.act(2)


def test_optimiser_errors_are_reported():
    def fails(function):
        function([0.0, 0.0])
        raise ValueError("no valley here")

    external_optimiser("fails", lambda box, seed: fails)

    with pytest.raises(Exception, match="no valley here"):
        simulate(environment("black_box"), agent("fails"), horizon=5)

    external_optimiser("wrong", lambda box, seed: type("Wrong", (Recorder,), {"ask": lambda self: [1.0]})(box, seed))
    with pytest.raises(Exception, match="expected 2 finite numbers"):
        simulate(environment("black_box"), agent("wrong"), horizon=5)
    with pytest.raises(BadParameter, match=r"give lambda box, seed: Recorder\(...\)"):
        external_optimiser("object", Recorder(None, 0))


def test_unsupported_pair_is_rejected_with_the_reason(monkeypatch):
    monkeypatch.setitem(__import__("sys").modules, "cma", None)

    for env, player, message in (
        (BRANIN, "ucb1", "needs discrete arms, but the environment has a continuous search space"),
        (BRANIN, "cma", r"needs cma, which is not installed: pip install .*optimisers"),
        (BRANIN.late(delay=2), "nelder_mead", "needs the value of each point"),
        (environment("bernoulli", means=[0.1, 0.2]), "random_search", "needs a continuous search space"),
    ):
        with pytest.raises(UnsupportedProblem, match=message):
            simulate(env, agent(player), horizon=5)


def collect_points(search, box, n):
    """Return the points queried on a linear function, rescaled to the unit box."""
    shares = []
    for _ in range(n):
        point = search.ask()
        shares.append((point - box[:, 0]) / (box[:, 1] - box[:, 0]))
        search.tell(point, float(shares[-1].sum()))
    return np.array(shares)


def test_cma_does_not_depend_on_the_units_of_the_box():
    pytest.importorskip("cma")
    unit, other = (np.tile(side, (4, 1)) for side in ([0.0, 1.0], [-5.0, 10.0]))
    expected = collect_points(CMA.make(unit, 0, 0.3), unit, 200)

    np.testing.assert_allclose(collect_points(CMA.make(other, 0, 0.3), other, 200), expected, atol=1e-12)
    assert abs(collect_points(CMA.make(other, 0, 0.3, exact=False), other, 200) - expected).max() > 0.01


def test_cma_of_release_0_2_keeps_the_old_parameters_and_key():
    stored = Spec.from_json("agent", {"name": "cma", "parameters": {}, "defaults": {"width": 0.3}})

    assert (stored.parameters["exact"], stored.identity) == (False, ["cma", {"width": 0.3}])
    assert agent("cma").declared != stored.declared


@pytest.mark.parametrize("width", [0.3, 0.9])
def test_cma_searches_one_coordinate(width):
    pytest.importorskip("cma")
    box = np.array([[2.0, 5.0]])

    assert all(collect_points(CMA.make(box, seed, width), box, 100).min() < 1e-3 for seed in range(4))


def test_swarm_declares_a_budget_that_fits_into_memory():
    assert agent("pypop7").declared == {"method": "es.maes.MAES", "width": 0.3}, "as in version 0.2.0"

    swarm = agent("pypop7", method="pso.spso.SPSO")
    assert swarm.declared["evaluations"] == 10**6

    pytest.importorskip("pypop7")
    simulate(BRANIN, swarm, horizon=2, replications=2)  # imports and compiles
    tracemalloc.start()
    simulate(BRANIN, swarm, horizon=30, replications=2)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 30e6


def test_tpe_ignores_optuna_defaults_and_keeps_the_verbosity(monkeypatch):
    optuna = pytest.importorskip("optuna")

    def simulate_regret(**parameters):
        cell = replace(cell_of(BRANIN, agent("tpe", **parameters), replications=1), checkpoints=(14,))
        return SimulationJob(cell, 1).run(0, 1)["regret"].to_pylist()

    verbosity = optuna.logging.get_verbosity()
    own = simulate_regret()

    assert optuna.logging.get_verbosity() == verbosity != optuna.logging.ERROR
    others = {"multivariate": False, "constant_liar": False, "n_startup_trials": 3, "n_ei_candidates": 2}
    monkeypatch.setattr(optuna.samplers, "TPESampler", partial(optuna.samplers.TPESampler, **others))
    assert simulate_regret() == own != simulate_regret(multivariate=False)
