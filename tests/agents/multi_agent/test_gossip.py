"""Gossip agents: comparison with reference simulations, and the flow of information between learners."""

from __future__ import annotations

from collections import defaultdict

import numpy as np
import pytest
from gossip import (
    CENTRALISED,
    DECENTRALISED,
    GAUSSIAN_RING,
    GOSSIP,
    HORIZON,
    ONE_BANDIT,
    SEED,
    SIZE,
    TWO_BANDITS,
    UNEVEN_TEAMS,
    ReferenceAsync,
    ReferenceContextAware,
    ReferenceGosine,
    ReferenceGossip,
    ReferenceSameBandit,
    ReferenceUCB,
    build,
    draw_reward,
    play,
)

from bandits import Feedback, Problem, Streams, agent
from bandits.simulation.experiment import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.specs import Spec

# --- reference simulations


REFERENCES = {
    "gosine": ReferenceGosine,
    "gosine_async": ReferenceAsync,
    "gosine_context_unaware": ReferenceGossip,
    "gosine_context_aware": ReferenceContextAware,
    "same_bandit_gosine": ReferenceSameBandit,
}


@pytest.mark.parametrize(
    ("name", "env_spec", "parameters"),
    [
        ("gosine", ONE_BANDIT, {}),
        ("gosine", ONE_BANDIT, {"alpha": 0.7, "beta": 1.7, "sticky_size": 4}),
        ("gosine", ONE_BANDIT, {"sequential": True}),
        ("gosine_async", ONE_BANDIT, {}),
        ("gosine_async", ONE_BANDIT, {"alpha": 0.7, "beta": 1.2, "slack": 0.8, "sticky_size": 4}),
        ("gosine_context_unaware", TWO_BANDITS, {}),
        ("gosine_context_unaware", UNEVEN_TEAMS, {"alpha": 0.7, "beta": 1.7, "sticky": "global"}),
        ("gosine_context_unaware", UNEVEN_TEAMS, {"sticky": "random", "gamma": 0.3}),
        ("gosine_context_unaware", TWO_BANDITS, {"sticky_size": 10}),  # with U and L, exactly all arms
        ("same_bandit_gosine", TWO_BANDITS, {}),
        ("gosine_context_aware", GAUSSIAN_RING, {}),
        ("gosine_context_aware", TWO_BANDITS, {"r": 1}),
        ("gosine_context_aware", TWO_BANDITS, {"r": 2}),
        ("gosine_context_aware", UNEVEN_TEAMS, {"r": 3, "alpha": 0.7, "beta": 1.7}),
    ],
    ids=lambda value: getattr(value, "name", str(value)),
)
def test_actions_match_the_reference(name, env_spec, parameters):
    env, player = build(env_spec, agent(name, **parameters))

    actions = play(env, player)

    for lane in range(SIZE):
        reference = REFERENCES[name](env, lane, **parameters)
        assert (actions[:, :, lane] == reference.play(HORIZON)).all()


@pytest.mark.parametrize("parameters", [{}, {"alpha": 0.7}], ids=str)
@pytest.mark.parametrize(
    "spec",
    [agent("isolated_ucb"), agent("centralised_ucb"), agent("centralised_ucb", stagger=True), agent("full_sharing")],
    ids=lambda spec: spec.label,
)
def test_baseline_is_ucb_on_own_or_pooled_rewards(spec, parameters):
    env, player = build(UNEVEN_TEAMS.with_parameters(rewards="gaussian", sd=0.3), spec.with_parameters(**parameters))
    learners = range(9)
    ucb = [ReferenceUCB(env, range(17), parameters.get("alpha", 4.0)) for _ in learners]
    if spec.name != "isolated_ucb":
        ucb = [ucb[m] for m in env.bandit]  # the learners of a bandit share one object
    turns = [[i] for i in learners] if spec.parameters.get("stagger") else [learners]

    actions = play(env, player, 80)[:, :, 1]

    for t, arms in enumerate(actions, start=1):
        for turn in turns:
            assert [arms[i] for i in turn] == [ucb[i].choose(t) for i in turn]
            for i in turn:
                ucb[i].learn(arms[i], draw_reward(env, t, 1, i, arms[i]))


def test_random_ties_are_uniform_and_independent_between_learners():
    size = 4000
    problem = Problem(n_arms=3, n_learners=2, reward_range=(0.0, 1.0))

    first, second = agent("isolated_ucb", tie="random").build(problem, Streams(1, size)).act(1)

    assert np.bincount(3 * first + second) / size == pytest.approx([1 / 9] * 9, abs=0.02)


