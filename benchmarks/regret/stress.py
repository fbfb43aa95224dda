"""Stress test of the recommended agents: random instances, crossed with what users vary, beside simple controls.

    python benchmarks/regret/stress.py [SETTING]... [--seed N] [--only CONDITION]... [--immediate] [--all] [--stuck]

Every replication draws its own instance from the seed. A condition changes the reward law, the rates, the scale, the
noise, the size or the ties, and is played with each kind of feedback. For each recommended agent the script prints the
median and the worst ratio of its mean regret to that of the best control in the same cell, and a high quantile of the
regret of single runs. Each kind of control includes the kinds before it: controls with their defaults, controls that
are tuned for each cell on another seed, and KL-UCB for the rounds that remain, with its default and tuned. The
recommended agents are never tuned. Contextual controls get standardised features. A setting's further agents have a
row only for the strongest kind; ``--all`` prints every cell.

Means of few replications miss rare long mistakes. So ``--stuck`` prints the share of many replications that are
*stuck* on skewed rewards: they lose 90 % of the smallest gap, or more, in the mean round of the second half.
"""

import argparse
from typing import NamedTuple

import networkx
import numpy as np
from tuned_controls import (
    CONTEXTUAL_FAMILIES,
    MULTI_AGENT_FAMILIES,
    SIDE_FAMILIES,
    Family,
    Sample,
    compare_means,
    find_best,
    measure_all,
    tune_factor,
    tune_width,
)

from bandits import Context, Feedback, Problem, agent, environment, register_environment, simulate
from bandits.numerics.kernels import inner_products
from bandits.protocol import FloatArray
from bandits.simulation.outcomes import play_outcomes
from bandits.simulation.specs import Spec

SEED = 8200  # had no part in the design of any agent
QUANTILE = 0.99
SLOW_AGENTS = ("stacked_ucb",)  # play with immediate feedback only
STUCK_HORIZON = 10_000
STUCK_REPLICATIONS = 1000
LATE_REWARDS = {"immediate": {}, "delay 100": {"delay": 100}, "batches of 200": {"batch_every": 200}}
LATE_MESSAGES = {
    "immediate": {},
    "message delay 100": {"message_delay": 100},
    "half of the messages lost": {"loss": 0.5},
}


class Setting(NamedTuple):
    """Agents and their grid. A condition is an instance and its rough noise level, from which tuning starts."""

    recommended: tuple[Spec, ...]
    controls: tuple[str, ...]
    families: tuple[Family, ...]
    conditions: dict[str, tuple[Spec, float]]
    feedback: dict[str, dict]
    sample: Sample
    adverts: Spec  # the instance of --stuck
    horizon_control: str | None = None
    for_controls: dict | None = None  # parameters of the environment that only the controls get


class Cell(NamedTuple):
    """The regrets of a recommended agent in one condition, and of the best control of a kind."""

    agent: str
    kind: str
    condition: str
    control: str
    ours: FloatArray
    theirs: FloatArray

    @property
    def ratio(self):
        return compare_means(self.ours, self.theirs)


