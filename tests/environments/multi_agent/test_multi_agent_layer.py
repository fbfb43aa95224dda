"""The layer multi_agent: reference numbers, identities, and refusals."""

import tracemalloc

import numpy as np
import pandas as pd
import pytest

from bandits import Feedback, Streams, agent, environment, simulate
from bandits.environments.stochastic.bernoulli import Bernoulli
from bandits.errors import BanditsError
from bandits.numerics.learner_streams import LearnerStreams
from bandits.protocol import Traits
from bandits.registry import entries, lookup

LINEAR = environment("linear", n_arms=10, n_features=5, sd=0.5)
DRIFT = environment("drifting", n_arms=8, volatility=0.02)
COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])
ON_CYCLE = environment("graph_feedback", of=COINS, graph="cycle")
LINUCB = agent("linucb", alpha=1.0)


def make_team(of, n_learners=4, **parameters):
    return environment("multi_agent", of=of, n_learners=n_learners, **parameters)


def simulate_final_rows(spec, agent_spec, horizon=40, replications=3, **options):
    return simulate(spec, agent_spec, horizon=horizon, replications=replications, checkpoints=1, **options).to_pandas()


class PooledLinUCB:
    """LinUCB whose learners exchange their new statistics every ten rounds."""

    def __init__(self, view):
        self.shared, self.new = np.zeros((2, view.n_features + 1, view.n_features + 1))

    def act(self, t, context):
        self.context = context
        known = self.shared + self.new
        gram = known[:-1, :-1] + np.eye(len(context))
        solved = np.linalg.solve(gram, context)
        estimate = known[-1, :-1] @ solved
        width = np.sqrt((solved * context).sum(axis=0))
        return (estimate + width).argmax()

    def update(self, t, arm, reward):
        play = np.append(self.context[:, arm], reward)
        self.new += np.outer(play, play)

    def send(self, t):
        if t % 10:
            return None
        message = self.new
        self.new = np.zeros_like(self.new)
        self.shared += message
        return message

    def receive(self, t, sender, message):
        self.shared += message


# Environment, agent, horizon, replications; mean regret and standard error in 3,000 runs of independent NumPy loops
REFERENCES = {
    "alone": (make_team(LINEAR, 8), LINUCB, 300, 400, 90.9, 0.2),
    "pooled": (make_team(LINEAR, 8), PooledLinUCB, 300, 40, 37.7, 0.1),
    "on a graph": (
        make_team(environment("graph_feedback", of=DRIFT, graph="cycle")),
        "each_observation(learner=thompson_beta)", 500, 1000, 169.6, 1.3,
    ),
    "personalised": (
        make_team(DRIFT.with_parameters(volatility=0.0), n_bandits=4, own_share=0.5),
        "thompson_beta", 500, 1000, 89.4, 0.7,
    ),
}  # fmt: skip  # a table


@pytest.mark.slow
@pytest.mark.parametrize("name", REFERENCES)
def test_regret_agrees_with_an_independent_loop(name):
    *simulation, expected, error = REFERENCES[name]

    rows = simulate_final_rows(*simulation)

    assert rows["regret"].mean() == pytest.approx(expected, abs=3 * np.hypot(error, rows["regret"].sem()))
    # 8 * 7 messages in each of 30 exchanges, with 36 numbers of 64 bits
    assert (rows["bits"] == (3_870_720 if name == "pooled" else 0)).all()


def test_learner_that_keeps_its_context_learns_from_the_context_of_a_late_reward():
    class TakesContext(PooledLinUCB):
        remembers = ()

        def update(self, t, arm, reward, context):
            play = np.append(context[:, arm], reward)
            self.new += np.outer(play, play)

    kept, given = (simulate_final_rows(make_team(LINEAR, delay=3), cls) for cls in (PooledLinUCB, TakesContext))

    assert kept["regret"].tolist() == given["regret"].tolist()


