"""Pins, stored runs and saved policies keep the binding of their release. Another binding has another key."""

import runpy
import shutil
import tarfile
from pathlib import Path

import pytest

from bandits import Policy, agent, environment, load, simulate
from bandits.runs import reopen, resume, verify
from bandits.scheduler import Settings
from bandits.simulation.cell import Cell

HERE = Path(__file__).parent
STUDIES = ("commit", "tutor", "noting")

pytestmark = pytest.mark.filterwarnings("ignore:Noting.played is ignored")  # under the rules of 0.6.0


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    folder = tmp_path_factory.mktemp("former_bindings")
    with tarfile.open(HERE / "former_bindings.tar.xz") as packed:
        packed.extractall(folder, filter="data")
    return folder


@pytest.fixture
def program():
    """The names of the program that wrote the archive, whose classes are registered."""
    names = runpy.run_path(str(HERE / "former_bindings.py"))
    names["declare_studies"]()
    return names


def read_regrets(log):
    return log.to_pandas(at=40)["regret"].tolist()


@pytest.mark.parametrize("release", ["0.6.0", "0.7.0"])
@pytest.mark.parametrize("study", STUDIES)
def test_pin_gives_the_numbers_of_its_release(stored, program, release, study):
    pinned = program["declare_studies"]()[STUDIES.index(study)]

    log = simulate(
        pinned.environments, pinned.agents, horizon=40, replications=3, checkpoints=[20, 40], release=release
    )

    assert read_regrets(log) == read_regrets(load(stored / release / study))


@pytest.mark.parametrize("release", ["0.6.0", "0.7.0"])
@pytest.mark.parametrize("study", STUDIES)
def test_stored_run_keeps_its_key_and_its_numbers(stored, program, release, study):
    folder, _, experiment = reopen(stored / release / study)

    assert {cell.key for cell in experiment.cells()} == folder.logged_cells()
    (finding,) = verify(stored / release / study, settings=Settings(backend="serial"))
    assert finding.replications
    assert not finding.differing


def test_stored_cell_that_a_layer_refuses_today_is_resumed(stored, program, tmp_path):
    run = shutil.copytree(stored / "0.7.0/noting", tmp_path / "noting")
    shutil.rmtree(run / "log")

    resume(run, settings=Settings(backend="serial"))

    assert read_regrets(load(run)) == read_regrets(load(stored / "0.7.0/noting"))


@pytest.mark.parametrize(("release", "answer"), [("0.6.0", None), ("0.7.0", 0)])
def test_saved_policy_keeps_its_binding_when_saved_again(stored, program, release, answer, tmp_path):
    Policy.load(stored / release / "commit.npz").save(tmp_path / "again.npz")
    policy = Policy.load(tmp_path / "again.npz")

    policy.update(policy.act().t, 0.0)

    assert policy.answer() == answer
    assert policy._agent.objects_of(0)[0].exploration == 15  # a tenth of the default, and not of the horizon 40


def test_each_binding_has_its_own_key(stored, program):
    commit, tutor, _ = program["declare_studies"]()

    def compute_key(study, release):
        return Cell(study.environments[0].pin(release), study.agents[0].pin(release), 0, (20, 40), 3).key

    keys = {release: compute_key(commit, release) for release in ("0.6.0", "0.7.0", None)}
    assert len(set(keys.values())) == 3
    assert keys["0.7.0"] == load(stored / "0.7.0/commit").cells[0].key
    assert compute_key(tutor, "0.6.0") != compute_key(tutor, "0.7.0")


def test_pin_reaches_a_class_inside_a_layer(program):
    team = environment("multi_agent", of=environment(program["Tutor"]), n_learners=2)

    log = simulate(team, agent("always", arm=0), horizon=10, replications=2, release="0.6.0")

    assert log.summary()["regret"].item() == pytest.approx(2 * 10 * 0.4)