@register_environment("stress_contexts")
class StressContexts:
    """Contextual bandit in which each arm's quality, in [0, 1], is a random linear function of a uniform context.

    Args:
        law: "gaussian" around the mean, "bernoulli", or "prices": arm a pays 2^a, with a probability that falls with a.
        low, high: The means at the qualities 0 and 1.
        sd: Noise level of Gaussian rewards.
        unit: Factor on the features.
        tied: The first two arms are the same.
        context_share: Weight of the context in the quality. The rest is a uniform level of the arm.
        standardised: Features have the variance 1, whatever their unit.
    """

    def __init__(
        self,
        streams,
        *,
        law: str = "gaussian",
        n_arms: int = 5,
        n_features: int = 4,
        low: float = 0.0,
        high: float = 1.0,
        sd: float = 0.25,
        unit: float = 1.0,
        tied: bool = False,
        context_share: float = 1.0,
        standardised: bool = False,
    ):
        self.streams = streams
        self.law = law
        self.low = low
        self.high = high
        self.sd = sd
        self.unit = 3.0**0.5 if standardised else unit
        weights = streams.instance.normals(0, n_features * n_arms).reshape(n_features, n_arms, -1)
        self.weights = context_share * weights / np.abs(weights).cumsum(axis=0)[-1]
        self.levels = (1.0 - context_share) * (2.0 * streams.instance.substream("levels").uniforms(0, n_arms) - 1.0)
        if tied:
            self.weights[:, 1] = self.weights[:, 0]
        self.prices = 2.0 ** np.arange(n_arms) if law == "prices" else np.ones(n_arms)
        self.lanes = np.arange(streams.size)
        self.problem = Problem(
            n_arms=n_arms,
            context=Context(n_features=n_features + 1, per_arm=False),
            reward_range=None if law == "gaussian" else (0.0, float(self.prices[-1])),
        )

    def observe(self, t):
        x = 2.0 * self.streams.context.uniforms(t, len(self.weights)) - 1.0
        quality = np.empty(self.weights.shape[1:])
        inner_products(self.weights, x[:, None], quality)
        self.means = self.low + (self.high - self.low) * (0.5 + 0.5 * (quality + self.levels))
        return np.vstack([self.unit * x, np.ones(self.lanes.size)])

    def step(self, t, action):
        mean = self.means[action, self.lanes]
        if self.law == "gaussian":
            reward = mean + self.sd * self.streams.reward.normal(t)
        else:
            reward = self.prices[action] * (self.streams.reward.uniform(t) < mean / self.prices[action])
        return Feedback(reward=reward, regret=self.means.max(axis=0) - mean)


@register_environment("stress_treatments")
class StressTreatments:
    """Four treatments whose means are linear in four uniform features, with Gaussian noise of a declared level.

    Args:
        effect: Standard deviation of the weights, which are clipped at twice that value.
        harm: Loss of the last treatment in every context.
        sd: Noise level.
        standardised: Features have the mean 0 and the variance 1.
    """

    def __init__(self, streams, *, effect: float = 1.0, harm: float = 0.0, sd: float = 0.1, standardised: bool = False):
        self.streams = streams
        self.sd = sd
        self.standardised = standardised
        self.weights = effect * streams.instance.normals(0, 5 * 4).clip(-2, 2).reshape(5, 4, -1)
        self.weights[-1, -1] -= harm
        self.lanes = np.arange(streams.size)
        self.problem = Problem(n_arms=4, noise_sd=sd, context=Context(n_features=5, per_arm=False))

    def observe(self, t):
        x = np.vstack([self.streams.context.uniforms(t, 4), np.ones(self.lanes.size)])
        self.means = np.empty(self.weights.shape[1:])
        inner_products(self.weights, x[:, None], self.means)
        if self.standardised:
            x[:-1] = 12.0**0.5 * (x[:-1] - 0.5)
        return x

    def step(self, t, action):
        mean = self.means[action, self.lanes]
        return Feedback(reward=mean + self.sd * self.streams.reward.normal(t), regret=self.means.max(axis=0) - mean)


@register_environment("stress_scores")
class StressScores:
    """Twelve arms with scores in [0, 1]: a mean from 0.55 to 0.8, plus uniform noise of standard deviation ``sd``."""

    def __init__(self, streams, *, sd: float = 0.05):
        self.streams = streams
        self.width = sd * 12.0**0.5
        self.means = 0.55 + 0.25 * streams.instance.uniforms(0, 12)
        self.problem = Problem(n_arms=12, reward_range=(0.0, 1.0))

    def observe(self, t):
        return None

    def outcomes(self, t):
        return self.means, self.means + self.width * (self.streams.reward.uniforms(t, 12) - 0.5)

    def step(self, t, action):
        return play_outcomes(*self.outcomes(t), action)


