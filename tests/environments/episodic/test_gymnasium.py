"""Gymnasium's environments as episodic MDPs, against the real package."""

from __future__ import annotations

import subprocess
import sys

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate, to_gymnasium
from bandits.errors import PlayError, UsageError

gymnasium = pytest.importorskip("gymnasium")
spaces = gymnasium.spaces


def simulate_means(spec, player, horizon, replications=4):
    log = simulate(spec, agent(player), horizon=horizon, replications=replications, checkpoints=[horizon])
    return log.to_pandas().mean(numeric_only=True)


@pytest.fixture
def register(monkeypatch):
    def as_mine(make, **more):
        spec = gymnasium.envs.registration.EnvSpec("Mine-v0", make, max_episode_steps=3, **more)
        monkeypatch.setitem(gymnasium.registry, spec.id, spec)
        return spec.id

    return as_mine


def test_cart_pole_matches_gymnasium_and_flags_termination():
    adapter = environment("gymnasium", id="CartPole-v1", episode=20).build(Streams(4, 2))
    reference = gymnasium.make("CartPole-v1")

    for first in (1, 21):
        observation, _ = reference.reset(seed=int(Streams(4, 2).context.integers(first, 2**40)[1]))
        has_fallen = False
        for t in range(first, first + 20):
            assert adapter.observe(t)[:, 1].tolist() == ([0, 0, 0, 0, 1] if has_fallen else [*observation, 0])
            assert adapter.step(t, np.array([t % 2, 1])).reward[1] == (not has_fallen)
            if not has_fallen:
                observation, _, has_fallen, _, _ = reference.step(1)
        assert has_fallen


@pytest.mark.parametrize("player", ["psrl", "q_learning"])
def test_tabular_agents_decline_vectors_of_observations(player):
    with pytest.raises(UsageError, match="needs finitely many states, got vectors of observations: use dqn"):
        simulate_means(environment("gymnasium", id="CartPole-v1"), player, 5)


def test_vectors_of_observations_are_exported_as_vectors():
    env = to_gymnasium(environment("gymnasium", id="CartPole-v1"))

    observation, _ = env.reset(seed=0)
    assert observation.shape == (5,)
    assert observation in env.observation_space


def test_frozen_lake_matches_gymnasium_and_ends_in_an_absorbing_state():
    adapter = environment("gymnasium", episode=30).build(Streams(4, 2))
    reference = gymnasium.make("FrozenLake-v1")

    for first in (1, 31):
        state, _ = reference.reset(seed=int(Streams(4, 2).context.integers(first, 2**40)[1]))
        for t in range(first, first + 30):
            assert adapter.observe(t)[:, 1].tolist() == np.eye(17)[state].tolist()
            reward = 0
            if state != 16:  # the absorbing state follows the lake's 16 squares
                state, reward, ended, _, _ = reference.step(t % 3)
                state = 16 if ended else state
            assert adapter.step(t, np.full(2, t % 3)).reward[1] == reward
        assert state == 16


@pytest.mark.slow
def test_reward_plus_regret_of_frozen_lake_is_the_optimum_that_gymnasium_states():
    """Its registration says "optimum = 0.74". The sum of an episode has a standard deviation below 0.5."""
    lake = environment("gymnasium", id="FrozenLake-v1")

    oracle = simulate_means(lake, "oracle", 4000, 10)
    uniform = simulate_means(lake, "uniform", 4000, 10)

    assert oracle["regret"] == 0
    assert oracle["reward"] / 40 == pytest.approx(0.74, abs=0.08)
    assert (uniform["reward"] + uniform["regret"]) / 40 == pytest.approx(0.74, abs=0.08)
    assert uniform["reward"] / 40 < 0.05


def test_regret_on_the_cliff_is_the_shortfall_from_the_path_of_13_steps():
    cliff = environment("gymnasium", id="CliffWalking-v1", episode=20)

    assert simulate_means(cliff, "oracle", 40)["reward"] == -26

    uniform = simulate_means(cliff, "uniform", 40)
    assert uniform["regret"] == -26 - uniform["reward"] > 100


@pytest.mark.parametrize("rewards", [[1, 0, 0], [10, -10, 0]])
def test_ucbvi_learns_frozen_lake_at_any_reward_scale(rewards):
    options = {"desc": ["SF", "HG"], "is_slippery": False, "reward_schedule": rewards}
    lake = environment("gymnasium", options=options, episode=2)

    early, late = (simulate_means(lake, "ucbvi_practical", horizon)["regret"] for horizon in (200, 400))

    assert late - early < 0.05 * 100 * rewards[0]


def test_blackjack_has_no_table_and_so_no_regret():
    blackjack = environment("gymnasium", id="Blackjack-v1", episode=5, reward_range=[-1, 1])

    assert blackjack.build(Streams(0, 2)).problem.context.n_features == 32 * 11 * 2 + 1

    last = simulate_means(blackjack, "uniform", 500)
    assert "regret" not in last
    assert -60 < last["reward"] < -20  # random play loses about 0.4 a hand


