"""Write docs/reference/ from docstrings: part of `make docs`, or ``python docs/_scripts/make_reference.py``.

One page for each kind of thing that is registered, one for the Python interface, one for the command line. Each exists
twice: `lists` makes the indexes that are committed, with a line for each name; `pages` makes the full pages, which only
the site has, and a page for each agent and environment.
"""

from __future__ import annotations

import dataclasses
import importlib
import inspect
import re
import textwrap
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from types import MethodType, ModuleType
from typing import Any

from docstrings import anchor, described, exported, inline, items, names_of, parts, prose, signature
from entry_pages import (
    KINDS,
    code_path,
    escape_cell,
    format_declarations,
    format_entry_page,
    list_built_in,
    page_name,
    tabulate_parameters,
)
from make_stubs import write_stubs
from plain_names import format_plain_names

import bandits
from bandits import interfaces
from bandits.cli.catalogue import format_summary, group_by_setting
from bandits.cli.help import COMMAND_GROUPS
from bandits.neural.experiment import NeuralExperiment
from bandits.registry import Entry
from bandits.simulation.specs import Spec
from bandits.text.paper_names import PAPER_NAMES

REFERENCE = Path(__file__).resolve().parents[1] / "reference"

MODULES: Mapping[str, Sequence[str] | None] = {  # what the page on Python shows of each: its names, or all in __all__
    "bandits": None,
    "bandits.simulation.specs": ("Spec",),
    "bandits.protocol": None,
    "bandits.interfaces": None,
    "bandits.numerics.streams": None,
    "bandits.simulation.scalar": None,
    "bandits.numerics.kernels": None,
    "bandits.network": None,
    "bandits.runs": None,
    "bandits.scheduler": ("Settings",),
    "bandits.runs.until_separated": None,
    "bandits.analysis.results.log": None,
    "bandits.analysis.results.cells": ("CellInfo",),
    "bandits.neural.experiment": None,
    "bandits.neural.batch": None,
    "bandits.neural.agents": None,
    "bandits.neural.plugins": None,
    "bandits.neural.methods.peft.tuners": None,
    "bandits.neural.methods.diffusion.samplers": None,
    "bandits.neural.methods.diffusion.denoisers": None,
    "bandits.analysis.results.trial_log": None,
    "bandits.analysis.statistics.comparison": ("Comparison",),
    "bandits.analysis.statistics.intervals": None,
    "bandits.analysis.plots": None,
    "bandits.analysis.report": None,
    "bandits.theory.information_lp": None,
    "bandits.theory.structured": None,
    "bandits.structure": None,
    "bandits.errors": None,
}

