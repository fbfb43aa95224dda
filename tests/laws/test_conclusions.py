"""The law of conclusions: every output names the winner that was planted in a log, and equal methods have none.

Then a poor method joins the study, with few, interrupted, failed or undecided replications. Every output says so, and
the other methods keep their means, their order and their winner.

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
from functools import partial

import numpy as np
import pyarrow as pa
import pytest

from bandits import Experiment, NeuralExperiment, agent, environment, load, register_trial, run, runs, trial
from bandits.analysis.plots.trials.overview import draw_overview
from bandits.analysis.report.page import build_page
from bandits.analysis.report.trials import build_neural_page
from bandits.cli import main
from bandits.environments import Bernoulli
from bandits.errors import BadParameter
from bandits.runs.declarations import reopen
from bandits.runs.held_out import Tuning, tune_and_run
from bandits.runs.until_separated import StoppingRule, start_until_separated
from bandits.runs.update import Request
from bandits.scheduler.jobs import Estimate
from bandits.scheduler.progress import bars_on_terminal
from bandits.scheduler.settings import Settings
from bandits.scheduler.tasks import Result, Task
from bandits.simulation.job import SimulationJob

GOALS = ("regret", "reward", "budget", "confidence", "max", "min", "neural max", "neural min")
NAMES = ("ash", "birch", "cedar", "elm", "fir")
NAME = rf"\b({'|'.join(NAMES)})\b"
HERE = Settings(backend="serial", device="cpu", debug=True)
HORIZON = 100
FLAWS = {"few": "Fewer replications", "interrupted": "Unfinished", "failed": "Failed", "undecided": "undecided"}
FEW = 5  # replications, in which the methods have the reverse order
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

    compared = call("compare", "run", "--all")
    page = build_page(log, log.summary(column=log.column()), log, {}, [])
    yield "sentences", draw.is_right_on_pairs(compared) and draw.is_right_on_pairs(page)
    yield "rows", draw.is_right_on_rows(compared) and draw.is_right_on_rows(call("show", "run"))
    yield "bold", draw.is_right_on_bold(call("export", "run", "--table", "paper", "--format", "markdown"))
    yield "table", draw.is_right_on_bold(log.table().to_markdown())
    yield "heading", draw.is_right_on_wins(read_heading(page))
    if not draw.is_costly:
        return

    panels = log.plot("difference").axes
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


class Newcomer:
    """The method "oak", which is the worst of a study but can look the best, and the flaw of its cells."""

    def __init__(self, seed, draw):
        rng = np.random.default_rng([seed, 1])
        self.flaw = str(rng.choice(list(FLAWS)[:3]))
        if draw.goal in ("budget", "confidence") and rng.random() < 0.5:
            self.flaw = "undecided"
        self.n_instances = int(rng.choice([1, 4]))
        self.lacks_instance = self.n_instances > 1 and self.flaw in ("interrupted", "failed") and rng.random() < 0.5
        self.n_finished = 100 if self.flaw == "undecided" or self.lacks_instance else FEW
        self.starts_easy = bool(self.n_instances == 1 and rng.random() < 0.5)
        self.rank = -9 if self.flaw == "failed" else 9  # only its lucky replications survive

    def play(self, study, patch):
        """Play a study into the folder "oak", up to the failure or the Ctrl-C."""
        execute = Task.execute_unguarded

        def execute_or_stop(task):
            if task.measure or not (
                task.first >= self.n_finished or (self.lacks_instance and "task 3" in task.job.label)
            ):
                return execute(task)
            if self.flaw == "interrupted":
                raise KeyboardInterrupt
            return Result(task, None, cause=f"{task.what}: planted")

        with patch.context() as inner:
            inner.setattr(Task, "execute_unguarded", execute_or_stop)
            runs.start(study.replace(replications=self.n_finished), "oak", HERE)
            if self.flaw != "few":
                runs.resume("oak", HERE, replications=100)

    def judge_notices(self, log, page, *options):
        """Yield whether each output names the flaw, and whether the study without the newcomer names none."""
        texts = {"print": str(log), "LaTeX": log.table(column=options[1]).to_latex(), "report": page}
        for command in ("show", "compare", "export"):
            with redirect_stderr(io.StringIO()) as err:
                texts[command] = call(command, "others", "oak", *options) + err.getvalue()
        for name, text in texts.items():
            yield f"notice in {name}", FLAWS[self.flaw].lower() in text.lower()
        yield "no notice", not re.search("Fewer repl|Unfinished|Failed|Cut off", str(load("others")))


def draw_uneven_costs(rank, instance, numbers, starts_easy):
    """Return costs by which the first replications mislead, and the last instance is hard."""
    early = np.asarray(numbers) < FEW
    ranks = np.where(early & (abs(rank) < 9), 4 - rank, rank)
    noise = 0.05 * np.sin((1 + np.asarray(numbers)) * (1 + rank) + instance)
    return 30 + ranks - 15 * (early & starts_easy) + 50 * (instance == 3) + noise


def judge_flawed_simulation(draw, oak, patch):
    """Yield the name of each output of a study with a newcomer, and whether the output is right."""
    order = draw.orders[0]
    agents = [declare_agent(draw.goal, k) for k in range(len(order) + 1)]
    tasks = [environment("bernoulli", means=[0.9, 0.1 * k]).named(f"task {k}") for k in range(oak.n_instances)]
    column = {"budget": "wrong", "confidence": "samples", "max": "score", "min": "score"}.get(draw.goal, draw.goal)

    def plant_rows(job, first, count, progress=None):
        numbers = np.arange(first, first + count)
        rank = [*range(len(order)), oak.rank][[spec.identity for spec in agents].index(job.cell.agent.identity)]
        cost = draw_uneven_costs(rank, int(job.cell.environment.label[-1]), numbers, oak.starts_easy)
        columns = {"regret": cost, "reward": -cost, "score": -cost if draw.goal == "max" else cost}
        if column in ("wrong", "samples"):
            columns |= {"answer": 0 * numbers, "wrong": 1 * (numbers // 2 % 7 <= rank), "samples": cost}
            columns["wrong"] *= (numbers >= FEW) | (rank == 9)
        if rank == oak.rank and oak.flaw == "undecided":
            columns |= {"answer": 0 * numbers - 1, "wrong": 0 * numbers, "samples": 0 * cost + HORIZON}
        return pa.table({"replication": numbers.astype(np.int32), "t": 0 * numbers + HORIZON} | columns)

    patch.setattr(SimulationJob, "rows", plant_rows)
    named = [spec.named(name) for spec, name in zip(agents, [*order, "oak"], strict=True)]
    study = reopen("run")[2].replace(environments=tasks, agents=named)
    runs.start(study.replace(agents=named[:-1]), "others", HERE)
    oak.play(study.replace(agents=named[-1:]), patch)

    over = "means" if oak.n_instances > 1 else "none"
    others, log = load("others").over(over), load(["others", "oak"]).over(over)
    page = build_page(log, log.summary(column=log.column()), log, {}, [])
    yield from oak.judge_notices(log, page, "--column", column, "--over", over)

    wrong_claim = "oak is better|are equal" if oak.flaw == "undecided" else "oak is better(?!.*failed)"
    before, after = (each.best(column=column).set_index("agent") for each in (others, log))
    yield "same means", np.allclose(before["mean"][order], after["mean"][order])
    yield "chances", after["chance_best_mean"].fillna(0).idxmax() == order[0] and after["chance_best_mean"].max() > 0.8
    bold = re.findall(r"(?m)^\| (\w+) \| \*\*", log.table(column=column).to_markdown())
    may_tie = column == "wrong" and oak.n_finished == FEW and oak.flaw != "failed"  # five errors give only p = 1 / 16
    yield "bold", bold == order[:1] or (may_tie and bold == [order[0], "oak"])
    yield "heading", re.findall(r"(\w+) (?:won:|is the best)", read_heading(page))[:1] == order[:1]
    yield (
        "sentences",
        not re.search(wrong_claim, "\n".join(log.compare(column=column)["line"])),
    )
    if oak.flaw != "undecided":
        return

    study = study.replace(environments=tasks[:1])
    start_until_separated(study, StoppingRule(400, 400), "sequential with oak", HERE, bars_on_terminal)
    lines = [line for line in load("sequential with oak").verdicts()["line"] if "oak" in line]
    yield "sequential", all(re.search("than oak by at least|cannot be compared", line) for line in lines)
    tuned = tune_and_run(
        study.replace(agents=agents), Tuning(metric=column), "tuned with oak", Request(HERE, bars_on_terminal)
    )
    yield "tuning", load(tuned).agent_labels == [agents[0].label]


class Uneven(Costs):
    at_once = 100

    def __init__(self, *, method: str, data: str, rank: int, starts_easy: bool):
        self.draw_costs = partial(draw_uneven_costs, rank, int(data[-1]), starts_easy=starts_easy)

    def run(self, batch):
        batch.log(1, "score", self.draw_costs(batch.replications))


def judge_flawed_trials(draw, oak, patch):
    """Yield the name of each output of a neural study with a newcomer, and whether the output is right."""
    register_trial("uneven")(Uneven)
    order = draw.orders[0]

    def declare(methods):
        trials = [
            trial("uneven", method=method, data=f"task {k}", rank=rank, starts_easy=oak.starts_easy)
            for k in range(oak.n_instances)
            for rank, method in methods
        ]
        return NeuralExperiment(name="planted", trials=trials, replications=100)

    runs.start(declare(list(enumerate(order))), "others", HERE)
    oak.lacks_instance &= oak.flaw == "interrupted"  # each task has its own winner, so oak would rightly win the others
    oak.n_finished = 100 if oak.lacks_instance else FEW
    oak.play(declare([(oak.rank, "oak")]), patch)

    others, log = load("others"), load(["others", "oak"])
    page = build_neural_page(log, log.folders[0].facts(), "others", {})
    yield from oak.judge_notices(log, page, "--column", "score")

    before, after = (each.summary().set_index("cell")["mean"] for each in (others, log))
    yield "same means", before.equals(after[before.index])
    bold = log.table().to_pandas().xs("best", axis=1, level=1)
    yield "bold", all([order[0] in str(label) for label in bold.index[bold[task]]] == [True] for task in bold)
    yield "heading", bool(re.search(f"{order[0]} is better|oak is worse than {order[0]}", read_heading(page)))


def judge(seed):
    draw = Draw(seed)
    is_neural = "neural" in draw.goal
    with tempfile.TemporaryDirectory() as folder, chdir(folder), pytest.MonkeyPatch.context() as patch:
        outputs = dict((judge_trials if is_neural else judge_simulation)(draw, patch))
        judge_flawed = judge_flawed_trials if is_neural else judge_flawed_simulation
        with warnings.catch_warnings(action="ignore", category=UserWarning):
            flawed = dict(judge_flawed(draw, Newcomer(seed, draw), patch))
    return outputs | {f"with a newcomer, {name}": is_right for name, is_right in flawed.items()}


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
        outputs["any but the notices"] = all(is_right for name, is_right in outputs.items() if "notice" not in name)
        outputs["any output"] = outputs[f"any output, {Draw(seed).goal}"] = all(outputs.values())
        judged.update(list(outputs))
        wrong.update(output for output, is_right in outputs.items() if not is_right)
    for output in sorted(judged):
        print(f"{output}: wrong in {wrong[output]} of {judged[output]} draws")
