"""The rules that every built-in torch agent keeps. Rounds cost more with torch, so each plays one environment."""

from __future__ import annotations

import subprocess
import sys
from contextlib import suppress

import numpy as np
import pytest
from agent_rules import (
    SEED,
    assert_only_looks_at_what_it_is_lent,
    build,
    cell_of,
    keeps,
    play,
)
from environment_examples import EXAMPLES

from bandits import Problem, Streams, agent
from bandits.applications.serving.knowledge import export_state, find_difference, import_state
from bandits.errors import UnsupportedProblem
from bandits.neural.agents import TorchAgent
from bandits.registry import entries
from bandits.simulation.cell import Cell
from bandits.simulation.specs import Spec

torch = pytest.importorskip("torch")
torch.set_num_threads(1)

AGENTS = [
    agent(entry.name, **parameters)
    for entry in entries("agent")
    if entry.built_in and issubclass(entry.target, TorchAgent)
    for parameters in getattr(entry.target, "examples", ({},))
]


def find_first_cell(spec: Spec) -> Cell:
    """The agent on the first example of an environment that it accepts."""
    for env in EXAMPLES:
        cell = cell_of(env, spec)
        with suppress(UnsupportedProblem):
            cell.build_agent(cell.build_environment(Streams(SEED, 2)), Streams(SEED, 2))
            return cell
    raise AssertionError(f"{spec.label} can play no example")


def assert_state_is_complete(cell: Cell, expected: np.ndarray):
    """A new agent that gets the public state after round 20 goes on like the old one."""
    env, old = build(cell)
    _, new = build(cell)
    play(env, old, range(1, 21))
    import_state(export_state(old, public=True), new)
    assert find_difference(export_state(old, public=True), export_state(new, public=True)) is None
    assert (play(env, new, range(21, 31)) == expected[20:]).all()


every_agent = pytest.mark.parametrize("spec", AGENTS, ids=lambda spec: spec.name)


@pytest.mark.slow
@every_agent
def test_agent_is_reproducible_and_resumes_from_exported_state(spec: Spec):
    before = torch.get_rng_state()
    keeps(find_first_cell(spec), assert_only_looks_at_what_it_is_lent, assert_state_is_complete)

    assert torch.equal(torch.get_rng_state(), before)


@every_agent
def test_unsupported_problem_is_rejected_before_torch_is_needed(spec: Spec, monkeypatch):
    """An experiment then skips the pair, with or without torch."""
    monkeypatch.setattr("bandits.neural.devices.has_torch", lambda: False)

    with pytest.raises(UnsupportedProblem, match="needs"):
        spec.build(Problem(n_arms=3), Streams(SEED, 2))


@pytest.mark.slow
def test_agents_are_listed_without_importing_torch():
    code = "import sys; from bandits.registry import entries; entries('agent'); sys.exit('torch' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True)