# What the neural guides import, and the types that plug-ins get. The rest of these modules is internal, so they have no
# __all__.
NEURAL_NAMES = {
    "images": "load_image save_image",
    "noise": "Noise",
    "training.declared": "Declared",
    "training.recipe": "Draws Recipe",
    "training.networks": "Networks descend",
    "pipelines.denoisers": "load",
    "pipelines.pixels": "PixelDiffusion",
    "pipelines.schedule": "Schedule linear",
    "methods.diffusion.restorers": "register_operator register_restorer",
    "methods.diffusion.models.interfaces": "Codec EpsModel FlowModel LinearOp",
    "methods.diffusion.models.sampler": "Diffusion Restored",
    "methods.diffusion.models.network": "Network run_scheduler",
    "methods.diffusion.models.analytic": "GaussianFlow",
    "methods.diffusion.models.series": "load_series",
    "methods.diffusion.inverse.operators": "Inpainting",
    "methods.diffusion.inverse.ddrm": "ddrm",
    "methods.diffusion.inverse.psld": "psld",
    "methods.diffusion.flows.flow": "Flow even_times",
    "methods.diffusion.flows.rf_inversion": "rf_inversion",
    "methods.diffusion.noise_search.policies": "fit_noise",
    "methods.diffusion.noise_search.rewards": "register_reward",
    "methods.diffusion.noise_search.rollouts": "ddim_sampler",
    "methods.diffusion.constrained.constraints": "argmax_at argmin_at ball box convex half_spaces mean value_at",
    "methods.diffusion.constrained.cps": "cps",
    "methods.diffusion.constrained.projection": "Constraints",
    "methods.diffusion.constrained.study": "gaussian_prior",
    "methods.language.exact_language": "Language bound sampled",
    "methods.language.learning": "load_language_model",
    "methods.peft.fine_tuning.bottlenecks": "load_bottlenecks",
    "methods.peft.retrainers": "register_retrainer",
    "methods.peft.reader_tasks": "Group",
    "methods.unlearning.methods": "register_unlearner",
    "methods.unlearning.request": "Request",
    "methods.unlearning.documents": "forget_documents",
    "methods.unlearning.minnorm_og": "simplify",
    "methods.representations.exact_infonce": "exact_loss minimisers step_functions",
}
NEURAL_MODULES = {f"bandits.neural.{module}": names.split() for module, names in NEURAL_NAMES.items()}
MODULES = {**MODULES, **NEURAL_MODULES}
MAIN_CLASSES = ("Log", "Policy")  # in the index, each of their methods has a heading that pages can link to


def lists() -> dict[str, str]:
    """Return the short pages by their file names."""
    return {
        "agents.md": registered_list("agent", "Agents"),
        "environments.md": registered_list("environment", "Environments"),
        "experiments.md": registered_list("experiment", "Experiments"),
        "trials.md": registered_list("trial", "Trials"),
        "python.md": python_list(),
        "command-line.md": command_line_list(),
        "plain-arguments.md": format_plain_names(),
    }


@cache
def pages() -> dict[str, str]:
    """Return the full pages by their paths below reference/."""
    texts = {
        "agents.md": registered_index("agent", "Agents"),
        "environments.md": registered_index("environment", "Environments"),
        "experiments.md": experiments_page(),
        "trials.md": trials_page(),
        "python.md": python_page(),
        "command-line.md": command_line_page(),
    }
    texts |= {page_name(entry): format_entry_page(entry) for kind in KINDS for entry in list_built_in(kind)}
    return {name: re.sub(r"\n{3,}", "\n\n", text).strip() + "\n" for name, text in texts.items()}


# --- a line for each name


def registered_list(kind: Any, title: str) -> str:
    """List registered names by setting, each with its summary and a link to its code."""
    blocks = []
    for setting, members in group_by_setting(list_built_in(kind)).items():
        lines = [
            f"- [`{entry.name}`](../../{code_path(entry.origin)}): {inline(format_summary(entry).rstrip('.'))}"
            + (f" ({inline(entry.source)})" if entry.source else "")
            for entry in members
        ]
        blocks.append(f"## {setting}\n\n" * bool(setting) + "\n".join(lines))
    how = (
        f"Each name links to its code. `bandits list {kind}s NAME` prints the description and the parameters,\n"
        f"and `bandits list {kind}s WORDS` searches the list."
    )
    if kind in KINDS:
        how += f"\nThe site that `make docs` builds has a page for each {kind}, with a runnable example."
    return "\n\n".join([f"# {title}", how, *blocks, *format_paper_names(kind)]) + "\n"


def format_paper_names(kind: str) -> list[str]:
    """Return the section with the call for each name that papers use; only agents have one."""
    if kind != "agent":
        return []
    rows = [f"| {row.names} | `{row.call}` | {row.note} |" for row in PAPER_NAMES]
    how = "`bandits list agents NAME` finds these names, too. The calls are written as for `--agents`."
    return ["## Names in papers", how, "\n".join(["| name | call | note |", "|---|---|---|", *rows])]


