"""Labels of nested environments in titles, and labels with letters that LaTeX lacks."""

import random

import pytest

from bandits import agent, environment, load, search, simulate
from bandits.analysis.results.trials.metric_log import MetricLog
from bandits.cli.export import as_latex
from bandits.text.label_reader import parse_label
from bandits.text.labels import (
    drop_settings,
    list_settings,
    make_text,
    round_labels,
    shorten_labels,
    shorten_paths,
    wrap_label,
)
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

    short, shared = shorten_labels(list(map(parse_label, labels)))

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


TEXTS = ["a cat, oil painting", "smile :) a,b", "sd=0.123456789, of.n=2", "it's {odd", "two\nlines, (one"]


class Shop:
    n_arms = 2

    def __init__(self, *, prompt, shift=0):
        pass

    def step(self, arm):
        return float(arm), 1.0 - arm


@pytest.mark.parametrize("text", TEXTS)
@pytest.mark.parametrize("title", [None, "Shop (new)"])
def test_text_of_a_plain_class_stays_whole_in_tables_and_selections(text, title):
    shop = environment(Shop, prompt="").named(title) if title else environment(Shop, prompt="")
    shops = [shop.with_parameters(prompt=f"{text} {k}", shift=1) for k in (1, 2)]

    log = simulate(shops, "uniform", horizon=5, replications=2)

    assert log.table().columns == [f"prompt={text} 1", f"prompt={text} 2"]
    assert f"All are {title or 'shop'}(shift=1)." in log.table().caption
    assert [cell.environment for cell in log.select(environments=[f"prompt={text} 2"]).cells] == [shops[1].label]


def test_prompts_of_a_search_stay_whole_and_apart(bandits, tmp_path):
    long = [f"{'x' * 60} {animal} {'y' * 60}" for animal in ("cat", "dog")]
    search(lambda prompt: len(prompt), {"prompt": TEXTS[:3] + long}, tries=5, by="random_search", out=tmp_path)

    shown = bandits("show", tmp_path, "--column", "value").out

    assert all(text in shown for text in (*TEXTS[:3], "cat", "dog"))


def test_text_is_neither_rounded_nor_searched_for_settings():
    label = parse_label("f(text=c=0.123456789, d=1, c=0.123456789, d=1)", [make_text("c=0.123456789, d=1")])

    assert round_labels([label])[label] == "f(text=c=0.123456789, d=1, c=0.123, d=1)"
    assert drop_settings(label, ["d"]) == "f(text=c=0.123456789, d=1, c=0.123456789)"
    assert [path for path, _ in list_settings(label)] == ["text", "c", "d"]


def test_any_text_prints_as_it_was_read():
    pieces = ["a", "b.c", "=", ", ", ",", "(", ")", "{", "}", "[", "]", "'k'", ": ", "'", " ", "0.5", "\n"]
    rng = random.Random(0)
    for _ in range(5000):
        text = "".join(rng.choices(pieces, k=rng.randrange(12)))

        assert parse_label(text, [make_text("a, a")]) == text
        assert wrap_label(text, 1000) == text.removesuffix(" ")


def test_trial_is_selected_in_a_figure_by_one_setting(tmp_path):
    search(lambda kind, n: n, {"kind": ["a, b", "c"], "n": [1, 2]}, tries=4, by="random_search", out=tmp_path)

    view = MetricLog(load(tmp_path), ["value"]).select(["kind=a, b"])

    assert [cell.agent_parameters["kind"] for cell in view.cells] == ["a, b"] * 2
