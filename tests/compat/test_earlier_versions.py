"""What users of version 0.1.0 have goes on working: saved policies, run folders, a plug-in.

The archives hold what that version wrote. Never write them anew: add those of later versions beside them. If an agent
is meant to play otherwise in new runs, `OTHERWISE` says so, and its registration has a higher version. A saved policy
goes on as it was: see `FORMER_DEFAULTS` in `bandits.live.knowledge`.
"""

from __future__ import annotations

import json
import math
import tarfile
from pathlib import Path

import numpy as np
import pytest

from bandits import Policy, agent, environment, load, simulate
from bandits.registry import lookup

HERE = Path(__file__).parent
OTHERWISE = {"ucbvi"}
WORLDS = {
    "collaborative": environment("collaborative", n_learners=6, n_bandits=2, n_arms=9),
    "river_swim": environment("river_swim", n_states=3, episode=5),
}


@pytest.fixture(scope="module")
def archive(tmp_path_factory):
    """Unpack an archive, and return its folder."""

    def unpacked(name: str) -> Path:
        folder = tmp_path_factory.mktemp(name)
        with tarfile.open(HERE / f"{name}.tar.xz") as packed:
            packed.extractall(folder, filter="data")
        return folder

    return unpacked


def serve(policy: Policy, visitors: int) -> list[int]:
    """Let visitors come, whose features and rewards follow a rule; the arms that they are shown."""
    known, shown = policy.problem, []
    while len(shown) < visitors and policy.answer() is None:
        context, t = None, policy.t + 1
        if known.context is not None and known.context.features is None:
            shape = (known.context.n_features, known.n_arms)[: 1 + known.context.per_arm]
            context = np.abs(np.sin(t * 0.7 + np.arange(np.prod(shape)))).reshape(shape)
        t, arm = policy.act(context)
        shown.append(arm)
        reward, seen = float((t * 7 + arm * 3) % 10 < 3 + 2 * (arm % 3)), None
        if known.observation_sd is not None:
            seen = np.where(np.isfinite(known.observation_sd[arm]), reward + 0.1 * np.arange(known.n_arms), np.nan)
            reward = seen[arm]
        policy.update(t, reward, seen)
    return shown


@pytest.mark.slow
def test_every_saved_policy_goes_on(archive):
    folder = archive("policies")
    expected = json.loads((folder / "expected.json").read_text())
    assert len(expected) == 79
    shown = {name: serve(Policy.load(folder / f"{name}.npz"), 12) for name in expected}
    assert {name for name, facts in expected.items() if shown[name] != facts["arms"]} == set()


def test_agents_that_cannot_be_saved_play_as_before():
    """Where they do not, they have a higher version, and old cells are not mixed with new ones."""
    regrets = json.loads((HERE / "regrets.json").read_text())
    for world, expected in regrets.items():
        players = [agent(name) for name in expected]
        log = simulate(WORLDS[world], players, horizon=60, replications=3, seed=5, checkpoints=[60])
        same = np.isclose(log.summary()["regret"], list(expected.values()), rtol=1e-6, atol=0)
        assert {name for name, alike in zip(expected, same, strict=True) if not alike} <= OTHERWISE
    assert all(lookup("agent", name).version > 1 for name in OTHERWISE)


def test_policies_that_learn_the_noise_today_go_on_with_what_they_took_for_it(archive):
    """And when they are saved again, too."""
    folder = archive("wide_rewards")
    for name, arms in json.loads((folder / "expected.json").read_text()).items():
        Policy.load(folder / f"{name}.npz").save(folder / "again.npz")
        assert serve(Policy.load(folder / "again.npz"), 12) == arms, name


@pytest.mark.slow
def test_runs_are_read_verified_and_continued(archive, bandits):
    folder, own = archive("runs"), ("--plugin", HERE / "my_agent.py")
    for name, regrets in json.loads((HERE / "runs.json").read_text()).items():
        assert np.allclose(load(folder / name).summary()["regret"], regrets, rtol=1e-6, atol=0), name
        verified = bandits("verify", folder / name, "--sample", 1, "--json", *(own if name == "plugin" else ()))
        assert verified.code == 0, verified.out
    resumed = bandits("resume", folder / "plugin", "--replications", 6, "--backend", "serial", "--quiet", *own)
    assert resumed.code == 0, resumed.err
    assert set(load(folder / "plugin").summary()["replications"]) == {6}


@pytest.mark.slow
def test_cells_of_former_versions_of_agents_are_verified_and_continued(archive, bandits):
    """The regrets are those of four replications of 0.1.0; the run has two."""
    folder = archive("former_versions")
    resumed = bandits("resume", folder / "former", "--replications", 4, "--backend", "serial", "--quiet")
    assert resumed.code == 0, resumed.err
    regrets = {
        f"{row.agent} on {row.environment}": row.regret for row in load(folder / "former").summary().itertuples()
    }
    assert regrets == pytest.approx(json.loads((folder / "regrets.json").read_text()), rel=1e-12)
    verified = bandits("verify", folder / "former", "--sample", 1)
    assert verified.code == 0, verified.out


def test_the_changelog_says_how_to_get_the_former_glr_kl_ucb(archive):
    world, alarms = environment("piecewise", means=[[0.9, 0.5, 0.2], [0.1, 0.5, 0.8]], starts=[1, 700]), 3 * 2
    formulas = {"delta": 1 / math.sqrt(alarms * 1500), "exploration": math.sqrt(alarms * math.log(1500) / 1500) / 10}
    former = agent("glr_kl_ucb", restart="all", budget="code", **formulas)
    regrets = json.loads((archive("former_versions") / "regrets.json").read_text())
    expected = regrets[f"glr_kl_ucb(restart=all, changes=2) on {world.label}"]
    assert simulate(world, former, horizon=1500, replications=4, seed=0).summary().regret[0] == pytest.approx(expected)
