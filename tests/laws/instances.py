"""The instances of the laws. Each is a function from a `Change` to an environment."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import numpy as np

from bandits import Context, Feedback, Problem, environment
from bandits.simulation.specs import Spec


class Change(NamedTuple):
    """A change that leaves a problem the same: arms or learners are numbered backwards, or rewards get another unit."""

    arms: bool = False
    learners: bool = False
    shift: float = 0.0
    scale: float = 1.0

    def order(self, values, axis=-1):
        return np.flip(values, axis) if self.arms else np.asarray(values)

    def means(self, values):
        return self.shift + self.scale * self.order(values)


ARMS = {"arms": Change(arms=True)}
LEARNERS = ARMS | {"learners": Change(learners=True)}
SCALES = {"times 100": Change(scale=100.0), "times 0.01": Change(scale=0.01)}
MILD_SCALES = {"times 5": Change(scale=5.0), "times 0.2": Change(scale=0.2)}
UNITS = SCALES | {"plus 10": Change(shift=10.0), "minus 10": Change(shift=-10.0)}


class Instance(NamedTuple):
    """An instance, the folders or names of the agents that play it, and the changes that it can express."""

    build: Callable[[Change], Spec]
    settings: tuple[str, ...]
    changes: dict[str, Change] = ARMS
    is_easy: bool = True
    horizon: int = 600
    control: str = "uniform"


MEANS = np.array([0.9, 0.6, 0.5, 0.35, 0.2, 0.1])
RARE = np.array([0.04, 0.005, 0.005, 0.005, 0.005, 0.005])
DISTANCES = np.abs(np.subtract.outer(np.arange(6), np.arange(6)))
PATH = np.where(DISTANCES <= 1, 0.5, np.inf)
# Only the best arm and the worst arm observe anything, and both observe all arms.
TWO_OBSERVERS = np.where(np.isin(np.arange(6), [0, 5])[:, None], np.full((6, 6), 0.5), np.inf)


class Treatments:
    """Four arms whose means depend on two features and an intercept; arm 0 is best on average."""

    def __init__(self, streams, *, rewards: str, per_arm: bool, backwards: bool, shift: float, scale: float):
        self.streams = streams
        self.rewards = rewards
        self.change = Change(arms=backwards, shift=shift, scale=scale)
        self.lanes = np.arange(streams.size)
        context = Context(n_features=3, per_arm=per_arm)
        if rewards == "gaussian":
            self.problem = Problem(n_arms=4, context=context, noise_sd=np.full(4, 0.25 * scale))
        else:
            self.problem = Problem(n_arms=4, context=context, reward_range=(shift, shift + scale))

    def observe(self, t):
        x = 2.0 * self.streams.context.uniforms(t, 2) - 1.0
        effect = self.change.order([x[0], x[1], -x[0], -x[1]], axis=0)
        level = self.change.order([1.0, 0.3, -0.3, -1.0])[:, None] + np.zeros_like(effect)
        self.means = 0.5 + 0.2 * effect + 0.3 * level
        if self.rewards == "rare":
            self.means = 0.05 * self.means * self.means
        if self.problem.context.per_arm:
            return np.array([effect, level, np.ones_like(level)])
        return np.vstack([x, np.ones(self.lanes.size)])

    def step(self, t, action):
        mean = self.means[action, self.lanes]
        if self.rewards == "gaussian":
            reward = mean + 0.25 * self.streams.reward.normal(t)
        else:
            reward = self.streams.reward.uniform(t) < mean
        gap = self.means.max(axis=0) - mean
        return Feedback(self.change.shift + self.change.scale * reward, self.change.scale * gap)


def build_gaussian(change):
    return environment("gaussian", means=change.means(MEANS), sd=0.5 * change.scale)


def build_clicks(change, rates=MEANS):
    return environment("bernoulli", means=change.order(rates))


def build_rare_clicks(change):
    return build_clicks(change, RARE)


def build_delayed_clicks(change):
    return build_clicks(change).with_parameters(delay=100)


def build_scores(change):
    interval = [change.shift, change.shift + change.scale]
    means = change.means(MEANS)
    return environment("arms", family="clipped_gaussian", means=means, sd=0.4 * change.scale, interval=interval)


def build_waiting_times(change):
    return environment("arms", family="exponential", means=change.means(MEANS))


def build_change_point(change):
    means = change.means([MEANS, MEANS[[1, 0, 2, 3, 5, 4]]])
    return environment("piecewise", means=means, starts=[1, 300], rewards="gaussian", sd=0.5 * change.scale)


def build_graph(sigma, change):
    sigma = change.scale * change.order(sigma, axis=(0, 1))
    return environment("gaussian_side_observations", means=change.means(MEANS), sigma=sigma)


def add_cycle(build, change):
    return environment("graph_feedback", of=build(change), graph="cycle")


def add_structure(build, change):
    return environment("structured", of=build(change), positions=range(6), unimodal=True, lipschitz=0.4 * change.scale)


def add_learners(build, change):
    """Four learners on a triangle with a tail."""
    links = np.array([[0, 1], [0, 2], [1, 2], [2, 3]])
    network = 3 - links if change.learners else links
    return environment("multi_agent", of=build(change), n_learners=4, network=network.tolist())


def build_unequal_team(change):
    """The learners have their own activity and first round, and the links their own probability."""
    order = slice(None, None, -1 if change.learners else 1)
    links = (0.2 + 0.1 * np.add.outer(range(4), range(4)))[order, order]
    activity, joins = [0.9, 0.3, 0.6, 0.2][order], [1, 1, 40, 200][order]
    return add_learners(build_clicks, change).with_parameters(activity=activity, joins=joins, active_links=links)


def build_unequal_edges(change):
    probabilities = np.where(DISTANCES == 0, 1.0, np.linspace(0.1, 0.9, 36).reshape(6, 6))
    return add_cycle(build_clicks, change).with_parameters(edge_probability=change.order(probabilities, axis=(0, 1)))


class Shelves:
    """Clicks, of whose arms a random third sleeps in each round."""

    def __init__(self, streams, *, backwards: bool):
        self.streams = streams
        self.change = Change(arms=backwards)
        self.means = np.tile(self.change.order(MEANS)[:, None], streams.size)
        self.problem = Problem(n_arms=6, reward_range=(0.0, 1.0), absent=self.mark_absent)

    def mark_absent(self, t):
        draws = self.change.order(self.streams.context.uniforms(t, 6), axis=0)
        return draws < np.sort(draws, axis=0)[2]

    def outcomes(self, t):
        return self.means, 1.0 * (self.streams.reward.uniforms(t, 6) < self.means)


def build_shelves(change):
    return environment(Shelves, backwards=change.arms)


def build_two_bandits(change):
    assignment = [1, 1, 0, 0, 0, 0] if change.learners else [0, 0, 0, 0, 1, 1]
    means = change.order([MEANS, np.roll(MEANS, 1)])
    return environment("collaborative", n_learners=6, means=means, assignment=assignment, peers=2)


def build_treatments(rewards, change, per_arm=False):
    unit = {"shift": change.shift, "scale": change.scale}
    return environment(Treatments, rewards=rewards, per_arm=per_arm, backwards=change.arms, **unit)


def build_contextual_team(change):
    return environment("multi_agent", of=build_treatments("gaussian", change), n_learners=4, network="server")


def build_fixed_features(change):
    features = change.order(np.column_stack([MEANS, MEANS[::-1] / 3]), axis=0)
    return environment("linear", features=features, parameter=[change.scale, 0.0], sd=0.05 * change.scale)


def build_logistic(change):
    features = change.order(np.column_stack([MEANS - 0.5, np.full(6, 0.5)]), axis=0)
    return environment("linear", features=features, parameter=[4.0, -1.0], link="logistic")


def build_chain(name, change):
    """Two states. Action 0 leads to the state that pays more."""
    transitions = change.order([[[0.1, 0.9], [0.9, 0.1]]] * 2, axis=1)
    return environment(name, transitions=transitions, rewards=change.order([[0.2, 0.1], [0.9, 0.3]]), episode=3)


class Totals:
    """A slate of two arms, of which only the total is observed."""

    def __init__(self, streams, *, hides_as_zero: bool = False):
        self.streams = streams
        self.outcomes = np.full((2, streams.size), 0.0 if hides_as_zero else np.nan)
        self.problem = Problem(n_arms=6, n_places=2, reward_range=(0.0, 1.0))

    def observe(self, t):
        return None

    def step(self, t, action):
        means = MEANS[::-1][action]
        total = (self.streams.reward.uniforms(t, 2) < means).sum(axis=0).astype(float)
        return Feedback(total, MEANS[:2].sum() - means.sum(axis=0), self.outcomes)


def build_federation(change, own_share=0.0):
    """Arm 1 is no learner's own best arm, but the best on average."""
    means = change.order([[0.9, 0.7, 0.1], [0.1, 0.7, 0.9]] * 2)
    return environment("multi_agent", of="bernoulli", per_bandit={"means": means}, n_learners=4, own_share=own_share)


