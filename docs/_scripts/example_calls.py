"""The runnable example on the page of each agent and environment.

An agent plays the usual environment of its setting beside a baseline, and an environment is played by two agents of its
setting. Parameters come from the attribute ``examples`` of the class. A new agent or environment therefore needs a line
here only if these defaults do not suit it. tests/documents/test_site.py runs every example.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from bandits.registry import Entry, lookup

WIDTH = 88  # of a line of code


@dataclass(frozen=True)
class Study:
    """A small simulation.

    Attributes:
        environment: Name of the environment.
        agents: One or two names. The last agent is the baseline on the pages of other agents.
        horizon: Number of rounds.
        replications: Number of replications.
        parameters: Parameters of the environment, in addition to those of its own example.
    """

    environment: str
    agents: str
    horizon: int = 1000
    replications: int = 20
    parameters: Mapping[str, Any] = field(default_factory=dict)


def split_names(table: Mapping[str, Any]) -> dict[str, Any]:
    """Give each name in a key such as "first second" an entry of its own."""
    return {name: value for names, value in table.items() for name in names.split()}


BY_FOLDER: dict[str, Study] = split_names(
    {
        "side_observations": Study("gaussian_side_observations", "horizon_index thompson_gaussian"),
        "structured": Study("structured", "structured_index kl_ucb"),
        "multi_agent": Study("collaborative", "sharing_ucb isolated_ucb", replications=10),
        "contextual": Study("linear", "linucb_auto uniform", 500, 10),
        "stochastic": Study("bernoulli", "thompson_beta ucb1"),
        "adversarial": Study("reward_sequence", "tsallis_inf uniform"),
        "knapsacks": Study("budget", "thompson_lp ucb_bwk"),
        "best_arm": Study("bernoulli", "track_and_stop successive_elimination", 10_000),
        "optimisers optimisation": Study("black_box", "nelder_mead random_search", 60, 10),
        "combinatorial": Study("ranking", "toprank uniform"),
        "dueling": Study("duels", "double_thompson uniform"),
        "episodic": Study("river_swim", "psrl uniform", 2000, 10),
        "solver_tuning": Study("relaxation", "tsallis_inf_binned fixed_omega", 300, 10),
        "active_learning": Study("failures", "ask_neighbours uniform", 100, 5),
    }
)

BY_ENVIRONMENT = {
    study.environment: study
    for study in (
        Study("bernoulli_side_observations", "horizon_index thompson_beta"),
        Study("graph_feedback", "each_observation imed"),
        Study("channels", "mc_top_m sic_mmab", 5000, 10),
        Study("multi_agent", "dis_linucb linucb", 300, 10),
        Study("changing_linear", "d_linucb linucb"),
        Study("arms", "thompson_jeffreys rb_sda"),
        Study("gaussian", "thompson_gaussian kl_ucb"),
        Study("drifting_gaussian", "sw_ucb thompson_gaussian"),
        Study("drifting", "discounted_thompson thompson_beta", 5000),
        Study("jumping", "discounted_thompson thompson_beta", 5000),
        Study("piecewise", "glr_kl_ucb thompson_beta", 4000),
        Study("assortment", "mnl_ucb uniform"),
        Study("personal_ranking", "linucb uniform"),
        Study("logged_pages", "toprank uniform", 300),
        Study("several_arms", "cts uniform"),
        Study("preferred_episodes", "preference_psrl uniform", 400, 10),
        Study("labels", "leverage_sampling", 60, 10),
    )
}

BY_AGENT: dict[str, Study] = split_names(
    {
        "exp3_g exp3_set": Study("bernoulli_side_observations", "exp3_set exp3"),
        "mc_top_m musical_chairs sic_mmab": BY_ENVIRONMENT["channels"],
        "dis_linucb": BY_ENVIRONMENT["multi_agent"],
        "club sclub": Study("multi_agent", "club linucb", 1000, 10, {"n_bandits": 2, "arrival": "random"}),
        "broadcast_thompson broadcast_ucb": replace(BY_FOLDER["multi_agent"], parameters={"n_bandits": 1}),
        "consensus_thompson consensus_ucb dducb gosine gosine_async gossip_ucb": replace(
            BY_FOLDER["multi_agent"], parameters={"n_bandits": 1}
        ),
        "chawla_context_aware gosine_context_aware": replace(BY_FOLDER["multi_agent"], parameters={"peers": 3}),
        "d_lin_ts d_linucb": BY_ENVIRONMENT["changing_linear"],
        "d_logistic_thompson": Study(
            "changing_linear", "d_logistic_thompson logistic_thompson", parameters={"link": "logistic"}
        ),
        "logistic_thompson": replace(BY_FOLDER["contextual"], parameters={"link": "logistic"}),
        "ecolog glm_ucb gloc ucb_glm": Study("linear", "logistic_thompson uniform", 300, 10, {"link": "logistic"}),
        "dr_lasso sa_lasso thresholded_lasso": Study(
            "linear", "sa_lasso linucb_auto", 300, 10, {"features": "gaussian", "n_features": 50, "support": 3}
        ),
        "g_optimal net_elimination": Study("misspecified_linear", "g_optimal uniform"),
        "hashed_ucb linucb_disjoint stacked_ucb neural_linear": Study("classification", "linucb_auto uniform", 200, 4),
        "neural_thompson neural_thompson_auto": Study(
            "classification", "neural_thompson neural_thompson_auto linucb_auto", 200, 4
        ),
        "neural_ucb neural_ucb_auto": Study("classification", "neural_ucb neural_ucb_auto linucb_auto", 200, 4),
        "bayes_optimal": Study("bernoulli", "bayes_optimal thompson_beta", 20, 200, {"means": [0.6, 0.4]}),
        "conversion_ucb delayed_thompson delayed_ucb": replace(BY_FOLDER["stochastic"], parameters={"delay": 50}),
        "d_ucb discounted_thompson exp3_s glr_kl_ucb sw_ucb": BY_ENVIRONMENT["piecewise"],
        "gp_ei gp_kg gp_thompson gp_ucb": Study(
            "bernoulli", "gp_ucb ucb1", 300, 10, {"means": [0.1, 0.2, 0.4, 0.6, 0.7, 0.6, 0.4, 0.2]}
        ),
        "thompson_gaussian": BY_ENVIRONMENT["gaussian"],
        "rb_sda thompson_jeffreys": BY_ENVIRONMENT["arms"],
        "fixed_budget knowledge_gradient learned_sampling sequential_halving": Study(
            "bernoulli", "sequential_halving fixed_budget", 60, 200
        ),
        "correlated_halving": Study("scored", "correlated_halving", 200),
        "cts cucb escb": BY_ENVIRONMENT["several_arms"],
        "mnl_ucb": BY_ENVIRONMENT["assortment"],
        "pbm_ucb": replace(BY_FOLDER["combinatorial"], parameters={"clicks": "anywhere", "looks": [1.0, 0.5]}),
        "dueling_elimination": Study("duels", "dueling_elimination", 5000),
        "bootstrapped_dqn dqn projection_ensemble": Study("deep_sea", "psrl uniform", 300, 4),
        "preference_psrl": BY_ENVIRONMENT["preferred_episodes"],
        "leverage_sampling": BY_ENVIRONMENT["labels"],
    }
)

# Parameters for the classes whose first example is an edge case for the tests, and would teach little
PARAMETERS: dict[str, dict[str, Any]] = split_names(
    {
        "gaussian_side_observations": {"means": [0.7, 1.0, 0.5, 0.5], "graph": "revealing"},
        "graph_feedback": {"of": "bernoulli(means=[0.7, 0.5, 0.3, 0.5, 0.6])", "graph": "cycle"},
        "reward_sequence": {"rewards": [[1.0, 0.8, 0.1], [0.0, 0.6, 0.3]], "repeat": 500},
        "epsilon_greedy_lp": {"d": 0.3},
        "bernoulli": {"means": [0.7, 0.5, 0.3]},
        "changing_linear": {"n_arms": 4, "n_features": 3, "starts": [1, 501]},
        "piecewise": {"means": [[0.5, 0.2], [0.5, 0.9]], "starts": [1, 2001]},
        "budget": {"budget": 400, "means": [0.8, 0.5, 0.3], "costs": [0.9, 0.3, 0.1]},
        "heat_equation": {"points": 10},
        "drifting jumping replaced_arms relaxation river_swim labels black_box": {},
        "clustered_thompson gossip tsallis_inf_binned bootstrapped_dqn dqn projection_ensemble": {},
    }
)

# Whole scripts, for the agents that need a trained network
SCRIPTS = {
    "learned_sampling": """\
