"""Every output of a sweep shows the values that were played, also where a cell's key omits a default.

Each class writes what its constructor has received into its result, as the number `encode(size, switch, rate)`. The
expected tables are thus a pandas groupby over the raw log, and use no label and no stored parameter.

A design is a full grid or a part of one. Each shown number must be a played cell, and each played cell must be shown.
"""

from __future__ import annotations

import io
import json
import random
import warnings
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass
from itertools import product
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import bandits
from bandits import Experiment, NeuralExperiment, agent, environment, load, load_plugin, run, simulate, trial
from bandits.cli import main
from bandits.scheduler import Settings

SIZES = (1.0, 2.0, 3.0, 4.0)
RATES = (1, 2, 3)
HORIZON = 64
IN_PROCESS = Settings(debug=True)

HEAD = """
from dataclasses import dataclass

import numpy as np

from bandits import index_policy, register_agent, register_environment, register_learner, register_trial
from bandits.agents import UCB1


def encode(size, switch, rate):
    is_best_rate = rate == {best_rates}[int(size) - 1]
    return size + 4 * switch + 8 * (rate - 1) + (0 if is_best_rate else 24)
"""
PLAYS = """
    def select_arm(self, t):
        return int(t > encode(self.size, self.switch, self.rate))

    def update(self, arm, reward):
        pass
"""
STORES = "self.size, self.switch, self.rate = size, switch, rate"
PLAIN = f"""
@register_agent("mine")
class Mine:
    def __init__(self, n_arms, rng, STAR{{parameters}}):
        {STORES}
{PLAYS}"""
ENVIRONMENT = """
@register_environment("mine")
class Mine:
    n_arms = 2

    def __init__(self, rng, {parameters}):
        self.regret = encode(size, switch, rate) / 64

    def step(self, arm):
        return 0.5, self.regret
"""
FORMS = {
    "plain": PLAIN.replace("STAR", ""),
    "star": PLAIN.replace("STAR", "*, "),
    "dataclass": f"""
@register_agent("mine")
@dataclass
class Mine:
    n_arms: int
    size: float = {{size}}
    switch: bool = {{switch}}
    rate: int = {{rate}}
{PLAYS}""",
    "formula": """
@register_agent("mine")
@index_policy
def mine(mean, pulls, *, {parameters}):
    return (1 - mean) * (size + 4 * switch + 8 * (rate - 1) - pulls - 0.5)
""",
    "learner": """
@register_learner("mine")
class Mine:
    def __init__(self, view, {parameters}):
        self.mistakes = encode(size, switch, rate) * (view.number == 0)

    def act(self, t):
        return int(t > self.mistakes)

    def update(self, t, arm, reward):
        pass
""",
    "subclass": """
@register_agent("mine")
class Mine(UCB1):
    later_parameters = ("size", "switch", "rate")

    def __init__(self, problem, streams, *, {parameters}):
        super().__init__(problem, streams)
        self.mistakes = encode(size, switch, rate)

    def act(self, t, context=None):
        return np.full_like(super().act(t), t > self.mistakes)
""",
    "environment": ENVIRONMENT,
    "layer": ENVIRONMENT,
    "trial": """
@register_trial("mine")
class Mine:
    later_parameters = ("size", "switch", "rate")
    smaller_is_better = ("loss",)

    def __init__(self, *, {parameters}):
        self.loss = encode(size, switch, rate)

    def run(self, batch):
        batch.log(1, "loss", np.full(len(batch.replications), self.loss))
""",
    "tuner": """
from bandits.neural.methods.registration import MethodTrial
from bandits.neural.plugins import Tuner, register_tuner


@register_tuner
class Mine(Tuner):
    def __init__(self, *, {parameters}):
        self.loss = encode(size, switch, rate)


@register_trial("mine")
class Trained(MethodTrial):
    method_kind = "tuner"
    smaller_is_better = ("loss",)

    def __init__(self, *, method="mine", options=None):
        self.tuner = self.require_method(method).function(**options or {{}})

    def run(self, batch):
        batch.log(1, "loss", np.full(len(batch.replications), self.tuner.loss))
""",
}
NEURAL = ("trial", "tuner")
ENVIRONMENTS = ("environment", "layer")
DESIGNS = ("grid", "one at a time", "triangle", "default beside a grid", "subset")
NAMES = ("size", "switch", "rate")


def draw_design(design, defaults, rng):
    """Return an incomplete grid in which both the size and the rate vary."""
    squares = [defaults | {"size": size, "rate": rate} for size, rate in product(SIZES, RATES)]
    if design == "triangle":
        return [point for point in squares if point["size"] <= point["rate"]]
    if design == "default beside a grid":
        return [defaults, *(p for p in squares if p["size"] != defaults["size"] and p["rate"] != defaults["rate"])]

    cube = [point | {"switch": switch} for point in squares for switch in (False, True)]
    if design == "one at a time":
        return [point for point in cube if sum(point[name] != defaults[name] for name in NAMES) <= 1]
    while True:
        points = rng.sample(cube, rng.randint(3, 7))
        if all(len({point[name] for point in points}) > 1 for name in ("size", "rate")):
            return points


