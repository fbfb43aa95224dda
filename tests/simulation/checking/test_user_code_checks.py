"""Side observations, random draws, logged columns and optional methods of a user's code are checked."""

import time

import numpy as np
import pytest

from bandits import Bound, Experiment, Feedback, Problem, Streams, agent, environment, run, simulate
from bandits.errors import BadParameter, PlayError
from bandits.scheduler.settings import Settings
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.store.run_folder import RunFolder

MEANS = np.array([0.1, 0.5, 0.9])
EDGES = np.eye(3) + np.roll(np.eye(3), 1, axis=1) > 0
COINS = environment("bernoulli", means=MEANS)


class Ring:
    levels = np.where(EDGES, 1.0, np.inf)

    def __init__(self, streams):
        self.streams = streams
        self.problem = Problem(n_arms=3, noise_sd=np.ones(3), observation_sd=self.levels)

    def observe(self, t): ...

    def draw(self, t):
        return self.streams.reward.normals(t, 3)

    def show(self, drawn, action):
        return np.where(EDGES[action].T, drawn, 0.0)

    def step(self, t, action):
        drawn = MEANS[:, None] + self.draw(t)
        return Feedback(drawn[action, np.arange(action.size)], 0.9 - MEANS[action], self.show(drawn, action))


class Summing:
    def __init__(self, problem, streams):
        self.total = np.zeros(streams.size)

    def act(self, t, context=None):
        return np.full(self.total.size, t % 3)

    def update(self, t, action, feedback):
        self.total += feedback.reward


class Plain:
    n_arms = 3

    def __init__(self, rng):
        self.rng = rng
        self.spent = 0

    def step(self, arm):
        self.spent += 2
        return 0.0, 1.0


def make_variant(base, **body):
    return type("Mine", (base,), body)


def play(world, player="ucb_n", **options):
    return simulate(world, player, horizon=20, replications=4, **options)


def test_nan_for_unseen_arms_plays_as_zero_does():
    marking = make_variant(Ring, show=lambda self, drawn, action: np.where(EDGES[action].T, drawn, np.nan))

    assert play(marking).to_pandas()["regret"].equals(play(Ring).to_pandas()["regret"])


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ({"show": lambda self, drawn, action: None}, "must include observations="),
        ({"show": lambda self, drawn, action: drawn.T}, "must include observations="),
        ({"show": lambda self, drawn, action: np.where(EDGES[:, action], drawn, np.nan)}, "is nan, expected a number"),
        ({"levels": EDGES}, "is an adjacency matrix"),
        ({"levels": 1.0 * EDGES}, "is an adjacency matrix"),
        ({"levels": 0.5 * EDGES}, "has zeros and no np.inf"),
        ({"levels": np.ones(3)}, r"expected \(3, 3\)"),
        ({"draw": lambda self, t: np.array([self.streams.reward.normal(t) for _ in MEANS])}, "same random numbers"),
        ({"observe": lambda self, t: self.streams.reward.normals(t, 1).fill(0)}, "same random numbers"),
    ],
)
def test_wrong_side_observations_or_draws_are_refused(body, message):
    with pytest.raises((BadParameter, PlayError), match=message):
        play(make_variant(Ring, **body))


def test_observation_of_exactly_0_causes_a_warning():
    with pytest.warns(UserWarning, match="is exactly 0"):
        play(make_variant(Ring, show=lambda self, drawn, action: np.where(EDGES[:, action], drawn, 0.0)))


@pytest.mark.slow
def test_run_folder_stores_observation_warnings(tmp_path):
    world = make_variant(Ring, show=lambda self, drawn, action: 0.0 * drawn)
    study = Experiment(name="study", environments=[world], agents=["ucb_n"], horizon=20, replications=4)

    run(study, tmp_path / "out", settings=Settings("serial"))

    [note] = RunFolder(tmp_path / "out").facts()["notes"]
    assert "is exactly 0" in note


def test_substreams_are_uncorrelated_and_the_same_in_any_batch():
    streams = Streams(3, 4000)
    sources = [streams.instance, *map(streams.instance.substream, "ab"), streams.reward.substream("a")]
    draws = [source.normal(0).copy() for source in sources]

    assert np.abs(np.corrcoef(draws) - np.eye(4)).max() < 0.06
    assert Streams(3, 1, first=7).instance.substream("a").normal(0)[0] == draws[1][7]

    streams.instance.move(7)
    assert sources[1].normal(0)[0] == draws[1][7]


