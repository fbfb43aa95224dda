"""Methods with several settings, and failed trials: in tables, figures and verdicts."""

from __future__ import annotations

import pytest
from stored_cells import store_without_defaults

from bandits import NeuralExperiment, load, register_trial, run, trial
from bandits.analysis.plots.trials.quality import draw_quality
from bandits.analysis.results.trials.claims import evaluate_claim, summarise_run
from bandits.neural.trials.tuning_settings import list_played_parameters
from bandits.runs import start
from bandits.scheduler import Settings

IN_PROCESS = Settings(debug=True)


class Fit:
    at_once = 1
    smaller_is_better = ("loss",)
    counts = ("trainable",)
    task = ("data",)
    later_parameters = ("decay",)

    def __init__(self, *, method="mine", options=None, data=0, decay=0.0, fails_from=99):
        self.options = {"rank": 1, "gate": True, "alpha": 1} | dict(options or {})
        self.level = {"mine": 1, "base": 2}[method] + decay + 0.1 / self.options["rank"]
        self.fails_from = fails_from

    def run(self, batch):
        if batch.replications[0] >= self.fails_from:
            raise RuntimeError("the solver diverged")
        batch.log(1, "loss", self.level + 0.001 * batch.noise(str(self.level)).normal(1)[:, 0])
        batch.log(1, "trainable", [self.options["rank"] * (100.0 + self.options["gate"])])


@pytest.fixture
def play(tmp_path):
    register_trial("fit")(Fit)

    def play_trials(trials, settings=IN_PROCESS, **marks):
        study = NeuralExperiment(name="fits", trials=trials, replications=4, **marks)
        start(study, tmp_path / "run", settings, batch=1)
        return load(tmp_path / "run")

    return play_trials


def state_verdict(log):
    return summarise_run(log, evaluate_claim(log, log.comparisons()))


def test_stored_run_of_trials_tells_a_given_default(play, tmp_path):
    play([trial("fit", decay=decay) for decay in (0.0, 0.5)])
    store_without_defaults(tmp_path / "run")
    assert load(tmp_path / "run").table("decay").columns == ["0", "0.5"]


@pytest.mark.parametrize(
    ("grid", "legend"),
    [
        ([{"rank": r} for r in (1, 4)], ["mine"]),
        ([{"rank": r, "alpha": 2 * r} for r in (1, 4)], ["mine"]),
        ([{"rank": r, "alpha": a} for a in (0, 1) for r in (1, 4)], ["mine(alpha=0)", "mine(alpha=1)"]),
        ([{"rank": r, "gate": g} for g in (True, False) for r in (1, 4)], ["mine(gate=True)", "mine(gate=False)"]),
        ([{"gate": g} for g in (True, False)], ["mine(gate=True)", "mine(gate=False)"]),
    ],
)
def test_ablation_has_its_own_curve_against_the_cost(play, grid, legend):
    (drawn,) = draw_quality(play([trial("fit", options=options) for options in grid])).legends
    assert [text.get_text() for text in drawn.get_texts()] == legend


@pytest.mark.parametrize(("titles", "legend"), [(["A", "A (big)"], ["A", "A (big)"]), (["r = 1", "r = 4"], ["mine"])])
def test_titles_name_the_curves_against_the_cost_unless_they_state_its_values(play, titles, legend):
    trials = [trial("fit", options={"rank": rank}).named(title) for rank, title in zip((1, 4), titles, strict=True)]
    (drawn,) = draw_quality(play(trials)).legends
    assert [text.get_text() for text in drawn.get_texts()] == legend


def test_verdict_says_that_it_has_taken_the_best_setting(play):
    base = trial("fit", method="base")
    log = play([base, *(trial("fit", options={"rank": rank}) for rank in (1, 2, 4))], against=[base])
    assert state_verdict(log).startswith("mine (the best of 3 settings, chosen on these seeds) is better than base")


def test_verdict_names_the_variant_of_a_claim(play):
    base, *own = trial("fit", method="base"), *(trial("fit", options={"rank": rank}) for rank in (1, 2))
    assert state_verdict(play([base, *own], against=[base], about=own[:1])).startswith("mine(rank=1) is better than")


@pytest.mark.filterwarnings("ignore::bandits.errors.FailureWarning")
@pytest.mark.parametrize("n_tasks", [1, pytest.param(4, marks=pytest.mark.slow)])
def test_win_of_a_failed_trial_says_so(play, bandits, n_tasks):
    own = [trial("fit", data=data, fails_from=3) for data in range(n_tasks)]
    base = [trial("fit", data=data, method="base") for data in range(n_tasks)]
    log = play([*own, *base], Settings(backend="serial"), about=own, against=base)

    wins = [line for line in bandits("compare", "run").out.replace("\n  ", " ").splitlines() if "is better" in line]
    assert len(wins) > n_tasks
    for line in (state_verdict(log), *log.compare()["line"], *wins):
        assert "has failed in other replications" in line


@pytest.mark.slow
def test_option_in_a_selection_gets_the_form_with_a_plus(bandits):
    answer = bandits("run", "sampling", "--agents", "ddim(eta=1)")
    assert answer.code == 2
    assert "+ddim(eta=1)" in answer.err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "method", "given", "default"),
    [
        ("fine_tune", "lora", {"r": 2}, 8),
        ("fine_tune", "dora", {"use_dora": False}, True),
        ("fine_tune", "probe", {"c": 1.0}, 30.0),
        ("sample_mixture", "dpm_solver", {"solver_order": 3}, 2),
        ("sample_mixture", "ddim", {"clip_sample": True}, False),
        ("sample_mixture", "ddim", {"spacing": "leading"}, "trailing"),
        ("restore_mixture", "dps", {"clip": True}, False),
        ("unlearning_linear", "minnorm_og", {"weight_decay": 0.1}, 0.0),
    ],
)
def test_default_options_of_built_in_methods(name, method, given, default):
    plain, _ = list_played_parameters([trial(name, method=method), trial(name, method=method, options=given)])
    assert [plain["options"][option] for option in given] == [default]


@pytest.mark.slow
def test_stored_lora_is_the_point_of_rank_8(tmp_path):
    short = {"steps": 1, "held_out": 8, "lr": 0.01}
    trials = [trial("fine_tune", **short), trial("fine_tune", options={"r": 2}, **short)]
    run(NeuralExperiment(name="ranks", trials=trials, replications=2), tmp_path / "run", settings=IN_PROCESS)
    assert load(tmp_path / "run").table("r", column="loss").columns == ["2", "8"]
    store_without_defaults(tmp_path / "run")
    assert load(tmp_path / "run").table("r", column="loss").columns == ["2", "8"]