from bandits import NeuralExperiment, agent, environment, run, simulate, trial

if __name__ == "__main__":
    # A short training, which only shows the steps. The default is steps=400.
    rule = trial("sampling_rule", n_arms=3, steps=10, instances=8).named("rule")
    run(NeuralExperiment(name="rules", trials=[rule], replications=1), out="rules")

    problem = environment("bernoulli", means=[0.7, 0.5, 0.3])
    agents = [agent("learned_sampling", weights="rules/rule/0"), agent("fixed_budget")]
    log = simulate(problem, agents, horizon=30, replications=200)
    print(log)""",
    "lora_linucb": """\
import pandas as pd

from bandits import agent, environment, simulate

texts = [f"What is {n} plus {n + 7}?" for n in range(100)]
texts += [f"Who was king in {1400 + n}?" for n in range(100)]
topics = ["arithmetic"] * 100 + ["history"] * 100
pd.DataFrame({"text": texts, "topic": topics}).to_csv("questions.csv", index=False)

problem = environment(
    "classification",
    data="questions.csv",
    label="topic",
    encoder="sentence-transformers/all-MiniLM-L6-v2",  # downloaded at first use
)
agents = [agent("lora_linucb", first=20), agent("linucb_auto")]
log = simulate(problem, agents, horizon=60, replications=2)
print(log)""",
}


def write_example(entry: Entry) -> str:
    """Return a script that simulates an agent or environment, and prints the result."""
    if entry.name in SCRIPTS:
        return SCRIPTS[entry.name]

    study = choose_study(entry)
    names = study.agents.split()
    if entry.kind == "agent":
        names = [entry.name, *[name for name in names if name != entry.name][-1:]]

    parameters = {**get_parameters("environment", study.environment), **study.parameters}
    agents = [format_call("agent", name, get_parameters("agent", name)) for name in names]
    lines = [
        "from bandits import agent, environment, simulate",
        "",
        wrap("problem = environment(", format_arguments(study.environment, parameters), ")"),
        wrap("agents = [", agents, "]"),
        f"log = simulate(problem, agents, horizon={study.horizon:_}, replications={study.replications})",
        "print(log)",
    ]
    return "\n".join(lines)


def choose_study(entry: Entry) -> Study:
    """Return the study for an entry's name, or else the study of its setting."""
    if entry.kind == "agent":
        return BY_AGENT.get(entry.name) or BY_FOLDER[entry.folder]
    return BY_ENVIRONMENT.get(entry.name) or replace(BY_FOLDER[entry.folder], environment=entry.name)


