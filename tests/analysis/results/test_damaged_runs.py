"""Runs that are damaged, empty, failed or written by another version: what is said of them, and what can be read."""

from __future__ import annotations

import json

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from small_study import EASY, SERIAL

from bandits import agent, load, simulate
from bandits.errors import NotLogged, RunFolderError
from bandits.io.store.parts import encode, identify_part
from bandits.io.store.run_folder import RunFolder
from bandits.runs import resume

BREAKS = """
import numpy as np
from bandits import register_agent

@register_agent("breaks")
class Breaks:
    def __init__(self, problem, streams):
        pass

    def act(self, t, context=None):
        raise RuntimeError("out of order")

    def update(self, t, action, feedback):
        pass
"""


@pytest.mark.slow
def test_a_truncated_part_is_named_and_skipped_only_on_request(place, bandits):
    part = sorted(place.glob("log/*/*000059.parquet"))[0]
    part.write_bytes(part.read_bytes()[:-300])
    for command in ("show", "compare", "export", "plot", "report"):
        reply = bandits(command, place)
        assert reply.code == 2
        assert part.name in reply.err
        assert "--skip-damaged" in reply.err
        assert "Traceback" not in reply.err
        kept = bandits(command, place, "--skip-damaged")
        assert kept.code == 0, kept.err
        assert f"skipped, damaged: {part}" in kept.err
    rows = bandits("show", place, "--skip-damaged", "--json").json
    assert sorted(row["replications"] for row in rows) == [20, 60, 60, 60, 60, 60]
    compared = bandits("compare", place, "--skip-damaged", "--json").json["pairs"]
    assert sorted({pair["replications"] for pair in compared}) == [20, 60]


def flip_a_bit_of_the_regret(part):
    file = pq.ParquetFile(part)
    chunk = file.metadata.row_group(0).column(file.schema_arrow.names.index("regret"))
    file.close()
    data = bytearray(part.read_bytes())
    data[chunk.data_page_offset + chunk.total_compressed_size // 2] ^= 1
    part.write_bytes(data)


def test_a_flipped_bit_in_the_data_is_named_too(place, study):
    part = sorted(place.glob("log/*/*.parquet"))[0]
    flip_a_bit_of_the_regret(part)
    with pytest.raises(RunFolderError, match=f"{part.name} is damaged .*: 'bandits resume"):
        load(place).to_pandas()
    log = load(place, skip_damaged=True)
    assert log.to_pandas().groupby("cell")["replication"].nunique().min() == 40
    assert log.damaged == [str(part)]
    resume(place, SERIAL)
    assert load(place).to_pandas().equals(load(study).to_pandas()), "what the error said to do mends the run"


def test_what_is_damaged_inside_one_run_is_read_from_another(place, study):
    part = sorted(place.glob("log/*/*000059.parquet"))[0]
    flip_a_bit_of_the_regret(part)
    log = load([place, study], skip_damaged=True)
    assert log.summary()["replications"].tolist() == [60] * 6
    assert log.damaged == [str(part)]


@pytest.mark.parametrize("wrong", [np.nan, np.inf])
def test_a_regret_that_is_no_number_is_damage(place, bandits, wrong):
    part = sorted(place.glob("log/*/*000059.parquet"))[0]
    table = pq.read_table(part, partitioning=None)
    regret = table["regret"].to_numpy().copy()
    regret[-1] = wrong
    table = table.set_column(table.column_names.index("regret"), "regret", pa.array(regret))
    pq.write_table(table.replace_schema_metadata(None), part)  # a run without checksums
    RunFolder.open(place).write_facts(RunFolder.open(place).facts() | {"sealed": False})
    for command in ("show", "compare", "plot", "report", "export"):
        reply = bandits(command, place)
        assert (reply.code, reply.err.count("\n")) == (2, 1), reply.err
        assert all(fact in reply.err for fact in (part.name, "not finite", "bandits resume"))
    assert sorted(load(place, skip_damaged=True).summary()["replications"]) == [20, 60, 60, 60, 60, 60]


def test_an_empty_run_says_what_to_do(place, bandits):
    for part in place.glob("log/*/*.parquet"):
        part.unlink()
    shown = bandits("show", place)
    assert shown.code == 0
    assert all(fact in shown.err for fact in ("no replication", "bandits resume"))
    compared = bandits("compare", place)
    assert (compared.code, compared.err.count("\n")) == (2, 1)
    assert "no replication is finished yet" in compared.err
    log = load(place)
    assert log.to_pandas().empty
    assert log.slope()["replications"].tolist() == [0] * 6
    assert not log.pareto("reward")["efficient"].any()
    assert np.isnan(log.best()["mean"]).all()
    with pytest.raises(RunFolderError, match="no replication is finished"):
        log.dataset()
    assert bandits("export", place, "--format", "latex").code == 0


def test_a_run_that_only_failed_says_why(tmp_path, plugin, bandits):
    assert bandits("run", "quickstart", "--smoke", "--plugin", plugin(BREAKS), "--agent", "breaks", "--only", "breaks",
                   "--out", "r", "--backend", "serial").code == 1  # fmt: skip  # one command on few lines
    reply = bandits("compare", "r")
    assert reply.code == 2
    assert "two agents" in reply.err
    shown = bandits("show", "r")
    assert all(fact in shown.err for fact in ("2 task", "breaks on"))
    assert "out of order" in shown.err


def test_an_agent_whose_rivals_failed_has_nobody_to_be_compared_with(plugin, bandits):
    options = ("--smoke", "--plugin", plugin(BREAKS), "--agent", "breaks", "--only", "breaks", "--only", "ucb1")
    ran = bandits("run", "quickstart", *options, "--out", "r", "--until-separated", "--backend", "serial")
    assert ran.code == 1
    assert "bandits resume r --until-separated" in ran.err
    reply = bandits("compare", "r")
    assert reply.code == 2
    assert "finished replications" in reply.err and reply.err.count("\n") == 1


def test_runs_of_another_schema_are_named(place, study):
    facts = json.loads((place / "run.json").read_text())
    (place / "run.json").write_text(json.dumps(facts | {"schema": 99}))
    with pytest.raises(RunFolderError, match=f"{place} .*schema 99.* 1"):
        load([study, place])


def test_parts_with_different_columns_are_read_where_they_can_be_and_named_where_not(place):
    import pyarrow.parquet as pq

    part = sorted(place.glob("log/*/*000059.parquet"))[0]
    rows = pq.read_table(part, partitioning=None).drop(["reward"])
    part.write_bytes(encode(rows, identify_part(part.parent.name.removeprefix("cell="), 20, 40)))
    log = load(place)
    assert log.summary()["replications"].tolist() == [60] * 6
    with pytest.raises(NotLogged, match=f"{part.name} .*'reward'.*replication, t, regret"):
        log.compare(column="reward")


def test_a_column_that_was_not_logged_is_refused(study):
    with pytest.raises(NotLogged, match=r"'messages'.*replication, t, regret, reward"):
        load(study).pareto()
    alone = simulate(EASY, agent("ucb1"), horizon=10, replications=3)
    with pytest.raises(NotLogged, match="no column 'messages'"):
        alone.pareto()
