"""The law of conclusions: every output names the winner that was planted in a log, and equal methods have none.

Only the rows of the logs are synthetic. The commands plan, store, tune and stop as usual. To count the wrong outputs
of many draws, run ``python tests/laws/test_conclusions.py 1000``.
"""

import html
import io
import re
import sys
import tempfile
import warnings
from collections import Counter
from contextlib import chdir, redirect_stderr, redirect_stdout, suppress

import numpy as np
import pyarrow as pa
import pytest

from bandits import Experiment, NeuralExperiment, agent, environment, load, register_trial, run, trial
from bandits.analysis.plots.trials.overview import draw_overview
from bandits.analysis.report.page import build_page
from bandits.analysis.report.trials import build_neural_page
from bandits.cli import main
from bandits.environments import Bernoulli
from bandits.errors import BadParameter
from bandits.runs.until_separated import StoppingRule, start_until_separated
from bandits.scheduler.jobs import Estimate
from bandits.scheduler.progress import bars_on_terminal
from bandits.scheduler.settings import Settings
from bandits.simulation.job import SimulationJob

GOALS = ("regret", "reward", "budget", "confidence", "max", "min", "neural max", "neural min")
NAMES = ("ash", "birch", "cedar", "elm", "fir")
NAME = rf"\b({'|'.join(NAMES)})\b"
HERE = Settings(backend="serial", device="cpu", debug=True)
HORIZON = 100
COSTLY_EVERY = 5  # draws, of which one also draws a figure, tunes, and runs a sequential test


class Draw:
    """A goal, methods in a random order, and the rank of each method on each task; rank 0 wins."""

    def __init__(self, seed):
        rng = np.random.default_rng(seed)
        self.goal = GOALS[seed % len(GOALS)]
        self.methods = rng.permutation(NAMES)[: rng.integers(2, 6)].tolist()
        self.is_tied = rng.random() < 0.15
        self.ranks = np.array([rng.permutation(len(self.methods)) for _ in range(rng.integers(1, 9))])
        self.ranks *= not self.is_tied
        self.has_reference = rng.random() < 0.3
        self.is_costly = seed % COSTLY_EVERY == 0
        self.orders = [[self.methods[k] for k in np.argsort(ranks, kind="stable")] for ranks in self.ranks]
        self.winners = [] if self.is_tied else [order[0] for order in self.orders]

    def draw_costs(self, task, method, replications):
        rank = self.ranks[task, method]
        return 1 + rank + 0.05 * np.sin((1 + np.asarray(replications)) * (1 + rank) + task)

    def is_right_on_pairs(self, text):
        """Whether the text has each pair of each task once, with the better method first."""
        claims = Counter(re.findall(f"{NAME} is better than {NAME}", text))
        pairs = [(first, second) for order in self.orders for k, first in enumerate(order) for second in order[k + 1 :]]
        return claims == Counter([] if self.is_tied else pairs)

    def is_right_on_rows(self, text):
        rows = re.findall(rf"(?m)^\W*{NAME} +[-\d]", text)
        return self.is_tied or rows == [name for order in self.orders for name in order]

    def is_right_on_bold(self, markdown):
        rows = {row[1]: row[2].split("|") for row in re.finditer(rf"(?m)^\| *{NAME} *\|(.*)", markdown)}
        bold = [["**" in rows[name][task] for name in self.methods] for task in range(len(self.ranks))]
        return np.array_equal(bold, self.ranks == 0)

    def is_right_on_wins(self, sentence):
        """Whether a reader of the sentence counts the wins of each method."""
        sentence = re.sub(r" \(on some tasks [^)]*\)", "", " ".join(sentence.split()))
        wins = Counter()
        for name, n in re.findall(rf"{NAME} (?:won:|won on|wins) (\d*)", sentence):
            wins[name] += int(n or 1)
        for first, relation, second in re.findall(f"{NAME} is (better|worse) than {NAME} by", sentence):
            wins[first if relation == "better" else second] += 1
        for first, second, n, m in re.findall(rf"{NAME} is better than {NAME} on (\d) .*?worse on (\d)", sentence):
            wins += Counter({first: int(n), second: int(m)})
        return wins == Counter(self.winners)