@register_environment("stress_adverts")
class StressAdverts:
    """Five adverts, which have a fixed cost, and earn 10 for a rare click.

    Args:
        has_context: Show a uniform feature that says nothing of the rewards.
    """

    costs = np.array([[0.1], [0.2], [0.3], [0.4], [0.5]])
    rates = np.array([[0.02], [0.03], [0.05], [0.1], [0.06]])
    smallest_gap = 0.4

    def __init__(self, streams, *, has_context: bool = False):
        self.streams = streams
        self.means = np.repeat(10.0 * self.rates - self.costs, streams.size, axis=1)
        context = Context(n_features=2, per_arm=False) if has_context else None
        self.problem = Problem(n_arms=5, context=context, reward_range=(-0.5, 9.9))

    def observe(self, t):
        if self.problem.context is None:
            return None
        return np.vstack([self.streams.context.uniform(t), np.ones(self.streams.size)])

    def outcomes(self, t):
        return self.means, 10.0 * (self.streams.reward.uniforms(t, 5) < self.rates) - self.costs

    def step(self, t, action, reward=None):
        return play_outcomes(*self.outcomes(t), action)


def build_unequal_noise(n_arms):
    """Return Gaussian arms whose noise levels range from 0.1 to 3."""
    return environment("gaussian", n_arms=n_arms, prior="uniform", sd=np.geomspace(0.1, 3.0, n_arms))


def build_side_information(seed):
    def draw_graph(n_arms=12):
        return networkx.gnp_random_graph(n_arms, 2.0 / n_arms, seed=seed)

    def on_graph(name, n_arms=12, **parameters):
        return environment(f"{name}_side_observations", graph=draw_graph(n_arms), **parameters)

    adverts = environment("graph_feedback", of=environment("stress_adverts"), graph=[[0, 1]])
    conditions = {
        "Gaussian": (on_graph("gaussian", prior="uniform"), 1.0),
        "little noise": (on_graph("gaussian", prior="uniform", sigma=0.05), 0.05),
        "much noise": (on_graph("gaussian", prior="uniform", sigma=3.0), 3.0),
        "scale 1e-6": (on_graph("gaussian", prior="uniform:0,1e-6", sigma=1e-6), 1e-6),
        "offset 1,000": (on_graph("gaussian", prior="uniform:1000,1001"), 1.0),
        "3 arms": (on_graph("gaussian", 3, prior="uniform"), 1.0),
        "40 arms": (on_graph("gaussian", 40, prior="uniform", sigma=0.5), 0.5),
        "ties": (on_graph("gaussian", means=[0.9, 0.5, 0.5] * 4), 1.0),
        "Bernoulli": (on_graph("bernoulli", prior="uniform"), 0.5),
        "rates near 0": (on_graph("bernoulli", prior="uniform:0,0.05"), 0.15),
        "rates near 1": (on_graph("bernoulli", prior="uniform:0.95,1"), 0.15),
        "bounded scores": (environment("graph_feedback", of=environment("stress_scores"), graph=draw_graph()), 0.05),
        "unequal noise": (environment("graph_feedback", of=build_unequal_noise(12), graph=draw_graph()), 1.0),
        "adverts": (adverts, 2.0),
    }
    controls = ("lp_thompson", "pooled_thompson", "thompson_gaussian", "thompson_beta")
    recommended = (agent("horizon_index"), agent("information_index"), agent("information_index", exploration="light"))
    sample = Sample(4000, 48, seed)
    return Setting(recommended, controls, SIDE_FAMILIES, conditions, LATE_REWARDS, sample, adverts, "horizon_kl_ucb_n")


