"""Saved policies of retired versions go on with what they have learnt, and loading is strict."""

import numpy as np
import pytest

from bandits import Policy, agent, environment, register_agent
from bandits.applications.serving.file import read_policy_file, write_policy_file
from bandits.errors import PolicyFileError
from bandits.registry import lookup
from bandits.store.migrations.policies import migrate_policy

# For each file, an array that has learnt, and one that its version lacked
RETIRED = {
    "linucb_auto-1": ("models/moment", "stakes"),
    "linucb_auto-3": ("models/moment", "payouts"),
    "linucb_auto-4": ("models/moment", "payouts"),
    "lin_ts_auto-2": ("models/moment", "payouts"),
    "hashed_ucb-1": ("tally", "pulls"),
    "hashed_ucb-2": ("weights/values", "payouts"),
    "information_index-1": ("information", "concentration"),
    "horizon_index-1": ("information", "squares"),
    "neural_ucb_auto-1": ("trained/network/0", "trained/count"),
}


@pytest.fixture
def folder(unpack_archive):
    unpack_archive("policies_with_gaps")
    return unpack_archive("policies_of_retired_versions")


def read_state(policy, path):
    policy.save(path)
    return {name.removeprefix("agent/"): array for name, array in read_policy_file(path)[1].items()}


def serve(policy, n_requests):
    context = policy.problem.context
    for t in range(n_requests):
        request = None
        if context and context.sparse:
            request = {t % 3: 1.0, 7: 0.5}
        elif context:
            request = np.cos(t + np.arange(context.n_features))
            request = np.outer(request, np.arange(policy.problem.n_arms) / 9) if context.per_arm else request
        t, arm = policy.act(request)

        observations = None
        if policy.problem.observation_sd is not None:
            observations = np.where(np.isfinite(policy.problem.observation_sd[arm]), float(t % 2), np.nan)
        policy.update(t, float(t % 2), observations)


@pytest.mark.filterwarnings("ignore:context is not on the scale")
@pytest.mark.parametrize("name", RETIRED)
def test_policy_keeps_its_statistics_and_goes_on_learning(folder, name):
    learnt, added = RETIRED[name]
    agent_name, version = name.split("-")
    with pytest.warns(UserWarning, match=f"has learnt with version {version} of {agent_name}") as caught:
        policy = Policy.load(folder / f"{name}.npz")
    assert len(caught) == 1

    arrived = read_state(policy, folder / "again.npz")
    policy = Policy.load(folder / "again.npz")  # without a warning
    serve(policy, 40)
    later = read_state(policy, folder / "again.npz")

    assert np.array_equal(arrived[learnt], read_policy_file(folder / f"{name}.npz")[1][f"agent/{learnt}"])
    assert not np.array_equal(arrived[learnt], later[learnt])
    assert not np.array_equal(arrived[added], later[added]) or added == "stakes"  # clicks have no stakes
    assert later[added].shape == arrived[added].shape


def wrap_policy(file):
    """Rewrite a policy as if its release had saved it from a user's class that builds the same agent."""
    metadata, arrays = read_policy_file(file)
    stored = metadata["agent"]
    entry = lookup("agent", stored["name"])
    parameters = {name: value for name, value in stored["parameters"].items() if name != "version"}

    @register_agent("holder")
    class Holder:
        context_form = entry.abilities.context_form

        def __init__(self, problem, streams):
            self.inner = entry.target(problem.replace(horizon=1000), streams, **parameters)

        def act(self, t, context):
            return self.inner.act(t, context)

        def update(self, t, action, feedback):
            self.inner.update(t, action, feedback)

    metadata.pop("agent_version", None)
    metadata["agent"] = {"name": "holder", "parameters": {}, "defaults": {}}
    metadata["values"] = {f"inner/{path}": value for path, value in metadata["values"].items()}
    write_policy_file(file, metadata, {name.replace("agent/", "agent/inner/"): a for name, a in arrays.items()})


@pytest.mark.filterwarnings("ignore:the policy has learnt")
@pytest.mark.parametrize("name", [*RETIRED, pytest.param("stacked_ucb-1", marks=pytest.mark.slow)])
def test_every_step_reaches_an_agent_inside_a_users_class(folder, name):
    file = folder / f"{name}.npz"
    expected = read_state(Policy.load(file), folder / "again.npz")
    wrap_policy(file)

    Policy.load(file).save(file)
    arrived = read_state(Policy.load(file), file)

    inner = {path.removeprefix("inner/"): array for path, array in arrived.items() if path.startswith("inner/")}
    assert inner.keys() == {path for path in expected if not path.startswith("waiting/")}
    assert all(inner[path].tobytes() == expected[path].tobytes() for path in inner)


