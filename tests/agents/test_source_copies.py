"""``bandits list KIND NAME --source``: every copy loads, plays as its original, and follows an edit."""

import builtins
import dis
import inspect
import re
import sys
from contextlib import suppress

import numpy as np
import pytest

from bandits import Experiment, agent, environment, load_plugin, simulate
from bandits.cli.source_copy import copy_source
from bandits.errors import PlayError, UsageError
from bandits.registry import entries, lookup
from bandits.simulation.job import SimulationJob

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")  # advice on scales and defaults

AGENTS = [entry for entry in entries("agent") if entry.built_in]
ENVIRONMENTS = [entry for entry in entries("environment") if entry.built_in]
ARMS = environment("bernoulli", means=[0.2, 0.9, 0.4])


def load_copy(plugin, entry, old="", new=""):
    source = copy_source(entry)
    assert old in source
    load_plugin(plugin(source.replace(old, new), f"my_{entry.kind}_{entry.name}.py"))
    return lookup(entry.kind, f"my_{entry.name}")


def play(where, who, horizon=60):
    rows = simulate(where, who, horizon=horizon, replications=2, checkpoints=3).to_pandas()
    return rows.filter(["reward", "regret"]).to_numpy()


def play_first_example(who, setting, horizon):
    """Return the first example of an environment that an agent can play, preferably in its setting, and the result."""
    for entry in sorted(ENVIRONMENTS, key=lambda entry: (entry.folder != setting, entry.folder != "stochastic")):
        for parameters in entry.target.examples:
            with suppress(UsageError):  # the agent refuses this example
                problem = environment(entry.name, **parameters)
                return problem, play(problem, who, horizon)
    pytest.skip("the agent needs a model, or another package")


def list_globals(code):
    names = {step.argval for step in dis.get_instructions(code) if step.opname == "LOAD_GLOBAL"}
    return names.union(*(list_globals(inner) for inner in code.co_consts if inspect.iscode(inner)))


@pytest.mark.slow
@pytest.mark.parametrize("entry", AGENTS + ENVIRONMENTS, ids=lambda entry: f"{entry.kind}-{entry.name}")
def test_copy_registers_one_name_and_defines_all_that_it_uses(plugin, entry):
    copy = load_copy(plugin, entry)

    assert [other.name for other in entries(entry.kind) if not other.built_in] == [f"my_{entry.name}"]
    assert inspect.signature(copy.target).parameters.keys() == inspect.signature(entry.target).parameters.keys()
    assert copy.assumes == entry.assumes
    used = list_globals(compile(copy_source(entry), "copy", "exec"))
    assert used <= {*vars(sys.modules[copy.origin]), *vars(builtins)}
    assert copy_source(entry).isascii()  # and so valid UTF-8 from a console of any code page


@pytest.mark.slow
def test_update_beside_a_shortcut_uses_no_helper_whose_edit_copy_of_would_miss():
    with_update = [entry for entry in AGENTS if "update" in vars(entry.target) and "@copy_of" in copy_source(entry)]

    assert with_update
    for entry in with_update:
        defined = re.findall(r"(?m)^(?:def |class )?(\w+)", copy_source(entry))
        assert list_globals(entry.target.update.__code__).isdisjoint(defined), entry.name


@pytest.mark.slow
@pytest.mark.parametrize("entry", AGENTS, ids=lambda entry: entry.name)
def test_copy_of_an_agent_has_the_numbers_of_the_original(plugin, entry):
    parameters = next(iter(getattr(entry.target, "examples", [{}])), None)
    if parameters is None:
        pytest.skip("the agent needs a trained model")
    horizon = 20 if entry.name == "bayes_optimal" else 60
    problem, original = play_first_example(agent(entry.name, **parameters), entry.folder, horizon)

    copied = play(problem, agent(load_copy(plugin, entry).name, **parameters), horizon)

    np.testing.assert_array_equal(copied, original)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["glr_kl_ucb", "etc", "delayed_ucb"])
def test_copy_whose_choice_writes_learnt_state_has_the_numbers_of_the_original_under_delays(plugin, name):
    late = environment("piecewise", means=[[0.95, 0.3], [0.05, 0.6]], starts=[1, 200], delay=5)

    copied = play(late, load_copy(plugin, lookup("agent", name)).name, 600)

    np.testing.assert_array_equal(copied, play(late, name, 600))


