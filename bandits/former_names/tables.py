"""What version 0.1.0 had, and what it is today.

Modules are named without "bandits.". An address is ``module:name``; ``.module:name`` is an adapter in this folder.
"""

from __future__ import annotations

__all__ = ["ATTRIBUTES", "CALLS", "MOVED", "RENAMED", "FormerCall"]


def _in(module: str, names: str = "", **renamed: str) -> dict[str, str]:
    """Addresses in one module: of names that have stayed, and of those that were renamed."""
    return {old: f"{module}:{new}" for old, new in ({name: name for name in names.split()} | renamed).items()}


MOVED = {  # whole modules
    "cli.bench": "bench.rounds",
    "cli.neural_bench": "bench.neural",
    "cli.requests": "cli.experiments",
    "numerics.number_files": "tables.number_files",
    "neural.training.weights": "store.cache",
    "plots.gains": "plots.trials.gains",
    "plots.pictures": "plots.trials.pictures",
    "plots.quality": "plots.trials.quality",
    "results.arms": "results.trials.variants",
    "results.claims": "results.trials.claims",
    "results.trial_records": "results.trials.records",
    "results.trial_summaries": "results.trials.summaries",
}

_PIPELINES = {
    "flux": "Flux",
    "pixels": "PixelDiffusion",
    "stable_diffusion": "StableDiffusion",
    "stable_diffusion_3": "StableDiffusion3",
    "stable_diffusion_xl": "StableDiffusionXL",
}
RENAMED = {  # by the former module: names that live elsewhere, and their addresses
    "ab_tests.methods": _in("ab_tests.methods", Outcome="Performance"),
    "cli.ab_test": _in("ab_tests.planning", describe_methods="forecast_of") | _in(".studies", "print_methods"),
    "cli.bench": _in("bench.workloads", "WORKLOADS") | _in(".studies", "Workload"),
    "cli.bound": _in(".studies", "describe_bound print_bound read_means read_sigma"),
    "cli.choose": _in("choosing", "Situation verdict") | _in(".studies", "describe_choice print_choice"),
    "cli.clicks": _in("click_logs.policies", "rate_policies")
    | _in(".studies", "ClickStudy conclusions describe_clicks print_clicks"),
    "cli.neural_compare": _in("cli.neural_compare", print_answer="print_claim"),
    "cli.options": _in("cli.results", "Column SkipDamaged", RunPlaces="RunPaths")
    | _in("cli.options", RunPlace="RunPath")
    | _in("cli.runs", "Moved Stopping")
    | _in("cli.signatures", grouped="for_typer")
    | _in(".commands", "Alpha GpusPerJob Margin MaxReplications NameOrFile NewFigure NewTable OnlyAgents")
    | _in(".commands", "OnlyEnvironments RayAddress TaskTimeout UntilSeparated WithReport"),
    "cli.printing": _in(".commands", "as_records conclude played say_left_out"),
    "cli.requests": _in(".commands", "adjust choose_agents load_plugins read_agents")
    | _in("cli.agent_names", "choose_trials"),
    "cli.runs": _in(".commands", "tune"),
    "cli.tables": _in("cli.tables", print_any_summary="print_summary") | _in(".commands", "print_entries"),
    "cli.tools": _in(".commands", "abtest bench bound choose clicks list_") | _in("cli.installation", "doctor"),
    "cli.typed_numbers": _in("cli.signatures", with_whole_numbers="for_typer"),
    "errors": _in("errors", place_in="location_in", place_of="location_of", with_place="with_location"),
    "experiments.language.texts": _in(".with_torch", "Manual"),
    "experiments.unlearning.request": _in("experiments.unlearning.request", Answers="Readout"),
    "neural.devices": _in(".neural", "memory_limit"),
    "neural.listeners": _in("neural.listeners", Telling="Listeners"),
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
    "neural.training.weights": _in("neural.pipelines.folder", "expect"),
    "numerics.kernels": _in("numerics.kernels", place="unsigned"),
    "plots.answer": _in("plots.trials.overview", draw_answer="draw_overview"),
    "plots.bands": _in("plots.bands", draw_band="_draw_band"),
    "plots.files": _in("plots.files", save_answer="save_overview"),
    "plots.theory": _in("plots.theory", BOUND_DASHES="_DASHES"),
    "plots.trials": _in("plots.trials.steps", "draw_steps"),
    "plugins.trust": _in("plugins.trust", seal="signature"),
    "report.page": _in("report.again", "again")
    | _in("report.document", "as_list document images section trouble")
    | _in(".results", "drawings took"),
    "results.arms": _in("results.trials.variants", Arm="Variant", arms_of="variants_of"),
    "results.cells": _in("results.several_runs", told_apart="as_one_run"),
    "results.claims": _in("results.trials.claims", Answer="Outcome", answers="outcomes_of"),
    "results.families": _in("results.families", Place="Point"),
    "results.identification": _in(".results", "apart"),
    "results.tables": _in("text.tables", "TextTable") | _in(".results", "as_text"),
    "runs.declarations": _in(".playing", "jobs_of"),
    "runs.verify": _in(".playing", "plays_alike"),
    "scheduler.backends": _in(".playing", "Backend PoolBackend SerialBackend")
    | _in("scheduler.tasks", "Result", execute="Task.execute"),
    "scheduler.calls": _in("scheduler.calls", answer="Call.execute", hearing="collected_warnings"),
    "scheduler.crew": _in("scheduler.worker", Crew="IdleWorkers"),
    "scheduler.jobs": _in("scheduler.jobs", CellJob="Job"),
    "scheduler.news": _in("scheduler.run_jobs", telling="_explaining_waits"),
    "scheduler.ray_address": _in(".playing", "reach_ray"),
    "scheduler.run_jobs": _in("scheduler.run_jobs", WorkDone="Outcome")
    | _in("scheduler.processes", "terminate_as_interrupt")
    | _in(".playing", "choose_backend"),
    "scheduler.tasks": _in("scheduler.tasks", execute="Task.execute"),
    "scheduler.time_limit": _in("scheduler.worker", ended_after="_ended_after"),
    "simulation.cell": _in("simulation.pairing", told="problem_for"),
    "simulation.shuffled": _in("simulation.shuffled", told_apart="why_not_shuffled"),
    "store.checksums": _in("store.checksums", seal="with_checksum", unseal="verified"),
    "text.comparisons": _in("text.comparisons", answer_line="claim_line"),
    "theory.simplex": _in("theory.simplex", ANSWERED="SOLVED"),
    "theory.simplex_batch": _in(".theory", "solve_lanes"),
}