def python_list() -> str:
    """Summarise each name that ``bandits`` exports, under the heading that it has on the site, and list the rest."""
    blocks = [
        "# Python API",
        "This index lists the public names. For the signature, the arguments and an example, call `help`, as in\n"
        "`help(bandits.simulate)`, or open this page on the site that `make docs` builds.",
        "## bandits",
        *(block for name in exported() for block in summarise_object(name, getattr(bandits, name))),
        "## Other modules",
        "\n".join(
            line for name in MODULES if name not in ("bandits", *NEURAL_MODULES) for line in summarise_module(name)
        ),
        "## Parts of the neural methods",
        "Only the listed names of these modules are public.",
        "\n".join(f"- {link_module(name)}: {format_names(names)}" for name, names in NEURAL_MODULES.items()),
    ]
    return "\n\n".join(blocks) + "\n"


def summarise_object(name: str, thing: Any) -> Iterator[str]:
    """Yield the heading and the summary of a function, or of a class with its methods and properties."""
    yield from (f"### {name}", format_first_sentence(thing))

    members = find_members(thing)
    if name in MAIN_CLASSES:
        for inner, member in members.items():
            yield from (f"#### {name}.{inner}", format_first_sentence(member))
    elif members:
        yield f"Members: {format_names(members)}."


def summarise_module(name: str) -> Iterator[str]:
    """Yield the list item of a module, with a link to its code, its summary and its public names."""
    module = importlib.import_module(name)
    line = f"- {link_module(name)}: {format_first_sentence(module)}"
    if module is interfaces:
        yield line
        yield from (f"    - {setting}: {format_names(names)}" for setting, names in group_hooks().items())
    else:
        yield f"{line} {format_names(MODULES[name] or names_of(module))}"


def link_module(name: str) -> str:
    """Return a module's name as a link to its source."""
    path = Path(importlib.import_module(name).__file__ or "").relative_to(REFERENCE.parent.parent)
    return f"[`{name}`](../../{path})"


def format_first_sentence(thing: Any) -> str:
    """Return the first sentence of an object's docstring as Markdown."""
    paragraph = " ".join((inspect.getdoc(thing) or "").partition("\n\n")[0].split())
    return inline(re.split(r"(?<=[^.]\.)(?<!et al\.) ", paragraph)[0])


def command_line_list() -> str:
    """Tabulate the commands in the order of ``bandits --help``, each with its summary and its first example."""
    by_name = commands()
    rows = ["| command | purpose | example |", "|---|---|---|"]
    for name in " ".join(COMMAND_GROUPS.values()).split():
        _, example, *_ = split_help(by_name[name])
        rows.append(f"| `{name}` | {inline(by_name[name].get_short_help_str(200))} | `{example}` |")

    how = (
        "`bandits COMMAND --help` explains a command with all its options, and so does this page on the site that\n"
        "`make docs` builds."
    )
    return "\n\n".join(["# Command line", how, "\n".join(rows), describe_exit_status()]) + "\n"


def format_names(names: Iterable[str]) -> str:
    """Format names as code, with commas between them."""
    return ", ".join(f"`{name}`" for name in names)


def group_hooks() -> dict[str, list[str]]:
    """Return the protocols for authors by setting, as the headings in interfaces.py group them."""
    groups = {}
    for section in inspect.getsource(interfaces).split("\n# --- ")[1:]:
        heading, _, code = section.partition("\n")
        groups[heading] = re.findall(r"^class (\w+)", code, flags=re.M)
    del groups["Internal to the engine"]
    return groups


# --- what is registered


def registered_index(kind: Any, title: str) -> str:
    """List agents or environments by setting, with links to their pages on the site."""
    blocks = [f"# {title}", f"Each {kind} has a page with a runnable example, its parameters and its sources."]
    for setting, members in group_by_setting(list_built_in(kind)).items():
        rows = [f"| [`{entry.name}`]({page_name(entry)}) | {escape_cell(inline(entry.summary))} |" for entry in members]
        blocks += [f"## {setting}", "\n".join([f"| {kind} | summary |", "|---|---|", *rows])]
    return "\n\n".join([*blocks, *format_paper_names(kind)])


