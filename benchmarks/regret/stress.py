"""Stress test of the recommended agents: random instances, crossed with what users vary, beside simple controls.

    python benchmarks/regret/stress.py [side] [multi_agent] [contextual] [--seed N] [--all]

Every replication draws its own instance from the seed. A condition changes the reward law, the rates, the scale, the
noise, the size or the ties, and is played with each kind of feedback. For each recommended agent the script prints the
median and the worst ratio of its mean regret to that of the best control in the same cell, with a paired bootstrap
interval, and the share of stuck runs. A run is stuck if, in the last quarter of its rounds, it still has half of the
regret of uniform play. All agents have their defaults. ``--all`` prints every cell. Ten minutes on one core.
"""

import argparse
import warnings
from typing import NamedTuple

import networkx
import numpy as np

from bandits import Context, Feedback, Problem, environment, register_environment, simulate
from bandits.errors import UnsupportedProblem
from bandits.numerics.kernels import inner_products

STUCK = 0.5  # of uniform play's regret in the last quarter
LATE_REWARDS = {"immediate": {}, "delay 100": {"delay": 100}, "batches of 200": {"batch_every": 200}}
LATE_MESSAGES = {"immediate": {}, "message delay 100": {"delay": 100}, "half of the messages lost": {"loss": 0.5}}


class Setting(NamedTuple):
    recommended: tuple[str, ...]
    controls: tuple[str, ...]
    conditions: dict
    feedback: dict
    horizon: int
    replications: int


class Cell(NamedTuple):
    """One recommended agent in one condition, against the control with the least mean regret there."""

    agent: str
    condition: str
    control: str
    ratio: float
    interval: tuple[float, float]
    stuck: float
    control_stuck: float


