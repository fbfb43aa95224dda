"""A warning that casts doubt on a result is stored with its cell or trial, and appears wherever the result does."""

import subprocess
import sys
import warnings
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from bandits import Experiment, agent, environment, index_policy, load, register_agent, run, runs, simulate
from bandits.agents import UCB1
from bandits.environments import Bernoulli
from bandits.errors import AdviceWarning, BanditsError, PlayError
from bandits.errors.doubts import add_doubt, mask_numbers, record_doubts, silence_warnings
from bandits.scheduler.settings import Settings
from bandits.simulation.checking.overrides import check_hook_names
from bandits.store.run_folder import RunFolder

COINS = environment("bernoulli", means=[0.3, 0.6, 0.5])
HERE = Settings(backend="serial", debug=True)
PLUGIN = """
import warnings
from bandits import register_agent
from bandits.errors import AdviceWarning

@register_agent("mine")
class Mine:
    def __init__(self, n_arms, c=1):
        self.c = c
        warnings.warn("doubt of the plan")

    def select_arm(self, t):
        warnings.warn(f"doubt of round {t + self.c}")
        warnings.warn("advice on speed", AdviceWarning)
        return 0

    def update(self, arm, reward):
        pass
"""
TRIALS = """
import warnings
from bandits import NeuralExperiment, register_trial, trial

@register_trial("mine")
class Mine:
    smaller_is_better = ("loss",)

    def __init__(self, *, c: int):
        self.c = c

    def check(self):
        if self.c > 1:
            warnings.warn("doubt of the plan")

    def run(self, batch):
        if self.c > 1:
            warnings.warn(f"doubt of round {self.c}")
        batch.log(1, "loss", batch.noise("loss").normal(1)[:, 0])

EXPERIMENT = NeuralExperiment(name="mine", trials=[trial("mine", c=c) for c in (1, 2, 3)], replications=2)
"""
STUDY = ("--plugin", "mine.py", "--agents", "mine,ucb1", "--sweep", "mine.c=[2,3]", "--horizon", 20, "--quiet")
STUDY += ("--environment", "bernoulli(means=[0.3,0.6])", "--replications", 4)


def count_doubts(text):
    assert "advice on speed" not in text
    return text.count("doubt of the plan"), text.count("doubt of round")


def count_in_outputs(bandits, folder):
    with warnings.catch_warnings(action="error"):
        bandits("report", folder)
        texts = [bandits("show", folder).out, bandits("compare", folder).err, bandits("export", folder).err]
        texts += [str(load(folder)), load(folder).table().to_latex(), Path(folder, "report.html").read_text("utf-8")]
    return {count_doubts(text) for text in texts}


def print_quietly(instance, player, **sizes):
    with warnings.catch_warnings(action="ignore"):
        return str(simulate(instance, player, **{"horizon": 60, "replications": 2} | sizes))


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:doubt", "ignore:advice")
@pytest.mark.parametrize("backend", ["pool", "ray"])
def test_warning_follows_its_cell_until_the_cell_is_replaced(bandits, plugin, backend):
    plugin(PLUGIN)
    study = ("run", *STUDY, "--backend", backend, "--workers", 2)
    assert count_doubts(bandits(*study, "--out", "run").out) == (1, 1)
    assert RunFolder("run").read_record().backend == backend
    assert count_in_outputs(bandits, "run") == {(1, 1)}
    assert count_doubts(bandits("plot", "run").err) == (1, 1)
    assert count_doubts(bandits("show", "run", "--agents", "ucb1").out) == (0, 0)

    assert count_doubts(bandits(*study, "--out", "run", "--json").err) == (1, 1)
    bandits("run", *STUDY, "--out", "other", "--seed", 1)
    bandits("merge", "run", "other", "--out", "merged")
    assert count_in_outputs(bandits, "merged") == {(1, 1)}
    assert count_doubts(bandits("resume", "run", "--replications", 6, "--quiet").out) == (1, 1)

    plugin(PLUGIN.replace("warnings.warn", "slice"))
    assert count_doubts(bandits("run", *STUDY, "--out", "run").out) == (0, 0)
    assert count_in_outputs(bandits, "run") == {(0, 0)}
    assert count_doubts(bandits("show", "run", "run/replaced/1").out) == (1, 1)

    plugin(PLUGIN)
    restored = bandits("run", *STUDY, "--out", "run")
    assert "from replaced results" in restored.err
    assert count_doubts(restored.out) == (1, 1)


