"""Every documented form of an agent, and a subclass of every agent of the package, in every use.

A form works, unless `REFUSALS` states the reason. A subclass gives the numbers of its parent, or the same refusal.
"""

from __future__ import annotations

import json
import tarfile
from contextlib import chdir, suppress
from functools import cache
from pathlib import Path

import numpy as np
import pytest
import snippets
from environment_examples import EXAMPLES

from bandits import Experiment, Policy, agent, environment, load_plugin, run, simulate
from bandits.errors import BanditsError, UsageError
from bandits.plugins import files as plugins
from bandits.registry import entries, lookup
from bandits.scheduler import Settings

torch = pytest.importorskip("torch")
safetensors = pytest.importorskip("safetensors.torch")
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]  # advice on scales and defaults

HERE = Path(__file__).parent
HORIZON = 40
SIZES = {"horizon": HORIZON, "replications": 2, "checkpoints": 1}
ENVIRONMENTS = {
    "coins": environment("bernoulli", means=[0.5, 0.4, 0.3]),
    "features": environment("linear", n_arms=4, n_features=3, link="logistic"),
    "graph": environment("gaussian_side_observations", means=[0.5, 0.4, 0.3, 0.1], graph="cycle", sigma=0.5),
}
SKIPPED_PARENTS = {"learned_sampling", "lora_linucb", "pypop7"}  # trained weights, or an optional package
PARENTS = [entry.name for entry in entries("agent") if entry.built_in and entry.name not in SKIPPED_PARENTS]
FORMS = [
    *("as_formula", "as_arrays", "as_kernels", "as_scalar", "as_doubling", "as_learner", "as_optimiser"),
    *("as_plain", "as_plain_with_generator", "as_plain_without_seed", "as_torch", "as_trained"),
    *("as_module", "as_module_in_float64", "as_module_with_optimiser", "as_module_in_a_loop"),
]


def list_rewards(log):
    return log.to_pandas().sort_values("replication")["reward"].tolist()


def simulated(spec, world):
    return list_rewards(simulate(world, spec, **SIZES))


def delayed(spec, world):
    return simulated(spec, world.late(delay=3))


def with_lost_rewards(spec, world):
    return simulated(spec, world.late(missing=0.3))


def served(spec, world):
    return Policy(spec, world, horizon=HORIZON).play(world, HORIZON).tolist()


def restarted(spec, world):
    """Serve, save and load. The loaded policy must go on as the saved one does."""
    policy = Policy(spec, world, horizon=HORIZON)
    policy.play(world, HORIZON // 2)
    policy.save("policy.npz")
    rewards = Policy.load("policy.npz").play(world, HORIZON // 2).tolist()
    assert rewards == policy.play(world, HORIZON // 2).tolist()
    return rewards


USES = [simulated, delayed, with_lost_rewards, served, restarted]
REFUSALS = {
    ("as_learner", delayed): "it only has a message_delay",
    ("as_learner", served): "a policy",
    ("as_learner", restarted): "a policy",
    ("as_optimiser", served): "a policy",
    ("as_optimiser", restarted): "a policy",
    ("as_torch", with_lost_rewards): "define update_some",
    ("as_module_with_optimiser", with_lost_rewards): "define update_some",
    ("as_module_in_a_loop", with_lost_rewards): "define update_some",
}


@pytest.fixture(scope="module")
def loaded_plugins(tmp_path_factory):
    with chdir(tmp_path_factory.mktemp("own_agents")), snippets.as_a_new_process():
        safetensors.save_file({"weight": torch.ones(1, 3), "bias": torch.zeros(1)}, "net.safetensors")
        load_plugin(HERE / "own_agents.py")
        load_plugin(HERE / "own_torch_agents.py")
        yield dict(plugins._plugins)


@pytest.fixture(autouse=True)
def with_plugins(loaded_plugins, plugins_stay_in_their_test):
    plugins._plugins.update(loaded_plugins)


def declare(name):
    if name == "as_trained":
        return agent(name, weights="net.safetensors")
    return agent(name, **getattr(lookup("agent", name).target, "examples", [{}])[0])


@cache
def find_environment(name):
    """The first environment that an agent plays; one with side observations if they are its setting."""
    if name == "as_torch":  # it does not say that it needs contexts
        return ENVIRONMENTS["features"]
    first = [ENVIRONMENTS["graph"]] if "side_observations" in lookup("agent", name).origin else []
    for world in (*first, *ENVIRONMENTS.values(), *EXAMPLES):
        with suppress(UsageError):
            if Experiment(name="one", environments=[world], agents=[declare(name)], **SIZES).cells():
                return world
    raise AssertionError(f"{name} plays no example")


@pytest.mark.parametrize("use", USES)
@pytest.mark.parametrize("form", FORMS)
def test_agent_form_works_or_is_refused_for_a_stated_reason(form, use):
    spec = declare(form)
    world = find_environment(form)

    if (form, use) in REFUSALS:
        with pytest.raises(BanditsError, match=REFUSALS[form, use]):
            use(spec, world)
    elif use is served:
        assert sum(served(spec, world)) == simulated(spec, world)[0]
    else:
        assert np.isfinite(use(spec, world)).all()


@pytest.mark.parametrize("use", [delayed, restarted])
@pytest.mark.parametrize("parent", PARENTS)
def test_subclass_matches_the_parent_under_delay_and_restart(parent, use):
    def find_outcome(name):
        try:
            return use(declare(name), find_environment(parent))
        except UsageError as refusal:
            return type(refusal)

    np.testing.assert_equal(find_outcome(f"sub_{parent}"), find_outcome(parent))


@cache
def simulate_by_name(name):
    return simulated(declare(name), find_environment(name.removeprefix("sub_")))


@pytest.mark.parametrize("parent", PARENTS)
def test_subclass_matches_the_parent_in_simulation(parent):
    np.testing.assert_equal(simulate_by_name(f"sub_{parent}"), simulate_by_name(parent))


def test_pool_of_workers_gives_the_numbers_of_this_process():
    worlds = {form: find_environment(form) for form in FORMS} | {
        f"sub_{name}": find_environment(name) for name in PARENTS
    }
    distinct = {world.label: world.in_group(world.label) for world in worlds.values()}
    agents = [declare(name).named(name).in_group(world.label) for name, world in worlds.items()]
    study = Experiment(name="all", environments=list(distinct.values()), agents=agents, **SIZES)

    rows = run(study, "all", settings=Settings(backend="pool", workers=2)).to_pandas().sort_values("replication")
    pooled = {name: rows["reward"][rows["agent"] == name].tolist() for name in worlds}

    np.testing.assert_equal(pooled, {name: simulate_by_name(name) for name in worlds})


@pytest.mark.parametrize("release", ["0.4.0", "0.5.0"])
def test_policies_of_an_earlier_release_continue_after_saving_again(release, tmp_path):
    with tarfile.open(HERE / "own_policies.tar.xz") as packed:
        packed.extractall(tmp_path, filter="data")
    expected = json.loads((tmp_path / release / "expected.json").read_text())

    for name, record in expected.items():
        Policy.load(tmp_path / release / f"{name}.npz").save(tmp_path / "again.npz")
        rewards = Policy.load(tmp_path / "again.npz").play(ENVIRONMENTS[record["environment"]], len(record["rewards"]))
        assert rewards.tolist() == record["rewards"], name
