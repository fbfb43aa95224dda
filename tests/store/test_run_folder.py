"""Run folders: whole files, missing ranges, other file systems."""

from __future__ import annotations

import errno
import io
from pathlib import Path

import fsspec
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from fsspec.implementations.local import LocalFileSystem
from hypothesis import given
from hypothesis import strategies as st

from bandits import Experiment, agent, environment, load
from bandits.errors import RunFolderError
from bandits.io.tables.number_files import read_numbers
from bandits.runs import resume, start, verify
from bandits.runs.run import extend
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings
from bandits.simulation.job import SimulationJob
from bandits.store.parts import identify_part, missing_ranges, trim_overlaps
from bandits.store.run_folder import Part, RunFolder, encode

EXPERIMENT = Experiment(
    name="store",
    environments=[environment("bernoulli", means=[0.9, 0.8])],
    agents=[agent("ucb1")],
    horizon=50,
    replications=20,
)


@given(st.integers(1, 60), st.lists(st.tuples(st.integers(0, 70), st.integers(1, 9)), max_size=12))
def test_missing_ranges_are_the_complement_of_the_parts(replications, parts):
    stored_parts = [Part(first, first + count - 1, "") for first, count in parts]
    covered = {r for part in stored_parts for r in range(part.first, part.last + 1)}

    missing = [r for first, count in missing_ranges(replications, stored_parts) for r in range(first, first + count)]

    assert missing == [r for r in range(replications) if r not in covered]


def test_truncated_part_is_played_again(tmp_path):
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    before = load(tmp_path / "r").to_pandas()
    part = next(tmp_path.glob("r/log/*/*.parquet"))
    part.write_bytes(part.read_bytes()[:-100])

    with pytest.raises(RunFolderError, match=f"{part.name} is damaged"):
        load(tmp_path / "r").to_pandas()

    skipped = load(tmp_path / "r", skip_damaged=True)
    assert skipped.to_pandas().empty
    assert skipped.damaged == [str(part)]

    resume(tmp_path / "r", Settings("serial"))
    assert load(tmp_path / "r").to_pandas().equals(before)
    assert [p.name for p in part.parent.glob("*.damaged")] == [f"_{part.name}.damaged"]
    assert len(pd.read_parquet(part.parent)) > 0, "pandas reads the folder as the README does"


def test_leftover_of_a_killed_write_is_ignored(tmp_path):
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    before = load(tmp_path / "r").to_pandas()
    part = next(tmp_path.glob("r/log/*/*.parquet"))
    part.with_name(f".{part.name}.0123abcd.tmp").write_bytes(b"half")

    assert load(tmp_path / "r").to_pandas().equals(before)
    import pandas as pd

    assert len(pd.read_parquet(tmp_path / "r" / "log")) == len(before)


def test_second_writer_is_refused(tmp_path):
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    with RunFolder.open(tmp_path / "r").locked(), pytest.raises(RunFolderError, match="another process is writing"):
        resume(tmp_path / "r", Settings("serial"), replications=30)


def test_second_writer_is_refused_on_smb(tmp_path, monkeypatch):
    """On SMB, flock fails with EACCES if another machine holds the lock."""
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))

    def refuse(*arguments):
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr("fcntl.flock", refuse)

    with pytest.raises(RunFolderError, match="another process is writing"):
        resume(tmp_path / "r", Settings("serial"), replications=30)


def test_resuming_a_complete_run_rewrites_nothing(tmp_path):
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    before = {path: path.read_bytes() for path in (tmp_path / "r").rglob("*") if path.is_file()}

    assert resume(tmp_path / "r", Settings("serial")).failures == []
    assert {path: path.read_bytes() for path in (tmp_path / "r").rglob("*") if path.is_file()} == before


def test_resume_stores_the_replication_count_even_with_nothing_to_play(tmp_path):
    run = start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    replications = EXPERIMENT.replications + 5
    extend(run, {cell.key: replications for cell in run.cells}, Settings("serial"))

    resume(tmp_path / "r", Settings("serial"), replications=replications)

    assert RunFolder.open(tmp_path / "r").facts()["experiment"]["replications"] == replications


def test_replication_count_survives_an_immediately_killed_resume(tmp_path):
    """run.json knows the new number of replications before the first new part is played."""
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))

    class Killed(BaseException):
        pass

    class KilledAtOnce(SilentProgress):
        def add(self, key, label, replications, done):
            raise Killed

    with pytest.raises(Killed):
        resume(tmp_path / "r", Settings("serial"), KilledAtOnce(), replications=33)

    resume(tmp_path / "r", Settings("serial"))
    assert load(tmp_path / "r").summary()["replications"].tolist() == [33]


def test_copy_of_a_part_does_not_count_twice(tmp_path):
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    part = next(tmp_path.glob("r/log/*/*.parquet"))
    part.with_name(f"copy of {part.name}").write_bytes(part.read_bytes())

    assert load(tmp_path / "r").summary()["replications"].tolist() == [20]

    part.with_name("replications-000020-000029.parquet").write_bytes(part.read_bytes())
    with pytest.raises(RunFolderError, match=r"000020-000029\.parquet is damaged"):
        load(tmp_path / "r").summary()
    assert load(tmp_path / "r", skip_damaged=True).summary()["replications"].tolist() == [20]


def test_replications_that_two_parts_hold_are_read_once(tmp_path):
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    folder = RunFolder.open(tmp_path / "r")
    (cell,) = EXPERIMENT.cells()
    folder.write_part(cell.key, 10, 30, encode(SimulationJob(cell).run(10, 30), identify_part(cell.key, 10, 30)))
    start(EXPERIMENT.replace(replications=40), tmp_path / "whole", Settings("serial"))

    assert load(tmp_path / "r").to_pandas().equals(load(tmp_path / "whole").to_pandas())


