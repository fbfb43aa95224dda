"""Import paths of released versions, and today's: an old path gives the same module object as the new one."""

from __future__ import annotations


def _from(old: str, new: str, names: str = "", **renamed: str) -> dict[str, str]:
    """Moves out of one package into another: of modules that keep their names, and of renamed ones."""
    pairs = {name: name for name in names.split()} | renamed
    return {f"{old}.{was}".lstrip("."): f"{new}.{now}" for was, now in pairs.items()}


def _into_folders(package: str, folders: dict[str, str]) -> dict[str, str]:
    """Moves into subfolders of a package. A folder lists its modules, each as ``name`` or ``old:new``."""
    moves = {}
    for folder, modules in folders.items():
        for module in modules.split():
            old, _, new = module.partition(":")
            moves[f"{package}.{old}"] = f"{package}.{folder}.{new or old.removeprefix('_')}"
    return moves


_SETTINGS = {"populations": "multi_agent", "lists": "combinatorial", "budgets": "knapsacks", "pools": "active_learning"}
_METHODS = {
    "attention": "contexts controls patients prompts window window_theory",
    "diffusion": "constrained flows inverse models restorers styles",
    "language": "anchored counted_tables encoders exact_language learning masked_diffusion own_text passages "
    "predictors subjects texts transformer",
    "peft": "dialogues digit_retraining digit_tasks linear_lora_ml linear_tasks reader_tasks readers shallow",
    "representations": "clusters exact_infonce images infonce multitask_relu",
    "unlearning": "baselines colours deletion documents exact methods minnorm_og own_images request resnet "
    "tuned_parameters",
}
_SHARED_BY_AGENTS = "_families _formula _improvement _index _information _kl _rewards _thinning"
_CONTEXTUAL_HELPERS = {
    "_hashed": "_hashed_model:model _hashed_weights:weights",
    "_networks": "_adapted_encoder _network _trained",
    "_oracles": "_allowed _estimators _oracle",
    "_regression": "_bulk_kernels _discounted _packed _panels _ridge _standardised _wide",
    "_stacked": "_experts _forest _sparse_process _stack",
}
_CONTEXTUAL_DATA = {
    "_click_logs": "_click_features:features _click_propensities:propensities _click_rates:rates _click_rules:rules "
    "_click_values:values _clicks _hashed_log _replay",
    "_tables": "_arrays _class_rewards _data _embeddings _features _forms _label_sets _multi_hot _ratings _row_order "
    "_rows _score_table _scores _sparse_data _tokens",
}
_FILE_FORMATS = {
    "file_formats": "arff events formats:detection json_files libsvm logs named_features text text_encodings wabbit "
    "wabbit_labels workbooks"
}
_EXPERIMENTS = {
    "active_learning": "failures:error_discovery labels:active_regression",
    "combinatorial": "front_page:cascade_ranking",
    "contextual": "changing_tastes:non_stationary_contextual classification contextual_showdown:untuned_contextual "
    "linear_contextual misspecified_linear routing",
    "delayed": "chapelle_li_delay late_feedback:delayed_feedback lost_conversions:censored_conversions",
    "dueling": "preferences:dueling_condorcet preferences_upset:dueling_borda",
    "episodic": "asking:preference_queries deep_exploration planning_ahead:river_swim",
    "knapsacks": "ad_budget",
    "multi_agent": "collaborative collaborative_faults collaborative_quick collaborative_robustness "
    "collaborative_scaling consensus gosine",
    "non_stationary": "drifting:drifting_means jumping:random_change_points nonstationary",
    "pure_exploration": "best_arm",
    "side_information": "_side_observations:_instances side_observations side_observations_quick worked_instances",
    "stochastic": "best_of_both_worlds chapelle_li short_trial:clinical_trial similar_arms:correlated_arms "
    "sutton_barto",
    "tuning": "heat_equation learning_to_relax optimisers",
}
_TRIAL_MACHINERY = {
    "trials": "batch_tables cache:model_cache cell_table checkpoints early_stopping listeners sizes snapshot "
    "trainer_callback trial_cells:cells trial_interfaces:interfaces trial_job:job warm"
}
_SIMULATION = {
    "declaring": "class_names classes hints sizes sweeps toml_lines values",
    "checking": "declarations footprint probe validation",
    "plain": "plain_methods:forms",
    "playing": "compiled_loop loop pairing unbatched",
    "cells": "cell_table instances stepper",
    "recording": "agent_log blocks identification log_table record trace",
}

