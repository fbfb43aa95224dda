"""Classes that 0.21.0 has played without a declaration have the same numbers after their upgrade step.

The archive has the classes, with each step as a comment, two saved policies, and the numbers of 0.21.0.
"""

import json
import re

import pytest

from bandits import Policy, environment, load_plugin, simulate

COINS = environment("bernoulli", means=[0.3, 0.5, 0.7])
WARM = environment("warm_start", of=COINS, rounds=12)

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.fixture
def upgraded(unpack_archive):
    folder = unpack_archive("undeclared_classes")
    plugin = folder / "undeclared.py"
    plugin.write_text(re.sub(r"# (\w+ = )", r"\1", plugin.read_text(encoding="utf-8")), encoding="utf-8")
    load_plugin(plugin)
    return folder


def read_expected(folder, name):
    return json.loads((folder / "expected.json").read_text(encoding="utf-8"))[name]


def test_studies_keep_their_regrets(upgraded):
    cells = {
        "decay": (WARM, "stored_decay"),
        "decision": (WARM, "stored_decision"),
        "setter": (COINS.late(delay=3), "stored_setter"),
        "wear": (environment("multi_agent", of="stored_wear", n_learners=2, activity=0.5), "ucb1"),
    }

    for name, (problem, player) in cells.items():
        regrets = simulate(problem, player, horizon=30, replications=4).to_pandas(at=30)["regret"].tolist()
        assert regrets == read_expected(upgraded, name), name


@pytest.mark.parametrize("name", ["decay.npz", "decision.npz"])
def test_saved_policy_goes_on(upgraded, name):
    policy = Policy.load(upgraded / name)

    arms = []
    for _ in range(3):
        policy.learn(None, [0, 1, 2, 2], [0.0, 1.0, 1.0, 0.0])
        for _ in range(5):
            choice = policy.act()
            policy.update(choice.t, [0.2, 0.7, 0.6][choice.arm])
            arms.append(choice.arm)

    assert arms == read_expected(upgraded, name)