@pytest.mark.parametrize("tie", ["first", "random"])
def test_ucb_bonus_scales_with_the_reward_range(tie):
    problem = Problem(n_arms=3, n_learners=2, reward_range=(-1.0, 1.5))
    player = agent("isolated_ucb", alpha=0.7, tie=tie).build(problem, Streams(1, 2))
    rewards = np.random.default_rng(0).uniform(-1.0, 1.5, (60, 2, 2))
    pulls, sums = np.zeros((2, 3))  # of learner 1 in replication 0

    for t, reward in enumerate(rewards, start=1):
        action = player.act(t)
        arm = action[1, 0]
        if t > 3:
            assert arm == np.argmax(sums / pulls + 2.5 * np.sqrt(0.7 * np.log(t) / pulls))

        player.update(t, action, Feedback(reward, np.zeros((2, 2))))
        pulls[arm] += 1
        sums[arm] += reward[1, 0]


def test_pooled_width_is_the_inverse_root_of_many_pulls():
    """The first 1,024 widths come from a table, and later widths from the formula."""
    env, player = build(ONE_BANDIT.with_parameters(n_learners=100, n_arms=2), agent("centralised_ucb"))

    play(env, player, 25)

    assert player.pulls.max() > 1024
    assert player.width == pytest.approx(player.pulls**-0.5)


def test_full_sharing_charges_64_bits_for_rewards_other_than_0_and_1():
    """Learners 0, 2 and 4 share a bandit. Each learner hears two rewards, and two arms of 4 bits."""
    env, player = build(TWO_BANDITS, agent("full_sharing"))
    reward = np.tile([[0.3], [1.0], [0.0], [0.0], [0.6], [1.0]], SIZE)

    player.update(1, player.act(1), Feedback(reward, np.zeros_like(reward)))

    assert (env.network.bits[:, 0] - 2 * 4).tolist() == [1 + 64, 2, 64 + 64, 2, 64 + 1, 2]


def test_full_sharing_charges_64_bits_for_gaussian_rewards():
    env, player = build(GAUSSIAN_RING, agent("full_sharing"))

    play(env, player, 3)

    assert (env.network.bits == 3 * (4 + 64)).all()  # in each round, one teammate's arm and reward


def test_gossip_changes_active_sets_in_the_reference_problem():
    """Otherwise the comparison with the reference would not test communication."""
    env, player = build(TWO_BANDITS, agent("gosine_context_unaware"))
    first = player.arms.copy()

    play(env, player)

    assert (player.arms != first).any(axis=(1, 2)).sum() >= 4


# --- identities


@pytest.mark.parametrize("network", ["complete", "ring"])
def test_with_one_bandit_the_context_unaware_agent_is_gosine_to_the_bit(network):
    env = ONE_BANDIT.with_parameters(network=network)

    logs = [
        SimulationJob(Cell(env, agent(name), SEED, (10, 100, 3000), 20)).run(0, 20)
        for name in ("gosine", "gosine_context_unaware", "same_bandit_gosine")
    ]

    assert logs[0].equals(logs[1])
    assert logs[0].equals(logs[2])


def test_sequential_and_simultaneous_gossip_give_the_same_log():
    """The authors' code is sequential. The order has no effect, since no learner drops the arm that it recommends."""
    logs = [
        SimulationJob(Cell(env, agent("gosine", sequential=s), SEED, (10, 100, 3000), 20)).run(0, 20)
        for s in (False, True)
        for env in (ONE_BANDIT, TWO_BANDITS)
    ]

    assert logs[0].equals(logs[2])
    assert logs[1].equals(logs[3])


def test_full_sticky_set_equals_isolated_ucb():
    """With a full sticky set gossip changes nothing."""
    logs = [
        SimulationJob(Cell(TWO_BANDITS, spec, SEED, (10, 1000), 20)).run(0, 20).select(["regret", "reward"])
        for spec in (agent("isolated_ucb"), agent("gosine_context_unaware", sticky_size=12))
    ]

    assert logs[0].equals(logs[1])


@pytest.mark.parametrize("name", GOSSIP)
def test_active_set_keeps_size_and_sticky_arms_without_duplicates(name):
    env, player = build(TWO_BANDITS, agent(name))
    shape = player.arms.shape
    sticky = player.arms[:, : player.n_sticky].copy()

    for t in range(1, 200):
        action = player.act(t)
        assert player.holds(action[:, 0])[:, 0].all(), "the played arm is in the active set"
        player.update(t, action, env.step(t, action))
        assert player.arms.shape == shape
        assert (player.arms[:, : player.n_sticky] == sticky).all()
        ordered = np.sort(player.arms, axis=1)
        assert (np.diff(ordered, axis=1) > 0).all()


