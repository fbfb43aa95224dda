"""Labels of nested environments in titles, and labels with letters that LaTeX lacks."""

import pytest

from bandits import agent, environment, simulate
from bandits.cli.export import as_latex
from bandits.text.labels import shorten_labels, shorten_paths
from bandits.text.markdown import markdown_text


def test_title_of_nested_sweep_names_parameter_without_path():
    arms = environment("gaussian", means=[0.2, 0.6, 0.3])
    graph = environment("graph_feedback", of=arms, graph="cycle").named("ring")
    problems = [graph.with_parameters(**{"of.sd": sd}) for sd in (0.5, 2.5)]

    log = simulate(problems, "uniform", horizon=5, replications=2)

    assert repr(log).splitlines()[1].startswith("ring(sd=0.5) ")
    assert log.table().to_markdown().startswith("| agent | sd=0.5 | sd=2.5 |")
    assert log.table().columns == ["of.sd=0.5", "of.sd=2.5"]  # programs of 0.6.0 use these keys
    assert log.summary()["environment"][0] == "ring(of.sd=0.5)"


def test_path_stays_if_two_layers_share_a_name():
    label = "team(delay=1, of.delay=2, of.of.jitter=3)"

    assert shorten_paths([label]) == {label: "team(delay=1, of.delay=2, jitter=3)"}


def test_caption_writes_shared_nested_parameters_as_calls():
    labels = [f"team(of=graph(of=shop(n_arms=4, jitter={jitter})), n=3)" for jitter in (1, 2)]

    short, shared = shorten_labels(labels)

    assert short == ["of.of.jitter=1", "of.of.jitter=2"]
    assert shared == ["All are team(of=graph(of=shop(n_arms=4)), n=3)."]


@pytest.mark.parametrize("export", [lambda log: log.table().to_latex(), lambda log: as_latex("summary", log.summary())])
def test_latex_export_warns_of_replaced_letters(export):
    player = agent("uniform").named("é α ж ễ")
    log = simulate(environment("bernoulli", means=[0.2, 0.6]), player, horizon=5, replications=2)

    with pytest.warns(UserWarning, match=r"writes 'ж' as U\+0436 and 'ễ' as e: choose other labels"):
        export(log)


def test_formula_in_markdown_is_text_unless_math_is_asked_for():
    assert markdown_text(r"$\epsilon$-greedy*") == r"\$\\epsilon\$-greedy\*"
    assert markdown_text(r"$\epsilon_{t}$-greedy* for $5", math=True) == r"$\epsilon_{t}$-greedy\* for \$5"
    assert markdown_text(r"$|S|$", math=True) == r"$\vert{}S\vert{}$"
