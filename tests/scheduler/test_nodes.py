"""A node plays the driver's code and data, or its cells fail. Harmless differences get no word."""

from __future__ import annotations

import os
import socket
import sys
from pathlib import Path
from textwrap import dedent

import pytest
from stand_in_node import ADDRESS, StandInNode

from bandits import load, load_plugin
from bandits.plugins import inputs
from bandits.runs.tracking.staleness import iter_part_metadata
from bandits.store.run_folder import RunFolder

pytestmark = pytest.mark.filterwarnings("always::UserWarning")

NODE = socket.gethostname()
STUDY = """
import os, sys
from pathlib import Path
from bandits import Experiment, agent, environment, register_agent, register_environment
from bandits.io.tables.files import content_of

{top}

@register_agent("first")
class First:
    def __init__(self, n_arms):
        pass

    def select_arm(self):
        return 0

    def update(self, arm, reward):
        pass

@register_environment("two_arms")
class TwoArms:
    n_arms = 2

    def __init__(self, rng, source=""):
        self.gap = float({gap})

    def step(self, arm):
        return 0.0, self.gap

arms = environment("two_arms", source={source!r})
EXPERIMENT = Experiment(name="gap", environments=[arms], agents=[agent("first")], horizon=100, replications=2)
"""
BUILT_IN = ("--environment", "bernoulli(means=[0.2,0.7])", "--agents", "ucb1,uniform", "--horizon", 20)


class Lab:
    """A driver and a node with a folder each. The regret of the study is 100 times its gap."""

    def __init__(self, command, folder: Path) -> None:
        self.command = command
        self.driver = folder / "driver" / "study"
        self.node = StandInNode(folder / "node", hidden=str(folder / "driver"))
        self.driver.mkdir(parents=True)
        self.node.folder.mkdir()

    def write(self, gap: str, top: str = "", source: str = "") -> None:
        (self.driver / "study.py").write_text(STUDY.format(gap=gap, top=dedent(top), source=source))

    def put(self, name: str, on_driver: str | None, on_node: str | None = None) -> None:
        for folder, text in ((self.driver, on_driver), (self.node.folder, on_node)):
            if text is not None:
                (folder / name).parent.mkdir(parents=True, exist_ok=True)
                (folder / name).write_text(text)

    def run(self, *study: object):
        return self.command("run", *(study or ["study.py"]), "--ray-address", ADDRESS, "--out", "run", "--quiet")

    def fail(self) -> str:
        failed = self.run()
        assert failed.code == 1
        return failed.err

    def update(self, *study: object):
        return self.command("run", *(study or ["study.py"]), "--backend", "serial", "--out", "run", "--json")

    @property
    def regret(self) -> float:
        return round(load("run").summary()["regret"].item(), 6)

    @property
    def warnings(self) -> list[str]:
        return [note for note in RunFolder("run").read_record().notes if "node" in note]


@pytest.fixture
def lab(bandits, tmp_path, monkeypatch):
    lab = Lab(bandits, tmp_path)
    lab.node.install(monkeypatch)
    monkeypatch.chdir(lab.driver)
    return lab


@pytest.mark.parametrize(
    ("top", "gap"),
    [
        ("", 'os.getenv("GAP", "0.1")'),
        pytest.param("", 'os.environ.setdefault("GAP", "0.1")', marks=pytest.mark.slow),
        pytest.param('os.environ.setdefault("GAP", "0.1")', 'os.environ["GAP"]', marks=pytest.mark.slow),
    ],
)
def test_missing_variable_fails_the_cell(lab, monkeypatch, top, gap):
    monkeypatch.setenv("GAP", "0.54321")
    lab.node.variables = {"GAP": None}
    lab.write(gap, top)

    played = lab.run()

    assert played.code == 1
    assert all(text in played.err for text in ("$GAP", NODE, "before 'ray start'"))
    assert "54321" not in played.err
    assert (lab.update().code, lab.regret) == (0, 54.321)


@pytest.mark.parametrize(
    "top",
    ['GAP = os.getenv("GAP", "0.1")', pytest.param('GAP = Path("gap.txt").read_text()', marks=pytest.mark.slow)],
)
def test_node_plays_what_the_driver_has_read_on_import(lab, monkeypatch, top):
    monkeypatch.setenv("GAP", "0.5")
    lab.node.variables = {"GAP": None}
    lab.put("gap.txt", "0.5", "0.1")
    lab.write("GAP", top)

    assert (lab.run().code, lab.regret, lab.warnings) == (0, 50, [])


