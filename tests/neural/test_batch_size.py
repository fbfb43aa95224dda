"""What a replication gets does not depend on how many run with it: every method, on networks that were trained briefly.

Rounding differs with the size of a matrix product, and guided samplers amplify it by a hundred and more: in float32
some methods pass the limit of 1e-5 on some seeds. In float64 all stay below 1e-10, but for the Frechet distance of few
series, which takes roots of what is 0 but for rounding.
"""

from __future__ import annotations

import numpy as np
import pytest
from neural_fixtures import no_models_but_in
from neural_models import DIGITS, SERIES, TRIALS, named

from bandits.neural.experiment import TrialCell
from bandits.neural.trials.job import TrialJob

pytestmark = pytest.mark.slow

SIZES, REPLICATIONS = (3, 2), 3  # all together, or two and one alone
ALLOWED = 1e-5  # the contract; what float64 leaves of it:
OF_TENSORS, OF_ROWS = 1e-9, 1e-6


@pytest.fixture(scope="module", autouse=True)
def weights(tmp_path_factory, few_images):
    """A cache of this file's own, so that nothing but what is declared above is trained."""
    with no_models_but_in(tmp_path_factory.mktemp("cache")):
        yield


def outcome(spec, size):
    """All that a trial logs, relative to 1 or its own size, and all tensors that it keeps: replications first."""
    cell = TrialCell(spec, seed=4, replications=REPLICATIONS, keep=REPLICATIONS)
    output = TrialJob(cell, batch=size).run(0, REPLICATIONS)
    logged = output.rows["value"].to_numpy()
    kept = [np.asarray(values) for values in output.tensors["values"].to_pylist()]
    return output.facts["batches"], logged, np.concatenate(kept)


@pytest.mark.parametrize("spec", TRIALS, ids=named)
def test_rows_and_tensors_are_the_same_whatever_the_size_of_the_batch(spec):
    batches, logged, kept = outcome(spec, SIZES[0])
    assert batches == [[0, 3]]
    assert np.isfinite(kept).all()
    others, values, tensors = outcome(spec, SIZES[1])
    assert others == [[0, 2], [2, 1]]
    apart = np.max(np.abs(values - logged) / np.maximum(1, np.abs(logged)))
    furthest = np.max(np.abs(tensors - kept))
    assert max(apart, furthest) < ALLOWED
    assert apart < OF_ROWS, "something of it is not computed in float64"
    assert furthest < OF_TENSORS, "something of it is not computed in float64"


DECLARED = f"""
from bandits import NeuralExperiment, register_experiment, trial

register_experiment(
    NeuralExperiment(
        name="splits", replications={REPLICATIONS}, seed=2,
        trials=[trial("restore_digits", method=method, **{DIGITS}) for method in ("mcg", "stsl")]
        + [trial("constrained_series", **{SERIES})],
    )
)
"""


def test_a_run_gives_the_same_rows_whatever_batch_is_asked_for(bandits, plugin, tmp_path, unmeasured):
    import bandits as engine

    path, tables = plugin(DECLARED, "splits.py"), {}
    for size in SIZES:
        folder = tmp_path / f"by-{size}"
        options = (
            "--plugin",
            path,
            "--device",
            "cpu",
            "--full",
            "--backend",
            "serial",
            "--batch",
            size,
            "--out",
            folder,
        )
        assert bandits("run", "splits", *options).code == 0
        frame = engine.load(folder).to_pandas()
        tables[size] = frame.sort_values(["trial", "replication", "step", "metric"], ignore_index=True)
    keys = ["trial", "replication", "step", "metric"]
    assert tables[3][keys].equals(tables[2][keys])
    assert tables[3]["trial"].nunique() == 3
    np.testing.assert_allclose(tables[3]["value"], tables[2]["value"], rtol=OF_ROWS, atol=OF_ROWS)
