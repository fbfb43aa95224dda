"""Figure of an index policy: each arm's empirical mean and index (confidence bound) over time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from ...errors import BadParameter, UnsupportedProblem
from ...interfaces import SupportsArmIndex, supports
from .panels import Grid
from .style import line_style, plain_text

if TYPE_CHECKING:
    from matplotlib.figure import Figure

    from ...simulation.specs import Spec


MAX_ARMS = 12  # the lines of more arms cannot be told apart


def draw_indices(environment: Spec, agent: Spec, *, horizon: int = 1000, seed: int = 0) -> Figure:
    """Play once, and draw the mean and the index of every arm against the round.

    The band of an arm reaches from the arm's mean reward to its index, the upper bound that the agent compares. The
    band shrinks while the arm is played, and grows otherwise. A dotted line is the true mean, if that is
    constant.

    Args:
        environment: An environment with at most 12 arms.
        agent: An index policy, such as ``agent("ucb1")``, or a formula of yours.
        horizon: Number of rounds.
        seed: Seed of the play: the first replication of a simulation with the same seed.

    Raises:
        BadParameter: The environment has more than 12 arms.
        UnsupportedProblem: The agent has no index.
    """
    # Imported here because these modules load numba, which figures of logs do not need.
    from ...numerics.streams import Streams
    from ...simulation.cell import Cell
    from ...simulation.delays.agent import DelayedAgent

    cell = Cell(environment, agent, seed, (horizon,), 1, ())
    streams = Streams(seed, 2)  # a batch has at least two replications
    built_environment = cell.build_environment(streams)
    built_agent = cell.build_agent(built_environment, Streams(seed, 2))

    policy: Any = built_agent.agent if isinstance(built_agent, DelayedAgent) else built_agent
    state: Any = policy  # the arrays `mean` and `pulls` are not part of the protocol
    has_state = all(isinstance(getattr(state, name, None), np.ndarray) for name in ("mean", "pulls"))
    n_arms = built_environment.problem.n_arms
    if not (has_state and supports(policy, SupportsArmIndex)):
        raise UnsupportedProblem(f"agent {agent.label} has no index to draw: take an index policy, such as ucb1")
    if n_arms > MAX_ARMS:
        raise BadParameter(f"{environment.label} has {n_arms} arms, but this figure shows at most {MAX_ARMS}")

    means, indices = np.full((2, horizon, n_arms), np.nan)
    current_indices = np.empty((n_arms, 2))
    for t in range(1, horizon + 1):
        context = built_environment.observe(t)
        policy.index(t, current_indices)
        pulled = state.pulls[:, 0] > 0
        means[t - 1, pulled] = state.mean[pulled, 0]
        indices[t - 1, pulled] = current_indices[pulled, 0]
        action = built_agent.act(t, context)
        built_agent.update(t, action, built_environment.step(t, action))

    names = built_environment.problem.arm_names or [f"arm {k}" for k in range(n_arms)]
    grid = Grid.of([environment.label], names)
    panel = grid.panels[environment.label]
    rounds = np.arange(1, horizon + 1)
    true_means = getattr(built_environment, "means", None)
    for k in range(n_arms):
        style = line_style(k)
        panel.fill_between(rounds, means[:, k], indices[:, k], color=style["color"], alpha=0.12, linewidth=0, zorder=1)
        panel.plot(rounds, indices[:, k], color=style["color"], linewidth=0.8, zorder=2)
        panel.plot(rounds, means[:, k], **style, label=plain_text(names[k]), zorder=3)
        if isinstance(true_means, np.ndarray) and true_means.ndim == 2 and len(true_means) == n_arms:
            panel.axhline(true_means[k, 0], color=style["color"], linewidth=0.8, linestyle=":")

    panel.set_xscale("log")
    panel.set_xlim(1, horizon)
    panel.set_xlabel("round t")
    panel.set_ylabel("mean, and index above it")
    grid.head(environment.label)
    return grid.finish(f"What {agent.label} believes of each arm")