def test_harmless_differences_get_no_warning(lab, monkeypatch, tmp_path):
    """The horizon's variable reaches only the declaration, and the last file lies on the node's scratch disk."""
    for name, value in {"HORIZON": "100", "SLURM_JOB_ID": "1", "MODE": "set by the study"}.items():
        monkeypatch.setenv(name, value)
    staged = tmp_path / "scratch" / "staged.txt"
    staged.parent.mkdir()
    lab.node.variables = {"HORIZON": None, "MODE": None, "SLURM_JOB_ID": "2", "SCRATCH": str(staged.parent)}
    lab.node.variables["HOME"] = str(lab.node.folder)
    lab.node.edited = ("moss.py",)
    lab.put("gap.txt", "0.3", "0.3")
    top = """
        HORIZON = os.environ.get("HORIZON")
        os.environ.setdefault("MODE", "set by the study")

        def read_gap():
            os.environ["MODE"], os.environ["SLURM_JOB_ID"], os.environ["HOME"]
            Path(os.environ.get("SCRATCH", "/nowhere"), "staged.txt").exists()
            return Path("gap.txt").read_text()
    """
    lab.write("read_gap()", top)

    assert (lab.run().code, lab.regret, lab.warnings) == (0, 30, [])
    assert lab.command("resume", "run", "--replications", 3, "--ray-address", ADDRESS).code == 0


def test_older_file_fails_the_cell(lab):
    lab.put("gap.txt", "0.5", "0.1")
    lab.write('Path("gap.txt").read_text()')

    assert f"gap.txt differs between the node {NODE} and the driver: copy" in lab.fail()
    assert (lab.update().code, lab.regret) == (0, 50)


@pytest.mark.slow
def test_copy_of_the_whole_environment_gets_no_warning(lab):
    lab.node.variables = {"INVOCATION_ID": "of the node"}
    lab.write('{**os.environ, "GAP": "0.2"}["GAP"]')

    assert (lab.run().code, lab.regret, lab.warnings) == (0, 20, [])


@pytest.mark.slow
def test_plugin_with_late_imports_runs_once(lab):
    lab.put("../src/late_gaps.py", "GAP = 0.2")
    lab.write("GAP", 'sys.path.append("../src"); from late_gaps import GAP')

    assert load_plugin("study.py") is load_plugin("study.py")
    assert (lab.run().code, lab.regret) == (0, 20)

    lab.put("../src/late_gaps.py", "GAP = 0.25")
    assert (lab.run().code, lab.regret, lab.warnings) == (0, 25, [])


@pytest.mark.slow
def test_trial_with_other_images_fails(lab, tmp_path):
    """The link leads each process to a folder of its own."""
    if not Path("/proc/self/cwd").exists():
        pytest.skip("needs Linux")
    from PIL import Image
    from tiny_pipelines import tiny_pixels

    tiny_pixels().save_pretrained(tmp_path / "model")
    (tmp_path / "images").symlink_to("/proc/self/cwd/own")
    for folder, grey in ((lab.driver, 200), (lab.node.folder, 50)):
        (folder / "own").mkdir()
        Image.new("RGB", (16, 16), (grey,) * 3).save(folder / "own/0.png")
    study = ["inverse_problems", "--model", tmp_path / "model", "--images", tmp_path / "images", "--device", "cpu"]

    failed = lab.run(*study, "--agents", "zero_fill, box", "--replications", 1, "--set", "*.size=16")

    assert failed.code == 1
    assert all(text in failed.err for text in (str(tmp_path / "images"), "copy the driver's data", NODE))


@pytest.mark.slow
def test_file_in_the_home_folder_is_compared_with_the_drivers(lab, monkeypatch):
    lab.put("gap.txt", "0.5")
    monkeypatch.setenv("HOME", str(lab.driver))
    lab.node.variables = {"HOME": str(lab.node.folder / "home")}
    lab.put("home/gap.txt", None, "0.2")
    lab.write('(Path.home() / "gap.txt").read_text()')

    assert f"{lab.driver / 'gap.txt'} differs" in lab.fail()


@pytest.mark.parametrize(
    ("source", "gap"),
    [
        ("data/gap.txt", "Path(source).read_text()"),
        pytest.param("data", 'Path(source, "gap.txt").read_text()', marks=pytest.mark.slow),
    ],
)
def test_older_file_that_a_parameter_names_fails_the_cell(lab, source, gap):
    lab.put("data/gap.txt", "0.5", "0.1")
    lab.write(gap, source=source)

    assert f"gap.txt differs between the node {NODE} and the driver: copy" in lab.fail()

    lab.put("data/gap.txt", None, "0.5")
    assert (lab.run().code, lab.regret) == (0, 50)


@pytest.mark.slow
def test_many_other_files_are_counted(lab):
    for number in range(9):
        lab.put(f"cache/{number}.py", "driver", "node")
    lab.write('len([file.read_text() for file in Path(source).glob("*.py")]) / 10', source="cache")

    assert "and 6 more differ" in lab.fail()


