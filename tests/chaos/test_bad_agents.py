"""Agents that exit, crash, exhaust memory or hang: only the cells of such an agent fail."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

AGENTS = '''
"""Agents that are fine until round ``at``."""
import ctypes, os, resource, signal, time
import numpy as np
from bandits import Experiment, agent, environment, register_agent


def exits():
    os._exit(1)


def segfaults():
    ctypes.string_at(0)


def is_killed():  # as by a system without memory
    os.kill(os.getpid(), signal.SIGKILL)


def eats_memory():
    used = int(open("/proc/self/statm").read().split()[0]) * resource.getpagesize()
    resource.setrlimit(resource.RLIMIT_AS, (used + 2**28, resource.RLIM_INFINITY))
    eaten = []
    while True:
        eaten.append(np.empty(2**20))


def loops():
    while True:
        time.sleep(0.1)


def is_fine():
    pass


def made(name, does):
    class Agent:
        def __init__(self, problem, streams, *, at: int = 3):
            self.size, self.at = streams.size, at

        def act(self, t, context=None):
            if t == self.at:
                does()
            return np.zeros(self.size, dtype=np.int64)

        def update(self, t, action, feedback):
            pass

    register_agent(name)(Agent)


BAD = [exits, segfaults, is_killed, eats_memory, loops]
for does in [*BAD, is_fine]:
    made(does.__name__, does)
agents = [agent(does.__name__, at=at) for at in ROUNDS for does in [*BAD, is_fine]]
EXPERIMENT = Experiment(
    name="bad", environments=[environment("bernoulli", means=[0.9, 0.1])], horizon=100, replications=4, agents=agents
)
'''

CONSTRUCTORS = """
import ctypes, os, time
from bandits import Experiment, agent, environment, register_agent

@register_agent("ends")
class Ends:
    def __init__(self, problem, streams): os._exit(0)

@register_agent("crashes")
class Crashes:
    def __init__(self, problem, streams): ctypes.string_at(0)

@register_agent("hangs")
class Hangs:
    def __init__(self, problem, streams):
        while True: time.sleep(0.1)

EXPERIMENT = Experiment(
    name="bad", environments=[environment("bernoulli", means=[0.9, 0.1])], horizon=9, replications=4,
    agents=[agent("NAME")],
)
"""

CAUSES = {
    "exits": "3 times.*exit status 1",
    "segfaults": "3 times.*segmentation fault .*bad.py:",
    "is_killed": "3 times.*SIGKILL.*memory.*--workers",
    "eats_memory": "MemoryError",
    "loops": "4 s .*bad.py:",
}


def test_bad_agent_does_not_affect_other_cells(bandits, plugin, tries, tally):
    """Round 3 lies in the 64 rounds that measure an agent's cost; round 80 lies after that measurement."""
    rounds = (3, 80)[: tries(1, 2)]
    path = plugin(AGENTS.replace("ROUNDS", repr(rounds)), "bad.py")

    for backend in ("auto", "serial", "ray")[: tries(1, 3)]:
        options = ("--backend", backend, "--workers", 2, "--task-timeout", 4 if backend != "ray" else 30)
        result = bandits("run", path, *options, "--out", backend, "--json", "--quiet")

        assert result.code == 1
        failures = result.json["failures"]
        assert len(failures) == len(rounds) * len(CAUSES)

        for failure in failures:
            name = failure["label"].partition("(")[0]
            on_ray = {"loops": "--task-timeout", "eats_memory": ""}.get(name, "3 times")
            assert re.search(on_ray if backend == "ray" else CAUSES[name], failure["cause"])
            tally(f"agent {name}, {backend}", survived=True)

        replications = {row["agent"]: row["replications"] for row in bandits("show", backend, "--json").json}
        assert {name for name, count in replications.items() if count} == {f"is_fine(at={at})" for at in rounds}


@pytest.mark.parametrize(
    ("name", "cause"),
    [
        ("ends", "exit status 0"),
        ("crashes", "segmentation fault .*crashes.py:11, in __init__"),
        ("hangs", "1 s .*hangs.py:16, in __init__.*--task-timeout"),
    ],
)
def test_constructor_that_exits_crashes_or_hangs_is_reported(bandits, plugin, name, cause):
    path = plugin(CONSTRUCTORS.replace("NAME", name), f"{name}.py")

    result = bandits("run", path, "--task-timeout", 1, "--out", "r", "--quiet")

    assert result.code == 1
    assert re.search(f"constructing .*{cause}", result.err)
    assert not Path("r").exists()


@pytest.mark.slow
def test_bad_constructor_does_not_affect_other_cells(bandits, plugin):
    path = plugin(CONSTRUCTORS.replace('agent("NAME")', 'agent("ends"), agent("uniform"), agent("hangs")'), "both.py")

    result = bandits("run", path, "--task-timeout", 3, "--out", "r", "--json", "--quiet")

    assert result.code == 1, result.err
    assert {failure["label"].partition(" ")[0] for failure in result.json["failures"]} == {"ends", "hangs"}

    replications = {row["agent"]: row["replications"] for row in bandits("show", "r", "--json").json}
    assert replications == {"ends": 0, "uniform": 4, "hangs": 0}