def build_multi_agent(seed):
    def team(**parameters):
        usual = {"n_learners": 12, "n_bandits": 3, "n_arms": 10, "prior": "uniform"}
        return environment("collaborative", **usual | parameters)

    karate_club = networkx.Graph(networkx.karate_club_graph().edges)  # without weights
    tied = np.random.default_rng(seed).permuted(np.tile([0.8, 0.8, 0.5, 0.5, 0.5, 0.2], (3, 1)), axis=1)
    adverts = environment("multi_agent", of=environment("stress_adverts"), n_learners=3)
    conditions = {
        "Bernoulli": (team(), 0.5),
        "rates near 0": (team(prior="uniform:0,0.05"), 0.15),
        "rates near 1": (team(prior="uniform:0.95,1"), 0.15),
        "Gaussian": (team(rewards="gaussian", sd=1.0), 1.0),
        "little noise": (team(rewards="gaussian", sd=0.05), 0.05),
        "scale 1,000": (team(rewards="gaussian", prior="uniform:0,1000", sd=500.0), 500.0),
        "one bandit": (team(n_bandits=1), 0.5),
        "no shared bandit": (team(n_bandits=12), 0.5),
        "ring of 48": (team(n_learners=48, network="ring"), 0.5),
        "ties": (environment("collaborative", n_learners=12, means=tied), 0.5),
        "one bandit, karate club": (team(n_learners=34, n_bandits=1, network=karate_club), 0.5),
        "unequal noise": (environment("multi_agent", of=build_unequal_noise(10), n_learners=12, n_bandits=3), 1.0),
        "adverts": (adverts, 2.0),
    }
    controls = ("thompson_beta", "thompson_gaussian", "gossip", "consensus_thompson")
    recommended = (agent("sharing_ucb"), agent("clustered_thompson"))
    sample = Sample(2000, 16, seed)
    return Setting(
        recommended, controls, MULTI_AGENT_FAMILIES, conditions, LATE_MESSAGES, sample, adverts, "horizon_kl_ucb"
    )


def build_contextual(seed):
    changes = {
        "Gaussian": ({}, 0.25),
        "little noise": ({"sd": 0.01}, 0.01),
        "rewards near 1,000": ({"low": 1000.0, "high": 1100.0, "sd": 25.0}, 25.0),
        "features of size 1,000": ({"unit": 1000.0}, 0.25),
        "Bernoulli": ({"law": "bernoulli"}, 0.5),
        "rates near 0": ({"law": "bernoulli", "high": 0.1}, 0.2),
        "rates near 1": ({"law": "bernoulli", "low": 0.9}, 0.2),
        "prices": ({"law": "prices"}, 1.0),
        "20 arms": ({"n_arms": 20}, 0.25),
        "ties": ({"tied": True}, 0.25),
        "weak context": ({"context_share": 0.2, "n_arms": 8, "n_features": 8, "sd": 1.0}, 1.0),
        "weak context, clicks": ({"context_share": 0.2, "law": "bernoulli", "high": 0.4}, 0.4),
        "arms far apart": ({"context_share": 0.3, "sd": 0.1}, 0.1),
    }
    conditions = {name: (environment("stress_contexts", **given), noise) for name, (given, noise) in changes.items()}
    conditions |= {
        "treatments": (environment("stress_treatments"), 0.1),
        "a harmful arm": (environment("stress_treatments", harm=8.0), 0.1),
        "a harmful arm, weak context": (environment("stress_treatments", effect=0.1, harm=8.0, sd=0.5), 0.5),
    }
    adverts = environment("stress_adverts", has_context=True)
    recommended = (
        agent("linucb_auto"),
        agent("linucb_auto", prior="fitted"),
        agent("stacked_ucb"),
        agent("hashed_ucb"),
    )
    controls = ("linucb_disjoint", "epsilon_greedy_linear")
    families = (*CONTEXTUAL_FAMILIES, lambda width: agent("moss", scale=width))  # which ignores the context
    sample = Sample(2000, 16, seed)
    return Setting(
        recommended, controls, families, conditions, LATE_REWARDS, sample, adverts, for_controls={"standardised": True}
    )


SETTINGS = {"side": build_side_information, "multi_agent": build_multi_agent, "contextual": build_contextual}


def measure_controls(setting, instance, noise):
    """Return the regrets of the controls of each kind. Each kind includes the kinds before it."""
    sample = setting.sample
    instance = instance.with_parameters(**setting.for_controls or {})
    kinds = {"default": measure_all(instance, map(agent, setting.controls), sample)}
    tuned = [tune_width(instance, family, noise, sample) for family in setting.families]
    kinds["tuned"] = kinds["default"] | measure_all(instance, tuned, sample)
    if setting.horizon_control:
        players = [agent(setting.horizon_control), tune_factor(instance, setting.horizon_control, sample)]
        kinds["horizon"] = kinds["tuned"] | measure_all(instance, players, sample)
    return kinds


