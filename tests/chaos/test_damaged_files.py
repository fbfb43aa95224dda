"""Bits flip, files are cut short, swapped or edited: the result is one line of error, or right numbers."""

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
from bandits.io.store.parts import encode, identify_part
from bandits.io.store.run_folder import RunFolder
from bandits.runs import resume, start, verify
from bandits.scheduler.settings import Settings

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


def flip(data: bytes, draw: random.Random) -> bytes:
    changed = bytearray(data)
    changed[draw.randrange(len(data))] ^= 1 << draw.randrange(8)
    return bytes(changed)


def cut(data: bytes, draw: random.Random) -> bytes:
    return data[: draw.randrange(len(data))]


def table(reply):
    """Rows of ``show --json`` but for the speed, which is new where replications were played again."""
    return [{k: v for k, v in row.items() if k != "run_steps_per_s"} for row in reply.json]


@pytest.mark.slow
@pytest.mark.parametrize("damage", [flip, cut])
def test_damage_anywhere_gives_one_line_or_right_numbers(study, tmp_path, bandits, tries, tally, damage):
    expected, draw = table(bandits("show", study, "--json")), random.Random(1)
    parts = sorted(study.glob("log/*/*.parquet"))
    for path in [study / "run.json", study / "cells.parquet", *parts[: tries(2, 99)]]:
        for n in range(tries(1, 30)):
            shutil.copytree(study, place := tmp_path / f"{path.name} {n}")
            (place / path.relative_to(study)).write_bytes(damage(path.read_bytes(), draw))
            for command in (["show", place, "--json"], ["verify", place, "--sample", 1], ["resume", place, "--quiet"]):
                reply = bandits(*command)
                if reply.code == 0:
                    fine = table(bandits("show", place, "--json")) == expected
                elif command[0] == "verify" and reply.code == 1:
                    fine = "DAMAGED " in reply.out
                else:
                    fine = reply.code == 2 and reply.err.startswith("error: ") and reply.err.count("\n") == 1
                tally(f"{damage.__name__} in {path.suffix}, then {command[0]}", fine)
                assert fine, (command, path.name, n, reply)
            shutil.rmtree(place)


def test_no_flip_changes_a_number(study, copy, tries, tally):
    draw, right = random.Random(3), contents(study)
    for path in [copy / "run.json", copy / "cells.parquet", next(copy.glob("log/*/*.parquet"))]:
        whole = path.read_bytes()
        for _ in range(tries(20, 1_000)):
            path.write_bytes(changed := flip(whole, draw))
            try:
                fine = contents(copy) == right
            except BanditsError as error:
                fine = str(copy) in str(error) and "\n" not in str(error)
            tally(f"flip in {path.suffix}, then load", fine)
            assert fine, [(i, a, b) for i, (a, b) in enumerate(zip(whole, changed, strict=True)) if a != b]
        path.write_bytes(whole)


def contents(place: Path) -> list[str]:
    """All that `load` knows of a run, to the bit."""
    log = load(place)
    return [log.to_pandas().to_json(double_precision=15), log.summary().to_json(double_precision=15)]


def swap(one: Path, other: Path) -> None:
    data = one.read_bytes()
    one.write_bytes(other.read_bytes())
    other.write_bytes(data)


def test_a_part_in_the_place_of_another_is_found_and_played_again(copy, bandits):
    expected = load(copy).to_pandas()
    one, other = (folder / "replications-000000-000002.parquet" for folder in (copy / "log").iterdir())
    swap(one, other)
    shown, verified = bandits("show", copy), bandits("verify", copy)
    assert (shown.code, shown.err.count("\n")) == (2, 1)
    assert "another cell" in shown.err and "bandits resume" in shown.err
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
    (copy / "cells.parquet").write_bytes(encode(changed))  # as somebody would who knows of the checksums
    findings = verify(copy, 1)
    assert not findings[0].ok
    assert f"cells.parquet says {column} = " in findings[0].damage[0]


def test_lost_cells_parquet_is_written_again_from_the_declaration(copy, bandits):
    before = (copy / "cells.parquet").read_bytes()
    (copy / "cells.parquet").unlink()
    assert "cells.parquet (No such file or directory): 'bandits resume" in bandits("show", copy).err
    assert bandits("resume", copy).code == 0
    assert (copy / "cells.parquet").read_bytes() == before


def test_an_edit_of_run_json_is_accepted_without_its_checksum(copy):
    facts = json.loads((copy / "run.json").read_text()) | {"status": "interrupted"}
    (copy / "run.json").write_text(json.dumps(facts))
    with pytest.raises(BanditsError, match="crc32"):
        load(copy)
    del facts["crc32"]
    (copy / "run.json").write_text(json.dumps(facts))
    assert load(copy).summary()["replications"].tolist() == [6, 6]


def rewrite(part: Path, change=lambda rows: rows) -> None:
    """Write a part as pandas or version 0.1.0 would: without checksums."""
    rows = change(pq.read_table(part, partitioning=None)).replace_schema_metadata(None)
    pq.write_table(rows, part, compression="zstd", write_page_checksum=True)


def test_a_part_that_was_written_by_something_else_is_no_part(copy):
    rewrite(next(copy.glob("log/*/*.parquet")))
    with pytest.raises(BanditsError, match="no checksums"):
        load(copy).summary()


@pytest.fixture
def old(copy):
    """The run as version 0.1.0 left it."""
    for path in copy.rglob("*.parquet"):
        rewrite(path)
    facts = json.loads((copy / "run.json").read_text())
    (copy / "run.json").write_text(json.dumps({k: v for k, v in facts.items() if k not in ("crc32", "sealed")}))
    return copy


def test_a_run_of_version_0_1_0_opens_verifies_and_goes_on(study, old):
    assert load(old).to_pandas().equals(load(study).to_pandas())
    assert all(finding.ok for finding in verify(old, 1))
    resume(old, SERIAL, replications=9)
    assert load(old).summary()["replications"].tolist() == [9, 9]
    assert all(finding.ok for finding in verify(old, 9))


def test_missing_rows_in_a_run_of_version_0_1_0_are_said_in_one_line(study, old, bandits):
    rewrite(next(old.glob("log/*/*.parquet")), lambda rows: pa.concat_tables([rows[:2], rows[3:]]))
    for command in ("show", "compare", "export"):
        reply = bandits(command, old)
        assert (reply.code, reply.err.count("\n")) == (2, 1)
        assert "is damaged" in reply.err
    assert bandits("resume", old).code == 0
    assert load(old).to_pandas().equals(load(study).to_pandas())


def test_tensors_have_checksums_too(tmp_path, study, tries):
    folder, draw = RunFolder.open(study), random.Random(2)
    cell = folder.cells()["cell"][0].as_py()
    tensors = pa.table(
        {"replication": [0, 1], "name": ["x", "x"], "shape": [[2], [2]], "values": [[0.5, 1.0], [2.0, 3.0]]}
    )
    data = encode(tensors, identify_part(cell, 0, 3))
    for _ in range(tries(20, 2_000)):
        folder.write_tensors(cell, 0, 3, flip(data, draw))
        try:
            (read,) = folder.tensors(cell)
        except BanditsError as error:
            assert "tensors/" in str(error)
            assert len(folder.unfit(cell)) == 1
        else:
            assert read.equals(tensors)
    shutil.rmtree(study / "tensors")