@pytest.mark.parametrize("name", ["thompson_beta", "gosine_context_unaware", "centralised"])
@pytest.mark.filterwarnings("ignore:.*may never hear")
def test_fixed_means_match_the_log_and_bound_of_collaborative(name):
    means = [[0.1, 0.5, 0.9, 0.3], [0.7, 0.2, 0.4, 0.6]]
    shared = {"n_learners": 6, "loss": 0.2, "malicious": [1]}
    layer = make_team("bernoulli", per_bandit={"means": means}, network="cycle", message_delay=2, **shared)
    built_in = environment("collaborative", means=means, network="ring", delay=2, **shared)

    one, other = (simulate_final_rows(each, name).select_dtypes("number") for each in (layer, built_in))

    pd.testing.assert_frame_equal(one, other)
    assert layer.build(Streams()).bound().constant == built_in.build(Streams()).bound().constant


def test_collaborative_accepts_feedback_graph_aliases():
    usual = environment("collaborative", rewards="gaussian", sd=2.0, network="complete")

    assert usual.with_parameters(sigma=2.0, network="full").identity == usual.identity


def test_overridden_step_of_stationary_arms_is_called():
    class Halved(Bernoulli):
        def step(self, t, action):
            feedback = super().step(t, action)
            return Feedback(feedback.reward / 2, feedback.regret / 2)

    rows = simulate_final_rows(make_team(environment(Halved, means=[1.0, 1.0])), "full_sharing")

    assert (rows["reward"] == 4 * 40 / 2).all()
    assert (rows["bits"] == 4 * 3 * 40 * (1 + 64)).all()  # learners x recipients x rounds x (arm + reward)


@pytest.mark.parametrize("delay", [{}, {"delay": "exponential:3"}], ids=str)
def test_single_and_centralised_learners_play_as_without_the_layer(delay):
    alone = simulate_final_rows(LINEAR.with_parameters(**delay), LINUCB)["regret"].tolist()

    assert simulate_final_rows(make_team(LINEAR, 1, **delay), LINUCB)["regret"].tolist() == alone

    arriving = make_team(LINEAR.with_parameters(**delay), arrival="random")
    assert simulate_final_rows(arriving, agent("centralised", learner=LINUCB))["regret"].tolist() == alone


def test_random_arrivals_are_uniform_over_all_learners():
    spec = make_team(COINS, 3, arrival="random")

    rows = simulate_final_rows(spec, "uniform", horizon=60, replications=50, extras=("learners", "pulls"))

    arrivals = rows["pulls"].map(sum).groupby(rows["learner"]).sum()
    assert arrivals.tolist() == pytest.approx([1000] * 3, abs=104)  # Binomial(3000, 1/3) has a standard deviation of 26


def test_learners_of_a_bandit_draw_independent_contexts():
    env = make_team(LINEAR, 3).build(Streams(2, 2000))

    first_feature = env.observe(1)[0, 0]  # of arm 0, by learner and replication

    assert np.corrcoef(first_feature) == pytest.approx(np.eye(3), abs=4.5 / np.sqrt(2000))


@pytest.mark.parametrize(("sd", "expected"), [(0.3, [0.3, 0.3]), ([0.3, 1.7], [0.3, 1.7])])
def test_gaussian_learners_get_the_noise_of_the_played_arm(sd, expected):
    env = make_team(environment("gaussian", means=[0.2, 0.9], sd=sd), 2).build(Streams(2, 2000))

    env.observe(1)
    feedback = env.step(1, np.tile([[0], [1]], 2000))

    assert feedback.reward.std(axis=1) == pytest.approx(expected, rel=0.06)
    assert feedback.regret[:, 0] == pytest.approx([0.7, 0])


def test_holders_follow_a_changing_best_arm():
    """Before the first request, learner i holds only arm i."""
    flipping = environment("piecewise", means=[[0.1, 0.9, 0.2], [0.1, 0.2, 0.9]], starts=[1, 5])

    log = simulate(make_team(flipping, 3), "gossip", horizon=6, replications=2, checkpoints=[3, 6], extras="learners")

    assert log.to_pandas()["holders"].tolist() == [0, 1, 0, 0, 0, 1] * 2


