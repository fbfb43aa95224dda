"""Independence of a replication's results from the batch size, for every method, on briefly trained networks.

Rounding differs with the size of a matrix product, and guided samplers amplify it by a hundred and more: in float32
some methods pass the limit of 1e-5 on some seeds. In float64 all stay below 1e-10, but for the Frechet distance of few
series, which takes square roots of rounding errors.
"""

from __future__ import annotations

import numpy as np
import pytest
from neural_fixtures import no_models_but_in
from neural_models import DIGITS, SERIES, TRIALS, make_test_id

from bandits.neural.experiment import TrialCell
from bandits.neural.trials.job import TrialJob

pytestmark = pytest.mark.slow

# all together, or two and one alone
BATCH_SIZES = (3, 2)
REPLICATIONS = 3
CONTRACT_TOLERANCE = 1e-5
FLOAT64_TENSOR_TOLERANCE = 1e-9
FLOAT64_ROW_TOLERANCE = 1e-6


@pytest.fixture(scope="module", autouse=True)
def module_cache(tmp_path_factory, few_images):
    """A separate cache for the weights that this module trains."""
    with no_models_but_in(tmp_path_factory.mktemp("cache")):
        yield


def run_in_batches(spec, size):
    """Return the batches as [first, count], the logged values, and the flattened kept tensors."""
    cell = TrialCell(spec, seed=4, replications=REPLICATIONS, keep=REPLICATIONS)
    output = TrialJob(cell, batch=size).run(0, REPLICATIONS)
    logged = output.rows["value"].to_numpy()
    kept = [np.asarray(values) for values in output.tensors["values"].to_pylist()]
    return output.facts["batches"], logged, np.concatenate(kept)


@pytest.mark.parametrize("spec", TRIALS, ids=make_test_id)
def test_rows_and_tensors_do_not_depend_on_batch_size(spec):
    batches, rows, tensors = run_in_batches(spec, BATCH_SIZES[0])
    split_batches, split_rows, split_tensors = run_in_batches(spec, BATCH_SIZES[1])

    assert batches == [[0, 3]]
    assert split_batches == [[0, 2], [2, 1]]
    assert np.isfinite(tensors).all()

    row_error = np.max(np.abs(split_rows - rows) / np.maximum(1, np.abs(rows)))
    tensor_error = np.max(np.abs(split_tensors - tensors))
    assert max(row_error, tensor_error) < CONTRACT_TOLERANCE
    assert row_error < FLOAT64_ROW_TOLERANCE, "some step is not computed in float64"
    assert tensor_error < FLOAT64_TENSOR_TOLERANCE, "some step is not computed in float64"


PLUGIN = f"""
from bandits import NeuralExperiment, register_experiment, trial

register_experiment(
    NeuralExperiment(
        name="splits", replications={REPLICATIONS}, seed=2,
        trials=[trial("restore_digits", method=method, **{DIGITS}) for method in ("mcg", "stsl")]
        + [trial("constrained_series", **{SERIES})],
    )
)
"""


def test_logged_rows_do_not_depend_on_batch_option(bandits, plugin, tmp_path, unmeasured):
    import bandits as engine

    path = plugin(PLUGIN, "splits.py")
    tables = {}

    for size in BATCH_SIZES:
        folder = tmp_path / f"by-{size}"
        options = ("--plugin", path, "--device", "cpu", "--full", "--backend", "serial")
        assert bandits("run", "splits", *options, "--batch", size, "--out", folder).code == 0
        frame = engine.load(folder).to_pandas()
        tables[size] = frame.sort_values(["trial", "replication", "step", "metric"], ignore_index=True)

    keys = ["trial", "replication", "step", "metric"]
    assert tables[3][keys].equals(tables[2][keys])
    assert tables[3]["trial"].nunique() == 3
    np.testing.assert_allclose(
        tables[3]["value"], tables[2]["value"], rtol=FLOAT64_ROW_TOLERANCE, atol=FLOAT64_ROW_TOLERANCE
    )
