"""Independent copies, `gossip` and `centralised`, against lone agents that are given the same rewards."""

from __future__ import annotations

import json
import math
from dataclasses import replace

import numpy as np
import pytest

from bandits import (
    Context,
    Experiment,
    Feedback,
    Problem,
    Streams,
    agent,
    environment,
    register_agent,
    register_environment,
    simulate,
)
from bandits.cli.agent_names import choose_agents, read_agents
from bandits.cli.experiments import parse_assignment
from bandits.errors import BadParameter, PlayError, UnknownName, UnsupportedProblem
from bandits.problem import GrowingArms
from bandits.simulation.cell import Cell
from bandits.simulation.specs import Spec

TEAM = environment("collaborative", n_learners=5, n_bandits=2, n_arms=8)  # learners 0, 2, 4 and 1, 3
COINS = Problem(n_arms=8, reward_range=(0.0, 1.0))
SIZE = 3
HORIZON = 80


def play_team(spec: Spec, env_spec: Spec = TEAM):
    """Actions and rewards, (T, N, B), and the messages of each round."""
    cell = Cell(env_spec, spec, 4, (HORIZON,), SIZE)
    env = cell.build_environment(Streams(4, SIZE))
    player = cell.build_agent(env, Streams(4, SIZE))
    actions = []
    rewards = []
    messages = {}
    if (network := env.problem.network) is not None:
        arrivals = network.arrivals
        network.arrivals = lambda t: messages.setdefault(t, arrivals(t))

    for t in range(1, HORIZON + 1):
        actions.append(player.act(t).copy())
        feedback = env.step(t, actions[-1])
        rewards.append(feedback.reward.copy())
        player.update(t, actions[-1], feedback)
    return np.array(actions), np.array(rewards), messages


def play_alone(spec: Spec, problem: Problem, rewards: np.ndarray) -> np.ndarray:
    """Actions of a lone agent that gets these rewards, (T, B)."""
    player = spec.build(problem, Streams(0, SIZE))
    actions = []
    for t, reward in enumerate(rewards, start=1):
        actions.append(player.act(t).copy())
        player.update(t, actions[-1], Feedback(reward.copy(), reward * math.nan))
    return np.array(actions)


def compute_key(spec: Spec) -> str:
    return Cell(TEAM, spec, 0, (10,), 2).key


# --- actions


@pytest.mark.parametrize("env_spec", [TEAM, environment("channels", n_players=5, n_arms=8, prior="uniform:0,1")])
def test_independent_copy_matches_a_lone_agent(env_spec):
    actions, rewards, _ = play_team(agent("moss"), env_spec)

    for i in range(5):
        assert (actions[:, i] == play_alone(agent("moss"), replace(COINS, horizon=HORIZON), rewards[:, i])).all()


@pytest.mark.parametrize("spec", [agent("uniform"), agent("centralised", learner="uniform")])
def test_copies_have_independent_random_numbers(spec):
    actions = play_team(spec)[0].reshape(HORIZON, -1)

    same = (actions[:, :, None] == actions[:, None, :]).mean(axis=0)
    assert same[~np.eye(5 * SIZE, dtype=bool)].max() < 0.35  # 1/8 by chance, with a standard deviation of 0.04


@pytest.mark.parametrize(("parameters", "groups"), [({}, [[0, 2, 4], [1, 3]]), ({"pooled": True}, [[0, 1, 2, 3, 4]])])
def test_centralised_copy_matches_one_agent_with_all_rewards_of_the_group(parameters, groups):
    actions, rewards, _ = play_team(agent("centralised", learner="moss", **parameters))

    for learners in groups:
        problem = replace(COINS, horizon=len(learners) * HORIZON)
        expected = play_alone(agent("moss"), problem, rewards[:, learners].reshape(-1, SIZE))
        assert (actions[:, learners].reshape(-1, SIZE) == expected).all()