def test_bound_sums_the_inner_bounds_once_for_each_bandit():
    """Arms 1 and 2 reveal each other, so a bandit's constant is 2 sd^2 / (the smaller gap): 2 and 0.625."""
    means = [[1.0, 0.75, 0.5], [1.0, 0.0, 0.2]]
    inner = environment("graph_feedback", of=environment("gaussian", means=means[0], sd=0.5), graph=[[1, 2]])
    spec = make_team(inner, 3, per_bandit={"of.means": means}, assignment=[0, 1, 0])

    bound = spec.build(Streams(0, 2)).bound()

    assert bound.constant == pytest.approx(2.0 + 0.625)


def test_arriving_learner_counts_only_own_rounds():
    rows = simulate_final_rows(make_team(COINS, arrival="cyclic"), agent("etc", m=2), 24, extras=("learners", "pulls"))

    assert np.stack(rows["pulls"]).tolist() == [[2, 2, 2]] * 12
    assert rows["regret"].tolist() == pytest.approx([1.8] * 12)  # two plays each at gaps 0.6 and 0.3


@pytest.mark.parametrize("name", ["ucb1", "centralised(learner=ucb1)", "club", "oracle"])
def test_users_of_a_table_are_learners(name):
    table = pd.DataFrame({"u": [*"aabbcc"], "i": [*"xyyzzx"], "r": [1, 2, 3, 4, 5, 1], "f": [0.0, 1, 1, 2, 2, 0]})
    ratings = environment("scored", data=table, user="u", item="i", rating="r", item_features=["f"])
    rows = simulate_final_rows(
        environment("multi_agent", of=ratings, arrival="users"), name, extras=("learners", "pulls")
    )

    pulls = np.stack(rows["pulls"]).reshape(3, 3, 3)

    assert (pulls.sum(axis=(1, 2)) == 40).all()
    assert rows["reward"].tolist() == (pulls * [[1, 2, 0], [0, 3, 4], [1, 0, 5]]).sum(axis=2).ravel().tolist()


@pytest.mark.parametrize(("own_share", "gaps"), [(0.5, [0.05, 0.55]), (0.9, [0.15, 0.75])])
def test_regret_mixes_own_and_average_means(own_share, gaps):
    """Each learner plays both arms once. Arm 0 has the mixed mean 0.5 +- own_share / 2, and arm 1 has 0.8."""
    clients = make_team("bernoulli", 2, per_bandit={"means": [[1.0, 0.8], [0.0, 0.8]]}, own_share=own_share)

    rows = simulate_final_rows(clients, agent("etc", m=1), 2, 2, extras=("learners",))

    assert rows["regret"].tolist() == pytest.approx(gaps * 2)
    assert not simulate_final_rows(clients, "oracle")["regret"].any()
    assert clients.build(Streams()).bound() is None


@pytest.mark.parametrize("graph", [None, "cycle"])
def test_mixed_adversarial_rewards_are_compared_with_the_best_fixed_arm(graph):
    tables = np.random.default_rng(3).random((3, 60, 4))
    totals = (0.3 * tables + 0.7 * tables.mean(axis=0))[:, :40].sum(axis=1)
    clients = make_team("reward_sequence", 3, per_bandit={"rewards": tables}, own_share=0.3)
    if graph:
        inner = environment("graph_feedback", of=environment("reward_sequence", rewards=tables[0]), graph=graph)
        clients = make_team(inner, 3, per_bandit={"of.rewards": tables}, own_share=0.3)

    fixed, oracle = (
        simulate_final_rows(clients, agent_spec, extras=("learners",))
        for agent_spec in (agent("always", arm=2), "oracle")
    )

    assert fixed["regret"].tolist() == pytest.approx([*totals.max(axis=1) - totals[:, 2]] * 3)
    assert oracle["regret"].tolist() == pytest.approx([0] * 9)


@pytest.mark.parametrize(("own_share", "gaps"), [(1.0, [0.7, 0.2, 0.0]), (0.7, [0.61, 0.02, 0.0])])
@pytest.mark.parametrize("arrival", ["all", "cyclic"])
def test_recommended_arm_has_the_gap_of_the_learners_mixed_means(arrival, own_share, gaps):
    """Arm 1 is ahead by 0.7 for learners 0 and 2, by -0.2 for learner 1, and so by 0.4 on average."""
    means = {"means": [[0.6, 0.4], [0.1, 0.8]]}
    spec = make_team("bernoulli", 3, per_bandit=means, assignment=[1, 0, 1], arrival=arrival, own_share=own_share)
    env = spec.build(Streams(0, 2))

    env.observe(1)

    assert env.gap_of(1, np.tile([[0], [1], [1]], 2))[:, 0] == pytest.approx(gaps)
    assert env.best_action(1)[:, 0].tolist() == [1, 0, 1]