def call(*words):
    with redirect_stdout(io.StringIO()) as out, suppress(SystemExit):
        main(list(words))
    return out.getvalue()


def read_heading(page):
    return html.unescape(re.sub("<[^>]+>", " ", re.search("(?s)<header.*?</header>", page)[0]))


def declare_agent(goal, k):
    if goal == "confidence":
        return agent("lucb", delta=0.01 * (k + 1))
    if goal == "budget":
        return agent("fixed_budget", sampler=agent("ucb1", c=k + 1.0))
    return agent("ucb1", c=k + 1.0)


def plant_columns(draw, task, method, numbers):
    """Return the columns of a log. Those that do not decide rank the methods in reverse."""
    cost = draw.draw_costs(task, method, numbers)
    columns = {"regret": 9 - cost, "reward": cost}
    answers = {"answer": 0 * numbers, "wrong": 0 * numbers, "samples": (10 * cost).astype(int)}
    rank = draw.ranks[task, method]
    deciding = {
        "regret": {"regret": cost},
        "reward": {"reward": 9 - cost},
        "max": {"score": 9 - cost},
        "min": {"score": cost},
        "confidence": answers,
        "budget": answers | {"wrong": (numbers % 5 < rank).astype(int), "samples": 0 * numbers + HORIZON - rank},
    }
    return columns | deciding[draw.goal]


def judge_simulation(draw, patch):
    """Yield the name of each output, and whether the output is right."""
    agents = [declare_agent(draw.goal, k) for k in range(len(draw.methods))]
    tasks = [environment("bernoulli", means=[0.9] + [0.5] * (k + 1)).named(f"task {k}") for k in range(len(draw.ranks))]

    def plant_rows(job, first, count, progress=None):
        numbers = np.arange(first, first + count)
        task = len(job.cell.environment.parameters["means"]) - 2
        method = [spec.identity for spec in agents].index(job.cell.agent.identity)
        index = {"replication": numbers.astype(np.int32), "t": 0 * numbers + HORIZON}
        return pa.table(index | plant_columns(draw, task, method, numbers))

    goal = {"score": draw.goal} if draw.goal in ("max", "min") else None
    patch.setattr(SimulationJob, "rows", plant_rows)
    patch.setattr(SimulationJob, "estimate", lambda job: Estimate(seconds=1e-6, rows=1))
    patch.setattr(Bernoulli, "leading_metric", goal and "score", raising=False)
    patch.setattr(Bernoulli, "regret_unknown", draw.goal == "reward", raising=False)
    named = [spec.named(name) for spec, name in zip(agents, draw.methods, strict=True)]
    sizes = {"horizon": HORIZON, "checkpoints": [HORIZON], "replications": 100}
    study = Experiment(name="planted", environments=tasks, agents=named, goal=goal, **sizes)
    log = run(study, "run", settings=HERE)

    with warnings.catch_warnings(record=True, action="always") as caught:
        log.best()
    advised = re.findall(r'column="(\w+)"', " ".join(str(warning.message) for warning in caught))
    column = next(iter(advised), None)  # a Python call keeps regret as its default, and advises the right column
    options = ("--column", column) if draw.goal == "confidence" else ()

    compared = call("compare", "run", "--all")
    page = build_page(log, log.summary(column=log.column()), log, {}, [])
    yield "sentences", draw.is_right_on_pairs(compared) and draw.is_right_on_pairs(page)
    yield "rows", draw.is_right_on_rows(compared) and draw.is_right_on_rows(call("show", "run"))
    yield "bold", draw.is_right_on_bold(call("export", "run", "--table", "paper", "--format", "markdown", *options))
    yield "advised column", draw.is_right_on_bold(log.table(column=column).to_markdown())
    yield "heading", draw.is_right_on_wins(read_heading(page))
    if not draw.is_costly:
        return

    panels = log.plot("difference", column=column).axes
    subtracted = [name for panel in panels for name in re.findall(NAME, panel.get_ylabel())]
    yield "figure", draw.is_tied or subtracted == draw.winners
    if draw.goal != "reward":  # the sequential test refuses unknown regret
        start_until_separated(study, StoppingRule(400, 400), "sequential", HERE, bars_on_terminal)
        yield "sequential", draw.is_right_on_pairs(" ".join(load("sequential").verdicts()["line"]))
    if draw.goal != "confidence":  # the tuning asks for a column
        try:
            tuned = run(study.replace(environments=tasks[:1], agents=agents), "tuned", tune=True, settings=HERE)
            yield "tuning", tuned.agent_labels == [agents[draw.ranks[0].argmin()].label]
        except BadParameter:
            yield "tuning", False