def trials_page() -> str:
    """Describe all trials: the docstring of each file, and the parameters of each name."""
    trials = list_built_in("trial")
    by_file: dict[str, list[Entry]] = {}
    for entry in trials:
        by_file.setdefault(entry.target.__module__, []).append(entry)

    blocks = ["# Trials", format_contents(entry.name for entry in trials)]
    for module, together in by_file.items():
        names = ", ".join(entry.name for entry in together)
        blocks += [f"## {names}", *module_text(module, results=False), code_link(module)]
        for entry in together:
            blocks += [f"### {entry.name}" if len(together) > 1 else "", *describe_entry(entry)]
    return "\n\n".join(blocks)


def format_contents(headings: Iterable[str]) -> str:
    """Return links to the headings of a page."""
    return ", ".join(f"[`{heading}`](#{anchor(heading)})" for heading in headings)


def code_link(module: str) -> str:
    """Return a link to the source of a module."""
    path = code_path(module)
    return f"Code: [`{path}`](../../{path})"


def module_text(module: str, *, results: bool = True) -> Iterator[str]:
    """Yield the docstring of a module as Markdown, with or without its results."""
    text = importlib.import_module(module).__doc__ or ""
    yield from described(text if results else text.partition("\n\nResults:")[0])


def describe_entry(entry: Entry) -> Iterator[str]:
    """Yield the summary, source, parameters and examples of one name."""
    sections = parts(inspect.getdoc(entry.target) or "")
    yield prose(sections[""]) + (f" Source: {inline(entry.source)}." if entry.source else "")
    yield tabulate_parameters(entry.target, items(sections.get("Args", "")))
    yield format_declarations(entry)


def experiments_page() -> str:
    """Describe the experiments with their sizes."""
    experiments = list_built_in("experiment")
    blocks = ["# Experiments", format_contents(entry.name for entry in experiments)]
    for entry in experiments:
        text = "\n\n".join(module_text(entry.origin))
        summary = "" if text.startswith(inline(entry.summary)) else inline(entry.summary)
        blocks += [f"## {entry.name}", summary, text, code_link(entry.origin)]
        blocks.append(tabulate_sizes(entry.target))
    return "\n\n".join(blocks)


def tabulate_sizes(experiment: Any) -> str:
    """Return a table of the sizes of an experiment and of its smoke version."""
    small = experiment.smoked()
    rows = [
        ("replications R", f"{experiment.replications:,}", f"{small.replications:,}"),
        ("seed", str(experiment.seed), str(small.seed)),
    ]
    if isinstance(experiment, NeuralExperiment):
        rows.append(("trials", format_labels(experiment.trials), format_labels(small.trials)))
    else:
        rows.insert(0, ("rounds T", f"{experiment.horizon:,}", f"{small.horizon:,}"))
        rows.append(("environments", format_labels(experiment.environments), format_labels(small.environments)))
        rows.append(("agents", format_labels(experiment.agents), format_labels(small.agents)))
    same = [(name, full, "the same" if full == little else little) for name, full, little in rows]
    lines = [f"| {name} | {full} | {little} |" for name, full, little in same]
    return "\n".join(["| | full | `--smoke` |", "|---|---|---|", *lines])


MANY = 12  # labels that a cell of a table may hold


def format_labels(specs: Sequence[Spec]) -> str:
    """List the labels of specifications, or summarise their parameters if there are more than `MANY`."""
    if len(specs) <= MANY:
        return f"{len(specs)}: " + ", ".join(f"`{escape_cell(spec.label)}`" for spec in specs)
    names = dict.fromkeys(spec.name for spec in specs)
    return f"{len(specs)}: " + "; ".join(
        summarise_parameters(name, [s for s in specs if s.name == name]) for name in names
    )