@pytest.mark.slow
@pytest.mark.parametrize("entry", ENVIRONMENTS, ids=lambda entry: entry.name)
def test_copy_of_an_environment_has_the_numbers_of_the_original(plugin, entry):
    copy = load_copy(plugin, entry)

    for parameters in entry.target.examples:
        original = environment(entry.name, **parameters)
        players = Experiment(
            name="x",
            environments=[original],
            agents=["uniform", "cucb", "random_search", "leverage_sampling"],
            horizon=20,
            replications=2,
        )
        player = players.cells()[0].agent
        np.testing.assert_array_equal(
            play(environment(copy.name, **parameters), player, 20), play(original, player, 20)
        )


@pytest.mark.slow
@pytest.mark.parametrize("name", ["ucb1", "kl_ucb", "bayes_ucb"])
def test_edited_index_takes_effect_although_the_original_has_a_fused_kernel(plugin, name):
    docstring = '"""Write every arm\'s index."""'
    copy = load_copy(plugin, lookup("agent", name), docstring, "out[:] = [[0.0], [0.0], [1.0]]; return")
    (cell,) = Experiment(name="x", environments=[ARMS], agents=[copy.name], horizon=50, replications=2).cells()

    regret = SimulationJob(cell, compiled=True).rows(0, 2)["regret"][-1].as_py()

    assert regret == pytest.approx(0.7 + 48 * 0.5)


def test_copy_has_no_kernel_that_it_never_calls():
    source = copy_source(lookup("agent", "ucb1"))

    assert "def write_index(" in source
    assert "def choose(" not in source


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "delay"), [("thompson_gaussian", 3), ("thompson_gaussian", "exponential:3"), ("information_index", 3)]
)
def test_edited_update_takes_effect_under_delayed_feedback(plugin, name, delay):
    arms = environment("gaussian", means=[0.0, 1.0], sd=0.1, delay=delay)
    entry = lookup("agent", name)
    np.testing.assert_array_equal(play(arms, load_copy(plugin, entry).name), play(arms, name))

    signature = "def update(self, t: int, action: IntArray, feedback: Feedback) -> None:\n"
    copy = load_copy(plugin, entry, signature, f"{signature}        feedback = Feedback(-feedback.reward, None)\n")

    assert play(arms, copy.name)[-1, 1] > 45


@pytest.mark.slow
def test_random_delays_need_the_edit_of_update_in_update_some_too(plugin):
    arms = environment("gaussian", means=[0.0, 1.0], sd=0.1, delay="exponential:3")
    entry = lookup("agent", "information_index")
    call = "self._learn(t, action, feedback, "
    edited_call = "self._learn(t, action, Feedback(-feedback.reward, None), "

    with pytest.raises(PlayError, match="update_some"):
        play(arms, load_copy(plugin, entry, f"{call}None", f"{edited_call}None").name)
    assert play(arms, load_copy(plugin, entry, call, edited_call).name)[-1, 1] > 45


@pytest.mark.slow
def test_edited_step_of_a_layer_takes_effect_in_a_long_run(plugin):
    entry = lookup("environment", "graph_feedback")
    copy = load_copy(plugin, entry, "self._rounds.step(t, action)", "self._rounds.step(t, 0 * action)")
    layer = environment(copy.name, of=ARMS, graph="cycle")
    (cell,) = Experiment(name="x", environments=[layer], agents=["ucb1"], horizon=50, replications=2).cells()

    assert SimulationJob(cell, compiled=True).rows(0, 2)["regret"][-1].as_py() == pytest.approx(50 * 0.7)


def test_template_works_when_copied_by_hand(plugin):
    source = inspect.getsource(sys.modules[lookup("agent", "ucb1_numpy").origin])

    load_plugin(plugin(source.replace('"ucb1_numpy"', '"by_hand"')))

    np.testing.assert_array_equal(play(ARMS, agent("by_hand", c=0.3)), play(ARMS, agent("ucb1", c=0.3)))


def test_command_prints_a_plugin(bandits, plugin):
    answer = bandits("list", "environments", "bernoulli", "--source")

    load_plugin(plugin(answer.out))

    np.testing.assert_array_equal(play(environment("my_bernoulli", means=[0.2, 0.9, 0.4]), "ucb1"), play(ARMS, "ucb1"))
    assert bandits("list", "bernoulli", "--source", "--json").json["plugin"] == answer.out
    with pytest.raises(UsageError, match="copy its file"):
        copy_source(lookup("environment", "my_bernoulli"))


@pytest.mark.parametrize("words", [(), ("agents",), ("experiments", "tour"), ("agents", "ubc1")])
def test_command_needs_one_known_agent_or_environment(bandits, words):
    answer = bandits("list", *words, "--source")

    assert (answer.code, answer.out) == (2, "")
    assert "bandits list agents" in " ".join(answer.err.split())