@pytest.mark.filterwarnings("ignore:doubt")
def test_warning_follows_its_trial(bandits, plugin):
    pytest.importorskip("torch")
    study = ("run", plugin(TRIALS), "--pdb", "--quiet", "--out", "run")
    assert count_doubts(bandits(*study).out) == (1, 1)
    assert "Warning: mine(c=2) and mine(c=3), for example: doubt of round 2" in bandits(*study).out
    assert count_in_outputs(bandits, "run") == {(1, 1)}


NOISY = """
import warnings
import numpy as np
from bandits import register_agent

class Unconverged(UserWarning):
    def __init__(self, text, t):
        super().__init__(f"{text}:{t}")

@register_agent("mine")
class Mine:
    def __init__(self, n_arms, c=1):
        self.c = c
        warnings.warn(f"doubt of the plan {c}")

    def act(self, t):
        np.ones(2) / 0
        np.ones(3) / 0
        np.zeros(2) / 0
        warnings.warn(f"doubt of round {np.arange(2) / t / self.c}")
        warnings.warn(Unconverged("no convergence", t))
        return 0

    def update(self, arm, reward):
        pass
"""


@pytest.mark.parametrize(
    "options",
    ["--pdb", *(pytest.param(f"--backend {name} --workers 2", marks=pytest.mark.slow) for name in ("pool", "ray"))],
)
def test_warning_of_one_place_is_shown_once(plugin, tmp_path, options):
    plugin(NOISY)
    words = [str(word) for word in (*STUDY, *options.split(), "--batch", 2) if word != "--quiet"]
    done = subprocess.run(
        [sys.executable, "-m", "bandits", "run", *words], cwd=tmp_path, capture_output=True, text=True, check=True
    )

    assert [done.stderr.count(text) for text in ("divide by zero", "invalid value", "no convergence")] == [2, 1, 1]
    assert "warning: Mine: the engine reads" in done.stderr
    assert "Warning:" not in done.stderr
    assert count_doubts(done.stderr) == count_doubts(done.stdout) == (1, 1)
    assert done.stdout.count("a NaN was computed at mine.py:19, in act") == 1
    assert "divide by zero" not in done.stdout


class EmptyMean:
    def __init__(self, n_arms, *, invalid="warn"):
        self.invalid = invalid

    def select_arm(self):
        with np.errstate(invalid=self.invalid):
            return int(np.isnan(np.mean([np.inf, -np.inf])))

    def update(self, arm, reward):
        pass


def test_nan_names_the_users_line_unless_it_is_intended_or_raised():
    assert "a NaN was computed at test_stored_warnings.py:" in print_quietly(COINS, EmptyMean)
    assert "NaN" not in print_quietly(COINS, agent(EmptyMean, invalid="ignore"))
    with warnings.catch_warnings(action="error"), pytest.raises(PlayError, match="invalid value"):
        simulate(COINS, EmptyMean, horizon=5)


def test_constructors_warning_of_a_later_replication_is_shown_and_stored():
    class Late(UCB1):
        def __init__(self, problem, streams):
            super().__init__(problem, streams)
            if streams.first + streams.size > 30:
                warnings.warn("doubt of the plan", stacklevel=1)

    with pytest.warns(UserWarning, match="doubt") as caught:
        assert count_doubts(str(simulate(COINS, Late, horizon=5, replications=40))) == (1, 0)
    assert len(caught) == 1