def summarise_parameters(name: str, specs: Sequence[Spec]) -> str:
    """List the values that each parameter takes in specifications of one name, in order of appearance."""
    by_parameter: dict[str, dict[str, None]] = {}
    for spec in specs:
        for parameter, value in spec.parameters.items():
            by_parameter.setdefault(parameter, {})[parameter_text(value)] = None
    inside = "; ".join(
        f"{parameter} {', '.join(shorten_values(list(values)))}" for parameter, values in by_parameter.items()
    )
    return f"{len(specs)} of `{name}` with {escape_cell(inside)}" if inside else f"{len(specs)} of `{name}`"


def shorten_values(values: list[str]) -> list[str]:
    """Keep at most `MANY` values, followed by the number of the rest."""
    return values if len(values) <= MANY else [*values[:MANY], f"and {len(values) - MANY} more"]


def parameter_text(value: Any) -> str:
    """Return a parameter's value as a table shows it: a mapping as ``omega=1.0 gamma=0.1``."""
    if isinstance(value, Mapping):
        return " ".join(f"{name}={inner}" for name, inner in value.items())
    return str(value)


# --- Python


def python_page() -> str:
    """Describe the public names of `MODULES`, each under the first module that exports it."""
    blocks = ["# Python API", format_contents(MODULES)]
    seen: set[int] = set()
    for name, chosen in MODULES.items():
        module = importlib.import_module(name)
        blocks += [f"## {name}", *(module_text(name) if chosen is None else [format_first_sentence(module)])]
        if module is interfaces:
            for setting, names in group_hooks().items():
                blocks.append(f"## Optional methods: {setting[0].lower()}{setting[1:]}")
                blocks += [block for hook in names for block in describe_object(hook, getattr(module, hook))]
            continue

        for public in chosen or names_of(module):
            thing = getattr(module, public)
            if (inspect.isclass(thing) or callable(thing)) and id(thing) not in seen and is_documented(module, thing):
                seen.add(id(thing))
                blocks += describe_object(public, thing)
    return "\n\n".join(blocks)


def is_documented(module: ModuleType, thing: Any) -> bool:
    """Return whether an object belongs to the package and has a docstring, unlike a type alias."""
    return str(getattr(unwrap_kernel(thing), "__module__", "")).startswith("bandits") and bool(
        unwrap_kernel(thing).__doc__
    )


def unwrap_kernel(thing: Any) -> Any:
    """Return the Python function behind a compiled function."""
    return getattr(thing, "py_func", thing)


def describe_object(name: str, thing: Any, level: str = "###") -> Iterator[str]:
    """Describe a class with its methods, or a function."""
    yield f"{level} {name}"
    thing = unwrap_kernel(thing)
    is_error = inspect.isclass(thing) and issubclass(thing, Exception)
    if not is_error and not getattr(thing, "_is_protocol", False):
        yield textwrap.indent(signature(name, thing), "    ")
    docstring = inspect.getdoc(thing) or ""
    if inspect.ismethod(thing):
        first = next(iter(inspect.signature(thing.__func__).parameters))
        docstring = re.sub(rf"(?<=^Args:\n) +{first}: .*\n", "", docstring, flags=re.M)
    yield from described(docstring)
    for base in thing.__bases__[::-1] if inspect.isclass(thing) else ():  # the fields of `Problem`
        if dataclasses.is_dataclass(base):
            yield from described(inspect.getdoc(base) or "")
    if not is_error:
        yield from (describe_member(f"{name}.{inner}", member) for inner, member in find_members(thing).items())


def find_members(thing: Any) -> dict[str, Any]:
    """Return the public properties and the documented public methods that a class defines; a function has none."""
    members = {}
    for name, member in vars(thing).items() if inspect.isclass(thing) else ():
        is_method = inspect.isfunction(getattr(member, "__func__", member))
        if not name.startswith("_") and (isinstance(member, property) or (is_method and member.__doc__)):
            members[name] = member
    return members


