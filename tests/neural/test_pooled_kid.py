"""The pooled KID against plain sums over all pairs."""

import io

import numpy as np
import pyarrow as pa
import pytest

from bandits.analysis.results.trials import kid


def pool(x, y, replications, images=None):
    files = {kid.KID_FEATURES: np.split(np.stack([x, y]), replications, axis=1)}
    if images is not None:
        files[kid.KID_IMAGES] = np.split(images, replications)
    rows = []
    for name, arrays in files.items():
        for replication, array in enumerate(arrays):
            np.save(buffer := io.BytesIO(), array)
            rows.append({"replication": replication, "name": name, "file": buffer.getvalue()})
    return kid.pool_kid([pa.Table.from_pylist(rows)], np.arange(replications))


def test_tiles_give_the_pseudo_values_of_the_whole_matrix():
    x, y = np.random.default_rng(0).gamma(2, size=(2, 600, 5))

    assert pool(x, 1.2 * y, 4) == pytest.approx(kid.kid_parts(x, 1.2 * y).reshape(4, -1).mean(1))
    assert not pool(x, x, 4).any()


def test_repeated_real_images_count_once():
    rng = np.random.default_rng(1)
    x = rng.gamma(2, size=(600, 5))
    y = rng.gamma(3, size=(270, 5))
    images = rng.permutation(600) % 270

    xx, yy, xy = ((a @ b.T / 5 + 1) ** 3 for a, b in ((x, x), (y, y), (x, y)))
    expected = xx[np.triu_indices(600, 1)].mean() + yy[np.triu_indices(270, 1)].mean() - 2 * xy.mean()
    assert pool(x, y[images], 8, images).mean() == pytest.approx(expected)


def test_standard_error_includes_the_variation_of_few_real_images():
    rng = np.random.default_rng(2)
    images = np.arange(200) % 25

    values = np.array(
        [pool(rng.normal(0, 0.3, (200, 4)), rng.normal(0.4, 0.3, (25, 4))[images], 10, images) for _ in range(200)]
    )

    assert np.sqrt(values.var(1, ddof=1).mean() / 10) == pytest.approx(values.mean(1).std(), rel=0.2)
