"""A pin restores the types of parameters, the keys and the searches of a release. Expected values are from 0.5.0."""

import json
from collections import namedtuple
from textwrap import dedent

import networkx as nx
import numpy as np
import pytest

from bandits import NeuralExperiment, agent, load_plugin, register_trial, search, trial
from bandits.applications.tuning.trials import tune
from bandits.errors import BadParameter, RunFolderError
from bandits.io.store.run_folder import RunFolder
from bandits.scheduler import Settings
from bandits.simulation.specs import Spec
from bandits.version import __version__

Pair = namedtuple("Pair", "a b")
SPACE = {"lr": (3e-6, 3e-4), "n": (1, 9), "k": ["a", "bb", "ccc"]}
LIST = [1, 2]
PAIR = Pair(1, 2)
ARRAY = np.arange(2)


@pytest.fixture
def recording_trial():
    @register_trial("t")
    class Recorder:
        at_once = 64

        def __init__(self, *, v=None, f: list[float] = LIST, d=((1, 2), (3, np.inf)), p=PAIR, q=ARRAY):
            self.received = {"v": v, "f": f, "d": d, "p": p, "q": q}

        def run(self, batch):
            pass


def store_and_read(spec):
    return Spec.from_json(spec.kind, json.loads(json.dumps(spec.as_json())))


@pytest.mark.parametrize(
    ("name", "value", "expected", "key"),
    [
        ("v", np.eye(2), ([1.0, 0.0], [0.0, 1.0]), "c078f438d18486c5"),
        ("v", {3, 10}, (10, 3), "cecc877dda5184a7"),
        ("v", {2: (1, 2), 1: 3}, {"2": [1, 2], "1": 3}, "ce872476b73e86d7"),
        ("v", [np.inf, 1], (np.inf, 1), "c8f5bd5361875fb2"),
        ("f", np.arange(2), (0.0, 1.0), "c91b10f81115ed88"),
        ("f", [3], (3.0,), "ce90f157379bab02"),
    ],
)
def test_pin_restores_types_and_keys(recording_trial, name, value, expected, key):
    study = NeuralExperiment(name="study", trials=[trial("t", **{name: value})], replications=1, release="0.5.0")
    defaults = {"v": None, "f": (1, 2), "d": ([1, 2], [3, np.inf]), "p": (1, 2), "q": (0, 1)}

    for experiment in (study, NeuralExperiment.from_json(json.loads(json.dumps(study.as_json())))):
        (cell,) = experiment.cells()
        assert repr(cell.trial.build().received) == repr(defaults | {name: expected})
        assert cell.key == key


@pytest.mark.parametrize(
    ("value", "release"), [(ARRAY, "0.6.0"), (ARRAY, None), (nx.path_graph(3), "0.5.0"), (1j, "0.5.0")]
)
def test_later_pins_and_later_types_keep_the_value(recording_trial, value, release):
    spec = store_and_read(trial("t", v=value).pin("0.4.0").pin(release))

    assert type(spec.build().received["v"]) is type(value)


def test_pin_reaches_nested_agents_but_not_declarations_of_0_6_0():
    class Fixed:
        def __init__(self, n_arms, *, weights):
            pass

        def act(self):
            return 0

        def update(self, arm, reward):
            pass

    typed = agent("gossip", learner=agent(Fixed, weights=ARRAY))
    plain = agent("gossip", learner=agent(Fixed, weights=[0, 1])).pin("0.5.0")
    of_0_6_0 = Spec.from_json("agent", typed.as_json() | {"release": "0.5.0"})

    assert store_and_read(typed.pin("0.5.0")).identity == plain.identity
    assert store_and_read(of_0_6_0).identity == [*plain.identity, typed.identity[-1]]


def test_update_names_the_pin_that_keeps_the_cells(bandits):
    cycle = "gaussian_side_observations(means=[2,5,4,3,1], graph=cycle, sigma=5)"
    command = ["run", "--environment", cycle, "--agents", "lp_tracking", "--horizon", 9, "--replications", 2]
    command += ["--backend", "serial", "--out", "run"]
    bandits(*command, "--release", "0.4.0")

    assert 'release="0.4.0"' in bandits(*command).err
    assert "kept 1 cell" in bandits(*command, "--release", "0.4.0").err


STUDY = """
import numpy as np
from bandits import Experiment, environment

class Offers:
    def __init__(self, seed, *, means):
        self.means = means + (0.1,)
        self.n_arms = len(self.means)

    def step(self, arm):
        return self.means[arm], max(self.means) - self.means[arm]

OFFERS = environment(Offers, means=np.array([0.3, 0.6]))
EXPERIMENT = Experiment(name="offers", environments=[OFFERS], agents=["uniform"], horizon=50, replications=2)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "expected"), [("0.5.0", "kept 1 cell"), ("0.7.0", "kept 1 cell"), (__version__, "kept 0 cells")]
)
def test_unchanged_file_excuses_only_the_fingerprints_of_earlier_releases(bandits, plugin, release, expected):
    command = ["run", plugin(STUDY, "study.py"), "--release", "0.5.0", "--backend", "serial", "--out", "run"]
    assert "12.25" in bandits(*command).out

    folder = RunFolder("run")
    metadata = folder.facts()
    metadata["versions"]["bandits"] = release
    metadata["user_code"][0]["fingerprint"] = "former"
    folder.write_facts(metadata)

    assert folder.logged_cells() == {"c2f4d5ac2ee8d392"}
    assert expected in bandits(*command).err


def compute_cost(lr, n, k):
    return lr * n + len(k)


def test_pinned_search_continues_with_the_scales_of_the_release(tmp_path):
    options = {"by": "random_search", "seed": 3, "out": tmp_path / "search"}
    search(compute_cost, SPACE, tries=2, release="0.5.0", **options)

    result = search(compute_cost, SPACE, tries=13, **options)

    assert result.tries[-1].settings == {"lr": 9.66099e-05, "n": 7, "k": "bb"}
    with pytest.raises(RunFolderError, match=r"a search of release 0\.5\.0"):
        search(compute_cost, SPACE, tries=13, release="0.6.0", **options)


def test_search_refuses_an_unknown_release():
    with pytest.raises(BadParameter, match="release must be one of"):
        search(compute_cost, SPACE, tries=2, release="0.5")


@pytest.mark.slow
def test_pinned_search_over_trials_has_the_scales_of_the_release(plugin, tmp_path):
    pytest.importorskip("torch")
    source = """
        from bandits import register_trial

        @register_trial("fit")
        class Fit:
            at_once = 1

            def __init__(self, *, lr: float = 0.1):
                self.lr = lr

            def run(self, batch):
                batch.log(1, "loss", self.lr)
    """
    load_plugin(plugin(dedent(source)))
    study = NeuralExperiment(name="fit", trials=[trial("fit")], replications=1)

    def list_rates(folder, interval, release):
        arguments = agent("random_search"), tmp_path / folder, Settings(backend="serial", debug=True)
        result = tune(study, "loss", 3, *arguments, space={"fit.lr": interval}, release=release)
        return [cell.trial.parameters["lr"] for cell in result.run.cells]

    assert list_rates("pinned", SPACE["lr"], "0.5.0") == list_rates("linear", (*SPACE["lr"], "linear"), None)