FormerCall = dict[str, str] | str | tuple[str, int, str]
"""Today's names of the arguments that were renamed, or else the address of an adapter that takes the former ones.

If a former call may fit today's function, too, a position and the names of the types that it had follow the address.
"""

_ARMS, _GIVEN, _OUTPUT, _PATH = {"arms": "variants"}, {"given": "parameters"}, {"found": "output"}, {"place": "path"}
CALLS: dict[str, dict[str, FormerCall]] = {  # functions by their former module, methods by today's; never a kernel
    "choosing": {"Situation.__init__": {"every": "batch_every"}},
    "cli.choose": {"verdict": {"answer": "ranking"}},
    "cli.clicks": {"rate_policies": {"opened": "log"}},
    "cli.neural_bench": {"print_neural_bench": {"found": "measured"}},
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
    "cli.watch": {"look": {"place": "run"}, "watch": {"place": "run"}},
    "environments.populations._gossip_matrix": {"resolve": _GIVEN},
    "environments.side_observations._sight": {"resolve": _GIVEN},
    "experiments.attention.controls": {"cross_validated": {"found": "context"}, "least_squares": {"found": "context"}},
    "experiments.diffusion.models.own_images": {
        "load_photographs": {"place": "location"},
        "pictures": {"place": "location"},
    },
    "experiments.language.anchored": {"anchored_loss": ".neural:anchored_loss"},
    "experiments.language.subjects": {"digest_of_text": {"folder": "location"}},
    "experiments.unlearning.colours": {"fit": {"answers": "readout"}},
    "experiments.unlearning.deletion": {"learn": {"answers": "readout"}},
    "experiments.unlearning.request": {
        "Request.__init__": {"answers": "readout"},
        **{f"{kind}.{name}": _OUTPUT for kind in ("Labels", "Numbers", "Readout") for name in ("loss", "outputs")},
        **{f"Labels.{name}": _OUTPUT for name in ("divergence", "log_likelihood", "log_probabilities")},
    },
    "neural.checkpoints": {"Checkpoint.__init__": {"count": "size"}},
    "neural.pipelines.encoder": {"load": ".neural:load_encoder"},
    "neural.pipelines.folder": {**_in(".neural", "check_parts open_pipeline")},
    "neural.pipelines.stable_diffusion": {"load": {"folder": "model"}},
    "neural.training.weights": {"expect": {"found": "digest", "weights": "expected"}},
    "plots.panels": {"Grid.__init__": {"said": "caption"}},
    "plugins.trust": {"load_plugins_of": {"place": "run_path"}},
    "report.again": {"commands": _PATH},
    "report.page": {
        "again": _PATH,
        "build_page": (".results:build_page", 1, "dict"),
        "trouble": (".results:trouble", 1, "dict"),
    },
    "report.trials": {"build_neural_page": _PATH},
    "results.arms": {"parameter": {"arm": "variant"}, "references": _ARMS},
    "results.claims": {
        "answers": {"found": "comparisons"},
        "by_task": _ARMS,
        "in_one_sentence": {"found": "outcomes"},
        "method_of": {"arm": "variant"},
        "representatives": _ARMS,
    },
    "results.families": {"Families.__init__": {"places": "points"}},
    "results.identification": {"answer_tables": {"found": "table"}},
    "results.reader": {"Reader.has": (".results:has", 1, "str"), "Reader.tables": (".results:tables", 1, "str")},
    "results.trial_summaries": {"direction": _ARMS, "ranked": _ARMS},
    "scheduler.backends": {"execute": {"task": "self"}},
    "scheduler.calls": {"answer": {"call": "self"}},
    "scheduler.run_jobs": {"Outcome.__init__": (".playing:work_done", 3, "dict")},
    "scheduler.tasks": {"execute": {"task": "self"}},
    "scheduler.worker": {"execute_in_time": {"order": "work"}, "Worker.send": {"order": "work"}},
    "simulation.job": {"SimulationJob.run": {"told": "progress"}},
    "simulation.loop": {"play": {"told": "at_checkpoint"}},
    "simulation.shuffled": {"Shuffled.__init__": (".playing:shuffled", 3, "ndarray")},
    "store.parts": {"Rows.__init__": {"sealed": "checksummed"}},
    "tables.files": {"with_digest": _GIVEN},
}