def test_only_the_arriving_learner_has_mixed_regret():
    clients = make_team("bernoulli", 2, per_bandit={"means": [[0.1, 0.8], [0.5, 0.6]]}, own_share=0.7, arrival="cyclic")

    rows = simulate_final_rows(clients, agent("always", arm=0), 3, 2, extras=("learners",))

    assert rows["regret"].tolist() == pytest.approx([2 * 0.61, 0.19] * 2)  # 0.7 of the own gap, and 0.3 of 0.4


def test_mixed_objective_has_no_bounds():
    clients = make_team("bernoulli", 2, per_bandit={"means": [[0.1, 0.8], [0.7, 0.6]]}, own_share=0.7)

    (cell,) = simulate(clients, "gosine_context_unaware", horizon=3, replications=2).cells

    assert cell.bound is None
    assert cell.upper_bound is None
    assert not cell.more_bounds


@pytest.mark.parametrize("own_share", [1.0, 0.3])
def test_answers_leave_the_adversarial_regret_of_other_replications_unchanged(own_share):
    tables = np.random.default_rng(3).random((3, 40, 4))
    totals = (own_share * tables + (1 - own_share) * tables.mean(axis=0)).cumsum(axis=1)  # by learner, round and arm
    clients = make_team("reward_sequence", 3, per_bandit={"rewards": tables}, own_share=own_share)

    class StopsAtRandom:
        def __init__(self, view):
            self.rounds_left = view.rng.integers(1, 40)
            self.best_arm = totals[view.number, -1].argmax()

        def act(self, t):
            return 1

        def update(self, t, arm, reward):
            self.rounds_left -= 1

        def answer(self):
            return None if self.rounds_left > 0 else self.best_arm

    rows = simulate_final_rows(clients, StopsAtRandom, replications=6, extras=("learners",))

    at_stop = totals[rows["learner"], rows["rounds"] - 1]
    assert rows["regret"].tolist() == pytest.approx(list(at_stop.max(axis=1) - at_stop[:, 1]))
    assert not rows["wrong"].any()


def test_own_share_is_refused_for_an_unknown_benchmark():
    class Hindsight(Bernoulli):
        regret_is_gap = False

    with pytest.raises(BanditsError, match="own_share needs the benchmark"):
        simulate_final_rows(make_team(environment(Hindsight, means=[0.1, 0.2]), own_share=0.5), "ucb1")


REFUSED = [
    "assortment",
    "black_box",
    "budget",
    "collaborative",
    "deep_sea",
    "labels",
    "logged",
    "logged_pages",
    "mdp",
    "multi_agent",
    "personal_ranking",
    "preferred_episodes",
    "ranking",
    "replaced_arms",
    "river_swim",
    "several_arms",
]
COUPLED = ["channels"]  # its learners share one environment, so there are no copies to compare
EXAMPLES = [
    pytest.param(entry.name, example, id=f"{entry.name}-{k}", marks=[] if entry.name == "jumping" else pytest.mark.slow)
    for entry in entries("environment")
    if entry.built_in and entry.name not in ("gymnasium", *REFUSED, *COUPLED)
    for k, example in enumerate(entry.target.examples)
]


@pytest.mark.slow
@pytest.mark.parametrize("name", REFUSED)
def test_layer_refuses_an_environment_that_it_cannot_copy(name):
    for example in lookup("environment", name).target.examples:
        with pytest.raises(BanditsError, match="multi_agent does not support"):
            make_team(environment(name, **example), 2).build(Streams(5, 4))


