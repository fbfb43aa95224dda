"""A neural study that is played in parts and merged has the bits and the files of one machine."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from tiny_pipelines import tiny_pixels

from bandits import NeuralExperiment, load, register_trial, trial
from bandits.errors import RunFolderError
from bandits.neural.experiment import Training, TrialCell
from bandits.runs import resume, start, verify
from bandits.runs.merge import merge
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder

pytestmark = pytest.mark.usefixtures("own_cache", "no_workers", "unmeasured")


@pytest.fixture
def study():
    @register_trial("batched")
    class Batched:
        """Its numbers depend on the borders of its batch, as rounding does."""

        at_once = 3

        def __init__(self, *, shift: int = 0):
            self.shift = shift

        def run(self, batch):
            values = np.array(batch.replications) + 100.0 * sum(batch.replications) + self.shift
            batch.log(0, "value", values)
            batch.keep("series", np.outer(values, [1.0, 2.0]))
            for replication in batch.replications:
                (batch.folder(replication) / "number.txt").write_text(f"{replication} {self.shift}")

    trials = [trial("batched"), trial("batched", shift=1)]
    return NeuralExperiment(name="batched", trials=trials, replications=11, keep=7, seed=3)


def play_parts(study, folder, numbers, n, batch=None):
    return [start(study, folder / f"part-{k}", Settings("serial", part=(k, n)), batch=batch).place for k in numbers]


def assert_same_results(place, expected):
    pd.testing.assert_frame_equal(load(place).to_pandas(), load(expected).to_pandas(), check_exact=True)
    for key in RunFolder(expected).logged_cells():
        kept, wanted = ([row for t in RunFolder(p).tensors(key) for row in t.to_pylist()] for p in (place, expected))
        assert sorted(map(repr, kept)) == sorted(map(repr, wanted))


@pytest.mark.parametrize(("n", "batch"), [(3, None), (2, 4), (7, None)])
def test_merged_parts_equal_one_run(study, tmp_path, n, batch):
    start(study, tmp_path / "one", Settings("serial"), batch=batch)

    merged = merge(play_parts(study, tmp_path, range(1, n + 1), n, batch), tmp_path / "whole")

    assert (merged.replications, merged.missing) == (22, 0)
    assert_same_results(merged.place, tmp_path / "one")
    assert all(finding.ok for finding in verify(merged.place))


def test_resume_plays_a_missing_part(study, tmp_path):
    start(study, tmp_path / "one", Settings("serial"))

    merged = merge(play_parts(study, tmp_path, (1, 3), 3), tmp_path / "whole")

    assert merged.missing == 6
    assert resume(merged.place, Settings("serial")).failures == []
    assert_same_results(merged.place, tmp_path / "one")


def test_trials_of_one_batch_are_spread_over_the_parts(study):
    cells = [TrialCell(study.trials[0], 0, replications=2, position=position) for position in range(6)]

    played = [[len(Settings(part=(k, 3)).share_of(cell)) for cell in cells] for k in (1, 2, 3)]

    assert played == [[2, 0, 0, 2, 0, 0], [0, 2, 0, 0, 2, 0], [0, 0, 2, 0, 0, 2]]


def test_runs_of_other_trials_or_seeds_are_refused(study, tmp_path):
    (first,) = play_parts(study, tmp_path, [1], 3)

    for k, other in {2: study.replace(seed=4), 3: study.override("batched.shift", 5)}.items():
        with pytest.raises(RunFolderError, match="differ in their trials, data or seed"):
            merge([first, *play_parts(other, tmp_path, [k], 3)], tmp_path / "whole")


@pytest.mark.slow
def test_each_part_has_the_models_that_it_needs(tmp_path):
    @register_trial("reconstruct")
    class Reconstruct:
        def needs(self):
            return [Training("ae16", 0, {"steps": 40, "width": 32})]

        def run(self, batch):
            codec = batch.trained("ae16", 0, steps=40, width=32)
            batch.log(0, "sum", codec.encode(batch.noise("x").normal(1, 8, 8)).flatten(1).sum(1))

    study = NeuralExperiment(name="trained", trials=[trial("reconstruct")], replications=3)
    parts = play_parts(study, tmp_path, (1, 2), 2)
    start(study, tmp_path / "one", Settings("serial"))

    assert all(len(RunFolder(part).logged_cells()) == 2 for part in parts)
    assert merge(parts, tmp_path / "whole").missing == 0
    assert_same_results(tmp_path / "whole", tmp_path / "one")


@pytest.mark.slow
def test_commands_merge_the_images_of_a_built_in_trial(bandits, tmp_path):
    """The third part has nothing to play."""
    tiny_pixels().save_pretrained(tmp_path / "model")
    command = ["run", "inverse_problems", "--model", "model", "--agents", "zero_fill, box", "--backend", "serial"]
    command += ["--replications", 4, "--keep", 3, "--batch", 2, "--set", "*.size=16"]

    assert bandits(*command, "--out", "one").code == 0
    for k in (1, 2, 3):
        played = bandits(*command, "--part", f"{k}/3", "--out", f"part-{k}")
        assert played.code == 0, played.err
    assert bandits("merge", "part-1", "part-2", "part-3", "--out", "whole").code == 0

    one, whole = (
        {file.relative_to(tmp_path / run): file.read_bytes() for file in tmp_path.glob(f"{run}/files/*/*/*")}
        for run in ("one", "whole")
    )
    assert one
    assert whole == one
    assert bandits("resume", "whole").code == 0
    assert bandits("report", "whole").code == 0