def build_federated_ring(change):
    """The same means, for two halves of a ring, so that most neighbours agree on a wrong arm."""
    means = change.order([[0.9, 0.7, 0.1]] * 4 + [[0.1, 0.7, 0.9]] * 4)
    return build_federation(change).with_parameters(per_bandit={"means": means}, n_learners=8, network="ring")


def build_trap(change):
    """Action 0 pays more at once, but action 1 leads to the state that pays most."""
    transitions = change.order([[[1.0, 0.0], [0.0, 1.0]], [[0.0, 1.0], [0.0, 1.0]]], axis=1)
    return environment("mdp", transitions=transitions, rewards=change.order([[0.3, 0.0], [0.9, 0.9]]), episode=4)


def list_arms(name, parameter, values=MEANS, **fixed):
    """Return the builder of an environment that has one value for each arm."""
    return lambda change: environment(name, **{parameter: change.order(values)}, **fixed)


SINGLE = ("stochastic", "adversarial", "best_arm")
GRAPHS = ("side_observations",)
TEAMS = ("multi_agent",)
CONTEXTS = ("contextual",)
SLATES = ("combinatorial",)
INSTANCES = {
    "Gaussian": Instance(build_gaussian, SINGLE, ARMS | UNITS | MILD_SCALES),
    "clicks": Instance(build_clicks, SINGLE),
    "two coins": Instance(partial(build_clicks, rates=[0.8, 0.3]), SINGLE, is_easy=False, horizon=40),
    "rare clicks": Instance(build_rare_clicks, SINGLE, is_easy=False, horizon=1500),
    "delayed clicks": Instance(build_delayed_clicks, ("stochastic", "adversarial"), is_easy=False),
    "many arms": Instance(
        partial(build_clicks, rates=np.linspace(0.9, 0.1, 50)), ("stochastic",), is_easy=False, horizon=25
    ),
    "scores": Instance(build_scores, SINGLE, UNITS | MILD_SCALES),
    "waiting times": Instance(build_waiting_times, SINGLE, ARMS | SCALES),
    "change point": Instance(build_change_point, ("stochastic",), ARMS | UNITS),
    "path": Instance(partial(build_graph, PATH), GRAPHS, ARMS | UNITS | MILD_SCALES),
    "dense noise matrix": Instance(partial(build_graph, 0.5 + 0.2 * DISTANCES), GRAPHS, is_easy=False),
    "two observers": Instance(partial(build_graph, TWO_OBSERVERS), GRAPHS, is_easy=False),
    "scores on a cycle": Instance(partial(add_cycle, build_scores), GRAPHS, UNITS),
    "rare clicks on a cycle": Instance(partial(add_cycle, build_rare_clicks), GRAPHS, is_easy=False),
    "unequal edges": Instance(build_unequal_edges, GRAPHS),
    "sleeping arms on a cycle": Instance(partial(add_cycle, build_shelves), GRAPHS),
    "structured Gaussian": Instance(partial(add_structure, build_gaussian), ("structured",), ARMS | UNITS),
    "structured rare clicks": Instance(partial(add_structure, build_rare_clicks), ("structured",), is_easy=False),
    "Gaussian team": Instance(partial(add_learners, build_gaussian), TEAMS, LEARNERS | UNITS),
    "team with scores": Instance(partial(add_learners, build_scores), TEAMS, UNITS),
    "team with rare clicks": Instance(partial(add_learners, build_rare_clicks), TEAMS, is_easy=False),
    "unequal team": Instance(build_unequal_team, TEAMS, LEARNERS, horizon=300),
    "two bandits": Instance(build_two_bandits, TEAMS, LEARNERS),
    "contextual team": Instance(build_contextual_team, ("club", "sclub", "dis_linucb"), ARMS | UNITS),
    "channels": Instance(list_arms("channels", "means"), ("mc_top_m", "musical_chairs", "sic_mmab"), horizon=6000),
    "shared context": Instance(partial(build_treatments, "gaussian"), CONTEXTS, ARMS | UNITS),
    "features of arms": Instance(partial(build_treatments, "gaussian", per_arm=True), CONTEXTS, ARMS | UNITS),
    "contextual clicks": Instance(partial(build_treatments, "clicks"), CONTEXTS, ARMS | UNITS),
    "rare contextual clicks": Instance(partial(build_treatments, "rare"), CONTEXTS, is_easy=False),
    "fixed features": Instance(build_fixed_features, CONTEXTS, ARMS | SCALES),
    "logistic": Instance(build_logistic, CONTEXTS),
    "duels": Instance(list_arms("duels", "ratings", [1400, 1100, 1000, 900]), ("dueling",)),
    "semi-bandit": Instance(list_arms("several_arms", "means", n_places=2), SLATES),
    "cascade": Instance(list_arms("ranking", "attraction", n_places=2), SLATES),
    "positions": Instance(list_arms("ranking", "attraction", n_places=2, clicks="anywhere"), SLATES),
    "assortment": Instance(list_arms("assortment", "attraction", n_places=2, prices=[1.0] * 6), ("mnl_ucb",)),
    "knapsack": Instance(list_arms("budget", "means", budget=200.0, costs=[0.5] * 6), ("knapsacks",)),
    "episodes": Instance(partial(build_chain, "mdp"), ("episodic",)),
    "preferred episodes": Instance(partial(build_chain, "preferred_episodes"), ("preference_psrl",)),
    "solver": Instance(lambda change: environment("relaxation", points=5), ("solver_tuning",), {}),
    "failures": Instance(lambda change: environment("failures"), ("active_learning",), {}, horizon=100),
    "black box": Instance(
        lambda change: environment("black_box"), ("optimisers",), {}, horizon=60, control="random_search"
    ),
}

