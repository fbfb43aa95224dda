"""Names, arguments and attributes of released versions, and today's.

Modules are named by today's paths, without "bandits.". An address is ``module:name``; ``.module:name`` is an adapter in
this folder.
"""

from __future__ import annotations

from .moves import MOVED as MOVED  # 0.2.0 had it here
from .new_names import NEW_NAMES


def _in(module: str, names: str = "", **renamed: str) -> dict[str, str]:
    """Addresses in one module: of names that have stayed, and of those that were renamed."""
    return {old: f"{module}:{new}" for old, new in ({name: name for name in names.split()} | renamed).items()}


_PIPELINES = {
    "flux": "Flux",
    "pixels": "PixelDiffusion",
    "stable_diffusion": "StableDiffusion",
    "stable_diffusion_3": "StableDiffusion3",
    "stable_diffusion_xl": "StableDiffusionXL",
}
RENAMED = {  # by the module that had them: names that live elsewhere, and their addresses
    "applications.ab_testing.methods": _in("applications.ab_testing.methods", Outcome="Performance"),
    "cli.ab_test": _in("applications.ab_testing.planning", describe_methods="forecast_of")
    | _in(".studies", "print_methods"),
    "cli.bench": _in("cli.benchmark.rounds", "measure median_nanoseconds one_batch print_bench")
    | _in("cli.benchmark.workloads", "WORKLOADS")
    | _in(".studies", "Workload"),
    "cli.bound": _in(".studies", "describe_bound print_bound read_means read_sigma"),
    "cli.choose": _in("applications.algorithm_selection", "Situation verdict")
    | _in(".studies", "describe_choice print_choice"),
    "cli.clicks": _in("applications.offline_evaluation.policies", "rate_policies")
    | _in(".studies", "ClickStudy conclusions describe_clicks print_clicks"),
    "cli.neural_compare": _in("cli.neural_compare", print_answer="print_claim"),
    "cli.options": _in("cli.results", "Column SkipDamaged", RunPlaces="RunPaths")
    | _in("cli.options", Batch="BatchSize", RunPlace="RunPath")
    | _in("cli.runs", "Moved Stopping")
    | _in("cli.signatures", grouped="for_typer")
    | _in(".commands", "Alpha GpusPerJob Margin MaxReplications NameOrFile NewFigure NewTable OnlyAgents")
    | _in(".commands", "OnlyEnvironments RayAddress TaskTimeout UntilSeparated WithReport"),
    "cli.printing": _in(".commands", "as_records conclude played say_left_out"),
    "cli.requests": _in(".commands", "adjust choose_agents load_plugins read_agents")
    | _in("cli.agent_names", "choose_trials")
    | _in("cli.experiments", "find_experiment parse_assignment refuse_for_neural with_changes"),
    "cli.runs": _in(".commands", "tune"),
    "cli.tables": _in("cli.tables", print_any_summary="print_summary") | _in(".commands", "print_entries"),
    "cli.tools": _in(".commands", "abtest bench bound choose clicks list_") | _in("cli.installation", "doctor"),
    "cli.typed_numbers": _in("cli.signatures", with_whole_numbers="for_typer"),
    "errors": _in("errors", place_in="location_in", place_of="location_of", with_place="with_location"),
    "experiments.diffusion.sampling_trials": _in("experiments.diffusion.sampling_pipeline", "SamplePipeline"),
    "experiments.peft.meta_lora_text": _in(".methods", METHODS="TEXT_METHODS"),
    "neural.methods.diffusion.noise_search.rewards": _in(".methods", "OWN_REWARDS"),
    "neural.methods.diffusion.restorers": _in(".methods", "CLASSICAL OPERATORS OWN OWN_OPERATORS PIXEL TAKES"),
    "neural.methods.unlearning.methods": _in(".methods", "METHODS"),
    "neural.methods.language.texts": _in(".with_torch", "Manual"),
    "neural.methods.unlearning.request": _in("neural.methods.unlearning.request", Answers="Readout"),
    "neural.devices": _in(".neural", "memory_limit"),
    "registry": _in("registration", "register_experiment register_listener register_recipe register_trial")
    | _in("simulation.registration", "former_version register_agent register_environment"),
    "neural.trials.listeners": _in("neural.trials.listeners", Telling="Listeners"),
    **{
        f"neural.pipelines.{family}": _in(f"neural.pipelines.{family}", load=f"{kind}.load", look_at=f"{kind}.look_at")
        for family, kind in _PIPELINES.items()
    },
    "neural.pipelines.denoisers": _in(".neural", "load_flow") | _in(".with_torch", "ADAPTERS"),
    "neural.pipelines.encoder": _in("neural.pipelines.encoder", look_at="digest_of") | _in(".neural", "find_encoder"),
    "neural.pipelines.flow_pipeline": _in(".with_torch", "FlowPipeline"),
    "neural.pipelines.folder": _in(".neural", "family_of nothing_at"),
    "neural.pipelines.pretrained": _in("neural.pipelines.pretrained", place_of="location_of")
    | _in("neural.pipelines.folder", "Pipeline")
    | _in(".neural", "expect_family"),
    "neural.training.declared": _in(".neural", "with_changes"),
    "neural.training.loop": _in("neural.training.model_files", "digest_of")
    | _in("neural.training.trained", "Trained code_of kept_tensor obtain", content_key="_content_key")
    | _in(".neural", "is_kept place_of"),
    "neural.training.trained": _in(".neural", "recipe_of"),
    "io.store.cache": _in("neural.pipelines.folder", "expect"),
    "numerics.kernels": _in("numerics.kernels", place="unsigned"),
    "analysis.plots.answer": _in("analysis.plots.trials.overview", draw_answer="draw_overview"),
    "analysis.plots.bands": _in("analysis.plots.bands", draw_band="_draw_band"),
    "analysis.plots.files": _in("analysis.plots.files", save_answer="save_overview"),
    "analysis.plots.theory": _in("analysis.plots.theory", BOUND_DASHES="_DASHES"),
    "analysis.plots.trials": _in("analysis.plots.trials.steps", "draw_steps"),
    "io.plugins": _in("io.plugins.files", "Plugin load_plugin plugins"),
    "io.store.run_folder": _in("io.store.parts", "facts_of missing_ranges")
    | _in("io.store.run_json", "SCHEMA_VERSION"),
    "io.tables.file_formats.detection": _in(".readers", "rows_in"),
    "io.tables.file_formats.text": _in("io.tables.file_formats.text_encodings", "in_utf8")
    | _in(".readers", "rows_of_text"),
    "applications.design.columns": _in("applications.design.names", "words_of"),
    "applications.tuning.search": _in("applications.tuning.result", "luck"),
    "io.plugins.trust": _in("io.plugins.trust", seal="signature"),
    "analysis.report.page": _in("analysis.report.again", "again")
    | _in("analysis.report.document", "as_list document images section trouble")
    | _in(".results", "drawings took"),
    "analysis.results.trials.variants": _in("analysis.results.trials.variants", Arm="Variant", arms_of="variants_of"),
    "analysis.results.cells": _in("analysis.results.several_runs", told_apart="as_one_run")
    | _in("analysis.results.stored_cells", "read_facts seconds_each")
    | _in("analysis.results.selection", "choose")
    | _in("runs.verify", "contradictions")
    | _in("analysis.results.cells", CellFacts="CellInfo"),
    "analysis.results.trials.claims": _in("analysis.results.trials.claims", Answer="Outcome", answers="outcomes_of"),
    "analysis.results.families": _in("analysis.results.families", Place="Point") | _in(".results", "families"),
    "analysis.results.identification": _in(".results", "apart"),
    "analysis.results.tables": _in("text.tables", "TextTable") | _in(".results", "as_text"),
    "runs.continuity": _in(".playing", "Continued"),
    "runs.declarations": _in(".playing", "jobs_of"),
    "runs.verify": _in(".playing", "plays_alike"),
    "scheduler.backends": _in(".playing", "Backend PoolBackend SerialBackend")
    | _in("scheduler.tasks", "Result", execute="Task.execute"),
    "scheduler.calls": _in("scheduler.calls", answer="Call.execute")
    | _in("doubts", "collected_warnings", hearing="collected_warnings"),
    "scheduler.crew": _in("scheduler.worker", Crew="IdleWorkers"),
    "scheduler.jobs": _in("scheduler.jobs", CellJob="Job"),
    "scheduler.news": _in(".playing", "telling"),
    "scheduler.processes": _in("scheduler.signals", "terminate_as_interrupt"),
    "scheduler.ray_address": _in(".playing", "reach_ray"),
    "scheduler.run_jobs": _in("scheduler.run_jobs", WorkDone="Outcome")
    | _in("scheduler.signals", "terminate_as_interrupt")
    | _in(".playing", "choose_backend"),
    "scheduler.tasks": _in("scheduler.tasks", execute="Task.execute"),
    "scheduler.time_limit": _in("scheduler.worker", ended_after="_ended_after"),
    "simulation.cell": _in("simulation.playing.pairing", told="problem_for"),
    "simulation.playing.compiled_loop": _in(".playing", "is_worth_compiling"),
    "simulation.wrappers.shuffled_arms": _in("simulation.wrappers.shuffled_arms", told_apart="why_not_shuffled"),
    "io.store.checksums": _in("io.store.checksums", seal="with_checksum", unseal="verified"),
    "text.comparisons": _in("text.comparisons", answer_line="claim_line"),
    "scheduler.task_queue": _in("scheduler.task_queue", Agenda="TaskQueue"),
    "scheduler.isolated_call": _in("scheduler.isolated_call", Apart="IsolatedCall"),
    "simulation.checking.validation": _in("simulation.checking.validation", Referee="RoundValidator"),
    "simulation.delays.queues": _in(
        "simulation.delays.queues",
        OneByOne="RandomDelayQueue",
        Parcel="DelayedRewards",
        Post="DelayQueue",
        Together="ConstantDelayQueue",
    ),
    "simulation.delays.round_state": _in("simulation.delays.round_state", Reminder="RoundState"),
    "simulation.delays.masked_update": _in("simulation.delays.masked_update", Withheld="MaskedUpdate"),
    "simulation.delays.arm_reset": _in("simulation.delays.arm_reset", Renewal="ArmReset"),
    "simulation.delays.agent": _in("simulation.delays.agent", Late="DelayedAgent"),
    "simulation.wrappers.slate": _in("simulation.wrappers.slate", Places="SlateAgent"),
    "analysis.statistics.intervals": _in(
        "analysis.statistics.intervals", efficient="pareto_mask", no_surer="cap_by_p_values"
    ),
    "applications.ab_testing.z_test": _in("applications.ab_testing.z_test", times_as_many="sample_size_factor"),
    **{
        f"simulation.plain.{kind}": {f"foreign_{kind}": f"simulation.plain.{kind}:external_{kind}"}
        for kind in ("agent", "optimiser")
    },
    "theory.simplex": _in("theory.simplex", ANSWERED="SOLVED") | _in(".theory", "solve"),
    "theory.simplex_batch": _in(".theory", "solve_lanes"),
}
RENAMED |= {
    module: RENAMED.get(module, {}) | {old: f"{module}:{new}" for old, new in names.items()}
    for module, names in NEW_NAMES.items()
}