class Doubting(UCB1):
    def act(self, t, context=None):
        warnings.warn("doubt of round 1", stacklevel=1)
        warnings.warn("advice on speed", AdviceWarning, stacklevel=1)
        return super().act(t)


@pytest.mark.filterwarnings("ignore:doubt", "ignore:advice")
@pytest.mark.parametrize("play", [run, runs.start])
def test_run_from_python_prints_the_warning(play, tmp_path, capsys):
    study = Experiment(name="study", environments=[COINS], agents=[Doubting], horizon=9, replications=2)
    play(study, tmp_path / "run", settings=HERE)
    assert count_doubts(capsys.readouterr().err) == (0, 1)

    record = RunFolder(tmp_path / "run").read_record()
    assert [note.rpartition(": ")[2] for note in record.notes] == ["doubt of round 1", "advice on speed"]
    assert record.advice == record.notes[1:]


@pytest.mark.parametrize("rule", [{"category": UserWarning}, {"module": __name__}, {"message": "doubt|advice"}])
def test_filter_silences_the_python_warning_but_not_the_log(rule):
    with warnings.catch_warnings(action="error"):
        warnings.filterwarnings("ignore", **rule)
        filters = list(warnings.filters)
        log = simulate(COINS, Doubting, horizon=9, replications=2)
        assert warnings.filters[-len(filters) :] == filters
        warnings.warn("doubt after the run", stacklevel=1)
    assert count_doubts(str(log)) == (0, 1)


def test_doubt_is_stored_without_pythons_warnings():
    with record_doubts() as outer, record_doubts() as inner, warnings.catch_warnings(action="ignore"):
        add_doubt("doubt of round 1")
        add_doubt("doubt of round 2")
    assert inner == outer == ["doubt of round 1"]


def test_doubt_points_at_the_users_line_and_obeys_the_filters():
    with pytest.warns(UserWarning, match="shown") as caught, record_doubts() as doubts:
        add_doubt("shown")
        add_doubt("only stored", show=False)
    assert doubts == ["shown", "only stored"]
    assert [(warning.category, warning.filename) for warning in caught] == [(UserWarning, __file__)]

    with warnings.catch_warnings(action="error"), record_doubts(), pytest.raises(UserWarning, match="raised"):
        add_doubt("raised")


def test_silenced_play_leaves_no_doubt_with_the_job():
    with record_doubts() as of_job, silence_warnings(), record_doubts() as of_reader:
        add_doubt("ours")
        warnings.warn("the user's", stacklevel=1)
    assert (of_job, of_reader) == ([], ["ours", "the user's"])


@pytest.mark.parametrize(
    ("first", "second", "is_repeat"),
    [
        ("no convergence:5", "no convergence:60", True),
        ("weights [0.5 1. ], gap 1e-3", "weights [nan, -inf, 2], gap 4.5", True),
        ("3/10 in rounds 1-5", "4/10 in rounds 6-10", True),
        ("exp3 is stuck", "exp4 is stuck", False),
        ("column '2023' of day-1.csv", "column '2024' of day-1.csv", False),
        ("day-1.csv is empty", "day-2.csv is empty", False),
        ("a NaN at mine.py:13", "a NaN at mine.py:14", False),
    ],
)
def test_repeats_differ_in_values_but_not_in_names(first, second, is_repeat):
    assert (mask_numbers(first) == mask_numbers(second)) == is_repeat


def test_repeated_draws_are_refused_in_every_call():
    class DrawsTwice(UCB1):
        def __init__(self, problem, streams):
            super().__init__(problem, streams)
            self.stream = streams.agent

        def act(self, t, context=None):
            self.stream.normal(t)
            self.stream.normal(t)
            return super().act(t)

    instances = [COINS.with_parameters(means=[0.1 * k, 0.9]) for k in range(5)]
    for _ in range(2):
        with pytest.raises(PlayError, match="two calls of streams"):
            print_quietly(instances, DrawsTwice)


