"""Claims about the reference trial: the verdict compares the reference with every other trial, by each headline."""

from __future__ import annotations

import pytest

from bandits import load
from bandits.analysis.plots.trials.trade_off import draw_trade_off

STUDY = '''
from bandits import NeuralExperiment, register_trial, trial

MEANS = {"ours": (1, 1), "slow": (9, 1), "same": (1, 1), "strong": (-9, 9), "broken": (float("nan"), -9)}


@register_trial("rivals")
class Rivals:
    """Two metrics with known means, and noise that differs between methods."""

    headline = ("seconds", "accuracy")
    smaller_is_better = ("seconds",)

    def __init__(self, *, method: str = "ours"):
        self.method = method

    def run(self, batch):
        for metric, mean in zip(self.headline, MEANS[self.method]):
            batch.log(1, metric, mean + batch.noise(self.method, metric).normal(1)[:, 0])


OURS = [trial("rivals", method="ours")]
TRIALS = [trial("rivals", method=method) for method in MEANS]
EXPERIMENT = NeuralExperiment(name="rivals", trials=TRIALS, about=OURS, against=OURS, replications=8)
'''


def test_verdict_groups_rivals_by_outcome_in_each_metric(bandits, plugin, no_workers, own_cache):
    result = bandits("run", plugin(STUDY), "--backend", "serial", "--out", "run")

    assert result.out.splitlines()[0] == (
        "This run: In seconds, ours is better than slow; not separated from same; worse than strong; not comparable "
        "with broken. In accuracy, ours is better than broken; not separated from slow and same; worse than strong."
    )


@pytest.mark.slow
def test_trade_off_plot_places_trials_at_metric_means(bandits, plugin, no_workers, own_cache):
    bandits("run", plugin(STUDY), "--backend", "serial", "--out", "run")

    (axis,) = draw_trade_off(load("run")).axes

    points = {bars.get_label(): bars.lines[0].get_xydata()[0].tolist() for bars in axis.containers}
    assert points["slow"] == pytest.approx([9, 1], abs=1)
    assert points["strong"] == pytest.approx([-9, 9], abs=1)