@dataclass
class Draw:
    """A class in one form with its defaults, a grid through the defaults, and the way in which the grid is played."""

    form: str
    design: str
    way: str
    defaults: dict
    best_rates: tuple
    grid: list[dict]
    axis: str

    @classmethod
    def of(cls, seed):
        rng = random.Random(seed)
        form = list(FORMS)[seed % len(FORMS)]
        design = DESIGNS[(seed + seed // len(FORMS)) % len(DESIGNS)]
        ways = ["run", "update", "two folders"]
        if form not in NEURAL:
            ways += ["memory"] * 3
        if form not in (*ENVIRONMENTS, "formula") and design == "grid":
            ways += ["tuned"] * 3
        way = rng.choice(ways)

        defaults = {"size": rng.choice(SIZES), "switch": rng.random() < 0.5, "rate": rng.choice(RATES)}
        sizes = sorted({defaults["size"], *rng.sample(SIZES, rng.choice((2, 3)))})
        axis = rng.choice(("size", "size", "switch"))
        switches = [False, True] if axis == "switch" or rng.random() < 0.4 else [rng.random() < 0.5]
        grid = [{"size": size, "switch": switch} for size, switch in product(sizes, switches)]
        if design != "grid":
            grid = draw_design(design, defaults, rng)
            axis = rng.choice(("size", "rate"))
        rng.shuffle(grid)
        if rng.random() < 0.5:  # the defaults are not even given
            grid = [{name: value for name, value in point.items() if value != defaults[name]} for point in grid]
        return cls(form, design, way, defaults, tuple(rng.choice(RATES[:2]) for _ in SIZES), grid, axis)

    @property
    def source(self):
        parameters = ", ".join(f"{name}={value}" for name, value in self.defaults.items())
        return (HEAD + FORMS[self.form]).format(parameters=parameters, best_rates=self.best_rates, **self.defaults)

    def declare(self, grid):
        if self.form in NEURAL:
            trials = [trial("mine", **(point if self.form == "trial" else {"options": point})) for point in grid]
            return NeuralExperiment(name="study", trials=trials, replications=2)

        environments = [environment("bernoulli", means=[0.0, 1.0])]
        agents = [agent("mine", **point) for point in grid]
        if self.way == "tuned":  # a tuning chooses one setting for each title
            agents = [spec.named(f"mine {number}") for number, spec in enumerate(agents)]
        if self.form == "learner":
            environments = [environment("collaborative", n_learners=2, means=[[0.0, 1.0]])]
        if self.form in ENVIRONMENTS:
            environments = [environment("mine", **point) for point in grid]
            agents = [agent("uniform")]
        if self.form == "layer":
            environments = [environment("multi_agent", of=inner, n_learners=1) for inner in environments]
        return Experiment(name="study", environments=environments, agents=agents, horizon=HORIZON, replications=2)

    def play(self, folder):
        """Return the log, and the run folders."""
        study = self.declare(self.grid)
        paths = [folder / "first"]
        if self.way == "memory":
            return simulate(study.environments, study.agents, horizon=HORIZON, replications=2), []
        if self.way == "tuned":
            target = "mine.options.rate" if self.form == "tuner" else "mine.rate"
            run(study.sweep(target, RATES), paths[0], tune=2, settings=IN_PROCESS)
        elif self.way == "run":
            run(study, paths[0], settings=IN_PROCESS)
        else:
            run(self.declare(self.grid[:1]), paths[0], settings=IN_PROCESS)
            if self.way == "two folders":
                paths.append(folder / "second")
                study = self.declare(self.grid[1:])
            run(study, paths[-1], settings=IN_PROCESS)
        return load(paths), paths


def read_records(draw, log):
    """Return, for each cell, its result and the parameters that the result encodes."""
    if draw.form in NEURAL:
        results = log.to_pandas().groupby("cell", observed=True)["value"].mean()
    else:
        results = log.to_pandas(at=HORIZON).groupby("cell", observed=True)["regret"].mean()
    code = results.round().astype(int) - 1
    parameters = {"size": code % 4 + 1.0, "switch": code // 4 % 2 == 1, "rate": code // 8 % 3 + 1}
    return pd.DataFrame({"result": results, **parameters})


def list_curves(table, design):
    """Return the rows of a table, or curves, as sorted pairs of position and result.

    In a random subset, a parameter may follow the axis by chance and so join two curves. There, only the points count.
    """
    rows = [[(str(x).lower().removesuffix(".0"), round(y, 6)) for x, y in row if pd.notna(y)] for row in table]
    return sorted(point for row in rows for point in row) if design == "subset" else sorted(map(sorted, rows))


def read_table(log, against):
    means = log.table(against).to_pandas().xs("mean", axis=1, level=1)
    return [[(str(head).rpartition(" ")[2], mean) for head, mean in row.items()] for _, row in means.iterrows()]


def read_figure(log, against):
    curves = []
    for panel in log.plot(against=against).axes:
        ticks = {tick.get_position()[0]: tick.get_text() for tick in panel.get_xticklabels()}
        for points in (container.lines[0].get_xydata() for container in panel.containers):
            curves.append([(ticks[min(ticks, key=lambda tick: abs(tick - x))], y) for x, y in points])
    return curves


def read_heat_map(log):
    """Return the size, rate and result of each filled square."""
    squares = []
    for panel in bandits.draw(log, "heatmap", against=["size", "rate"]).axes[:-1]:
        for mesh in panel.collections:
            xs, ys = ([float(tick.get_text()) for tick in axis.get_ticklabels()] for axis in (panel.xaxis, panel.yaxis))
            squares += [[xs[x], ys[y], round(mean, 6)] for (y, x), mean in np.ma.ndenumerate(mesh.get_array())]
    return sorted(squares)


def read_export(paths, against):
    printed = io.StringIO()
    arguments = ["export", *map(str, paths), "--table", "paper", "--against", against, "--format", "markdown"]
    with redirect_stdout(printed), redirect_stderr(io.StringIO()), pytest.raises(SystemExit):
        main(arguments)
    head, _, *rows = (line.strip("|").split("|") for line in printed.getvalue().splitlines() if line.startswith("|"))
    positions = [(k, text.split()[-1]) for k, text in enumerate(head) if "=" in text]
    filled = [row for row in rows if row[-1].strip()]
    texts = [[(value, row[k].strip(" *").split()[0].strip("*")) for k, value in positions] for row in filled]
    return [[(value, float(text)) for value, text in row if text != "-"] for row in texts]


def read_cells(draw, paths, records):
    cells = pd.concat(pd.read_parquet(path / "cells.parquet") for path in paths).set_index("cell")
    if draw.form in NEURAL:
        stored = cells["parameters"].map(json.loads).map(lambda row: row.get("options") or row)
    elif draw.form == "layer":
        texts = cells["environment_parameters"].map(lambda text: json.loads(text)["of"])
        stored = texts.map(lambda text: eval(text, {"mine": dict}))
    else:
        stored = cells["environment_parameters" if draw.form == "environment" else "agent_parameters"].map(json.loads)
    return group_curves(pd.DataFrame(stored.tolist(), cells.index).assign(result=records["result"]), draw)


def group_curves(records, draw):
    others = [name for name in (NAMES[:2] if draw.design == "grid" else NAMES) if name != draw.axis]
    return [group.groupby(draw.axis)["result"].mean().items() for _, group in records.groupby(others)]


def list_wrong_outputs(seed: int, folder: Path) -> list[str]:
    """Play a draw, and name the outputs that differ from the records."""
    draw = Draw.of(seed)
    plugin = folder / f"mine_{seed}.py"
    plugin.write_text(draw.source)
    load_plugin(plugin)
    with warnings.catch_warnings(action="ignore"):  # such as of linear regret
        log, paths = draw.play(folder)
        records = read_records(draw, log)
        assert len(records) == len(draw.grid)

        outputs = {"table": lambda: read_table(log, draw.axis), "figure": lambda: read_figure(log, draw.axis)}
        if draw.form not in NEURAL:
            outputs["pivot"] = lambda: [row.items() for _, row in log.pivot(draw.axis).iterrows()]
        if paths:
            outputs["export"] = lambda: read_export(paths, draw.axis)
            outputs["cells.parquet"] = lambda: read_cells(draw, paths, records)

        expected = dict.fromkeys(outputs, list_curves(group_curves(records, draw), draw.design))
        if draw.design != "grid":
            outputs["heat map"] = lambda: read_heat_map(log)
            expected["heat map"] = sorted(records[["size", "rate", "result"]].round(6).to_numpy().tolist())

        wrong = []
        for name, read in outputs.items():
            try:
                shown = read() if name == "heat map" else list_curves(read(), draw.design)
                if shown != expected[name]:
                    wrong.append(f"{name} has {shown} for {expected[name]}")
            except Exception as error:  # a refusal is a wrong output, too
                wrong.append(f"{name} raises {error!r}")
    return wrong


@pytest.mark.parametrize("seed", [*range(10), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(10, 200))])
def test_outputs_show_the_played_values(seed, tmp_path):
    assert list_wrong_outputs(seed, tmp_path) == [], Draw.of(seed)
