"""Export of environments to the interfaces of Gymnasium and PettingZoo, which are imported only when they are used."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ...errors.tracebacks import trim_errors
from ...text.installing import import_optional
from ..specs import Spec

if TYPE_CHECKING:
    from gymnasium import Env
    from pettingzoo import ParallelEnv


@trim_errors
def to_gymnasium(environment: Spec, *, horizon: int | None = None) -> Env[Any, Any]:
    """Export a single-agent environment as a Gymnasium environment; needs the extra ``gymnasium``.

    A Gymnasium episode is one replication. ``reset(seed=s)`` starts replication 0 of seed s, with the same random
    numbers as in `simulate`, and each ``reset()`` without a seed starts the next replication.

    The observation is the context, the number of the state in an episodic environment, or 0 if there is neither. The
    ``info`` of a step has ``regret``, ``observations`` and ``costs``, where the environment has them.

    Args:
        environment: An environment, from `environment`.
        horizon: Rounds of a Gymnasium episode. For an episodic environment only, None means the episode length.

    Returns:
        A ``gymnasium.Env``.

    Raises:
        UsageError: Gymnasium is not installed, or cannot express an environment that has several learners, delays
            rewards, or rejects actions.

    Example:
        >>> from bandits import environment, to_gymnasium
        >>> env = to_gymnasium(environment("bernoulli", means=[0.25, 1.0]), horizon=100)
        >>> observation, info = env.reset(seed=0)
        >>> env.step(1)
        (0, 1.0, False, False, {'regret': 0.0})
    """
    import_optional("gymnasium", "gymnasium")
    from .single_agent import BanditEnv

    return BanditEnv(environment, horizon)


@trim_errors
def to_pettingzoo(environment: Spec, *, horizon: int) -> ParallelEnv:
    """Export a multi-agent environment as a PettingZoo parallel environment; needs the extra ``gymnasium``.

    PettingZoo's agents are the learners, "learner_0" and so on. Episodes, seeds and ``info`` work as in `to_gymnasium`;
    in `channels`, ``info["observations"]`` is 1 after a collision. The gossip network is not exported: there are no
    messages.

    Args:
        environment: A multi-agent environment, from `environment`.
        horizon: Rounds of an episode.

    Returns:
        A ``pettingzoo.ParallelEnv``.

    Raises:
        UsageError: PettingZoo is not installed, or the environment has a single learner.

    Example:
        >>> from bandits import environment, to_pettingzoo
        >>> env = to_pettingzoo(environment("channels", n_players=2, means=[1.0, 1.0]), horizon=100)
        >>> observations, infos = env.reset(seed=0)
        >>> env.step({"learner_0": 0, "learner_1": 1})[1]
        {'learner_0': 1.0, 'learner_1': 1.0}
        >>> env.step({"learner_0": 1, "learner_1": 1})[1]  # a collision
        {'learner_0': 0.0, 'learner_1': 0.0}
    """
    import_optional("pettingzoo", "gymnasium")
    from .multi_agent import ParallelBanditEnv

    return ParallelBanditEnv(environment, horizon)
