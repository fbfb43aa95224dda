"""Offline model-based reinforcement learning: uncertainty penalties, and Bayesian optimisation of their settings.

A mediocre policy logs 100 transitions of Gymnasium's Pendulum. An ensemble of Gaussian networks learns the dynamics
and the reward from that log. A planner maximises the predicted reward minus a penalty for uncertainty, and is scored
in the real environment. The study compares four penalties, and then lets TPE choose the penalty, its weight, the size
of the ensemble and the rollout horizon. Each replication makes its own search, and scores the winner with a new log,
a new ensemble and new starts. The searches use real returns, so they are not offline.

The questions are those of Lu et al., "Revisiting Design Choices in Offline Model-Based Reinforcement Learning" (ICLR
2022), of which only the abstract was read. No code could be traced to the authors. Three penalties were compared
with a public implementation of MOPO. The pairwise distance, the usual setting and the paper's details are from memory.

Differences from the paper: Pendulum with each action held for four steps replaces D4RL, random shooting replaces a
policy trained by SAC, and TPE replaces a Gaussian process. No elite members are selected, and the model's error is
measured on real episodes. The penalties have different scales, so their returns at the weight 1 do not compare tuned
methods.

The script needs the extra `neural` and the packages gymnasium and optuna. It takes a few minutes on two cores.

    python offline_model_based.py
"""

from itertools import pairwise
from typing import NamedTuple

import gymnasium
import matplotlib.pyplot as plt
import numpy as np
import torch
from scipy.stats import spearmanr
from torch import nn

from bandits import NeuralExperiment, register_trial, run, search, trial

REPLICATIONS = 8
TRIES = 20  # of each search; TPE draws its first ten at random
TRAINING_STEPS = 600
DECISIONS = 50  # in an episode
ACTION_REPEAT = 4
LOGGED_EPISODES = 2  # with six, the model is so good that no penalty is needed
EPISODES = 6  # in a score
CANDIDATES = 48  # action sequences that the planner compares
MAX_MEMBERS = 8
MAX_TORQUE = 2.0


# --- penalties: functions of the members' means and variances, both of shape (members, samples, outputs)


def compute_mixture_variance(means, variances):
    return (variances + (means - means.mean(0)).square()).mean(0)


PENALTIES = {
    "max aleatoric": lambda means, variances: variances.sum(-1).amax(0).sqrt(),  # MOPO
    "max pairwise": lambda means, variances: (means - means[:, None]).square().sum(-1).amax((0, 1)).sqrt(),  # MOReL
    "ensemble variance": lambda means, variances: compute_mixture_variance(means, variances).mean(-1),
    "ensemble sd": lambda means, variances: compute_mixture_variance(means, variances).sqrt().mean(-1),
}


class Design(NamedTuple):
    """The design choices. The defaults are a usual setting of MOPO."""

    penalty: str = "max aleatoric"
    weight: float = 1.0
    members: int = 5
    horizon: int = 5


# --- the real environment


def hold_action(pendulum, action):
    """Apply one torque for several steps. Return the next state, followed by the sum of the rewards."""
    steps = [pendulum.step(action.numpy()) for _ in range(ACTION_REPEAT)]
    return [*steps[-1][0], sum(step[1] for step in steps)]


def play_episodes(policy, seed, episodes=EPISODES):
    """Return the inputs (state, action) and the outcomes (next state, reward) of all decisions."""
    pendulums = [gymnasium.make("Pendulum-v1").unwrapped for _ in range(episodes)]
    starts = [pendulum.reset(seed=seed * EPISODES + i)[0] for i, pendulum in enumerate(pendulums)]
    states = torch.tensor(np.array(starts))

    inputs = []
    outcomes = []
    for _ in range(DECISIONS):
        actions = policy(states)
        inputs.append(torch.cat([states, actions], 1))
        outcomes.append(torch.tensor(list(map(hold_action, pendulums, actions)), dtype=torch.float32))
        states = outcomes[-1][:, :3]
    return torch.cat(inputs), torch.cat(outcomes)


def measure_return(policy, seed):
    _, outcomes = play_episodes(policy, seed)
    return outcomes[:, 3].sum().item() / EPISODES


def make_logging_policy(seed):
    """Return a noisy controller that pumps energy into the swing, but never balances."""
    generator = torch.Generator().manual_seed(seed)

    def policy(states):
        cosine, _, speed = states.T
        missing_energy = 15 * (1 - cosine) - speed**2 / 2  # to rest at the top
        torque = torch.sign(speed * missing_energy) + 0.5 * torch.randn(len(states), generator=generator)
        return torque.clamp(-MAX_TORQUE, MAX_TORQUE)[:, None]

    return policy