def test_warning_on_a_file_ends_when_its_parameter_is_changed(tmp_path):
    (tmp_path / "means.csv").write_text("arm,mean\na,0.2\nb,0.5\nc,0.1\nTotal,0.8\n")
    with pytest.warns(UserWarning, match="Total"):
        instance = environment("bernoulli_side_observations", means=str(tmp_path / "means.csv"), graph="cycle")
    assert "Total" in print_quietly(instance.with_parameters(delay=1), "ucb1")
    assert "Total" not in print_quietly(instance.with_parameters(means=[0.2, 0.4, 0.3]), "ucb1")


def root_index(mean, pulls, t, *, sign: float = 1.0):
    return mean + np.sqrt(sign * (np.log(t) + 3 * np.log(np.log(t))) / pulls)  # right, but NaN in round 2


@pytest.mark.parametrize(
    "setting",
    ["plain", *(pytest.param(name, marks=pytest.mark.slow) for name in ("ties", "wide", "delay", "copies", "gossip"))],
)
def test_index_that_is_always_nan_is_refused(setting):
    register_agent("root")(index_policy(root_index))
    team = environment("multi_agent", of=COINS, n_learners=2)
    wide = COINS.with_parameters(means=np.linspace(0.1, 0.9, 99))
    instances = {"wide": wide, "delay": COINS.with_parameters(delay=3), "copies": team, "gossip": team}
    for sign in (1.0, -1.0):
        player = agent("root", sign=sign, tie="random" if setting == "ties" else "first")
        if setting == "gossip":
            player = agent("gossip", learner=player)
        with pytest.raises(BanditsError, match="index is NaN") if sign < 0 else nullcontext():
            print_quietly(instances.get(setting, COINS), player)


def test_part_without_the_first_replication_refuses_the_nan(tmp_path):
    player = agent(index_policy(root_index), sign=-1.0)
    study = Experiment(name="study", environments=[COINS], agents=[player], horizon=999, replications=4)
    with pytest.raises(PlayError, match="index is NaN"):
        run(study, tmp_path / "run", settings=replace(HERE, part=(2, 2)))


class Plain:
    def select_arm(self): ...
    def update(self, arm, reward): ...


@pytest.mark.parametrize(
    ("parent", "name", "hook"),
    [
        (UCB1, "select_arm", "act"),
        (UCB1, "chooseArm", "act"),
        (UCB1, "udate", "update"),
        (UCB1, "learn", "update"),
        (Bernoulli, "pull", "step"),
        (Plain, "select_action", "select_arm"),
    ],
)
def test_other_spelling_of_a_hook_is_refused(parent, name, hook):
    mine = type("Mine", (parent,), {name: lambda self: None})
    with pytest.raises(BanditsError, match=f"Mine.{name} is never called, so the inherited {hook} would run"):
        check_hook_names(mine)


def test_helpers_are_no_spellings_of_hooks():
    class Mine(UCB1):
        def index(self, t, out):
            return [self.choose(arm) for arm in out]

        def select_arm(self, t):
            return self.act(t)[0]

        def choose(self, arm): ...
        def describe(self): ...

    assert check_hook_names(Mine) is None


def test_properties_and_queries_are_no_spellings_of_hooks():
    class Mine(Plain):
        @property
        def selected_arm(self):
            return self.arm

        def updates(self):
            return self.count

    class Misspelt(Plain):
        def updates(self, arm, reward):
            return self

    assert check_hook_names(Mine) is None
    with pytest.raises(BanditsError, match=r"Misspelt\.updates is never called"):
        check_hook_names(Misspelt)


def test_unused_hook_stops_the_run():
    class Mine(UCB1):
        def select_arm(self, t):
            raise AssertionError

    with pytest.raises(BanditsError, match=r"Mine.select_arm is never called"):
        print_quietly(COINS, Mine)
