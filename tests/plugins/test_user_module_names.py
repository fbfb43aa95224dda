"""The folders agents/, environments/ and experiments/ of a checkout do not hide a user's modules of these names."""

import subprocess
import sys
from pathlib import Path

import pytest

from bandits import load
from bandits.system.checkout import FOLDERS

AGENT = """
from bandits import register_agent

@register_agent("mine")
class Mine:
    def __init__(self, n_arms): ...
    def update(self, arm, reward): ...
    def select_arm(self):
        return {arm}
"""
STUDY = """
import {module}
from bandits import Experiment, environment, run_as_script

coins = environment("bernoulli", means=[0.25, 0.5, 1.0])
STUDY = Experiment(name="study", environments=[coins], agents=["mine"], horizon=8, replications=2)

if __name__ == "__main__":
    run_as_script(STUDY)
"""
COMMAND = "-P -m bandits run study.py"  # like the command `bandits`, -P leaves the current folder off sys.path
slow = pytest.mark.slow


def run_python(folder, files, arguments):
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
    command = [sys.executable, "-B", *arguments.split()]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("name", FOLDERS)
def test_unrelated_program_imports_its_folder_without_the_engine(tmp_path, name):
    program = f"import sys\nfrom {name}.mine import ARM\nprint(ARM, 'bandits' in sys.modules)"

    done = run_python(tmp_path, {f"{name}/mine.py": "ARM = 7", "bandits.py": "", "main.py": program}, "main.py")

    assert done.stdout == "7 False\n", done.stderr


def test_missing_module_is_reported_as_missing(tmp_path):
    done = run_python(tmp_path, {"main.py": "import agents"}, "main.py")

    assert "ModuleNotFoundError: No module named 'agents'" in done.stderr


@pytest.mark.parametrize(
    ("file", "command", "backend"),
    [
        ("agents.py", COMMAND, "serial"),
        pytest.param("agents/mine.py", "study.py", "pool", marks=slow),
        pytest.param("environments/__init__.py", COMMAND, "pool", marks=slow),
        pytest.param("experiments/mine.py", COMMAND, "ray", marks=slow),
        pytest.param("agents.py", "study.py", "ray", marks=slow),
    ],
)
def test_study_plays_its_own_module_and_notices_an_edit(tmp_path, file, command, backend):
    module = file.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
    for arm, regret in [(0, 6.0), (1, 4.0)]:
        files = {file: AGENT.format(arm=arm), "study.py": STUDY.format(module=module)}

        done = run_python(tmp_path, files, f"{command} --out run --workers 1 --backend {backend}")

        assert done.returncode == 0, done.stderr
        assert load(tmp_path / "run").summary()["regret"].tolist() == [regret]
    assert {path.name for path in (tmp_path / "run").rglob("*.py")} == {"study.py", Path(file).name}