# --- the model and the planner


class Ensemble(nn.Module):
    """Networks that each predict a Gaussian for the change of the state and the reward, in standardised units."""

    def __init__(self, inputs, outcomes, generator):
        super().__init__()
        self.input_sd, self.input_mean = torch.std_mean(inputs, 0)
        self.target_sd, self.target_mean = torch.std_mean(outcomes - keep_state(inputs), 0)
        layers = list(pairwise([4, 32, 32, 8]))
        self.weights = nn.ParameterList(torch.randn(MAX_MEMBERS, m, n, generator=generator) / m**0.5 for m, n in layers)
        self.biases = nn.ParameterList(torch.zeros(MAX_MEMBERS, 1, n) for _, n in layers)

    def forward(self, inputs, members=MAX_MEMBERS):
        """Return the means and the variances of the first members."""
        x = ((inputs - self.input_mean) / self.input_sd).expand(members, -1, -1)
        for layer, (weight, bias) in enumerate(zip(self.weights, self.biases, strict=True)):
            x = torch.baddbmm(bias[:members], nn.functional.silu(x) if layer else x, weight[:members])
        means, logits = (half.contiguous() for half in x.chunk(2, -1))
        return means, 1e-4 + logits.sigmoid()

    def standardise(self, inputs, outcomes):
        return (outcomes - keep_state(inputs) - self.target_mean) / self.target_sd

    def sample_outcomes(self, inputs, means, variances, generator):
        """Draw each outcome from a random member."""
        chosen = torch.randint(len(means), (len(inputs),), generator=generator), torch.arange(len(inputs))
        targets = torch.normal(means[chosen], variances[chosen].sqrt(), generator=generator)
        return keep_state(inputs) + self.target_mean + self.target_sd * targets


def keep_state(inputs):
    """Return the outcomes in which the state stays as it is, and the reward is 0."""
    return nn.functional.pad(inputs[:, :3], (0, 1))


def fit_ensemble(seed):
    """Log transitions, and fit each member by maximum likelihood on its own mini-batches."""
    inputs, outcomes = play_episodes(make_logging_policy(seed), seed, LOGGED_EPISODES)
    generator = torch.Generator().manual_seed(seed + 1)
    model = Ensemble(inputs, outcomes, generator)
    targets = model.standardise(inputs, outcomes)

    optimizer = torch.optim.Adam(model.parameters(), lr=0.02, fused=True)
    decay = torch.optim.lr_scheduler.LinearLR(optimizer, 1.0, 0.0, TRAINING_STEPS)
    for rows in torch.randint(len(inputs), (TRAINING_STEPS, MAX_MEMBERS, 32), generator=generator):
        means, variances = model(inputs[rows])
        optimizer.zero_grad()
        nn.functional.gaussian_nll_loss(means, targets[rows], variances).backward()
        optimizer.step()
        decay.step()
    return model


def make_planner(model, design, seed):
    """Return model-predictive control by random shooting: play the first action of the best imagined rollout."""
    generator = torch.Generator().manual_seed(seed)

    @torch.inference_mode()
    def policy(starts):
        states = starts.repeat_interleave(CANDIDATES, 0)
        plans = MAX_TORQUE * (2 * torch.rand(design.horizon, len(states), 1, generator=generator) - 1)
        values = torch.zeros(len(states))
        for actions in plans:
            inputs = torch.cat([states, actions], 1)
            prediction = model(inputs, design.members)
            outcomes = model.sample_outcomes(inputs, *prediction, generator)
            values += outcomes[:, 3] / model.target_sd[3] - design.weight * PENALTIES[design.penalty](*prediction)
            states = outcomes[:, :3]

        best = values.view(-1, CANDIDATES).argmax(1, keepdim=True)
        return plans[0].view(-1, CANDIDATES).gather(1, best)

    return policy


def correlate_with_error(model, design, seed):
    """Return the rank correlation of the penalty with the model's true error, where an unpenalised planner goes."""
    inputs, outcomes = play_episodes(make_planner(model, Design(weight=0.0), seed), seed)
    means, variances = model(inputs, design.members)
    errors = (means.mean(0) - model.standardise(inputs, outcomes)).norm(dim=1)
    return spearmanr(PENALTIES[design.penalty](means, variances), errors).statistic


# --- the trials


