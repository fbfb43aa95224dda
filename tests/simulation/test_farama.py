"""Environments exported to Gymnasium and PettingZoo pass their checks, and have the numbers of a simulation."""

from __future__ import annotations

import sys

import numpy as np
import pytest
from environment_examples import build, every_example

from bandits import Streams, agent, environment, simulate, to_gymnasium, to_pettingzoo
from bandits.errors import UsageError
from bandits.protocol import method
from bandits.registry import lookup

pytest.importorskip("pettingzoo")

import gymnasium
from gymnasium.utils.env_checker import check_env
from pettingzoo.test import parallel_api_test, parallel_seed_test

COINS = environment("bernoulli", means=[0.25, 0.75])
CHANNELS = environment("channels", means=[0.9, 0.5, 0.2])


@every_example
@pytest.mark.filterwarnings("ignore:.*For Box action spaces, we recommend")  # a search space keeps its units
def test_every_environment_passes_the_checks_of_the_package(spec):
    env = build(spec, 2)

    if spec.name == "warm_start":
        with pytest.raises(UsageError, match="leave out warm_start"):
            to_gymnasium(spec, horizon=10)
    elif env.problem.arriving_learner is not None:
        with pytest.raises(UsageError, match="one at a time"):
            to_pettingzoo(spec, horizon=10)
    elif env.problem.n_learners is not None:
        parallel_api_test(to_pettingzoo(spec, horizon=10), num_cycles=20)
        parallel_seed_test(lambda: to_pettingzoo(spec, horizon=10))
    elif method(env, "refuse") and env.problem.context is not None:
        with pytest.raises(UsageError, match="rejects actions"):
            to_gymnasium(spec, horizon=10)
    else:
        check_env(to_gymnasium(spec, horizon=10))


@pytest.mark.parametrize("spec", [environment("gaussian", means=[0.5, 0.1]), environment("river_swim", episode=5)])
def test_episodes_are_the_replications_of_a_simulation(spec):
    log = simulate(spec, agent("uniform"), horizon=15, replications=3, seed=7).to_pandas(at=15)
    uniform = agent("uniform").build(build(spec).problem, Streams(7, 3))
    arms = [uniform.act(t).copy() for t in range(1, 16)]
    env = to_gymnasium(spec, horizon=15)

    for r in range(3):
        env.reset(seed=None if r else 7)
        _, rewards, terminated, truncated, infos = zip(*(env.step(arm[r]) for arm in arms), strict=True)
        assert np.cumsum(rewards)[-1] == log["reward"][r]
        assert np.cumsum([info["regret"] for info in infos])[-1] == log["regret"][r]
        assert (any(terminated), truncated) == (False, (False,) * 14 + (True,))


def test_learners_have_the_rewards_of_a_simulation():
    spec = environment("collaborative", n_learners=3, means=[[0.2, 0.7], [0.6, 0.1]], rewards="gaussian")
    log = simulate(spec, agent("ucb1"), horizon=1, replications=2, seed=7, extras="learners").to_pandas()
    env = to_pettingzoo(spec, horizon=1)
    env.reset(seed=7)

    _, rewards, terminated, _, infos = env.step(dict.fromkeys(env.agents, 0))

    assert list(rewards.values()) == log["reward"][:3].tolist()
    assert (all(terminated.values()), infos["learner_1"], env.agents) == (True, {"regret": 0.0}, [])


def test_mdp_exposes_states_and_terminates_after_the_episode():
    env = to_gymnasium(environment("deep_sea", size=3, shuffled=False))

    assert (env.observation_space, env.reset(seed=0)[0]) == (gymnasium.spaces.Discrete(9), 0)
    assert [env.step(1)[:4] for _ in range(3)] == [(4, 0, False, False), (8, 0, False, False), (8, 1, True, False)]