@pytest.mark.parametrize(("name", "example"), EXAMPLES)
def test_learners_of_a_bandit_have_equal_means_for_equal_contexts(name, example):
    inner = environment(name, **example)
    make_team(inner, 2).build(Streams(5, 4))
    first = LearnerStreams(Streams(5, 4), 1, 1)
    other = LearnerStreams(Streams(5, 4), 1, 3)
    if inner.build(first).problem.context is not None:
        other.context = first.context
    if name == "relaxation":  # regret is measured on the round's random system, which is part of the noise
        other.reward = first.reward

    def list_gaps(world):
        for t in range(1, 101):
            world.observe(t)
            feedback = world.step(t, (t + np.arange(4)) % world.problem.n_arms)
            yield (feedback.reward if Traits.of(world).regret_unknown else feedback.regret).tolist()

    assert list(list_gaps(inner.build(first))) == list(list_gaps(inner.build(other)))


def test_change_points_belong_to_a_bandit():
    jumping = make_team("jumping(n_arms=5, every=4)", n_bandits=2)
    always = agent("always", arm=0)

    shared = simulate_final_rows(jumping, always, extras=("learners",))["regret"]

    assert shared.nunique() == 6  # 3 replications of 2 bandits


def test_malicious_learners_follow_changing_means():
    flipping = environment("piecewise", means=[[1.0, 0.0], [0.0, 1.0]], starts=[1, 20])

    rows = simulate_final_rows(make_team(flipping, 2, malicious=[1]), "oracle", extras=("learners",))

    assert rows["reward"].tolist() == [40, 0] * 3


# --- limits


def test_server_network_needs_under_a_kilobyte_per_learner():
    make_team(COINS, arrival="random").build(Streams(0, 2))
    tracemalloc.start()
    make_team(COINS, 20_000, arrival="random", network="server").build(Streams(0, 2)).network.connect_server()
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()

    assert peak < 20_000 * 1000


@pytest.mark.parametrize(
    ("spec", "agent_spec", "message"),
    [
        (make_team(agent("ucb1")), "ucb1", "of must be an environment"),
        (make_team(COINS, None), "ucb1", "n_learners is missing"),
        (make_team(make_team(COINS)), "ucb1", "does not support multi-agent"),
        (make_team(COINS, arrival="users"), "ucb1", "needs a table of ratings"),
        (make_team(COINS, arrival="random"), "gossip", "needs all learners to play"),
        (make_team(COINS, delay=3), "gosine", "needs each reward in the round of its play"),
        (make_team(COINS.with_parameters(delay=2), delay=3), "ucb1", "in two layers"),
        (make_team(COINS, per_bandit={"means": [[0.1], [0.1, 0.2]]}), "ucb1", "differ in n_arms"),
        (make_team(COINS, per_bandit=[1, 2]), "ucb1", "per_bandit must be like"),
        (make_team(COINS, active_links=0.5), "dducb", "needs a fixed mixing matrix"),
        (make_team(COINS, network="ring", active_links=[[[0, 2]]]), "ucb1", "does not link"),
        (make_team(LINEAR, own_share=0.5), "linucb", "another context"),
        (make_team(LINEAR, network="ring"), "dis_linucb", "needs a server"),
        (make_team("logged(data=news_like)"), "uniform", "does not support the replay of a log"),
        (make_team(COINS, per_bandit={"delay": [1, 2]}), "ucb1", "per_bandit sets delays"),
        (make_team(COINS, per_bandit={"means": [__file__]}), "ucb1", "names a file"),
        (make_team(ON_CYCLE, malicious=[1]), "ucb1", "falsify rewards, but not side observations"),
        (make_team(ON_CYCLE.with_parameters(graph="random", density=0.5, draw="each"), n_bandits=2), "ucb1", "its own"),
        (make_team(COINS, 1001, network=[[0, 1, 2, 3], [1, 2, 3, 1001], [1] * 4]), "ucb1", "partners 0..1000"),
        (make_team(COINS, network=[[0, 1, 2], [1, 0, 5], [1, 2, 1], [2, 3, 1]]), "ucb1", "the weights 2 and 5"),
    ],
)
def test_invalid_combination_is_rejected_in_one_line(spec, agent_spec, message):
    with pytest.raises(BanditsError, match=message) as refusal:
        simulate_final_rows(spec, agent_spec)
    assert "\n" not in str(refusal.value)