def prepare_stage(batch, stage):
    """Return the ensemble and the seed of the episodes for "tuning" or "scoring". All trials get the same."""
    rng = np.random.default_rng([batch.seed32, *stage.encode()])
    log_seed, episode_seed = rng.integers(2**31, size=2).tolist()
    return batch.model(log_seed, lambda: fit_ensemble(log_seed)), episode_seed


@register_trial("logging_policy")
class LoggingPolicy:
    """Score the policy that wrote the log."""

    larger_is_better = ("return",)

    def run(self, batch):
        _, seed = prepare_stage(batch, "scoring")
        batch.log(1, "return", measure_return(make_logging_policy(seed), seed))


@register_trial("fixed_design")
class FixedDesign:
    """Score a penalty, with the usual ensemble and horizon."""

    larger_is_better = ("return", "correlation")

    def __init__(self, *, penalty: str = "max aleatoric", weight: float = 1.0):
        self.design = Design(penalty, weight)

    def run(self, batch):
        model, seed = prepare_stage(batch, "scoring")
        batch.log(1, "return", measure_return(make_planner(model, self.design, seed), seed))
        if self.design.weight:
            batch.log(1, "correlation", correlate_with_error(model, self.design, seed))


@register_trial("tuned_design")
class TunedDesign:
    """Search for a design, and score the winner on new seeds."""

    larger_is_better = ("return",)

    def __init__(self, *, by: str, penalised: bool = True):
        self.by = by
        self.space = {"members": (2, MAX_MEMBERS), "horizon": (1, 10)}
        if penalised:
            self.space |= {"penalty": list(PENALTIES), "weight": (0.1, 30.0, "log")}

    def run(self, batch):
        stages = {stage: prepare_stage(batch, stage) for stage in ("tuning", "scoring")}

        def score(stage="tuning", weight=0.0, **choices):
            model, seed = stages[stage]
            return measure_return(make_planner(model, Design(weight=weight, **choices), seed), seed)

        winner = search(score, self.space, tries=TRIES, goal="max", by=self.by, seed=batch.seed32).best.settings
        batch.log(1, "return", score("scoring", **winner))
        for name, value in winner.items():
            if name == "penalty":
                for penalty in PENALTIES:
                    batch.log(1, f"share of {penalty}", penalty == value)
            else:
                batch.log(1, name, value)


def draw_intervals(axes, labels, means, highs, title):
    axes.errorbar(means, labels, xerr=highs - means, fmt="o")
    axes.set_xlabel(f"{title} (mean, 95 % interval)")
    axes.margins(y=0.6 / len(labels))
    axes.grid(axis="x", alpha=0.3)


def draw_results(log, pairs):
    """Draw the returns, and the paired differences of the correlations.

    The intervals of the correlations themselves overlap, because the models differ between replications. All penalties
    of a replication share one model, so their differences are far more precise.
    """
    figure, (upper, lower) = plt.subplots(2, figsize=(8, 5.5), height_ratios=[6, 9], layout="constrained")
    labels = pairs["agent"] + " minus " + pairs["other"]
    draw_intervals(upper, labels, pairs["gain"], pairs["high"], "paired difference")
    upper.axvline(0, color="black", linewidth=1)
    upper.set_title("Rank correlation of the penalty with the model's error", fontsize="medium")

    returns = log.summary(metric="return")[::-1]
    draw_intervals(lower, returns["trial"], returns["mean"], returns["high"], "return on new seeds")
    return figure


def main():
    trials = [
        trial("logging_policy").named("logging policy"),
        trial("fixed_design", weight=0.0).named("no penalty"),
        trial("fixed_design").named("max aleatoric (usual)"),
        *(trial("fixed_design", penalty=penalty).named(penalty) for penalty in list(PENALTIES)[1:]),
        trial("tuned_design", by="tpe", penalised=False).named("TPE, no penalty"),
        trial("tuned_design", by="random_search").named("random search"),
        trial("tuned_design", by="tpe").named("TPE"),
    ]
    study = NeuralExperiment(name="offline", trials=trials, replications=REPLICATIONS, against=trials[-1:])

    log = run(study, out="results/offline")
    print(log)
    print(*log.compare("return")["line"], sep="\n")
    correlations = log.compare("correlation", against="all")
    print(*correlations["line"], sep="\n")
    choices = log.select(["TPE"]).summary().set_index("metric")["mean"].drop("return")
    print("Mean choices of TPE:", ", ".join(f"{name} {value:.2g}" for name, value in choices.items()))
    draw_results(log, correlations).savefig("offline_model_based.png", dpi=150)


if __name__ == "__main__":
    main()
