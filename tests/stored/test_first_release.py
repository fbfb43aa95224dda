"""What release 0.1.0 stored: saved policies, run folders, a plug-in.

If an agent is meant to play otherwise in new runs, `CHANGED` says so, and its registration has a higher version.
"""

from __future__ import annotations

import json
import math
from pathlib import Path

import numpy as np
import pytest

from bandits import Policy, agent, environment, load, simulate
from bandits.registry import lookup
from bandits.store.migrations.version_table import LAST_RELEASES

HERE = Path(__file__).parent
CHANGED = {"ucbvi"}
ENVIRONMENTS = {
    "collaborative": environment("collaborative", n_learners=6, n_bandits=2, n_arms=9),
    "river_swim": environment("river_swim", n_states=3, episode=5),
}


def serve(policy: Policy, n_requests: int) -> list[int]:
    """Serve requests with deterministic contexts and rewards, and return the chosen arms."""
    problem = policy.problem
    arms = []
    while len(arms) < n_requests and policy.answer() is None:
        context = None
        t = policy.t + 1
        if problem.context is not None and problem.context.features is None:
            shape = (problem.context.n_features, problem.n_arms)[: 1 + problem.context.per_arm]
            context = np.abs(np.sin(t * 0.7 + np.arange(np.prod(shape)))).reshape(shape)

        t, arm = policy.act(context)
        arms.append(arm)

        reward = float((t * 7 + arm * 3) % 10 < 3 + 2 * (arm % 3))
        observations = None
        if problem.observation_sd is not None:
            observations = np.where(
                np.isfinite(problem.observation_sd[arm]), reward + 0.1 * np.arange(problem.n_arms), np.nan
            )
            reward = observations[arm]
        policy.update(t, reward, observations)
    return arms


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:the policy has learnt with version 1")
def test_every_saved_policy_continues_with_the_same_arms_unless_its_rule_has_changed(unpack_archive):
    folder = unpack_archive("policies")
    expected = json.loads((folder / "expected.json").read_text())

    assert len(expected) == 79

    shown = {name: serve(Policy.load(folder / f"{name}.npz"), 12) for name in expected}
    assert {name for name, record in expected.items() if shown[name] != record["arms"]} <= LAST_RELEASES["agent"].keys()


def test_agents_that_cannot_be_saved_play_as_before():
    """An agent that plays differently has a higher version, so old and new cells are not mixed."""
    regrets = json.loads((HERE / "regrets.json").read_text())

    for world, expected in regrets.items():
        players = [agent(name) for name in expected]
        log = simulate(ENVIRONMENTS[world], players, horizon=60, replications=3, seed=5, checkpoints=[60])
        same = np.isclose(log.summary()["regret"], list(expected.values()), rtol=1e-6, atol=0)
        assert {name for name, alike in zip(expected, same, strict=True) if not alike} <= CHANGED

    assert all(lookup("agent", name).version > 1 for name in CHANGED)


def test_old_policies_keep_the_assumed_noise_scale(unpack_archive):
    """These agents estimate the noise today. The old scale also survives saving again."""
    folder = unpack_archive("wide_rewards")

    for name, arms in json.loads((folder / "expected.json").read_text()).items():
        Policy.load(folder / f"{name}.npz").save(folder / "again.npz")
        assert serve(Policy.load(folder / "again.npz"), 12) == arms, name


@pytest.mark.slow
def test_runs_are_read_verified_and_continued(unpack_archive, bandits):
    folder = unpack_archive("runs")
    own = ("--plugin", HERE / "my_agent.py")

    for name, regrets in json.loads((HERE / "runs.json").read_text()).items():
        assert np.allclose(load(folder / name).summary()["regret"], regrets, rtol=1e-6, atol=0), name
        verified = bandits("verify", folder / name, "--sample", 1, "--json", *(own if name == "plugin" else ()))
        assert verified.json
        for finding in verified.json:
            is_retired = finding["label"].startswith("thompson_gaussian")
            assert ("bandits 0.1.0 (commit 10cc376)" in finding["why"]) == is_retired, finding
            assert bool(finding["replications"]) != is_retired, finding
            assert not (finding["differing"] or finding["damage"]), finding

    resumed = bandits("resume", folder / "plugin", "--replications", 6, "--backend", "serial", "--quiet", *own)
    assert resumed.code == 0, resumed.err
    assert set(load(folder / "plugin").summary()["replications"]) == {6}


def test_explicit_parameters_reproduce_the_former_glr_kl_ucb(unpack_archive):
    world = environment("piecewise", means=[[0.9, 0.5, 0.2], [0.1, 0.5, 0.8]], starts=[1, 700])
    alarms = 3 * 2
    formulas = {"delta": 1 / math.sqrt(alarms * 1500), "exploration": math.sqrt(alarms * math.log(1500) / 1500) / 10}
    former = agent("glr_kl_ucb", restart="all", budget="code", **formulas)
    regrets = json.loads((unpack_archive("runs_with_retired_versions") / "regrets.json").read_text())
    expected = regrets[f"glr_kl_ucb(restart=all, changes=2) on {world.label}"]

    assert simulate(world, former, horizon=1500, replications=4, seed=0).summary().regret[0] == pytest.approx(expected)
