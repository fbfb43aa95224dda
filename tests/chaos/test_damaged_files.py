"""Damaged run folders: a flipped bit or a truncated, swapped or edited file gives an error or correct numbers."""

from __future__ import annotations

import json
import random
import shutil
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from bandits import Experiment, agent, environment, load
from bandits.errors import BanditsError
from bandits.runs import resume, start, verify
from bandits.scheduler.settings import Settings
from bandits.store.parts import encode, identify_part
from bandits.store.run_folder import RunFolder

pytestmark = pytest.mark.usefixtures("small_parts")

SERIAL = Settings("serial")
STUDY = Experiment(
    name="study",
    environments=[environment("bernoulli", means=[0.9, 0.8]).named("easy")],
    agents=[agent("uniform"), agent("ucb1")],
    horizon=4,
    replications=6,
    extras=("pulls",),
)


@pytest.fixture(scope="module")
def study(tmp_path_factory, small_parts):
    start(STUDY, place := tmp_path_factory.mktemp("study") / "r", SERIAL)
    return place


@pytest.fixture
def copy(study, tmp_path):
    return Path(shutil.copytree(study, tmp_path / "copy"))


def flip_bit(data: bytes, rng: random.Random) -> bytes:
    changed = bytearray(data)
    changed[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
    return bytes(changed)


def truncate(data: bytes, rng: random.Random) -> bytes:
    return data[: rng.randrange(len(data))]


def list_rows_without_speed(result):
    """Return the rows of ``show --json`` without the speed, which changes when replications are replayed."""
    return [{k: v for k, v in row.items() if k != "run_steps_per_s"} for row in result.json]


@pytest.mark.slow
@pytest.mark.parametrize("damage", [flip_bit, truncate])
def test_damage_to_any_file_gives_a_one_line_error_or_correct_numbers(study, tmp_path, bandits, tries, tally, damage):
    expected = list_rows_without_speed(bandits("show", study, "--json"))
    rng = random.Random(1)
    parts = sorted(study.glob("log/*/*.parquet"))

    for path in [study / "run.json", study / "cells.parquet", *parts[: tries(2, 99)]]:
        for n in range(tries(1, 30)):
            shutil.copytree(study, folder := tmp_path / f"{path.name} {n}")
            (folder / path.relative_to(study)).write_bytes(damage(path.read_bytes(), rng))

            for command in (
                ["show", folder, "--json"],
                ["verify", folder, "--sample", 1],
                ["resume", folder, "--quiet"],
            ):
                result = bandits(*command)
                if result.code == 0:
                    survived = list_rows_without_speed(bandits("show", folder, "--json")) == expected
                elif command[0] == "verify" and result.code == 1:
                    survived = "DAMAGED " in result.out
                else:
                    survived = result.code == 2 and result.err.startswith("error: ") and result.err.count("\n") == 1
                tally(f"{damage.__name__} in {path.suffix}, then {command[0]}", survived)
                assert survived, (command, path.name, n, result)
            shutil.rmtree(folder)


@pytest.mark.slow
def test_flipped_bit_never_changes_a_number(study, copy, tries, tally):
    rng = random.Random(3)
    expected = read_contents(study)

    for path in [copy / "run.json", copy / "cells.parquet", next(copy.glob("log/*/*.parquet"))]:
        original = path.read_bytes()
        for _ in range(tries(20, 1_000)):
            path.write_bytes(changed := flip_bit(original, rng))
            try:
                survived = read_contents(copy) == expected
            except BanditsError as error:
                survived = str(copy) in str(error) and "\n" not in str(error)
            tally(f"flip in {path.suffix}, then load", survived)
            assert survived, [(i, a, b) for i, (a, b) in enumerate(zip(original, changed, strict=True)) if a != b]
        path.write_bytes(original)


def read_contents(place: Path) -> list[str]:
    """Return the log and the summary of a run as JSON."""
    log = load(place)
    return [log.to_pandas().to_json(double_precision=15), log.summary().to_json(double_precision=15)]


def swap_files(one: Path, other: Path) -> None:
    data = one.read_bytes()
    one.write_bytes(other.read_bytes())
    other.write_bytes(data)


def test_swapped_parts_are_detected_and_replayed(copy, bandits):
    expected = load(copy).to_pandas()
    one, other = (folder / "replications-000000-000002.parquet" for folder in (copy / "log").iterdir())
    swap_files(one, other)

    shown = bandits("show", copy)
    verified = bandits("verify", copy)

    assert (shown.code, shown.err.count("\n")) == (2, 1)
    assert "another cell" in shown.err
    assert "bandits resume" in shown.err
    assert verified.code == 1
    assert verified.out.count("DAMAGED ") == 2
    assert bandits("resume", copy).code == 0
    assert load(copy).to_pandas().equals(expected)
    assert bandits("verify", copy).code == 0


@pytest.mark.parametrize("column", ["agent", "bound_constants", "replications"])
def test_verify_finds_an_edit_of_cells_parquet(copy, column):
    rows = pq.read_table(copy / "cells.parquet")
    edited = {"agent": ["the best", "ucb1"], "bound_constants": [[1.0], [2.0]], "replications": [7, 7]}[column]
    changed = rows.set_column(rows.column_names.index(column), rows.schema.field(column), [edited])
    (copy / "cells.parquet").write_bytes(encode(changed))  # with valid checksums

    findings = verify(copy, 1)

    assert not findings[0].ok
    assert f"cells.parquet says {column} = " in findings[0].damage[0]


def test_lost_cells_parquet_is_written_again_from_the_declaration(copy, bandits):
    before = (copy / "cells.parquet").read_bytes()
    (copy / "cells.parquet").unlink()

    assert "cells.parquet (No such file or directory): 'bandits resume" in bandits("show", copy).err
    assert bandits("resume", copy).code == 0
    assert (copy / "cells.parquet").read_bytes() == before


def test_edited_run_json_is_accepted_only_without_a_checksum(copy):
    metadata = json.loads((copy / "run.json").read_text()) | {"status": "interrupted"}
    (copy / "run.json").write_text(json.dumps(metadata))

    with pytest.raises(BanditsError, match="crc32"):
        load(copy)

    del metadata["crc32"]
    (copy / "run.json").write_text(json.dumps(metadata))
    assert load(copy).summary()["replications"].tolist() == [6, 6]


def rewrite_without_checksums(part: Path, change=lambda rows: rows) -> None:
    """Write a part as pandas or version 0.1.0 would: without checksums."""
    rows = change(pq.read_table(part, partitioning=None)).replace_schema_metadata(None)
    pq.write_table(rows, part, compression="zstd", write_page_checksum=True)


def test_part_without_checksums_is_rejected(copy):
    rewrite_without_checksums(next(copy.glob("log/*/*.parquet")))

    with pytest.raises(BanditsError, match="no checksums"):
        load(copy).summary()


@pytest.fixture
def old_run(copy):
    """The run as version 0.1.0 left it."""
    for path in copy.rglob("*.parquet"):
        rewrite_without_checksums(path)
    metadata = json.loads((copy / "run.json").read_text())
    (copy / "run.json").write_text(json.dumps({k: v for k, v in metadata.items() if k not in ("crc32", "sealed")}))
    return copy


def test_run_of_version_0_1_0_loads_verifies_and_resumes(study, old_run):
    assert load(old_run).to_pandas().equals(load(study).to_pandas())
    assert all(finding.ok for finding in verify(old_run, 1))

    resume(old_run, SERIAL, replications=9)
    assert load(old_run).summary()["replications"].tolist() == [9, 9]
    assert all(finding.ok for finding in verify(old_run, 9))


def test_missing_rows_in_a_run_of_version_0_1_0_are_reported_and_replayed(study, old_run, bandits):
    rewrite_without_checksums(
        next(old_run.glob("log/*/*.parquet")), lambda rows: pa.concat_tables([rows[:2], rows[3:]])
    )

    for command in ("show", "compare", "export"):
        result = bandits(command, old_run)
        assert (result.code, result.err.count("\n")) == (2, 1)
        assert "is damaged" in result.err

    assert bandits("resume", old_run).code == 0
    assert load(old_run).to_pandas().equals(load(study).to_pandas())


def test_flipped_bit_never_changes_a_stored_tensor(tmp_path, study, tries):
    folder = RunFolder.open(study)
    rng = random.Random(2)
    cell = folder.cells()["cell"][0].as_py()
    tensors = pa.table(
        {"replication": [0, 1], "name": ["x", "x"], "shape": [[2], [2]], "values": [[0.5, 1.0], [2.0, 3.0]]}
    )
    data = encode(tensors, identify_part(cell, 0, 3))

    for _ in range(tries(20, 2_000)):
        folder.write_tensors(cell, 0, 3, flip_bit(data, rng))
        try:
            (read,) = folder.tensors(cell)
        except BanditsError as error:
            assert "tensors/" in str(error)
            assert len(folder.unfit(cell)) == 1
        else:
            assert read.equals(tensors)

    shutil.rmtree(study / "tensors")