FormerCall = dict[str, str] | str | tuple[str, int, str]
"""Today's names of the arguments that were renamed, or else the address of an adapter that takes the former ones.

If a former call may fit today's function, too, a position and the names of the types that it had follow the address.
"""

_ARMS = {"arms": "variants"}
_GIVEN = {"given": "parameters"}
_OUTPUT = {"found": "output"}
_PATH = {"place": "path"}
CALLS: dict[
    str, dict[str, FormerCall]
] = {  # by the module that offers the function, or defines the class; never a kernel
    "applications.algorithm_selection": {"Situation.__init__": {"every": "batch_every"}},
    "cli.choose": {"verdict": {"answer": "ranking"}},
    "cli.clicks": {"rate_policies": {"opened": "log"}},
    "cli.benchmark.neural": {"print_neural_bench": {"found": "measured"}},
    "cli.neural_compare": {"print_answer": {"found": "comparisons"}, "print_separated": {"found": "comparisons"}},
    "cli.options": {
        "Changes.__init__": (".commands:changes", 1, "int NoneType"),
        "TrialChanges.__init__": (".commands:changes", 1, "int NoneType"),
    },
    "cli.requests": {"choose_trials": {"only": "lists"}},
    "cli.results": {
        "compare": (".commands:compare", 1, "int NoneType"),
        "export": (".commands:export", 1, "str NoneType"),
        "plot": (".commands:plot", 1, "list tuple"),
        "report": (".commands:report", 0, "str"),
        "show": (".commands:show", 1, "int NoneType"),
        "watch": {"place": "run"},
    },
    "cli.runs": {
        "Stopping.check": ".commands:check_stopping",
        **_in(".commands", "resume run verify"),
    },
    "cli.tables": {"print_comparisons": {"found": "comparisons"}},
    "cli.watch": {"read_snapshot": {"place": "run"}, "watch": {"place": "run"}},
    "environments.contextual._tables.data": {"resolve_classification": _GIVEN},
    "environments.contextual._tables.score_table": {"resolve_scored": _GIVEN},
    "environments.contextual.scored": {"Scored.resolve": _GIVEN},
    "environments.multi_agent._gossip_matrix": {"resolve": _GIVEN},
    "environments.multi_agent.collaborative": {"Collaborative.resolve": _GIVEN},
    "environments.side_observations._feedback_graph": {"resolve": _GIVEN},
    "neural.methods.attention.controls": {
        "cross_validated": {"found": "context"},
        "least_squares": {"found": "context"},
    },
    "neural.methods.diffusion.models.own_images": {
        "load_photographs": {"place": "location"},
        "open_images": {"place": "location"},
    },
    "neural.methods.language.anchored": {"anchored_loss": ".neural:anchored_loss"},
    "neural.methods.language.subjects": {"hash_text_files": {"folder": "location"}},
    "neural.methods.unlearning.colours": {"fit": {"answers": "readout"}},
    "neural.methods.unlearning.deletion": {"learn": {"answers": "readout"}},
    "neural.methods.unlearning.request": {
        "Request.__init__": {"answers": "readout"},
        **{f"{kind}.{name}": _OUTPUT for kind in ("Labels", "Numbers", "Readout") for name in ("loss", "outputs")},
        **{f"Labels.{name}": _OUTPUT for name in ("divergence", "log_likelihood", "log_probabilities")},
    },
    "neural.trials.checkpoints": {"Checkpoint.__init__": {"count": "size"}},
    "neural.pipelines.encoder": {"load": ".neural:load_encoder"},
    "neural.pipelines.folder": {**_in(".neural", "check_parts open_pipeline")},
    "neural.pipelines.stable_diffusion": {"load": {"folder": "model"}},
    "io.store.cache": {"expect": {"found": "digest", "weights": "expected"}},
    "analysis.plots.panels": {"Grid.__init__": {"said": "caption"}},
    "io.plugins.trust": {"load_recorded_plugins": {"place": "run_path"}},
    "analysis.report.again": {"list_reproduction_steps": _PATH},
    "analysis.report.page": {
        "again": _PATH,
        "build_page": (".results:build_page", 1, "dict"),
        "trouble": (".results:trouble", 1, "dict"),
    },
    "analysis.report.trials": {"build_neural_page": _PATH},
    "analysis.results.trials.variants": {"flatten_parameters": {"arm": "variant"}, "find_references": _ARMS},
    "analysis.results.trials.claims": {
        "answers": {"found": "comparisons"},
        "group_by_task": _ARMS,
        "summarise_outcomes": {"found": "outcomes"},
        "get_method_name": {"arm": "variant"},
        "choose_representatives": _ARMS,
    },
    "analysis.results.families": {"Families.__init__": {"places": "points"}},
    "analysis.results.identification": {"answer_tables": {"found": "table"}},
    "analysis.results.reader": {
        "Reader.has": (".results:has", 1, "str"),
        "Reader.tables": (".results:tables", 1, "str"),
    },
    "analysis.results.trials.summaries": {"direction": _ARMS, "rank_metrics": _ARMS},
    "runs.continuity": {
        "find_irreproducible_cells": {"apart": "call_isolated"},
        "list_resume_failures": {"others": "blocked"},
    },
    "scheduler.backends": {"execute": {"task": "self"}, "run_tasks": {"agenda": "queue"}},
    "simulation.playing.compiled_loop": {
        f"CompiledLoop.{name}": {"referee": "validator"} for name in ("__init__", "of")
    },
    "scheduler.calls": {"answer": {"call": "self"}},
    "scheduler.run_jobs": {"Outcome.__init__": (".playing:work_done", 3, "dict")},
    "scheduler.tasks": {"execute": {"task": "self"}},
    "scheduler.worker": {"execute_in_time": {"order": "work"}, "Worker.send": {"order": "work"}},
    "simulation.job": {"SimulationJob.run": {"told": "progress"}},
    "simulation.playing.loop": {"play": {"told": "at_checkpoint"}},
    "simulation.wrappers.shuffled_arms": {"Shuffled.__init__": (".playing:shuffled", 3, "ndarray")},
    "io.store.parts": {"Rows.__init__": {"sealed": "checksummed"}},
    "io.tables.files": {"add_digest": _GIVEN},
    "environments._base": {"add_log_digest": _GIVEN},
}