def test_truncated_step_returns_the_state_that_the_action_led_to():
    env = reset_environment(to_gymnasium(environment("deep_sea", size=3, shuffled=False), horizon=2))

    assert [env.step(1)[:4] for _ in range(2)] == [(4, 0, False, False), (8, 0, False, True)]


def test_seed_that_gymnasium_has_drawn_repeats_an_episode():
    env = to_gymnasium(environment("gaussian", means=[0, 1]), horizon=3)
    env.reset()
    first = env.step(0)[1]
    env.reset(seed=env.np_random_seed)

    assert env.step(0)[1] == first


def test_learner_observations_have_the_dtype_of_the_space():
    env = to_pettingzoo(CHANNELS, horizon=3)

    assert env.reset(seed=0)[0]["learner_0"].dtype == env.observation_space("learner_0").dtype


def test_slate_shows_an_arm_once_and_a_point_is_evaluated():
    env = to_gymnasium(environment("several_arms", means=[1.0, 1.0, 0.0], n_places=2), horizon=5)
    env.reset(seed=0)

    _, reward, _, _, info = env.step([1, 1])

    assert (reward, info["regret"], info["observed"].tolist()) == (1.0, 1.0, [True, False])

    env = to_gymnasium(environment("black_box", function="branin"), horizon=5)
    env.reset(seed=0)
    assert env.step([np.pi, 2.275])[1] == pytest.approx(-0.397887, abs=1e-6)  # its minimum


def test_next_available_arm_stands_in_for_an_absent_one():
    env = to_gymnasium(environment("failures", **lookup("environment", "failures").target.examples[0]), horizon=5)

    assert env.reset(seed=0)[1]["action_mask"].all()

    infos = [env.step(3)[4] for _ in range(2)]
    assert [info["played"] for info in infos] == [3, 4]
    assert np.flatnonzero(infos[1]["action_mask"] == 0).tolist() == [3, 4]


def test_export_runs_in_a_vector_environment_past_the_horizon():
    envs = gymnasium.vector.SyncVectorEnv([lambda: to_gymnasium(COINS, horizon=2)] * 2)
    envs.reset(seed=0)

    assert [envs.step(np.array([0, 1]))[3].all() for _ in range(5)] == [False, True, False, False, True]


def reset_environment(env):
    env.reset(seed=0)
    return env


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: to_gymnasium("bernoulli", horizon=5), "expected an environment"),
        (lambda: to_gymnasium(COINS), "horizon must be a number of rounds.*got None"),
        (lambda: to_gymnasium(COINS, horizon=0), "got 0"),
        (lambda: to_gymnasium(COINS.late(delay=3), horizon=5), "delays or loses rewards"),
        (lambda: to_gymnasium(CHANNELS, horizon=5), "2 learners: use to_pettingzoo"),
        (lambda: to_pettingzoo(COINS, horizon=5), "single learner: use to_gymnasium"),
        (lambda: to_gymnasium(COINS, horizon=5).step(0), r"call reset\(\)"),
        (lambda: to_pettingzoo(CHANNELS, horizon=5).step({}), r"call reset\(\)"),
        (lambda: reset_environment(to_gymnasium(COINS, horizon=5)).step(2), r"must lie in Discrete\(2\), got 2"),
        (lambda: reset_environment(to_gymnasium(COINS, horizon=5)).step(0.5), "got 0.5"),
        (
            lambda: reset_environment(to_pettingzoo(CHANNELS, horizon=5)).step({"learner_0": 0}),
            "learner_1 has no action",
        ),
    ],
)
def test_invalid_export_or_action_is_rejected(call, message):
    with pytest.raises(UsageError, match=message):
        call()


@pytest.mark.parametrize(("package", "export"), [("gymnasium", to_gymnasium), ("pettingzoo", to_pettingzoo)])
def test_missing_package_error_names_the_extra(monkeypatch, package, export):
    monkeypatch.setitem(sys.modules, package, None)

    with pytest.raises(UsageError, match=rf"needs {package}.*pip install.*\[gymnasium\]"):
        export(COINS, horizon=5)