def describe_member(name: str, member: Any) -> str:
    """Describe a method or property."""
    if isinstance(member, property):
        return "\n\n".join([f"#### {name}", *described(inspect.getdoc(member) or "")])
    function = getattr(member, "__func__", member)
    if not isinstance(member, staticmethod):
        function = MethodType(function, object())  # callers do not pass the first argument, whatever its name
    return "\n\n".join(describe_object(name, function, "####"))


# --- the command line


def commands() -> Mapping[str, Any]:
    """Return the commands of the command line by name."""
    import typer

    from bandits.cli import app

    by_name: Mapping[str, Any] = typer.main.get_command(app).commands  # type: ignore[attr-defined]  # it is a group
    return by_name


def describe_exit_status() -> str:
    """Return the paragraph on the output and the exit status of all commands."""
    return inline((importlib.import_module("bandits.cli").__doc__ or "").strip().split("\n\n")[-1])


def split_help(command: Any) -> list[str]:
    """Return the description of a command, followed by its examples."""
    return " ".join(command.help.split()).split(" Example: ")


def command_line_page() -> str:
    """Describe every command with its options."""
    blocks = ["# Command line", describe_exit_status()]
    for title, names in COMMAND_GROUPS.items():
        links = [f"[`{name}`](#bandits-{name})" for name in names.split()]
        blocks.append(f"**{title}:** {', '.join(links)}")

    first_uses: dict[tuple[str, str], str] = {}  # the command under which an option and its meaning stand
    for name, command in commands().items():
        text, *examples = split_help(command)
        blocks += [f"## bandits {name}", inline(text), "\n".join(f"    {example}" for example in examples)]
        blocks += tabulate_options(name, describe_options(command.params), first_uses)
    return "\n\n".join(blocks)


def tabulate_options(
    command: str, options: Iterable[tuple[str, str]], first_uses: dict[tuple[str, str], str]
) -> Iterator[str]:
    """Yield a table of a command's arguments and new options, and a line for the options of each earlier command."""
    rows = []
    shared: dict[str, list[str]] = {}
    for option, meaning in options:
        first_use = first_uses.setdefault((option, meaning), command)
        flag = option.strip("`").split()[0]
        if first_use == command or not flag.startswith("--"):
            rows.append(f"| {option} | {meaning} |")
        else:
            shared.setdefault(first_use, []).append(f"`{flag}`")

    if rows:
        yield "\n".join(["| argument or option | meaning |", "|---|---|", *rows])
    for earlier, flags in shared.items():
        yield f"As in [`{earlier}`](#bandits-{earlier}): {', '.join(flags)}."


def describe_options(params: Iterable[Any]) -> Iterator[tuple[str, str]]:
    """Yield arguments and options with what their help says, and their defaults."""
    for param in params:
        is_option = param.param_type_name == "option"
        word = "" if getattr(param, "is_flag", False) else param.metavar or param.name.rstrip("_").upper()
        what = f"{param.opts[-1]} {word}".strip() if is_option else word
        meaning = inline(param.help.rstrip(".") + ".")
        has_default = param.default not in (None, False, [], ()) and not callable(param.default)
        if is_option and param.required:
            meaning += " Needed."
        elif has_default and "default:" not in param.help:
            chosen = param.default if isinstance(param.default, list) else [param.default]
            meaning += f" Default: `{' '.join(str(value) for value in chosen)}`."
        yield f"`{escape_cell(what)}`", escape_cell(meaning)


def main() -> None:
    """Write the short pages, and the stubs for type checkers."""
    write_stubs()
    texts = lists()
    REFERENCE.mkdir(exist_ok=True)
    for name, text in texts.items():
        (REFERENCE / name).write_text(text)


if __name__ == "__main__":
    main()