ATTRIBUTES = {  # by today's module: today's name, or the address of an adapter that gets the object and gives the value
    "applications.ab_testing.methods": {"Performance.as_row": ".studies:as_row"},
    "cli.benchmark.workloads": {"Workload.n_learners": ".studies:n_learners"},
    "applications.algorithm_selection": {"Situation.every": "batch_every", "Situation.problems": ".studies:problems"},
    "cli.options": {
        "Changes.agent": ".commands:added",
        "Changes.given": "typed",
        "TrialChanges.only": ".commands:only",
    },
    "cli.runs": {"MovedPaths.given": "paths"},
    "neural.methods.language.texts": {"Pieces.letters": ".neural:letters", "RareWord.letters": ".neural:letters"},
    "neural.methods.language.transformer": {"Blocks.places": "positions"},
    "neural.methods.unlearning.deletion": {"Deletion.answers": "readout"},
    "neural.methods.unlearning.request": {"Request.answers": "readout"},
    "neural.pipelines.flux": {"Flux.transformer": ".neural:transformer"},
    "neural.pipelines.stable_diffusion_3": {"StableDiffusion3.transformer": ".neural:transformer"},
    "analysis.plots.panels": {"Grid.said": "caption"},
    "analysis.results.cells": {"CellInfo.find_declaration": ".results:find_declaration"},
    "analysis.results.families": {"Families.places": "points"},
    "analysis.results.reader": {"Reader.blocks": "arrays"},
    "runs.continuity": {"CellSplit.described": "has_valid_table", "CellSplit.others": "blocked"},
    "scheduler.task_queue": {"TaskQueue.measured": ".playing:measured"},
    "scheduler.jobs": {"Job.news": "progress_note"},
    "scheduler.ray_backend": {"RayBackend.name": ".playing:ray_name"},
    "scheduler.run_jobs": {"Outcome.done": ".playing:done", "Outcome.seconds": ".playing:seconds"},
    "scheduler.tasks": {"Task.place": "key"},
    "scheduler.worker": {
        "Worker.answer": ".playing:answer",
        "Worker.begin": "send",
        "Worker.busy": ".playing:busy",
        "Worker.result": ".playing:result",
    },
    "io.store.parts": {"Rows.sealed": "checksummed"},
}
