"""Policy files: saved state, agents that cannot be saved, and damaged files."""

from __future__ import annotations

import math
import random
import sys

import numpy as np
import pytest

from bandits import Policy, Problem, agent, register_agent
from bandits.applications.serving import file
from bandits.errors import PolicyFileError, UnknownName

COINS = Problem(n_arms=3, reward_range=(0.0, 1.0))


def train_policy(spec, *plays: tuple[int, float]) -> Policy:
    """Return a policy that has seen the given pairs of arm and reward."""
    policy = Policy(spec, COINS, horizon=100, seed=1)
    for arm, reward in plays:
        policy.update(policy.act(arm=arm).t, reward)
    return policy


def test_save_follows_a_symbolic_link(tmp_path):
    (tmp_path / "link.npz").symlink_to(tmp_path / "real.npz")
    train_policy(agent("ucb1"), (1, 1.0)).save(tmp_path / "link.npz")

    assert Policy.load(tmp_path / "real.npz").t == 1


def test_horizon_may_come_from_numpy(tmp_path):
    Policy(agent("exp3"), COINS, horizon=np.int64(9)).save(tmp_path / "exp3.npz")

    assert Policy.load(tmp_path / "exp3.npz").horizon == 9


class UninitialisedScratch:
    """Imitates `np.empty`: the scratch array of each instance starts with other values."""

    garbage = iter(range(1, 9))

    def __init__(self, problem, streams):
        self.scratch = np.full((2, streams.size), next(self.garbage))
        self.prior = np.full(3, np.nan)

    def act(self, t, context=None):
        return np.zeros(2, dtype=np.int64)

    def update(self, t, action, feedback): ...


def test_uninitialised_memory_is_saved_as_zeros(tmp_path):
    register_agent("finds")(UninitialisedScratch)
    Policy(agent("finds"), COINS).save(tmp_path / "finds.npz")

    with np.load(tmp_path / "finds.npz") as saved:
        assert not saved["agent/scratch"].any()
        assert np.isnan(saved["agent/prior"]).all()


class Counts:
    """Counts in a number, and makes an attribute only once it plays."""

    count = 0

    def __init__(self, problem, streams):
        self.n_arms = problem.n_arms
        self.size = streams.size

    def act(self, t, context=None):
        return np.full(self.size, self.count % self.n_arms)

    def update(self, t, action, feedback):
        self.count += 1
        self.last = feedback.reward.copy()


class OwnGenerator(Counts):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self.random = random.Random(0)


def test_agent_on_arrays_that_cannot_be_saved_says_why_in_one_line(tmp_path):
    register_agent("lucky")(OwnGenerator)

    with pytest.raises(PolicyFileError, match=r"lucky cannot be saved .*random' \(Random\)") as refusal:
        Policy(agent("lucky"), COINS).save(tmp_path / "lucky.npz")
    assert "\n" not in str(refusal.value)
    assert not (tmp_path / "lucky.npz").exists()

    with pytest.raises(PolicyFileError, match="cannot be saved or copied"):
        Policy(agent("lucky"), COINS).probabilities()
    assert not Policy(agent("lucky"), COINS).exact


class KeepsTuple:
    def __init__(self, n_arms, seed):
        self.best = (0, 0.0)

    def select_arm(self):
        return self.best[0]

    def update(self, arm, reward):
        self.best = (arm, reward)


def test_changed_tuple_is_saved(tmp_path):
    train_policy(agent(KeepsTuple), (1, 1.0)).save(tmp_path / "tuple.npz")

    assert Policy.load(tmp_path / "tuple.npz").act().arm == 1


def test_plugin_agent_is_saved_and_needs_the_plugin_to_load(tmp_path):
    register_agent("counts")(Counts)
    policy = train_policy(agent("counts"), (0, 1.0), (0, 1.0))
    policy.save(tmp_path / "counts.npz")

    assert Policy.load(tmp_path / "counts.npz").act() == policy.act() == (3, 2)
    metadata, arrays = file.read_policy_file(tmp_path / "counts.npz")
    metadata["agent"]["name"] = "not_loaded"
    file.write_policy_file(tmp_path / "counts.npz", metadata, arrays)
    with pytest.raises(UnknownName, match="not_loaded"):
        Policy.load(tmp_path / "counts.npz")


@pytest.mark.parametrize("name", ["__class__/drawn_from", "act", "__init__/__globals__/math", "size/real", "__doc__"])
def test_file_cannot_set_attributes_outside_the_agent_state(tmp_path, name):
    """The file's names are looked up among the attributes of a new agent."""
    register_agent("counts")(Counts)
    Policy(agent("counts"), COINS).save(tmp_path / "counts.npz")
    metadata, arrays = file.read_policy_file(tmp_path / "counts.npz")
    metadata["values"][name] = 1
    file.write_policy_file(tmp_path / "counts.npz", metadata, arrays)

    with pytest.raises(PolicyFileError, match=name):
        Policy.load(tmp_path / "counts.npz")
    assert not hasattr(Counts, "drawn_from")
    assert math is sys.modules["math"]


def test_file_that_is_damaged_changed_or_foreign_gets_one_line(tmp_path):
    path = tmp_path / "policy.npz"
    train_policy(agent("ucb1"), (1, 1.0)).save(path)
    intact = path.read_bytes()
    changed = {**np.load(path), "agent/pulls": np.zeros((3, 2))}
    np.savez(tmp_path / "changed.npz", **changed)
    np.savez(tmp_path / "foreign.npz", a=np.ones(3))
    np.savez(tmp_path / "pickled.npz", a=np.array([OwnGenerator], dtype=object))
    middle = len(intact) // 2
    files = {
        "": "not a saved policy",
        "some text": "not a saved policy",
        intact[:middle]: "not a saved policy, or is truncated",
        intact[:-1]: "not a saved policy, or is truncated",
        (tmp_path / "changed.npz").read_bytes(): "damaged or changed",
        (tmp_path / "foreign.npz").read_bytes(): "holds arrays, but no policy",
        (tmp_path / "pickled.npz").read_bytes(): "not a saved policy",
    }

    for content, message in files.items():
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        with pytest.raises(PolicyFileError, match=message) as refusal:
            Policy.load(path)
        assert "\n" not in str(refusal.value)

    with pytest.raises(PolicyFileError, match=r"cannot read .*none.npz: No such file"):
        Policy.load(tmp_path / "none.npz")


def test_changed_byte_is_detected_or_harmless(tmp_path, knowledge_of):
    """Some bytes have no effect, such as a date in the archive's directory."""
    path = tmp_path / "policy.npz"
    train_policy(agent("uniform"), (1, 1.0)).save(path)
    intact = path.read_bytes()
    state = knowledge_of(Policy.load(path))

    for offset in np.random.default_rng(0).integers(len(intact), size=60).tolist():
        path.write_bytes(intact[:offset] + bytes([intact[offset] ^ 0x41]) + intact[offset + 1 :])
        try:
            loaded = Policy.load(path)
        except PolicyFileError:
            continue
        np.testing.assert_equal(knowledge_of(loaded), state)
        assert loaded.t == 1, offset
