"""`RunRecord`, and the rule that no other code indexes run.json by literal keys."""

import ast
import json
import re
import tarfile
from copy import deepcopy
from pathlib import Path

import pytest
from small_study import EASY, SERIAL, STUDY

from bandits.runs import resume, start
from bandits.runs.merge import merge
from bandits.store.run_folder import RunFolder
from bandits.store.run_record import RunRecord, _Entry

ROOT = Path(__file__).parents[2]
KEYS = {name: entry.key for name, entry in vars(RunRecord).items() if isinstance(entry, _Entry)}
PROPERTIES = [name for name, member in vars(RunRecord).items() if isinstance(member, property)]
KINDS = (
    "is_neural", "is_search", "proposes_trials", "is_part", "is_archive", "stops_when_separated", "pools_seeds",
    "can_be_updated",
)  # fmt: skip  # a list of names
TINY = STUDY.replace(environments=[EASY], agents=STUDY.agents[:1], horizon=20, replications=3)


@pytest.mark.parametrize(
    ("entries", "kinds"),
    [
        ({}, {"can_be_updated"}),
        ({"tuning": {"metric": "regret"}}, {"can_be_updated"}),
        ({"role": "tuning"}, {"can_be_updated"}),
        ({"experiment": {"kind": "neural", "seed": 3}}, {"is_neural", "can_be_updated"}),
        ({"tuned": {"metric": "loss"}}, {"is_search"}),
        ({"tuned": {"metric": "loss", "space": {}}}, {"is_search", "proposes_trials"}),
        ({"part": [2, 3]}, {"is_part"}),
        ({"role": "replaced"}, {"is_archive"}),
        ({"sequential": {"looks": []}}, {"stops_when_separated"}),
        ({"experiment": {"seed": "0+1"}}, {"pools_seeds"}),
    ],
)
def test_kind_of_run_follows_from_the_entries(entries, kinds):
    record = RunRecord({"experiment": {"seed": 0}} | entries)

    assert {kind for kind in KINDS if getattr(record, kind)} == kinds


def test_last_call_decides_release_and_plugins():
    record = RunRecord({"versions": {"bandits": "0.2.0"}, "plugins": ["a"]})
    assert (record.last_release, record.last_plugins) == ("0.2.0", ["a"])

    record.resumed = [{"plugins": ["b"]}]
    assert (record.last_release, record.last_plugins) == ("0.2.0", ["b"])

    record.resumed += [{"plugins": [], "version": "0.6.0"}]
    assert (record.first_release, record.last_release, record.last_plugins) == ("0.2.0", "0.6.0", [])


def test_copies_and_defaults_are_independent():
    record = RunRecord({"experiment": {"seed": 3, "release": "0.19.0"}, "status": "complete"})
    before = deepcopy(record.entries)

    copied = record.with_status("running")
    copied.seed = 4
    del copied.pin, copied.part
    record.search["budget"] = 5

    assert copied.entries == {"experiment": {"seed": 4}, "status": "running"}
    assert record.entries == before
    assert copied.search == {}


def test_misspelt_attribute_is_refused():
    with pytest.raises(AttributeError, match="staus"):
        RunRecord({}).staus = "complete"


@pytest.mark.parametrize("archive", ["runs", "runs_with_retired_versions", "runs_of_plain_classes"])
def test_old_runs_have_every_attribute_and_are_unchanged_by_reading(archive):
    with tarfile.open(ROOT / f"tests/stored/{archive}.tar.xz") as packed:
        texts = [packed.extractfile(file).read() for file in packed if file.name.endswith("run.json")]
    assert texts

    for text in texts:
        record = RunRecord(json.loads(text))
        values = {name: getattr(record, name) for name in (*KEYS, *PROPERTIES)}

        assert values["engine_hashes"] == record.entries.get("engine", ("unknown",))
        assert record.entries.keys() <= {*KEYS.values(), "crc32"}
        assert json.dumps(record.copy().entries, indent=2).encode() == text.rstrip()


def test_unknown_entries_survive_resuming_and_merging(tmp_path):
    folder = RunFolder(start(TINY, tmp_path / "run", SERIAL).place)
    folder.write_facts({"of_a_later_release": [1, None]} | folder.facts())

    resume(folder.place, SERIAL, replications=5)
    merged = RunFolder(merge([folder.place], tmp_path / "merged").place)

    for run in (folder, merged):
        assert run.read_record().replications == 5
        assert next(iter(run.facts().items())) == ("of_a_later_release", [1, None])


def list_literal_keys(node):
    """Return the pairs of object and key that an expression reads, tests or sets."""
    match node:
        case (
            ast.Subscript(value=holder, slice=ast.Constant(str(key)))
            | ast.Call(func=ast.Attribute(holder, "get" | "pop" | "setdefault"), args=[ast.Constant(str(key)), *_])
            | ast.Compare(left=ast.Constant(str(key)), ops=[ast.In() | ast.NotIn()], comparators=[holder])
        ):
            return [(holder, key)]
        case ast.Call(func=ast.Attribute(holder, "update"), keywords=keywords):
            return [(holder, keyword.arg) for keyword in keywords]
        case ast.BinOp(holder, ast.BitOr(), ast.Dict(keys)) | ast.AugAssign(holder, ast.BitOr(), ast.Dict(keys)):
            return [(holder, key.value) for key in keys if isinstance(key, ast.Constant)]
    return []


def find_untyped_lines(source):
    """Return the numbers of the lines that index run.json or its declaration by a literal key.

    The dict is known by its origin, or by a usual name together with a top-level key.
    """
    nodes = list(ast.walk(ast.parse(source)))
    origins = (".facts()", ".entries", ".declaration")
    top_level_keys = {entry.key for entry in vars(RunRecord).values() if type(entry) is _Entry}
    aliases = {
        ast.unparse(node.targets[0])
        for node in nodes
        if isinstance(node, ast.Assign) and ast.unparse(node.value).endswith(origins)
    }

    def is_run_json(holder, key):
        has_usual_name = re.fullmatch(r"(self\.)?\w*(facts|metadata|run)", holder)
        return holder.endswith(origins) or holder in aliases or (has_usual_name and key in top_level_keys)

    return sorted(
        {
            node.lineno
            for node in nodes
            for holder, key in list_literal_keys(node)
            if is_run_json(ast.unparse(holder), key)
        }
    )


def test_only_the_record_indexes_run_json():
    paths = [path for top in ("bandits", "experiments") for path in ROOT.glob(f"{top}/**/*.py")]
    sources = {path.relative_to(ROOT).as_posix(): path.read_text(encoding="utf-8") for path in paths}
    del sources["bandits/store/run_record.py"]
    del sources["bandits/scheduler/jobs.py"]  # the facts of an Output are a part's metadata, and also have "notes"
    mention = re.compile(r"run\.json|RunRecord|\.read_record|reopen|\.facts\(")

    found = {name: find_untyped_lines(text) for name, text in sources.items() if mention.search(text)}

    assert "bandits/runs/merge.py" in found
    assert {name: lines for name, lines in found.items() if lines} == {}, "add an attribute to RunRecord"


@pytest.mark.parametrize(
    "source",
    [
        'folder.facts()["status"]',
        'record.entries.get("new")',
        '"kind" not in record.declaration',
        'data = folder.facts(); data.pop("new")',
        'self._metadata.update(status="running")',
        'facts | {"tuned": search}',
        'record.entries |= {"new": 1}',
    ],
)
def test_each_spelling_of_a_literal_key_is_found(source):
    assert find_untyped_lines(source) == [1]