MOVED = {  # without "bandits."; a key is today's path of the package that held the module, then the module's old name
    "ab_tests": "applications.ab_testing",
    "bench": "cli.benchmark",
    "choosing": "applications.algorithm_selection",
    "click_logs": "applications.offline_evaluation",
    "former_names": "_compat",
    "labelling": "applications.active_learning",
    "live": "applications.serving",
    "lower_bounds": "theory.instance_bound",
    "searching": "applications.tuning",
    **_from("", "analysis", "plots report results statistics"),
    **_from("", "io", "plugins store tables"),
    **_from("agents", "agents", **_SETTINGS),
    **_from("environments", "environments", **_SETTINGS, functions="optimisation"),
    "environments.side_observations._sight": "environments.side_observations._feedback_graph",
    **{
        old: new
        for topic, names in _METHODS.items()
        for old, new in _from(f"experiments.{topic}", f"neural.methods.{topic}", names).items()
    },
    "neural.methods.diffusion.models.recipe_table": "experiments.diffusion.recipe_table",
    "neural.training.weights": "io.store.cache",
    "neural.checks": "_compat.checks",
    **_from("io.tables", "io.tables", _json="json_files", _encodings="text_encodings"),
    "applications.ab_testing._warnings": "applications.ab_testing.caveats",
    "cli.neural_bench": "cli.benchmark.neural",
    "numerics.number_files": "io.tables.number_files",
    "runs.progress_line": "text.progress_line",
    "runs.tuning": "applications.tuning.trials",
    "applications.ab_testing.days": "_compat.days",
    **_from("applications.ab_testing", "applications.design", "columns layouts rows"),
    **_from("analysis.plots", "analysis.plots.trials", "gains pictures quality"),
    **_from("analysis.results", "analysis.results.trials", "claims", arms="variants"),
    **_from("analysis.results", "analysis.results.trials", trial_records="records", trial_summaries="summaries"),
    **_from("scheduler", "scheduler", agenda="task_queue", apart="isolated_call"),
    **_from("simulation", "simulation", answers="identification", referee="validation"),
    **_from("simulation", "simulation.delays", arrivals="schedule", late="agent", post="queues"),
    **_from("simulation", "simulation.delays", reminder="round_state", renewal="arm_reset", withheld="masked_update"),
    **_from("simulation", "simulation.plain", foreign="agent", foreign_optimiser="optimiser"),
    **_from("simulation.wrappers", "simulation.plain", external_agent="agent", external_optimiser="optimiser"),
    **_from("simulation", "simulation.wrappers", places="slate", shuffled="shuffled_arms"),
    **_into_folders("agents.contextual", _CONTEXTUAL_HELPERS),
    **_from("agents.multi_agent", "network", _peers="peers"),
    **_from("agents.stochastic", "agents", _SHARED_BY_AGENTS),
    **_into_folders("environments.contextual", _CONTEXTUAL_DATA),
    **_into_folders("io.tables", _FILE_FORMATS),
    **_into_folders("experiments", _EXPERIMENTS),
    **_into_folders("simulation", _SIMULATION),
    **_into_folders("neural", _TRIAL_MACHINERY),
}


def current(name: str) -> str:
    """Today's path of a module, without "bandits.". A package takes all modules below it along."""
    path = ""
    for part in name.split("."):
        path = f"{path}.{part}" if path else part
        path = MOVED.get(path) or _without_underscore(path)
        path = MOVED.get(path, path)  # it lost its underscore in one release, and moved in a later one
    return path


def _without_underscore(path: str) -> str:
    """Drop the underscore with which 0.3.0 began the names of the engine's internal modules."""
    package, dot, module = path.rpartition(".")
    keeps_it = path.partition(".")[0] in ("agents", "environments", "experiments", "_compat")
    if keeps_it or module.startswith("__"):
        return path
    return package + dot + module.removeprefix("_")