def test_flipped_bit_is_noticed(tmp_path):
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    part = next(tmp_path.glob("r/log/*/*.parquet"))
    data = bytearray(part.read_bytes())
    data[len(data) // 3] ^= 1
    part.write_bytes(data)

    with pytest.raises(RunFolderError, match="is damaged"):
        load(tmp_path / "r").to_pandas()


def test_specs_with_equal_short_labels_stay_distinct(tmp_path):
    environments = [environment("bernoulli", means=[0.1, 0.15, m, 0.5, 0.6]) for m in (0.2, 0.59)]
    log = simulate_all(environments, [agent("ucb1", c=0.5), agent("ucb1", c=0.50000001)], tmp_path / "r")

    summary = log.summary()

    assert summary["environment"].nunique() == 2
    assert summary["agent"].nunique() == 2
    assert summary.groupby("environment")["bound"].nunique().tolist() == [1, 1]
    assert summary["bound"].nunique() == 2


def simulate_all(environments, agents, place):
    start(EXPERIMENT.replace(environments=environments, agents=agents), place, Settings("serial"))
    return load(place)


def test_failed_write_raises_a_store_error(tmp_path, monkeypatch):
    from bandits.errors import StoreError

    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    folder = RunFolder.open(tmp_path / "r")
    (tmp_path / "r" / "log" / "cell=x").write_text("a file where a folder should be")

    with pytest.raises(StoreError, match="cannot write"):
        folder.write_part("x", 0, 2, b"")


def test_columns_have_the_documented_types(tmp_path):
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))

    folder = RunFolder.open(tmp_path / "r")
    (part,) = folder.parts(EXPERIMENT.cells()[0].key)
    schema = folder.read_part(part).schema
    assert schema.field("replication").type == pa.int32()
    assert schema.field("t").type == pa.int64()
    assert schema.field("regret").type == schema.field("reward").type == pa.float64()


def test_pulls_of_environments_of_different_size_are_one_dataset(tmp_path):
    small = [0.9, 0.8]
    large = [0.9, 0.8, 0.7, 0.6]
    both = EXPERIMENT.replace(
        environments=[environment("bernoulli", means=m) for m in (small, large)], extras=["pulls"]
    )

    start(both, tmp_path / "r", Settings("serial"))

    log = pd.read_parquet(tmp_path / "r" / "log")
    assert (log["pulls"].map(sum) == log["t"]).all()
    assert sorted(log["pulls"].map(len).unique()) == [2, 4]
    assert all(finding.ok for finding in verify(tmp_path / "r"))


def test_run_is_stored_and_resumed_at_a_file_uri(tmp_path):
    uri = (tmp_path / "r").as_uri()
    start(EXPERIMENT, uri, Settings("serial"))
    resume(uri, Settings("serial"), replications=25)

    assert load(uri).summary()["replications"].tolist() == [25]
    assert load(tmp_path / "r").summary()["replications"].tolist() == [25]


def test_run_is_stored_on_an_fsspec_file_system():
    start(EXPERIMENT, "memory://bandits-test/r", Settings("serial"))

    assert load("memory://bandits-test/r").summary()["replications"].tolist() == [20]


class ListedOnce(LocalFileSystem):
    """Remembers names and sizes until it is told to look again, as file systems for object stores do."""

    protocol = "listed-once"

    @classmethod
    def _strip_protocol(cls, path):
        return path.removeprefix("listed-once://")

    def ls(self, path, detail=False, **more):
        if path not in self.dircache:
            self.dircache[path] = super().ls(path, detail=True)
        return self.dircache[path] if detail else [found["name"] for found in self.dircache[path]]

    def _open(self, path, mode="rb", **more):
        sizes = {found["name"]: found["size"] for found in self.ls(self._parent(path), detail=True)}
        return io.BytesIO(Path(path).read_bytes()[: sizes[path]])

    def invalidate_cache(self, path=None):
        self.dircache.clear()


def test_new_parts_are_seen_despite_cached_listings(tmp_path):
    fsspec.register_implementation("listed-once", ListedOnce, clobber=True)
    uri = f"listed-once://{tmp_path}/r"
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))

    assert load(uri).summary()["replications"].tolist() == [20]

    resume(tmp_path / "r", Settings("serial"), replications=30)
    assert load(uri).summary()["replications"].tolist() == [30]
    assert RunFolder.open(uri).facts()["experiment"]["replications"] == 30


def test_arrow_reads_from_memory_not_through_python(tmp_path, monkeypatch):
    """Otherwise Arrow's threads may call into an interpreter that is shutting down, which aborts the process."""
    start(EXPERIMENT, tmp_path / "r", Settings("serial"))
    sources = []
    for name in ("read_table", "ParquetFile"):
        real = getattr(pq, name)
        seen = lambda source, real=real, **more: sources.append(source) or real(source, **more)
        monkeypatch.setattr(pq, name, seen)
    load(tmp_path / "r").to_pandas()
    pq.write_table(pa.table({"a": [1.0]}), tmp_path / "numbers.parquet")

    assert read_numbers(tmp_path / "numbers.parquet") == [[1.0]]
    assert len(sources) >= 3
    assert all(isinstance(source, pa.NativeFile) for source in sources)
    assert not any(isinstance(source, pa.PythonFile) for source in sources)


def test_overlapping_parts_keep_each_replication_once():
    parts = [Part(2, 5, "adds one"), Part(0, 4, "first"), Part(3, 5, "adds none"), Part(6, 6, "single")]

    trimmed = trim_overlaps(parts)

    assert trimmed == [Part(0, 4, "first"), Part(5, 5, "adds one"), Part(6, 6, "single")]