ATTRIBUTES = {  # by today's module: today's name, or the address of an adapter that gets the object and gives the value
    "ab_tests.methods": {"Performance.as_row": ".studies:as_row"},
    "bench.workloads": {"Workload.n_learners": ".studies:n_learners"},
    "choosing": {"Situation.every": "batch_every", "Situation.problems": ".studies:problems"},
    "cli.options": {
        "Changes.agent": ".commands:added",
        "Changes.given": "typed",
        "TrialChanges.only": ".commands:only",
    },
    "cli.runs": {"Moved.given": "paths"},
    "experiments.language.texts": {"Pieces.letters": ".neural:letters", "RareWord.letters": ".neural:letters"},
    "experiments.language.transformer": {"Blocks.places": "positions"},
    "experiments.unlearning.deletion": {"Deletion.answers": "readout"},
    "experiments.unlearning.request": {"Request.answers": "readout"},
    "neural.pipelines.flux": {"Flux.transformer": ".neural:transformer"},
    "neural.pipelines.stable_diffusion_3": {"StableDiffusion3.transformer": ".neural:transformer"},
    "plots.panels": {"Grid.said": "caption"},
    "results.families": {"Families.places": "points"},
    "results.reader": {"Reader.blocks": "arrays"},
    "scheduler.agenda": {"Agenda.measured": ".playing:measured"},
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
    "store.parts": {"Rows.sealed": "checksummed"},
}
