"""The direction of a neural metric: a declaration counts for more than a well-known name."""

from __future__ import annotations

import math
from types import SimpleNamespace

import numpy as np

from bandits.analysis.results.trials import claims
from bandits.analysis.results.trials.search import larger_is_better
from bandits.analysis.results.trials.summaries import direction


def make_trial(larger=(), smaller=()):
    return SimpleNamespace(larger_is_better=larger, smaller_is_better=smaller)


def test_declaration_overrides_a_well_known_name():
    assert direction("reward", [SimpleNamespace(first=make_trial())]) == "larger"
    assert direction("reward", [SimpleNamespace(first=make_trial(smaller=["reward"]))]) == "smaller"


def test_search_ranking_follows_the_declared_direction():
    assert larger_is_better(SimpleNamespace(search={"metric": "auc"}, trials=[make_trial()]))
    assert not larger_is_better(SimpleNamespace(search={"metric": "auc"}, trials=[make_trial(smaller=["auc"])]))


def test_variant_that_diverged_to_infinity_ranks_last(monkeypatch):
    monkeypatch.setattr(claims, "find_primary_metric", lambda log, variants: ("psnr", "larger"))
    log = SimpleNamespace(metrics=lambda facts: ["psnr"], variant_values=lambda variant, metric: variant)
    log.has_failed = lambda variant: False
    variants = [SimpleNamespace(first=None, values=np.array([mean])) for mean in (math.inf, 1.0, 2.0)]

    assert [variant.values[0] for variant in claims.sort_best_first(log, variants)] == [2.0, 1.0, math.inf]