@pytest.mark.parametrize("learner", ["imed", "ucb1", "kl_ucb", "bayes_ucb"])
def test_gossip_learner_plays_only_sticky_and_recommended_arms(learner):
    """The lone agent takes the other arms for ordinary sleeping arms, and computes every index."""
    spec = agent("gossip", learner=learner, first_phase=4, growth=1.5, sticky_size=3)

    actions, rewards, messages = play_team(spec, TEAM.with_parameters(delay=2))

    # phases end in round 4, and then after 1.5 times as many rounds, rounded up
    assert [t - 2 for t in messages if messages[t]] == [4, 6, 9, 14, 21, 32, 48, 72]
    for i in range(5):
        active = np.zeros((HORIZON + 1, 8, SIZE), dtype=bool)
        active[:, (3 * (i // 2) + np.arange(3)) % 8] = True
        for t, b in np.ndindex(HORIZON + 1, SIZE):
            for message in messages.get(t, ()):
                favourite = np.bincount(actions[: t - 2, message.sender[i, b], b]).argmax()
                active[t + 1 :, favourite, b] = True
        problem = replace(COINS, absent=lambda t, active=active: ~active[t])
        assert (actions[:, i] == play_alone(agent(learner), problem, rewards[:, i])).all()


def test_gossip_asks_from_round_60_at_intervals_of_3_percent():
    _, _, messages = play_team(agent("gossip"))

    assert [t for t in messages if messages[t]] == [60, 62, 64, 66, 68, 71, 74, 77, 80]


def build_gossip(size, **parameters):
    """Return the agent, and whether each arm is sticky, (K, N, B)."""
    player = agent("gossip", **parameters).build(TEAM.build(Streams(4, size)).problem, Streams(4, size))
    return player, np.array([player.keeps(np.full(5, arm)) for arm in range(8)])


@pytest.mark.parametrize(
    ("sticky", "blocks"),
    [
        ("oracle", [[0, 1, 2], [0, 1, 2, 3], [3, 4, 5], [4, 5, 6, 7], [0, 6, 7]]),
        ("global", [[0, 1], [2, 3], [4, 5], [6, 7], [0, 1]]),
    ],
)
def test_gossip_sticky_sets_are_consecutive_blocks(sticky, blocks):
    _, is_sticky = build_gossip(SIZE, sticky=sticky)

    assert [np.flatnonzero(arms).tolist() for arms in is_sticky[:, :, 0].T] == blocks


def test_gossip_random_sticky_sets_are_independent_with_sizes_from_gamma():
    sizes = np.array([4, 5, 4, 5, 4])  # ceil(8 / N_m * log(2 / 0.6)), for teams of 3 and 2

    player, is_sticky = build_gossip(1000, sticky="random", gamma=0.6)

    assert (is_sticky.sum(axis=0) == sizes[:, None]).all()
    assert (is_sticky[:, 0] & is_sticky[:, 1]).mean(axis=1) == pytest.approx(4 / 8 * 5 / 8, abs=0.05)
    assert (player.holds(np.arange(5)) == is_sticky[range(5), range(5)]).all()
    assert player.sticky_share == pytest.approx(sizes / 8)
    assert player.remarks == []


def test_gossip_warns_of_random_sticky_sets_only_if_their_risk_exceeds_gamma():
    miss_probability = (1 - 4 / 8) ** 3 + (1 - 4 / 8) ** 2  # for teams of 3 and 2

    (remark,) = build_gossip(SIZE, sticky="random", sticky_size=4, gamma=0.37)[0].remarks

    assert f"up to {miss_probability}, which exceeds gamma=0.37" in remark
    assert build_gossip(SIZE, sticky="random", sticky_size=4, gamma=0.38)[0].remarks == []
    assert build_gossip(SIZE, sticky="random")[0].remarks == []


def test_thompson_sampling_on_growing_arms_draws_from_the_right_posteriors():
    """Beta(2, 1) beats a uniform variable with probability 2/3, and two of them with 1/2."""
    n = 20_000
    arms = GrowingArms(np.repeat([[True], [False], [True], [False]], n, axis=1))
    player = agent("thompson_beta").build(replace(COINS, n_arms=4, absent=arms), Streams(1, n))
    player.update(1, np.full(n, 1), Feedback(np.ones(n), np.zeros(n)))

    assert np.bincount(player.act(2), minlength=4) / n == pytest.approx([0, 2 / 3, 0, 1 / 3], rel=0.04)

    arms.add(np.repeat([[True], [False], [False], [False]], n, axis=1))
    assert np.bincount(player.act(3), minlength=4) / n == pytest.approx([1 / 4, 1 / 2, 0, 1 / 4], rel=0.04)


@pytest.mark.slow
def test_gossip_lies_between_independent_and_centralised_learners():
    team = environment("collaborative", n_learners=12, n_bandits=2, n_arms=30)
    agents = [agent("centralised"), agent("gossip"), agent("imed")]

    summary = simulate(team, agents, horizon=2_000, replications=8).summary().set_index("agent")

    assert summary.high["centralised"] < summary.low["gossip"] < summary.high["gossip"] < summary.low["imed"]


@pytest.mark.parametrize("rewards", ["bernoulli", "gaussian"])
def test_isolated_ucb_plays_as_independent_copies_of_ucb_alpha(rewards):
    """Two implementations that share no loop. The scale is the range of rewards, or twice their standard deviation."""
    team = TEAM.with_parameters(rewards=rewards, sd=0.5) if rewards == "gaussian" else TEAM

    isolated, _, _ = play_team(agent("isolated_ucb"), team)
    copies, _, _ = play_team(agent("ucb_alpha", alpha=4, scale=1), team)

    assert (isolated == copies).all()


def test_oracle_takes_the_best_channels_without_collisions():
    log = simulate(environment("channels", means=[0.2, 0.9, 0.5]), agent("oracle"), horizon=9, replications=2)

    assert log.to_pandas()[["regret", "collisions"]].to_numpy() == pytest.approx(0.0)


def test_copies_see_each_replications_context_and_sleeping_arms():
    @register_environment("market")
    class Market:
        def __init__(self, streams):
            self.random = streams.context
            self.problem = Problem(
                n_arms=3,
                n_learners=2,
                context=Context(n_features=1, per_arm=True),
                absent=lambda t: self.observe(t)[0] == self.observe(t)[0].max(axis=0),
            )

        def observe(self, t):
            return self.random.uniforms(t, 3)[None]

        def step(self, t, action):
            second = np.argsort(self.observe(t)[0], axis=0)[1]
            return Feedback(np.zeros(action.shape), (action != second).astype(float))

        def bound(self):
            """None is known."""

    @register_agent("largest_feature")
    class LargestFeature:
        leaves_out_arms = True

        def __init__(self, problem, streams):
            self.absent = problem.absent

        def act(self, t, context):
            return np.where(self.absent(t), -1.0, context[0]).argmax(axis=0)

        def update(self, t, action, feedback):
            pass

    assert not simulate(environment("market"), agent("largest_feature"), horizon=9).to_pandas().regret.any()


# --- the learner as a parameter


def test_learner_has_one_key_as_name_text_or_spec():
    ways = ["ucb1", "ucb1(c=2)", agent("ucb1"), agent("ucb1", c=2.0).named("UCB")]

    assert len({compute_key(agent("gossip", learner=way)) for way in ways}) == 1
    assert compute_key(agent("gossip")) == compute_key(agent("gossip", learner="imed"))
    assert compute_key(agent("gossip")) != compute_key(agent("gossip", learner="ucb1"))
    assert compute_key(agent("gossip", learner="ucb1(c=1)")) != compute_key(agent("gossip", learner="ucb1"))


def test_label_can_be_typed_on_the_command_line():
    spec = agent("gossip", learner=agent("ucb1", c=0.5, tie="random"), growth=2)

    assert spec.label == "gossip(learner=ucb1(c=0.5, tie=random), growth=2)"
    assert parse_assignment("gossip.learner=[imed,ucb1(c=1,tie=random)]")[1] == ["imed", "ucb1(c=1,tie=random)"]
    assert read_agents([f"{spec.label},imed"]) == [spec, agent("imed")]

    study = Experiment(
        name="s", environments=[TEAM], agents=[agent("gossip"), spec, agent("ucb1")], horizon=9, replications=2
    )
    for typed, chosen in (("gossip(learner=ucb1)", spec), ("gossip(learner=imed)", agent("gossip"))):
        assert list(choose_agents(study, [typed]).agents) == [chosen]


def test_key_has_the_learner_version_and_stored_defaults():
    def register(default: float, version: int = 1):
        @register_agent("mine", version=version)
        class Mine:
            def __init__(self, problem, streams, *, c: float = default): ...

    register(1.0)
    spec = agent("centralised", learner="mine")
    first = compute_key(spec)
    stored = json.dumps(spec.as_json())

    assert not spec.built_in

    register(2.0)
    assert compute_key(agent("centralised", learner="mine")) != first
    again = Spec.from_json("agent", json.loads(stored))
    assert (compute_key(again), again.parameters["learner"].parameters) == (first, {"c": 1.0})

    register(1.0, version=2)
    assert compute_key(Spec.from_json("agent", json.loads(stored))) != first


def test_default_learner_of_a_stored_run_keeps_the_stored_parameters():
    stored = agent("gossip").as_json()

    assert compute_key(Spec.from_json("agent", stored)) == compute_key(agent("gossip"))
    stored["defaults"]["learner"] = "imed(tie='random')"
    assert compute_key(Spec.from_json("agent", stored)) == compute_key(
        agent("gossip", learner=agent("imed", tie="random"))
    )


def test_learners_can_be_swept_together_with_another_parameter():
    study = Experiment(name="s", environments=[TEAM], agents=[agent("gossip")], horizon=9, replications=2)
    swept = study.sweep("gossip.learner, collaborative.delay", [("ucb1", 1), (agent("ucb1", c=1), 2)])
    pairs = [(cell.agent.label, cell.environment.parameters["delay"]) for cell in swept.cells()]

    assert pairs == [("gossip(learner=ucb1)", 1), ("gossip(learner=ucb1(c=1))", 2)]


@pytest.mark.parametrize(
    ("spec", "error", "message"),
    [
        (agent("gossip", learner="imd"), UnknownName, "'imed'"),
        (agent("gossip", learner="ucb1(d=1)"), BadParameter, "'ucb1' has no parameter 'd'"),
        (agent("gossip", learner="ucb1(c=-1)"), BadParameter, "c must be positive"),
        (agent("gossip", learner="ucb1(1"), BadParameter, r"^agent 'gossip': learner must be an agent.*got 'ucb1\(1'"),
        (agent("gossip", learner=None), BadParameter, "learner must be an agent.*got None"),
        (agent("gossip", learner=TEAM), BadParameter, "got the environment collaborative"),
        (agent("gossip", growth=1), BadParameter, "growth must lie in"),
        (agent("gossip", learner="exp3"), UnsupportedProblem, "exp3 cannot be restricted to an active set"),
        (agent("centralised", learner="gossip"), UnsupportedProblem, "must be a single-learner agent"),
        (agent("centralised", learner="rucb"), UnsupportedProblem, "learns from preference"),
        (agent("centralised", learner="lucb"), UnsupportedProblem, "does best-arm identification"),
    ],
)
def test_unsuitable_learner_is_rejected(spec, error, message):
    with pytest.raises(error, match=message):
        simulate(TEAM, spec, horizon=5)


@pytest.mark.parametrize(
    ("wrapper", "arm", "message"),
    [("centralised", 8, r"chose arm 8, expected 0\.\.7"), ("gossip", 7, "chose arm 7, which .* absent")],
)
def test_invalid_arm_of_a_learner_stops_the_run(wrapper, arm, message):
    @register_agent("stubborn")
    class Stubborn:
        leaves_out_arms = True

        def __init__(self, problem, streams):
            self.arm = np.full(streams.size, arm)

        def act(self, t, context=None):
            return self.arm

    with pytest.raises(PlayError, match=message):
        play_team(agent(wrapper, learner="stubborn"))


def test_unseeded_learner_inside_a_wrapper_is_detected():
    @register_agent("unseeded")
    class Unseeded:
        def __init__(self, problem, streams):
            self.size = streams.size

        def act(self, t, context=None):
            return np.random.default_rng().integers(8, size=self.size)

        def update(self, t, action, feedback):
            pass

    with pytest.raises(PlayError, match="played twice, the agent chooses differently"):
        simulate(TEAM, agent("centralised", learner="unseeded"), horizon=5)