def test_table_without_fills_imputes_the_saved_mean(folder):
    assert "fills" not in read_policy_file(folder / "table-0.3.0.npz")[0]["problem"]["preparation"]
    policy = Policy.load(folder / "table-0.3.0.npz")

    with pytest.warns(UserWarning, match="mean, 70"):
        policy.act({"weight": None})


def test_copies_in_an_optimiser_are_dropped_inside_a_users_class(unpack_archive):
    metadata, arrays = read_policy_file(unpack_archive("policy_with_optimiser") / "keeps_adam.npz")
    state = {name.removeprefix("agent/"): array for name, array in arrays.items()} | metadata["values"]

    kept = migrate_policy(metadata, state)[1].keys()
    kept_inside = migrate_policy(metadata, {f"inner/{path}": value for path, value in state.items()})[1].keys()

    assert kept < state.keys() and kept_inside == {f"inner/{path}" for path in kept}


@pytest.mark.filterwarnings("ignore:the policy has learnt")
def test_added_statistics_follow_from_the_saved_ones(folder):
    state = read_state(Policy.load(folder / "information_index-1.npz"), folder / "again.npz")
    assert state["concentration"] * state["count"] == pytest.approx(np.sign(state["count"]))

    state = read_state(Policy.load(folder / "horizon_index-1.npz"), folder / "again.npz")
    assert state["squares"] == pytest.approx(state["information"] * state["mean"] * (1 - state["mean"]))


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:the policy has learnt")
def test_experts_of_the_discarded_replication_are_dropped(folder):
    state = read_state(Policy.load(folder / "stacked_ucb-1.npz"), folder / "again.npz")

    assert {name.split("/")[1] for name in state if name.startswith("experts/")} == {"0"}


@pytest.mark.slow
def test_policy_that_keeps_its_optimiser_in_an_attribute_loads_with_its_moments(unpack_archive):
    torch = pytest.importorskip("torch")
    from bandits.neural.agents import ModuleAgent

    @register_agent("keeps_adam")
    class KeepsAdam(ModuleAgent):
        def network(self):
            return torch.nn.Linear(self.n_features, self.n_arms)

        def make_optimiser(self, parameters):
            self.adam = torch.optim.Adam(parameters, lr=0.05)
            return self.adam

        def explore(self, t, scores):
            return scores.softmax(1)

    file = unpack_archive("policy_with_optimiser") / "keeps_adam.npz"  # saved by 0.4.0
    policy = Policy.load(file)
    arrived = read_state(policy, file.with_name("again.npz"))

    assert policy.probabilities(np.ones(2)) == pytest.approx([0.45702, 0.21835, 0.32464], abs=1e-4)
    assert np.array_equal(arrived["descent/0.exp_avg"], read_policy_file(file)[1]["agent/descent/0.exp_avg"])


@pytest.mark.parametrize(
    ("change", "path"),
    [
        (lambda arrays: arrays.update({"agent/pulls": arrays["agent/pulls"][:2]}), "pulls"),
        (lambda arrays: arrays.update({"agent/pulls": arrays["agent/pulls"][:, 0]}), "pulls"),
        (lambda arrays: arrays.update({"agent/unknown": np.ones(3)}), "unknown"),
        (lambda arrays: arrays.pop("agent/mean"), "mean"),
    ],
)
def test_array_with_another_name_or_shape_is_refused(tmp_path, change, path):
    file = tmp_path / "policy.npz"
    Policy(agent("ucb1"), environment("bernoulli", means=[0.2, 0.5, 0.7])).save(file)
    metadata, arrays = read_policy_file(file)
    change(arrays)
    write_policy_file(file, metadata, arrays)

    with pytest.raises(PolicyFileError, match=f"has a different '{path}'"):
        Policy.load(file)


def test_changed_algorithm_of_a_nested_agent_is_named(tmp_path):
    file = tmp_path / "policy.npz"
    graph = environment("gaussian_side_observations", means=[0.2, 0.5, 0.7], graph="cycle")
    Policy(agent("each_observation", learner=agent("thompson_gaussian", version=2)), graph).save(file)
    metadata, arrays = read_policy_file(file)
    metadata["agent"]["parameters"]["learner"]["parameters"]["version"] = metadata["versions"]["thompson_gaussian"] = 1
    write_policy_file(file, metadata, arrays)

    with pytest.warns(UserWarning, match="version 1 of thompson_gaussian, and goes on with version 2"):
        Policy.load(file)
