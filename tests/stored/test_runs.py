"""Run folders of format 1 open whole, and those of 0.19.0 go on under their keys."""

import json
import shutil
from pathlib import Path

import pyarrow.parquet as pq
import pytest

from bandits import load, load_plugin, run
from bandits.errors import RunFolderError
from bandits.runs import verify
from bandits.runs.merge import merge
from bandits.scheduler import Settings
from bandits.store.migrations.runs import FORMAT, migrate_record
from bandits.store.run_folder import RunFolder

STORED = "study-0.19.0"  # it has misread ragged.csv, whose last four rows have one cell each
SERIAL = Settings(backend="serial", debug=True)

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.fixture(autouse=True)
def _among_stored_runs(unpack_archive, monkeypatch):
    monkeypatch.chdir(unpack_archive("runs_of_format_1"))


@pytest.fixture
def study():
    return load_plugin("study.py").STUDY


def list_keys(place):
    return {(cell.environment, cell.agent): cell.key for cell in load(place).cells}


def forget_plugins(place):
    """The run names its script by a path of another machine, and the test has declared the class already."""
    folder = RunFolder.open(place)
    folder.write_facts(folder.facts() | {"plugins": []})


def test_update_keeps_each_stored_cell_that_was_read_rightly(study):
    before = list_keys(STORED)
    new_keys = {(cell.environment.label, cell.agent.label): cell.key for cell in study.cells()}
    assert [pair for pair in before if before[pair] == new_keys[pair]] == [("coins", "ucb1")]

    updated = run(study, STORED, settings=SERIAL)

    assert list_keys(STORED) == {pair: (new_keys if "ragged" in pair else before)[pair] for pair in before}
    assert updated.summary()["regret"].tolist() == run(study, "new", settings=SERIAL).summary()["regret"].tolist()
    assert {cell.environment for cell in load(f"{STORED}/replaced/1").cells} == {"ragged"}


def test_later_update_finds_the_kept_keys_but_no_other_declaration(study):
    run(study, STORED, settings=SERIAL)
    kept = list_keys(STORED)

    run(study.replace(replications=3), STORED, settings=SERIAL)
    assert list_keys(STORED) == kept

    run(
        study.replace(shuffle_arms=True, environments=study.environments[:2], agents=study.agents[:2]),
        STORED,
        settings=SERIAL,
    )
    assert set(list_keys(STORED).values()).isdisjoint(kept.values())


def test_resume_adds_replications_except_to_a_misread_cell(study, bandits):
    forget_plugins(STORED)
    before = list_keys(STORED)

    resumed = bandits("resume", STORED, "--replications", 4, "--pdb")

    summary = load(STORED).summary()
    assert list_keys(STORED) == before
    assert summary["replications"].tolist() == [2 if name == "ragged" else 4 for name in summary["environment"]]
    assert "bandits 0.19.0 (commit c09688e8)" in " ".join((resumed.out + resumed.err).split())
    assert [finding.ok for finding in verify(STORED, 2)] == ["ragged" not in pair for pair in before]


def test_unplayed_cell_resumes_under_the_key_of_the_present_binding(study, bandits):
    forget_plugins(STORED)
    before = list_keys(STORED)
    for pair in (("coins", "cycling"), ("team", "isolated_ucb")):
        shutil.rmtree(f"{STORED}/log/cell={before[pair]}")

    assert bandits("resume", STORED, "--pdb").code == 0

    assert list_keys(STORED) == before | {("coins", "cycling"): study.cells()[0].key}
    assert set(load(STORED).summary()["replications"]) == {2}


def test_no_new_cell_is_pooled_with_one_of_another_reading_or_binding(study):
    run(study.replace(seed=1), "new", settings=SERIAL)

    pooled = {(cell.environment_name, cell.agent_name) for cell in load([STORED, "new"]).cells if "+" in cell.seed}

    assert pooled == {("bernoulli", "ucb1"), ("collaborative", "isolated_ucb")}
    with pytest.raises(RunFolderError, match=r"different versions|differ"):
        merge([STORED, "new"], "merged")

    run(study, STORED, settings=SERIAL)  # the replay of an update vouches for the cells that it keeps
    assert {cell.seed for cell in load([STORED, "new"]).cells} == {"0+1"}
    assert load(merge([STORED, "new"], "merged").place).summary()["replications"].tolist() == [4] * 7


def test_cell_has_the_version_that_played_although_its_key_had_none():
    stored = pq.read_table(f"{STORED}/cells.parquet").to_pylist()[-1]

    assert json.loads(stored["environment_versions"]) == {"collaborative": 1}
    assert load(STORED).cells[-1].environment_versions == {"collaborative": 2}


def test_cell_of_a_retired_algorithm_names_its_release_and_keeps_its_rows(bandits):
    before = load("gossip-0.3.0").to_pandas()

    resumed = bandits("resume", "gossip-0.3.0", "--replications", 20, "--pdb")

    assert "bandits 0.3.0 (commit 043c2bef)" in " ".join(resumed.err.split())
    assert load("gossip-0.3.0").to_pandas().equals(before)


def test_bounds_get_their_status_and_their_present_names():
    for place in ("collaborative-0.1.0", "gossip-0.3.0"):
        cell = load(place).cells[0]

        assert [(bound.name, bound.status) for bound in (cell.bound, *cell.more_bounds)] == [
            ("lower bound, full cooperation", "proved"),
            ("lower bound, context unaware", "conjectured"),
        ]


def test_text_in_place_of_a_value_is_named(bandits):
    assert "greedy was the text 'False'" in " ".join(bandits("show", "flags-0.18.0").out.split())


def test_stored_warning_is_no_advice():
    record = RunFolder.open("notes-0.13.0").read_record()

    assert record.advice == record.notes[1:]  # that release stored only the first of similar warnings


def test_steps_change_neither_their_input_nor_the_folder():
    text = Path("wrapped-0.17.0/run.json").read_text(encoding="utf-8")
    stored = json.loads(text)

    migrated = migrate_record(stored)

    assert (stored["schema"], migrated["schema"]) == (1, FORMAT)
    assert ["constructs" in json.dumps(record["experiment"]) for record in (stored, migrated)] == [True, False]
    assert len(load("wrapped-0.17.0").cells) == 2
    assert Path("wrapped-0.17.0/run.json").read_text(encoding="utf-8") == text
    assert stored == json.loads(text)