ONE_MESSAGE_PER_PHASE = [
    agent("gosine"),
    agent("gosine_context_unaware"),
    agent("same_bandit_gosine"),
    agent("gosine_context_aware", r=1),
]


@pytest.mark.parametrize(
    ("spec", "per_phase"), [*((spec, 1) for spec in ONE_MESSAGE_PER_PHASE), (agent("gosine_context_aware", r=3), 2)]
)
def test_messages_are_one_per_learner_and_phase_and_one_more_with_peers(spec, per_phase):
    env, player = build(TWO_BANDITS, spec)
    play(env, player, 130)  # phases end in rounds 1, 8, 27, 64, 125
    messages = env.log(130)["messages"]

    assert (messages.mean(axis=0) == 5 * per_phase).all()
    assert (messages == 5).all() or per_phase == 2, "a reply that is handed over counts for the peer that gets it"
    assert (env.log(130)["bits"] == 4 * messages).all(), "12 arms have numbers of 4 bits"


# --- information moves along messages only


SOURCE = 2  # the learner whose rewards are changed


def flip_source_rewards(t, reward):
    reward[SOURCE] = 1.0 - reward[SOURCE]


def record_deliveries(network, deliveries) -> None:
    """Let the network append each (sender, receiver) to ``deliveries[round, lane]``."""
    get_arms = network.arrivals
    get_arrays = network.received
    route = network.route

    def record_arms(t):
        arrived = get_arms(t)
        for message in arrived:
            for (asker, lane), sender in np.ndenumerate(message.sender):
                deliveries[t, lane].append((sender, message.receiver[asker, lane]))
        return arrived

    def record_arrays(t):
        arrived = get_arrays(t)
        for message in arrived:
            for (receiver, _, lane), sender in np.ndenumerate(message.sender):
                deliveries[t, lane].append((sender, receiver))
        return arrived

    def record_routed(t, sizes):
        arrives = route(t, sizes)
        for link, lane in np.argwhere(arrives):
            deliveries[t + network.delay, lane].append(tuple(network.pairs[link, ::-1]))
        return arrives

    network.route = record_routed
    network.arrivals = record_arms
    network.received = record_arrays


def trace_influence(env_spec: Spec, spec: Spec):
    """Play with and without flipped rewards of the source.

    Returns:
        Whether each action differs, and whether a message path from the source may have reached the learner before,
        both (T, N, B).
    """
    runs = []
    deliveries = defaultdict(list)
    for change in (lambda t, reward: None, flip_source_rewards):
        env, player = build(env_spec, spec)
        record_deliveries(env.network, deliveries)
        runs.append(play(env, player, change=change))

    reached = np.zeros_like(runs[0], dtype=bool)
    for lane in range(SIZE):
        informed = {SOURCE}
        for t in range(1, HORIZON + 1):
            reached[t - 1, list(informed), lane] = True
            for _ in range(2):  # a message may be forwarded within a round
                informed |= {receiver for sender, receiver in deliveries[t, lane] if sender in informed}

    return runs[0] != runs[1], reached


def assert_moves_along_messages_only(name: str) -> None:
    differs, reached = trace_influence(TWO_BANDITS, agent(name))

    assert differs[:, SOURCE].any(), "a learner's own rewards matter"
    assert not (differs & ~reached).any(), "an action differs that no message path explains"


@pytest.mark.parametrize("name", DECENTRALISED)
def test_rewards_affect_no_other_learner_before_a_message_path_exists(name):
    assert_moves_along_messages_only(name)


@pytest.mark.parametrize("name", GOSSIP)
def test_rewards_affect_other_learners_after_a_message_path_exists(name):
    differs, reached = trace_influence(TWO_BANDITS, agent(name))
    others = np.arange(6) != SOURCE

    assert not differs[0].any()
    assert (reached & differs)[:, others].any()
    assert not reached[:, others].all()


@pytest.mark.parametrize("name", CENTRALISED)
def test_message_path_check_fails_for_centralised_agents(name):
    with pytest.raises(AssertionError, match="no message path"):
        assert_moves_along_messages_only(name)


def test_rewards_do_not_affect_disconnected_learners():
    """Two components that never meet, and a learner that is away all the time."""
    apart = TWO_BANDITS.with_parameters(splits=[[1, HORIZON, 3]], away=[[5, 1, HORIZON]])

    for name in GOSSIP:
        differs, reached = trace_influence(apart, agent(name))
        assert not differs[:, 3:].any()
        assert not reached[:, 3:].any()
        assert reached[:, :2].any()