@pytest.mark.parametrize(
    ("on_node", "status"), [(b"GAP = 0.5\r\n", 0), pytest.param(b"GAP = 0.1\n", 1, marks=pytest.mark.slow)]
)
def test_source_that_a_cell_runs_may_differ_only_in_line_endings(lab, on_node, status):
    (lab.driver / "gaps.py").write_bytes(b"GAP = 0.5\n")
    (lab.node.folder / "gaps.py").write_bytes(on_node)
    lab.write('runpy.run_path("gaps.py")["GAP"]', "import runpy")

    played = lab.run()

    assert (played.code, lab.warnings) == (status, [])
    if status:
        assert "gaps.py differs" in played.err
    else:
        assert len(lab.update().json["kept"]) == 1


@pytest.mark.parametrize(
    ("statement", "on_driver", "on_node"),
    [
        ('os.environ.setdefault("GAP", "0.3")', None, None),
        pytest.param('os.environ.setdefault("GAP", "0.3")', "0.3", None, marks=pytest.mark.slow),
        pytest.param('os.environ["GAP"] = "0.3"', "0.7", "0.9", marks=pytest.mark.slow),
    ],
)
def test_variable_that_the_cell_sets_is_no_difference(lab, monkeypatch, statement, on_driver, on_node):
    if on_driver:
        monkeypatch.setenv("GAP", on_driver)
    lab.node.variables = {"GAP": on_node}
    lab.write("read_gap()", f'def read_gap(): {statement}; return os.environ["GAP"]')

    assert (lab.run().code, lab.regret, lab.warnings) == (0, 30, [])
    assert len(lab.update().json["kept"]) == 1


@pytest.mark.parametrize(("on_node", "n_warnings"), [("4711", 0), pytest.param("1234", 1, marks=pytest.mark.slow)])
def test_node_with_its_own_signing_key_compares_a_secret(lab, monkeypatch, on_node, n_warnings):
    monkeypatch.setenv("DB_PASSWORD", "4711")
    lab.node.variables = {"DB_PASSWORD": on_node, "XDG_STATE_HOME": str(lab.node.folder)}
    lab.write('len(os.environ["DB_PASSWORD"]) / 10')

    assert (lab.run().code, len(lab.warnings)) == (0, n_warnings)
    assert inputs.hash_value(on_node) not in repr(list(iter_part_metadata(RunFolder("run"))))
    assert len(lab.update().json.get("kept", ())) == 1 - n_warnings


@pytest.mark.parametrize(
    "gap",
    [
        "Path(SHARED).read_text()",
        pytest.param("Path.home() and Path(source).read_text()", marks=pytest.mark.slow),
    ],
)
def test_shared_file_in_the_nodes_home_is_the_same_file(lab, monkeypatch, gap):
    lab.put("data/gap.txt", "0.1", "0.5")
    shared = str(lab.node.folder / "data/gap.txt")
    monkeypatch.setenv("HOME", str(lab.driver))
    lab.node.variables = {"HOME": str(lab.node.folder)}
    lab.write(gap, f"SHARED = {shared!r}", source=shared if "source" in gap else "")

    assert (lab.run().code, lab.regret, lab.warnings) == (0, 50, [])
    assert len(lab.update().json["kept"]) == 1


def test_older_agent_fails_only_its_own_cell(lab):
    lab.node.edited = ("ucb1.py",)

    failed = lab.run(*BUILT_IN)

    assert failed.code == 1
    assert f"ucb1.py differs between the node {NODE} and the driver: install the driver's code" in failed.err
    assert load("run").summary().dropna(subset="regret")["agent"].tolist() == ["uniform"]
    assert lab.warnings == []


@pytest.mark.slow
def test_older_helper_of_an_agent_fails_its_cell(lab):
    lab.node.edited = ("_index.py",)

    assert "_index.py differs" in lab.run(*BUILT_IN).err


def test_older_engine_is_named_once_and_an_update_keeps_nothing(lab):
    lab.node.edited = ("streams.py",)

    assert lab.run(*BUILT_IN).code == 0
    (warning,) = lab.warnings
    assert "streams.py differs" in warning
    assert "kept" not in lab.update(*BUILT_IN).json


@pytest.mark.slow
def test_identical_node_leaves_cells_up_to_date(lab):
    assert (lab.run(*BUILT_IN).code, lab.warnings) == (0, [])
    assert len(lab.update(*BUILT_IN).json["kept"]) == 2


LAB_AGENT = """
from bandits import register_agent
from .arms import ARM

@register_agent("of_the_lab")
class OfTheLab:
    def __init__(self, n_arms):
        pass

    def select_arm(self):
        return ARM

    def update(self, arm, reward):
        pass
"""