@register_environment("stress_contexts")
class StressContexts:
    """Contextual bandit in which each arm's quality, in [0, 1], is a random linear function of a uniform context.

    Args:
        law: "gaussian" around the mean, "bernoulli", or "prices": arm a pays 2^a, with a probability that falls with a.
        low, high: The means at the qualities 0 and 1.
        sd: Noise level of Gaussian rewards.
        unit: Factor on the features.
        tied: The first two arms are the same.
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
    ):
        self.streams = streams
        self.law = law
        self.low = low
        self.high = high
        self.sd = sd
        self.unit = unit
        weights = streams.instance.normals(0, n_features * n_arms).reshape(n_features, n_arms, -1)
        self.weights = weights / np.abs(weights).cumsum(axis=0)[-1]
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
        self.means = self.low + (self.high - self.low) * (0.5 + 0.5 * quality)
        return np.vstack([self.unit * x, np.ones(self.lanes.size)])

    def step(self, t, action):
        mean = self.means[action, self.lanes]
        if self.law == "gaussian":
            reward = mean + self.sd * self.streams.reward.normal(t)
        else:
            reward = self.prices[action] * (self.streams.reward.uniform(t) < mean / self.prices[action])
        return Feedback(reward=reward, regret=self.means.max(axis=0) - mean)


def build_side_information(seed):
    def on_graph(name, n_arms=12, **parameters):
        graph = networkx.gnp_random_graph(n_arms, 2.0 / n_arms, seed=seed)
        return environment(f"{name}_side_observations", graph=graph, **parameters)

    conditions = {
        "Gaussian": on_graph("gaussian", prior="uniform"),
        "little noise": on_graph("gaussian", prior="uniform", sigma=0.05),
        "much noise": on_graph("gaussian", prior="uniform", sigma=3.0),
        "scale 1e-6": on_graph("gaussian", prior="uniform:0,1e-6", sigma=1e-6),
        "offset 1,000": on_graph("gaussian", prior="uniform:1000,1001"),
        "3 arms": on_graph("gaussian", 3, prior="uniform"),
        "40 arms": on_graph("gaussian", 40, prior="uniform", sigma=0.5),
        "ties": on_graph("gaussian", means=[0.9, 0.5, 0.5] * 4),
        "Bernoulli": on_graph("bernoulli", prior="uniform"),
        "rates near 0": on_graph("bernoulli", prior="uniform:0,0.05"),
        "rates near 1": on_graph("bernoulli", prior="uniform:0.95,1"),
    }
    controls = ("lp_thompson", "pooled_thompson", "thompson_gaussian", "thompson_beta")
    return Setting(("information_index",), controls, conditions, LATE_REWARDS, horizon=4000, replications=48)


def build_multi_agent(seed):
    def team(**parameters):
        usual = {"n_learners": 12, "n_bandits": 3, "n_arms": 10, "prior": "uniform"}
        return environment("collaborative", **usual | parameters)

    tied = np.random.default_rng(seed).permuted(np.tile([0.8, 0.8, 0.5, 0.5, 0.5, 0.2], (3, 1)), axis=1)
    conditions = {
        "Bernoulli": team(),
        "rates near 0": team(prior="uniform:0,0.05"),
        "rates near 1": team(prior="uniform:0.95,1"),
        "Gaussian": team(rewards="gaussian", sd=1.0),
        "little noise": team(rewards="gaussian", sd=0.05),
        "scale 1,000": team(rewards="gaussian", prior="uniform:0,1000", sd=500.0),
        "one bandit": team(n_bandits=1),
        "no shared bandit": team(n_bandits=12),
        "ring of 48": team(n_learners=48, network="ring"),
        "ties": environment("collaborative", n_learners=12, means=tied),
    }
    controls = ("thompson_beta", "thompson_gaussian")
    return Setting(("clustered_thompson",), controls, conditions, LATE_MESSAGES, horizon=2000, replications=12)


def build_contextual(seed):
    changes = {
        "Gaussian": {},
        "little noise": {"sd": 0.01},
        "rewards near 1,000": {"low": 1000.0, "high": 1100.0, "sd": 25.0},
        "features of size 1,000": {"unit": 1000.0},
        "Bernoulli": {"law": "bernoulli"},
        "rates near 0": {"law": "bernoulli", "high": 0.1},
        "rates near 1": {"law": "bernoulli", "low": 0.9},
        "prices": {"law": "prices"},
        "20 arms": {"n_arms": 20},
        "ties": {"tied": True},
    }
    conditions = {name: environment("stress_contexts", **parameters) for name, parameters in changes.items()}
    recommended = ("linucb_auto", "stacked_ucb", "hashed_ucb")
    controls = ("linucb_disjoint", "epsilon_greedy_linear")
    return Setting(recommended, controls, conditions, LATE_REWARDS, horizon=2000, replications=12)


SETTINGS = {"side": build_side_information, "multi_agent": build_multi_agent, "contextual": build_contextual}


def play(instance, name, setting, seed):
    """Return each replication's regret in all rounds and in the last quarter; None if the agent declines."""
    rounds = [3 * setting.horizon // 4, setting.horizon]
    sizes = {"horizon": setting.horizon, "replications": setting.replications, "checkpoints": rounds}
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # controls warn where the scale is not theirs
            log = simulate(instance, name, seed=seed, **sizes)
    except UnsupportedProblem:
        return None
    early, total = log.to_pandas().pivot(index="t", columns="replication", values="regret").to_numpy()
    return total, total - early


def measure_cells(setting, seed):
    """Yield a cell for each condition, kind of feedback and recommended agent."""
    picks = np.random.default_rng(seed).integers(setting.replications, size=(2000, setting.replications))
    for condition, immediate in setting.conditions.items():
        _, uniform_late = play(immediate, "uniform", setting, seed)
        for feedback, parameters in setting.feedback.items():
            instance = immediate.with_parameters(**parameters)
            controls = {name: played for name in setting.controls if (played := play(instance, name, setting, seed))}
            control = min(controls, key=lambda name: controls[name][0].mean())
            theirs, their_late = controls[control]
            for name in setting.recommended:
                ours, our_late = play(instance, name, setting, seed)
                low, high = np.quantile(ours[picks].mean(axis=1) / theirs[picks].mean(axis=1), [0.025, 0.975])
                yield Cell(
                    agent=name,
                    condition=f"{condition}, {feedback}",
                    control=control,
                    ratio=ours.mean() / theirs.mean(),
                    interval=(low, high),
                    stuck=np.mean(our_late > STUCK * uniform_late),
                    control_stuck=np.mean(their_late > STUCK * uniform_late),
                )


def describe(cell):
    low, high = cell.interval
    return f"{cell.ratio:.2f} [{low:.2f}, {high:.2f}] of `{cell.control}`: {cell.condition}"


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("settings", nargs="*", default=list(SETTINGS), help=", ".join(SETTINGS))
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--all", action="store_true", help="print every cell")
    options = parser.parse_args()
    print("| agent | cells | median ratio | worst ratio | stuck runs | those of the best control |")
    print("|---|--:|--:|---|--:|--:|")
    for name in options.settings:
        setting = SETTINGS[name](options.seed)
        cells = []
        for cell in measure_cells(setting, options.seed):
            cells.append(cell)
            if options.all:
                print(
                    f"  {cell.agent}: {describe(cell)}; stuck {cell.stuck:.0%} ({cell.control_stuck:.0%})", flush=True
                )
        for agent in setting.recommended:
            own = [cell for cell in cells if cell.agent == agent]
            median = np.median([cell.ratio for cell in own])
            worst = max(own, key=lambda cell: cell.ratio)
            stuck, control_stuck = np.mean([(cell.stuck, cell.control_stuck) for cell in own], axis=0)
            print(f"| `{agent}` | {len(own)} | {median:.2f} | {describe(worst)} | {stuck:.1%} | {control_stuck:.1%} |")


if __name__ == "__main__":
    main()