def measure_cells(setting):
    """Yield a cell for each condition, kind of feedback, recommended agent and kind of control."""
    for condition, (immediate, noise) in setting.conditions.items():
        for feedback, parameters in setting.feedback.items():
            instance = immediate.with_parameters(**parameters)
            kinds = measure_controls(setting, instance, noise)
            players = [one for one in setting.recommended if feedback == "immediate" or one.name not in SLOW_AGENTS]
            for name, ours in measure_all(instance, players, setting.sample).items():
                for kind, controls in kinds.items():
                    best = find_best(controls)
                    yield Cell(name, kind, f"{condition}, {feedback}", best, ours, controls[best])


def summarise_stuck(setting, player):
    """Return an agent's row of ``--stuck``. In a team, the mean regret of the learners counts."""
    instance = setting.adverts
    rounds = [STUCK_HORIZON // 2, STUCK_HORIZON]
    sizes = {"horizon": STUCK_HORIZON, "replications": STUCK_REPLICATIONS, "checkpoints": rounds}
    log = simulate(instance, player, seed=setting.sample.seed, **sizes)

    half, full = (log.to_pandas(at=t)["regret"].to_numpy() / instance.given.get("n_learners", 1) for t in rounds)
    is_stuck = full - half > 0.9 * StressAdverts.smallest_gap * STUCK_HORIZON / 2
    return f"| `{player.label}` | {full.mean():.0f} | {100 * is_stuck.mean():.1f} % of {STUCK_REPLICATIONS:,} |"


def describe_cell(cell):
    return f"{cell.ratio} of `{cell.control}`: {cell.condition}"


def summarise_cells(cells):
    """Return the table's row for the cells of one agent and one kind of control."""
    ratios, lows, highs = np.transpose([cell.ratio for cell in cells])
    our_tail = np.quantile([cell.ours / cell.theirs.mean() for cell in cells], QUANTILE)
    their_tail = np.quantile([cell.theirs / cell.theirs.mean() for cell in cells], QUANTILE)
    columns = [
        f"`{cells[0].agent}`",
        cells[0].kind,
        f"{np.median(ratios):.2f}",
        f"{(highs < 1).sum()}, {(lows > 1).sum()} of {len(cells)}",
        f"{our_tail:.1f} ({their_tail:.1f})",
        describe_cell(cells[ratios.argmax()]),
    ]
    return f"| {' | '.join(columns)} |"


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("settings", nargs="*", default=list(SETTINGS), help=", ".join(SETTINGS))
    parser.add_argument("--seed", type=int, default=SEED)
    parser.add_argument("--only", action="append", metavar="CONDITION", help="play only this condition; repeatable")
    parser.add_argument("--immediate", action="store_true", help="play only with immediate feedback")
    parser.add_argument("--all", action="store_true", help="print every cell")
    parser.add_argument("--stuck", action="store_true", help="print the share of stuck replications instead")
    options = parser.parse_args()

    if options.stuck:
        print("| agent | regret | stuck |\n|---|--:|--:|")
        for setting in (SETTINGS[name](options.seed) for name in options.settings):
            print(summarise_stuck(setting, setting.recommended[0]), flush=True)
        return

    print(f"| agent | controls | median ratio | cells won, lost | {100 * QUANTILE:g} % quantile | worst ratio |")
    print("|---|---|--:|--:|--:|---|")
    for name in options.settings:
        rows = {}
        setting = SETTINGS[name](options.seed)
        if options.immediate:
            setting = setting._replace(feedback={"immediate": {}})
        if options.only:
            if unknown := set(options.only) - set(setting.conditions):
                parser.error(f"{name} has no condition {unknown.pop()!r}: use one of {list(setting.conditions)}")
            setting = setting._replace(conditions={key: setting.conditions[key] for key in options.only})
        for cell in measure_cells(setting):
            rows.setdefault(cell.agent, {}).setdefault(cell.kind, []).append(cell)
            if options.all:
                print(f"  {cell.agent}, {cell.kind} controls: {describe_cell(cell)}", flush=True)
        first, *further = ([*by_kind.values()] for by_kind in rows.values())
        for cells in (*first, *(kinds[-1] for kinds in further)):
            print(summarise_cells(cells), flush=True)


if __name__ == "__main__":
    main()