def get_parameters(kind: Any, name: str) -> Mapping[str, Any]:
    """Return the parameters with which the examples declare an agent or environment."""
    return dict(PARAMETERS.get(name, getattr(lookup(kind, name).target, "examples", [{}])[0]))


def format_call(kind: str, name: str, parameters: Mapping[str, Any]) -> str:
    """Format the call that declares an agent, environment or trial."""
    return wrap(f"{kind}(", format_arguments(name, parameters), ")")


def format_arguments(name: str, parameters: Mapping[str, Any]) -> list[str]:
    """Format a registered name and its parameters as the arguments of a call."""
    return [format_value(name), *(f"{key}={format_value(value)}" for key, value in parameters.items())]


def format_value(value: Any) -> str:
    """Format a value as Python code that needs no import."""
    if isinstance(value, str):
        return json.dumps(value)
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(format_value, value))}]"
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{format_value(key)}: {format_value(inner)}" for key, inner in value.items()) + "}"
    return 'float("inf")' if value == float("inf") else repr(value)


def wrap(opening: str, items: list[str], closing: str) -> str:
    """Join items on one line if they fit, or else put each on its own line."""
    line = f"{opening}{', '.join(items)}{closing}"
    return line if len(line) <= WIDTH else "\n".join([opening, *(f"    {item}," for item in items), closing])