@pytest.fixture
def lab_package(lab, monkeypatch):
    """An installed package, of which the node has an older version."""
    lab.put("site-packages/labpack/arms.py", "ARM = 1\nGAP = 0.5", "ARM = 0\nGAP = 0.1")
    lab.put("site-packages/labpack/agents.py", LAB_AGENT, LAB_AGENT)
    lab.put("site-packages/labpack/__init__.py", "", "")
    monkeypatch.syspath_prepend(lab.driver / "site-packages")
    lab.node.packages = lab.node.folder / "site-packages"


@pytest.mark.slow
def test_agent_from_an_older_package_fails(lab, lab_package):
    lab.put("plugin.py", "import labpack.agents")

    failed = lab.run(*BUILT_IN[:3], "of_the_lab", "--horizon", 20, "--plugin", "plugin.py")

    assert failed.code == 1
    assert f"{Path('labpack/arms.py')} differs between the node" in failed.err


@pytest.mark.slow
def test_package_with_other_line_endings_is_the_same_code(lab, lab_package):
    for file in (lab.driver / "site-packages/labpack").glob("*.py"):
        (lab.node.packages / "labpack" / file.name).write_text(file.read_text(), newline="\r\n")
    lab.put("plugin.py", "import labpack.agents")

    played = lab.run(*BUILT_IN[:3], "of_the_lab", "--horizon", 20, "--plugin", "plugin.py")

    assert (played.code, lab.warnings) == (0, [])


@pytest.mark.slow
def test_constant_from_an_older_package_has_the_drivers_value(lab, lab_package):
    lab.write("GAP", "from labpack.arms import GAP")

    assert (lab.run().code, lab.regret) == (0, 50)


def test_project_with_src_and_data_plays_on_a_node_without_it(lab):
    """The helper reads a file beside itself, and the plug-in one in a sibling folder."""
    lab.put("../src/helpers/__init__.py", "")
    lab.put("../src/helpers/gap.txt", "0.2")
    lab.put("../data/more.txt", "0.1")
    reader = "from pathlib import Path\nfrom bandits.io.tables.files import content_of\n"
    lab.put(
        "../src/helpers/gaps.py", reader + "def read(): return float(content_of(Path(__file__).with_name('gap.txt')))"
    )
    top = """
        ROOT = Path(__file__).resolve().parent.parent
        sys.path.insert(0, str(ROOT / "src"))
        from helpers.gaps import read
    """
    lab.write('read() + float(content_of(str(ROOT / "data" / "more.txt")))', top)

    played = lab.run()
    assert (played.code, lab.warnings) == (0, []), played.err
    assert lab.regret == 30
    assert len(lab.update().json["kept"]) == 1

    lab.put("../src/helpers/gap.txt", "0.4")
    assert (lab.update().code, lab.regret) == (0, 50)


def test_file_beside_a_plugin_is_opened_at_the_drivers_path(lab):
    lab.put("gap.txt", "0.5")
    lab.write('Path(__file__).with_name("gap.txt").read_text()')

    failed = lab.run()
    assert failed.code == 1
    assert all(text in failed.err for text in (str(lab.driver / "gap.txt"), NODE, "content_of"))

    lab.node.hidden = str(lab.driver / "study.py")
    assert (lab.run().code, lab.regret, lab.warnings) == (0, 50, [])


@pytest.mark.slow
def test_nodes_own_copy_of_a_sent_file_is_ignored(lab):
    lab.put("gap.txt", "0.5", "0.1")
    lab.write("content_of(source)", source="gap.txt")

    assert (lab.run().code, lab.regret, lab.warnings) == (0, 50, [])
    assert len(lab.update().json["kept"]) == 1


@pytest.mark.parametrize("kind", ["file", "folder"])
def test_copies_of_large_data_are_compared_without_their_times(tmp_path, monkeypatch, kind):
    monkeypatch.setattr(inputs, "_LARGE_FILE_BYTES", 10)
    file = tmp_path / "large.bin"
    name = str(file if kind == "file" else tmp_path)

    def read_states(content: bytes, time: int):
        file.write_bytes(content)
        os.utime(file, (time, time))
        return inputs.read_state(kind, name), inputs.read_portable_state(kind, name)

    original, copy, edited = read_states(b"a" * 99, 1), read_states(b"a" * 99, 2), read_states(b"a" * 98 + b"b", 1)

    assert (copy[0] == original[0], copy[1] == original[1], edited[1] == original[1]) == (False, True, False)


def test_every_loaded_module_has_the_hash_that_the_driver_lists():
    from bandits.plugins.sources import hash_package

    listed = {
        name: inputs.hash_value(sha256) for name, sha256 in hash_package("bandits").items() if name in sys.modules
    }

    assert len(listed) > 50
    assert listed == {name: inputs.read_state("module", name) for name in listed}