@pytest.mark.parametrize("shuffle_arms", [False, True])
def test_agent_logs_a_vector_of_any_length(shuffle_arms):
    player = make_variant(Summing, log=lambda self, t: {"theta": np.arange(5)[:, None] + 0 * self.total})

    assert list(play(COINS, player, shuffle_arms=shuffle_arms).to_pandas(at=20)["theta"][0]) == [0, 1, 2, 3, 4]


@pytest.mark.parametrize(
    ("log", "message"),
    [
        (lambda self, t: {"top": self.total.max()}, "'top' of replication 1 depends on the other"),
        (lambda self, t: {"all": np.tile(self.total, (t, 1))}, "'all' has changed its length"),
    ],
)
def test_column_that_depends_on_the_batch_or_grows_is_refused(log, message):
    with pytest.raises(PlayError, match=message):
        play(Ring, make_variant(Summing, log=log))


def test_agent_may_log_a_common_number_and_the_time():
    player = make_variant(Summing, log=lambda self, t: {"rate": 1 / t, "clock": time.perf_counter() % 1})

    assert play(COINS, player).to_pandas(at=20)["rate"].tolist() == [0.05] * 4


def test_log_and_bound_of_a_plain_environment_are_used():
    world = make_variant(
        Plain, log=lambda self: {"spent": self.spent}, bound=lambda self: Bound("mine", np.array([2.0]))
    )
    log = play(world, "uniform")

    assert log.to_pandas(at=20)["spent"].tolist() == [40] * 4
    assert log.summary()["bound"][0] == pytest.approx(2 * np.log(20))


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ({"bound": lambda self: Bound("mine", self.rng.random(1))}, "differs between replications"),
        ({"gpus": 0.25}, "Mine.gpus = 0.25 is ignored.*trial.*TorchAgent"),
        ({"log": lambda self, message: None}, "Mine.log is ignored"),
        ({"renewed": lambda self, horizon: None}, "Mine.renewed is ignored"),
    ],
)
def test_ignored_member_of_a_plain_environment_causes_a_warning(body, message):
    with pytest.warns(UserWarning, match=message):
        assert play(make_variant(Plain, **body), "uniform").summary()["bound"].isna().all()


@pytest.mark.parametrize(
    ("world", "player"),
    [
        (COINS, make_variant(Summing, played=lambda self, arm: True)),
        (COINS, make_variant(Summing, played=lambda self, arm, reward: True)),
        (COINS, make_variant(Summing, answer=lambda self, question: 0)),
        (COINS, make_variant(Summing, state_size=lambda self, a, b: 0)),
        (make_variant(Ring, begin=lambda self: None), Summing),
        (make_variant(Ring, bound=lambda self, value: value), Summing),
        (make_variant(Ring, log=lambda self, message: None), Summing),
    ],
)
def test_helper_named_like_an_optional_method_is_rejected(world, player):
    with pytest.raises((BadParameter, PlayError), match="your own helper, rename it"):
        play(world, player)


def test_stored_log_without_the_columns_of_a_plain_environment_still_replays():
    world = environment(make_variant(Plain, log=lambda self: {"spent": self.spent}))
    job = SimulationJob(Cell(world, agent("uniform"), 0, (5,), 2))

    assert job.replay(job.rows(0, 2).drop_columns("spent"), 0).same


@pytest.mark.parametrize(("factor", "is_same"), [(1 + 1e-15, True), (1 + 1e-9, False)])
def test_replay_allows_for_the_rounding_of_an_lp_in_the_bound(factor, is_same):
    world = environment("gaussian_side_observations", n_arms=4, prior="uniform", graph="cycle", sigma=1.0)
    job = SimulationJob(Cell(world, agent("uniform"), 0, (5,), 2))
    rows = job.rows(0, 2)
    rows = rows.drop_columns("bound_constant").append_column(
        "bound_constant", [rows["bound_constant"].to_numpy() * factor]
    )

    assert job.replay(rows, 0).same == is_same
