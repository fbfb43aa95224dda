"""The order of a set of texts is the same in every run of a command."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from bandits import Experiment, load, load_plugin, run, search
from bandits.applications.tuning.command import Command
from bandits.scheduler import Settings
from bandits.system import hash_seed

ORDER = "list({str(k) for k in range(30)})"
ARTICLES = f"""
from bandits import register_environment

ON_IMPORT = {ORDER}

@register_environment("articles")
class Articles:
    n_arms = 2

    def step(self, arm):
        return 0.0, float("".join(NAMES)[:12])
"""


@pytest.fixture
def expected(tmp_path, monkeypatch):
    """Return the first digits of the set under the seed 0."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    Path("order.py").write_text(f"print(''.join({ORDER})[:12])")
    return float(subprocess.check_output([sys.executable, "order.py"], env=os.environ | {"PYTHONHASHSEED": "0"}))


@pytest.mark.parametrize("backend", ["serial", pytest.param("ray", marks=pytest.mark.slow)])
def test_workers_have_a_fixed_order(expected, backend):
    if backend == "ray":
        pytest.importorskip("ray")
    Path("mine.py").write_text(ARTICLES.replace("NAMES", ORDER))
    load_plugin("mine.py")
    study = Experiment(name="study", environments=["articles"], agents=["uniform"], horizon=1, replications=1)

    assert run(study, "run", settings=Settings(backend, workers=1)).to_pandas()["regret"].tolist() == [expected]


def test_command_line_has_a_fixed_order_on_import(expected):
    Path("mine.py").write_text(ARTICLES.replace("NAMES", "ON_IMPORT"))
    words = "run --plugin mine.py --environment articles --agents uniform --horizon 1 --replications 1 --out run"

    subprocess.run([sys.executable, "-m", "bandits", *words.split()], check=True, capture_output=True)

    assert load("run").to_pandas()["regret"].tolist() == [expected]


def test_tuned_command_has_a_fixed_order(expected):
    result = search(Command(f'"{sys.executable}" -S order.py {{x}}'), {"x": (1, 9)}, tries=2, by="random_search")

    assert [attempt.value for attempt in result.tries] == [expected] * 2


def test_lines_before_run_as_script_run_once(expected):
    Path("mine.py").write_text(
        "import os\n"
        "from bandits import Experiment, environment, run_as_script\n"
        "coins = environment('bernoulli', means=[0.4, 0.6])\n"
        "STUDY = Experiment(name='study', environments=[coins], agents=['uniform'], horizon=1, replications=1)\n"
        "if __name__ == '__main__':\n"
        "    os.mkdir('figures')\n"
        "    run_as_script(STUDY)\n"
    )

    subprocess.run([sys.executable, "mine.py", "--out", "run", "--pdb"], check=True, capture_output=True)

    assert load("run").agent_labels == ["uniform"]


@pytest.mark.parametrize(
    ("started", "arguments", "restarts"),
    [(["study.py"], ["study.py"], True), (["ipython"], ["study.py"], False), (["ipython"], ["study.py", "-q"], False)],
)
def test_only_a_program_of_its_own_is_restarted(monkeypatch, started, arguments, restarts):
    monkeypatch.setattr(sys, "orig_argv", ["python", *started])
    monkeypatch.setattr(sys, "argv", arguments)

    assert hash_seed._has_own_arguments() == restarts
