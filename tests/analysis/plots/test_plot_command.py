"""``bandits plot`` and ``bandits report``: kinds of figures, titles, and one clear line for what cannot be drawn."""

from __future__ import annotations

from pathlib import Path

import pytest

DECLARATION = """
from bandits import Experiment, agent, environment
EXPERIMENT = Experiment(
    name="mine",
    environments=[
        environment("gaussian_side_observations", means=[1.0, 0.7, 0.5], graph="star").named("star <b>& $hub$"),
        environment("gaussian_side_observations", means=[1.0, 0.7, 0.5], graph="cycle").named("free"),
        environment("gaussian_side_observations", means=[0.4, 1.0, 0.5], graph="revealing").named("R: revealing"),
    ],
    agents=[agent("pooled_ucb"), agent("ucb1").named("ucb1: alone")],
    horizon=60,
    replications=5,
)
"""


@pytest.fixture
def run_study(bandits, plugin):
    """A run in the folder r, with pulls unless told otherwise."""

    def call(*options):
        options = options or ("--pulls",)
        path = plugin(DECLARATION)
        result = bandits("run", path, "--out", "r", "--backend", "serial", "--quiet", *[o for o in options if o])
        assert result.code == 0, result.err
        return result

    return call


@pytest.mark.slow
def test_each_kind_is_written_to_a_separate_file(bandits, run_study, tmp_path):
    run_study()
    one_environment = ("--environment", "R")

    assert bandits("plot", "r", "--kind", "allocation", *one_environment).out.strip() == str(
        Path("r/figures/allocation.png")
    )
    assert (tmp_path / "r/figures/allocation.png").read_bytes().startswith(b"\x89PNG")

    both = bandits("plot", "r", "--kind", "ratio", "--kind", "regret", *one_environment, "--out", "folder")
    assert both.out.split() == [str(Path("folder/ratio.png")), str(Path("folder/regret.png"))]


def test_agents_and_environments_are_selected_by_label_prefix(bandits, run_study, tmp_path):
    run_study()
    options = ("--agents", "ucb1", "--environment", "R", "--kind", "allocation", "--out", "f.svg")

    assert bandits("plot", "r", *options).code == 0
    text = (tmp_path / "f.svg").read_text()
    assert "R: revealing" in text
    assert "pooled_ucb" not in text
    assert "star" not in text


@pytest.mark.slow
def test_title_reaches_tables_figures_and_report_and_survives_resume(bandits, run_study, tmp_path):
    result = run_study()

    assert "star <b>& $hub$" in result.out
    assert bandits("resume", "r", "--replications", 7, "--backend", "serial", "--quiet").code == 0
    assert "star <b>& $hub$" in bandits("show", "r").out
    assert {row["environment"] for row in bandits("show", "r", "--json").json} == {
        "star <b>& $hub$",
        "free",
        "R: revealing",
    }
    assert bandits("report", "r").code == 0

    page = (tmp_path / "r/report.html").read_text()
    assert "<h2>star &lt;b&gt;&amp; $hub$</h2>" in page
    assert "star <b>" not in page
    assert page.count("data:image/svg+xml") == 3
    figures = sorted(path.stem for path in tmp_path.glob("r/figures/*.svg"))
    assert figures == ["allocation", "distribution", "regret-against-environment.graph"]
    assert "ucb1: alone" in page


@pytest.mark.slow
def test_plot_and_report_without_pulls_suggest_the_flag(bandits, run_study, tmp_path):
    run_study("")  # no --pulls
    expected = "did not record how often each arm was played: run it again with --pulls"

    refused = bandits("plot", "r", "--kind", "allocation")

    assert refused.code == 2
    assert expected in refused.err
    assert len(refused.err.strip().splitlines()) == 1
    assert bandits("report", "r").code == 0

    page = (tmp_path / "r/report.html").read_text()
    assert page.count("data:image/svg+xml") == 2, "the sweep of the graph, and the distribution"
    assert expected in page


def test_ratio_without_a_bound_is_rejected(bandits, plugin):
    path = plugin(
        "from bandits import Experiment, agent, environment\n"
        "EXPERIMENT = Experiment(name='e', environments=[environment('bernoulli', prior='uniform', n_arms=3)],\n"
        "    agents=[agent('ucb1')], horizon=30, replications=3)\n"
    )

    bandits("run", path, "--out", "r", "--backend", "serial", "--quiet")
    refused = bandits("plot", "r", "--kind", "ratio")

    assert refused.code == 2
    assert all(fact in refused.err for fact in ("positive lower bound", "bernoulli("))
    assert "no bound is known" in refused.err


