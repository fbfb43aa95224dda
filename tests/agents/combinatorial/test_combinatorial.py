"""Combinatorial agents, and single-arm agents that fill a slate one position at a time."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, register_agent, simulate
from bandits.agents.combinatorial.mnl_ucb import write_attraction_bounds
from bandits.errors import PlayError, UnsupportedProblem
from bandits.registry import lookup

TOP_TWO = environment("several_arms", means=[0.7, 0.6, 0.5, 0.4, 0.3], n_places=2)
MATCHING = [[0, 4, 8], [0, 5, 7], [1, 3, 8], [1, 5, 6], [2, 3, 7], [2, 4, 6]]  # of three people and three tasks
MATCHES = environment("several_arms", means=[0.9, 0.5, 0.2, 0.6, 0.7, 0.3, 0.1, 0.4, 0.5], lists=MATCHING)


def simulate_tables(env, *agents, **options):
    log = simulate(env, [agent(name) for name in agents], **{"horizon": 300, "replications": 20, "seed": 3, **options})
    rows = log.to_pandas().drop(columns=["cell", "environment"])
    return [rows[rows.agent == name].drop(columns=["agent"]).reset_index(drop=True) for name in agents]


@pytest.mark.slow
@pytest.mark.parametrize("env", [TOP_TWO, environment("ranking", attraction=[0.3, 0.2, 0.1, 0.1], n_places=2)])
@pytest.mark.parametrize("delay_options", [{}, {"delay": 9}, {"missing": 0.5}], ids=str)
def test_thompson_sampling_per_position_equals_cts(env, delay_options):
    per_position, combinatorial = simulate_tables(env.with_parameters(**delay_options), "thompson_beta", "cts")

    assert per_position.equals(combinatorial)


@pytest.mark.parametrize("name", ["ucb1", "kl_ucb", "thompson_beta", "uniform"])
def test_slate_of_size_one_is_the_ordinary_bandit(name):
    means = [0.5, 0.4, 0.45]
    (listed,) = simulate_tables(environment("several_arms", means=means, n_places=1), name)
    (alone,) = simulate_tables(environment("bernoulli", means=means), name)

    if name == "uniform":  # which draws an order of all arms for a list
        assert listed.regret.mean() == pytest.approx(alone.regret.mean(), rel=0.1)
    else:
        assert listed.equals(alone)


@pytest.mark.parametrize("clicks", ["first", "several", "anywhere"])
def test_ranking_of_size_one_is_the_ordinary_bandit(clicks):
    means = [0.5, 0.4, 0.45]
    (listed,) = simulate_tables(environment("ranking", attraction=means, n_places=1, clicks=clicks), "ucb1")
    (alone,) = simulate_tables(environment("bernoulli", means=means), "ucb1")

    assert listed.equals(alone)


@pytest.mark.slow
def test_multiple_play_regrets_match_a_public_implementation():
    """multiplaybanditlib, 300 runs of 2,000 rounds: MP-TS 33.2, MP-KL-UCB 42.0, which counts plays, so log(2 t)."""
    names = ["thompson_beta", "kl_ucb"]
    log = simulate(TOP_TWO, [agent(name) for name in names], horizon=2000, replications=200, seed=1)

    regret = log.summary().set_index("agent").regret

    assert regret["thompson_beta"] == pytest.approx(33.2, abs=4)
    assert regret["kl_ucb"] == pytest.approx(42.0, abs=5)


@pytest.mark.slow
def test_ranking_regrets_match_a_public_implementation():
    """SASUKE40/MAB, 50 runs, with 95 % intervals: PBM-UCB 202 +- 7, TopRank 536 +- 26."""
    examination = [1.0, 1 / 1.5, 1 / 2.0, 1 / 2.5]
    page = environment("ranking", clicks="anywhere", n_places=4, n_arms=16, prior="uniform:0.05,0.7", looks=examination)
    log = simulate(page, [agent("pbm_ucb"), agent("toprank")], horizon=2000, replications=50, seed=1)

    regret = log.summary().set_index("agent").regret

    assert regret["pbm_ucb"] == pytest.approx(202, abs=16)
    assert regret["toprank"] == pytest.approx(536, abs=60)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["cucb", "cts", "escb"])
def test_best_matching_is_found(name):
    log = simulate(MATCHES, [agent(name), agent("uniform")], horizon=1000, replications=20, seed=1)

    regret, uniform_regret = log.summary().regret

    assert regret < 0.25 * uniform_regret


def train_on_slates(name, shown, arms, problem=None, **parameters):
    """An agent that has seen these arms show these numbers, in two replications."""
    problem = problem or Problem(n_arms=4, n_places=2, reward_range=(0.0, 1.0))
    player = lookup("agent", name).target(problem, Streams(1, 2), **parameters)
    for t, (slate, values) in enumerate(zip(arms, shown, strict=True), start=1):
        values = np.repeat(np.array(values, float)[:, None], 2, axis=1)
        player.update(t, np.repeat(np.array(slate)[:, None], 2, axis=1), Feedback(np.zeros(2), np.zeros(2), values))
    return player


def test_cucb_slate_matches_a_worked_example():
    """Arms 0 and 1 seen three times with means 2/3 and 1/3, arms 2 and 3 twice with 1/2 and 0; t = 8, c = 0.1.

    The widths are sqrt(0.1 ln 8 / 3) = 0.263 and sqrt(0.1 ln 8 / 2) = 0.322, so 0.930, 0.597, 0.822 and 0.322.
    """
    arms = [[0, 1], [0, 1], [0, 1], [2, 3], [2, 3]]
    shown = [[1, 1], [1, 0], [0, 0], [1, 0], [0, 0]]

    assert train_on_slates("cucb", shown, arms, c=0.1).act(8)[:, 0].tolist() == [0, 2]


def test_cascade_items_below_a_click_stay_unobserved():
    """After a click on top, the second item is still unexplored, like the items that were not shown."""
    player = train_on_slates("cascade_ucb1", [[1, np.nan]], [[0, 3]])

    assert player.act(2)[:, 0].tolist() == [1, 2]


def test_pbm_ucb_slate_matches_a_worked_example():
    """Arm 0 shown twice on top, clicked once: 1/2 + sqrt(2/2) sqrt(ln 3 / 4) = 1.02. Arm 1 twice below, where every
    second visitor looks, clicked once: 1/1 + sqrt(2/1) sqrt(ln 3 / 2) = 2.05.
    """
    problem = Problem(n_arms=2, n_places=2, reward_range=(0.0, 1.0), looks=np.array([1.0, 0.5]))

    assert train_on_slates("pbm_ucb", [[1, 0], [0, 1]], [[0, 1], [0, 1]], problem).act(3)[:, 0].tolist() == [1, 0]


def test_toprank_splits_a_block_at_the_confidence_threshold():
    """With T = 10, the lead must reach sqrt(2 n ln(34.3 sqrt(n))): 10 clicks more of 10 do (9.7), and 9 of 9 do not."""
    problem = Problem(n_arms=3, n_places=1, reward_range=(0.0, 1.0), horizon=10)

    for wins, blocks in ((9, [0, 0, 0]), (10, [1, 1, 0])):
        assert train_on_slates("toprank", [[1]] * wins, [[2]] * wins, problem).block[:, 0].tolist() == blocks


def test_escb_bonus_is_computed_for_the_whole_slate():
    """Widths: sqrt(ln 9 / 2 (1/4 + 1/1)) = 1.17 for a list with the rare arm 2, and 0.74 without."""
    arms = [[0, 1]] * 4 + [[2, 3]]
    shown = [[1, 0]] * 2 + [[0, 1]] * 2 + [[0.5, 0.0]]
    problem = Problem(n_arms=4, n_places=2, reward_range=(0.0, 1.0), lists=np.array([[0, 1], [0, 2]]))

    assert train_on_slates("escb", shown, arms, problem).act(9)[:, 0].tolist() == [0, 2]


def test_mnl_ucb_attraction_bounds_match_a_worked_example():
    """Two epochs had article 0, in which it was sold 3 times; one had article 1, which nobody bought. c = 0.01.

    The third epoch: factor = 0.01 ln(sqrt(3) 3 + 1) = 0.0182. Article 0: x = 0.0091, capped at 1 as 3/2 > 1. Article 1:
    v = 0 and x = 0.0182. Nobody has seen article 2: 1.
    """
    problem = Problem(n_arms=3, n_places=2, reward_range=(0.0, 1.0), prices=np.array([1.0, 9.0, 1.0]))
    arms = [[0, -1]] * 4 + [[0, 1]]
    player = train_on_slates(
        "mnl_ucb", [[1, np.nan], [1, np.nan], [0, np.nan], [1, np.nan], [0, 0]], arms, problem, c=0.01
    )
    upper_bounds = np.empty((3, 2))

    write_attraction_bounds(player.total, player.epochs, player.epoch, player.c, upper_bounds)

    assert upper_bounds[:, 0] == pytest.approx([1.0, 0.01823, 1.0], rel=1e-3)
    assert player.act(6)[:, 0].tolist() == [0, 2]  # 9 0.018 is less than either brings


def test_mnl_ucb_repeats_the_assortment_until_no_purchase():
    problem = Problem(n_arms=3, n_places=1, reward_range=(0.0, 1.0), prices=np.ones(3))

    assert train_on_slates("mnl_ucb", [[1]], [[2]], problem).act(2)[:, 0].tolist() == [2]
    assert train_on_slates("mnl_ucb", [[1], [0]], [[2], [2]], problem).act(3)[:, 0].tolist() == [0]


@pytest.mark.slow
def test_mnl_ucb_learns_by_default_but_not_with_the_constant_of_the_proof():
    """With 48, all articles look as good as they can, so the dear ones are shown: 5 / 14 - 0.37 / 1.4 a visitor."""
    shop = environment("assortment", attraction=[0.9, 0.8, 0.3, 0.1], prices=[0.5, 0.6, 0.9, 1.0], n_places=2)
    players = [agent("mnl_ucb"), agent("mnl_ucb", c=48), agent("thompson_beta")]

    regret = simulate(shop, players, horizon=2000, replications=20, seed=1).summary().regret

    assert regret[0] < 15 < regret[2]
    assert regret[1] == pytest.approx(2000 * (5 / 14 - 0.37 / 1.4))


@pytest.mark.slow
def test_contextual_agent_personalises_the_ranking():
    """`linucb` for each position is C2UCB, and on rankings CascadeLinUCB. The other agents ignore the context."""
    players = [agent("linucb", alpha=0.3), agent("thompson_beta"), agent("uniform")]

    regret = simulate(environment("personal_ranking"), players, horizon=500, replications=10, seed=1).summary().regret

    assert regret[0] < 0.4 * regret[1]
    assert regret[1] == pytest.approx(regret[2], rel=0.1)


def test_escb_rejects_too_many_slates():
    with pytest.raises(UnsupportedProblem, match=r"20,000.*2,118,760.*use cts"):
        simulate(environment("several_arms", prior="uniform", n_arms=50, n_places=5), agent("escb"), horizon=10)


@pytest.mark.parametrize(
    ("name", "env", "message"),
    [
        ("exp3", TOP_TWO, "cannot fill a slate.*use cucb"),
        ("delayed_ucb", TOP_TWO, "reward for every pull.*use cucb"),
        ("ucb1", MATCHES, "only certain slates.*use cucb"),
        ("mnl_ucb", TOP_TWO, "needs item prices.*use cucb"),
        ("cucb", environment("bernoulli", means=[0.5, 0.4]), "with slates.*use ucb1"),
    ],
)
def test_unsupported_slate_problem_is_rejected_with_an_alternative(name, env, message):
    with pytest.raises(UnsupportedProblem, match=message):
        simulate(env, agent(name), horizon=10, replications=2)


@pytest.mark.parametrize(
    ("slate", "message"),
    [([0, 0, 0], "contains an arm twice"), ([0, 1, 2], r"the slate \[0, 1, 2\] is not among those allowed")],
)
def test_invalid_slate_stops_the_run(slate, message):
    @register_agent("wrong_list")
    class WrongList:
        """Plays an invalid slate."""

        plays_lists = True

        def __init__(self, problem, streams):
            self.action = np.repeat(np.array(slate)[:, None], streams.size, axis=1)

        def act(self, t, context=None):
            return self.action

        def update(self, t, action, feedback):
            pass

    with pytest.raises(PlayError, match=message):
        simulate(MATCHES, agent("wrong_list"), horizon=10, replications=2)