class Shifted(gymnasium.Env):
    """Spaces that do not start at 0. The reward is the action."""

    observation_space = spaces.MultiDiscrete([2, 3], start=[1, -1])
    action_space = spaces.Discrete(2, start=5)

    def reset(self, *, seed=None, options=None):
        return np.array([2, 0]), {}

    def step(self, action):
        return np.array([1, 1]), action, False, False, {}


def test_spaces_are_numbered_from_0(register):
    env = environment("gymnasium", id=register(Shifted), reward_range=[5, 6]).build(Streams(0, 2))

    assert (env.problem.episode, env.problem.reward_range) == (3, (0, 6))
    assert env.observe(1).argmax(axis=0).tolist() == [4, 4]
    assert env.step(1, np.array([0, 1])).reward.tolist() == [5, 6]
    assert env.observe(2).argmax(axis=0).tolist() == [2, 2]


def test_wrong_transition_table_is_never_used_for_regret(register):
    class Teleporting(type(gymnasium.make("FrozenLake-v1").unwrapped)):
        def step(self, action):
            return 10, 0, False, False, {}

    spec = environment("gymnasium", id=register(Teleporting))

    with pytest.raises(PlayError, match=r"does not list.*use_table=False"):
        simulate_means(spec, "uniform", 6)
    assert "regret" not in simulate_means(spec.with_parameters(use_table=False), "uniform", 6)

    register(lambda: gymnasium.wrappers.TransformReward(gymnasium.make("FrozenLake-v1"), lambda reward: -reward))
    assert "regret" not in simulate_means(spec.with_parameters(reward_range=[-1, 0]), "uniform", 6)


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"id": "FrozenLak-v1"}, "Did you mean.*FrozenLake"),
        ({"id": "os:Lake-v1"}, "must not name a module"),
        ({"id": "Pendulum-v1"}, "needs a Discrete action space, got Box"),
        ({"id": "CliffWalking-v1"}, "no time limit.*episode="),
        ({"id": "Blackjack-v1", "episode": 5}, r"pass reward_range=\[low, high\]"),
        ({"id": "Blackjack-v1", "episode": 5, "reward_range": [0, 1]}, "reward -1 lies outside"),
        ({"reward_range": [1, 0]}, "reward_range must be two finite numbers"),
        ({"episode": 0}, "episode"),
        ({"options": {"slippery": False}}, "unexpected keyword argument 'slippery'"),
        ({"options": {"max_episode_steps": 5}}, "the parameter episode"),
        ({"options": {"map_name": None}}, "another transition table each time"),
    ],
)
def test_unsupported_environment_is_rejected_in_one_line(parameters, message):
    with pytest.raises((UsageError, PlayError), match=message) as caught:
        simulate_means(environment("gymnasium", **parameters), "uniform", 50)
    assert "\n" not in str(caught.value)
    assert len(str(caught.value)) < 400


def test_missing_gymnasium_error_names_the_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "gymnasium", None)

    with pytest.raises(UsageError, match=r"needs gymnasium.*pip install.*\[gymnasium\]"):
        simulate_means(environment("gymnasium"), "uniform", 5)


@pytest.mark.slow
def test_public_names_and_registry_do_not_import_gymnasium():
    code = """
import sys
from bandits import external_environment, to_gymnasium, to_pettingzoo
from bandits.registry import entries
assert "gymnasium" in [entry.name for entry in entries("environment")]
assert not {"gymnasium", "pettingzoo"} & set(sys.modules)
"""
    subprocess.run([sys.executable, "-c", code], check=True)


def make_slot_machine(generator):
    """A slot machine that draws from ``generator(seed)``."""

    class Machine(gymnasium.Env):
        observation_space = spaces.Discrete(1)
        action_space = spaces.Discrete(2)

        def reset(self, *, seed=None, options=None):
            self.generator = generator(seed)
            return 0, {}

        def step(self, action):
            return 0, self.generator.random(), False, False, {}

    return Machine


@pytest.mark.parametrize("generator", [lambda seed: np.random, np.random.RandomState], ids=["global", "32 bits"])
def test_legacy_generators_give_the_same_rewards_in_any_batch(register, generator):
    spec = environment("gymnasium", id=register(make_slot_machine(generator)), reward_range=[0, 1])

    logs = [simulate(spec, agent("uniform"), horizon=7, replications=n).to_pandas(at=7) for n in (3, 5)]

    assert logs[0]["reward"].tolist() == logs[1]["reward"].tolist()[:3]
    assert logs[1]["reward"].nunique() == 5


def test_unseeded_generator_is_warned_of(register):
    spec = environment(
        "gymnasium", id=register(make_slot_machine(lambda seed: np.random.default_rng())), reward_range=[0, 1]
    )
    with pytest.warns(UserWarning, match="plays differently with the same seed"):
        simulate_means(spec, "uniform", 3)