@pytest.fixture(scope="module")
def finished_run(shared):
    """A run that no test changes."""
    with shared() as here:
        assert here.bandits("run", here.plugin(DECLARATION), "--out", "r", "--backend", "serial", "--pulls").code == 0
        return here.path / "r"


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--kind", "ration"), "unknown kind of figure 'ration'. Did you mean 'ratio'?"),
        (("--kind", "ratio", "--kind", "regret", "--out", "f.png"), "cannot write 2 figures to the single file f.png"),
        (
            ("--kind", "allocation", "--log-axes", "x"),
            "log does not apply to a figure of kind 'allocation': it is for",
        ),
        (("--kind", "difference", "--log-axes", "y"), "cannot be logarithmic, differences have both signs"),
        (
            ("--kind", "difference", "--reference", "ucb7"),
            "no agent of this run is called 'ucb7'. Did you mean 'ucb1'?",
        ),
        (("--kind", "ratio", "--kind", "regret", "--reference", "ucb1"), "it is for difference"),
        (("--band", "quantile"), "got 'quantile'. Did you mean 'quantiles'?"),
        (("--kind", "distribution", "--at", "61"), "round 61 was not recorded; the nearest checkpoint is"),
        (("--against", "environment.grph"), "Did you mean 'environment.graph'?"),
        (("--against", "agent.c"), 'agent.c takes one value for each agent: run with --sweep "pooled_ucb.c=[...]"'),
        (("--kind", "cost", "--against", "agent.c"), "against does not apply to a figure of kind 'cost'"),
        (("--style", "print"), "style must be default or publication, got 'print'"),
        (("--width", "one-column"), "width needs style publication"),
        (("--environment", "freee"), "no environment of this run is called 'freee'. Did you mean 'free'?"),
        (("--agents", "ucb2"), "no agent of this run is called 'ucb2'. Did you mean 'ucb1'?"),
        (("--out", "f.gif"), "a figure must end in .png, .svg or .pdf, got f.gif"),
    ],
)
def test_invalid_plot_option_is_rejected_in_one_line(bandits, finished_run, options, message):
    refused = bandits("plot", finished_run, *options)

    assert refused.code == 2
    assert message in refused.err
    assert len(refused.err.strip().splitlines()) == 1


GRAVES_LAI_CONSTANTS = {  # of the worked instances
    "E1": 18.33333333, "E3": 5, "E4": 16.66666667, "E5b": 44.42708333, "E9": 6.66666667, "E10": 6.72916667, "E12": 25,
}  # fmt: skip  # a table of cases


def test_side_observations_experiment_has_the_worked_and_20_random_instances():
    from bandits import Streams
    from bandits.registry import lookup

    experiment = lookup("experiment", "side_observations").target

    constants = {
        spec.label.partition(":")[0]: spec.build(Streams(0, 2)).bound().constant for spec in experiment.environments
    }
    assert {name: constants[name] for name in GRAVES_LAI_CONSTANTS} == pytest.approx(GRAVES_LAI_CONSTANTS, abs=1e-8)
    assert len(constants) == len(GRAVES_LAI_CONSTANTS) + 20
    assert len({constant for name, constant in constants.items() if name.startswith("random")}) == 20


@pytest.mark.slow
def test_quick_experiment_runs_and_every_kind_of_figure_is_drawn(bandits, tmp_path):
    size = ("--horizon", 40, "--replications", 3)

    result = bandits("run", "side_observations_quick", *size, "--out", "r", "--quiet", "--backend", "serial")

    assert result.code == 0, result.err

    rows = bandits("show", "r", "--json").json
    assert {row["environment"].partition(":")[0] for row in rows} == {"E1", "E3", "E10", "E12"}

    drawn = bandits("plot", "r", "--kind", "all", "--environment", "E3", "--out", "folder/")
    assert (drawn.code, drawn.err) == (0, "")
    assert sorted(path.name for path in tmp_path.glob("folder/*")) == [
        f"{kind}.png" for kind in ("allocation", "difference", "distribution", "ratio", "regret")
    ]
