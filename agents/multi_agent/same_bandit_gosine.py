"""Gossip among the learners of each bandit only: a reference that knows the contexts (derived from GosInE).

As `gosine_context_unaware`, but a learner asks only partners who learn its own bandit, with probabilities in
proportion to its row of the gossip matrix. What contexts are worth to gossip is the difference between the two.

References:
    [1] Chawla, Vial, Shakkottai and Srikant, "Collaborative Multi-Agent Heterogeneous Multi-Armed Bandits", ICML 2023.
"""

from __future__ import annotations

from bandits.registry import register_agent

from .gosine_context_unaware import GosineContextUnaware

__all__ = ["SameBanditGosine"]


@register_agent("same_bandit_gosine", source="this project, derived from Chawla et al. (2020)")
class SameBanditGosine(GosineContextUnaware):
    """Gossip among learners who know that they share a bandit: a reference (derived)."""

    knows_bandits = True