# One easy instance for each sort of feedback. Every agent that accepts an instance plays it, whatever its own setting.
FEEDBACK = {
    "slate's total": Instance(lambda change: environment(Totals), (), {}),
    "slate's total, and zeros": Instance(lambda change: environment(Totals, hides_as_zero=True), (), {}),
    "new features": Instance(lambda change: environment("linear", n_arms=6, n_features=3, sd=0.2), (), {}),
    "federation": Instance(build_federation, (), {}),
    "personalised federation": Instance(partial(build_federation, own_share=0.2), (), {}),
    "federated ring": Instance(build_federated_ring, (), {}),
    "trap": Instance(build_trap, (), {}),
    "costs": Instance(list_arms("budget", "means", [0.9, 0.6, 0.5], budget=60.0, costs=[1.0, 0.1, 0.9]), (), {}),
    "collisions": INSTANCES["channels"]._replace(changes={}, horizon=3000),
    "random edges": Instance(
        lambda change: add_cycle(build_clicks, change).with_parameters(edge_probability=0.3), (), {}
    ),
    "unequal edges, any agent": Instance(build_unequal_edges, (), {}),
    "short delay": Instance(lambda change: build_clicks(change).with_parameters(delay=10), (), {}),
    "arrivals": Instance(lambda change: add_learners(build_clicks, change).with_parameters(arrival="random"), (), {}),
    "activity": Instance(build_unequal_team, (), {}, horizon=300),
    **{
        f"{name}, any agent": INSTANCES[name]._replace(changes={})
        for name in ("shared context", "path", "semi-bandit", "cascade", "positions", "assortment", "duels")
    },
}