class Planted:
    task = ("data",)
    headline = ("score",)
    at_once = 8

    def __init__(self, *, method: str, data: str, cost: float):
        self.cost = cost

    def run(self, batch):
        costs = self.cost + 0.05 * np.sin((1 + np.asarray(batch.replications)) * self.cost)
        batch.log(1, "score", self.sign * costs)


class Gains(Planted):
    larger_is_better = ("score",)
    sign = -1


class Costs(Planted):
    smaller_is_better = ("score",)
    sign = 1


def judge_trials(draw, patch):
    """Yield the name of each output, and whether the output is right."""
    pytest.importorskip("torch")
    name = draw.goal.replace(" ", "_")
    register_trial(name)(Gains if "max" in name else Costs)
    trials = [
        trial(name, method=method, data=f"task{task}", cost=1.0 + float(rank))
        for task, ranks in enumerate(draw.ranks)
        for method, rank in zip(draw.methods, ranks, strict=True)
    ]
    references = trials[:: len(draw.methods)] if draw.has_reference else ()
    log = run(NeuralExperiment(name="planted", trials=trials, against=references, replications=5), "run", settings=HERE)

    heading = read_heading(build_neural_page(log, log.folders[0].facts(), "run", {}))
    verdict = call("compare", "run").partition("\ndata=")[0].partition("\nscore:")[0]
    pairs = re.sub(r", cost=[\d.]+", "", call("compare", "run", "--all", "--reference", "all"))
    yield "sentences", draw.is_right_on_wins(verdict) and draw.is_right_on_pairs(pairs)
    yield "heading", draw.is_right_on_wins(heading) and (draw.methods[0] in heading or not references)
    bold = log.table().to_pandas().xs("best", axis=1, level=1).iloc[:, : len(draw.ranks)]
    names = [re.search(NAME, str(label))[0] for task in bold for label in bold.index[bold[task]]]
    yield "bold", names == (draw.winners or draw.methods * len(draw.ranks))
    if not draw.is_costly:
        return

    yield "figure", draw.is_right_on_wins(draw_overview(log, "").subfigs[0].texts[0].get_text())
    if not draw.is_tied:
        settings = [trial(name, method="ash", data="task0", cost=1.0 + float(rank)) for rank in draw.ranks[0]]
        tuned = run(NeuralExperiment(name="planted", trials=settings, replications=2), "tuned", tune=2, settings=HERE)
        yield "tuning", [cell.parameters["cost"] for cell in tuned.cells] == [1.0]


def judge(seed):
    draw = Draw(seed)
    judge_outputs = judge_trials if "neural" in draw.goal else judge_simulation
    with tempfile.TemporaryDirectory() as folder, chdir(folder), pytest.MonkeyPatch.context() as patch:
        return dict(judge_outputs(draw, patch))


@pytest.mark.parametrize(
    "seed", [*range(3, 11), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(11, 80))]
)
def test_every_output_names_the_planted_winner(seed):
    assert [output for output, is_right in judge(seed).items() if not is_right] == []


if __name__ == "__main__":
    judged = Counter()
    wrong = Counter()
    for seed in range(int(sys.argv[1])):
        with redirect_stderr(io.StringIO()):
            outputs = judge(seed)
        outputs["any output"] = outputs[f"any output, {Draw(seed).goal}"] = all(outputs.values())
        judged.update(list(outputs))
        wrong.update(output for output, is_right in outputs.items() if not is_right)
    for output in sorted(judged):
        print(f"{output}: wrong in {wrong[output]} of {judged[output]} draws")
