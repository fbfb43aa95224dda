"""The default size of a neural experiment: full size on a GPU, smoke size on a CPU."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from ...errors import BadParameter, UsageError
from ...scheduler.settings import Settings
from ...simulation.values import short
from ...text.wording import count
from ..devices import device_for
from ..experiment import NeuralExperiment
from .cells import TrialCell

_MOST_NAMED = 4  # parameters in the line


def sized(
    experiment: NeuralExperiment,
    settings: Settings,
    *,
    smoke: bool = False,
    full: bool = False,
    pick: Callable[[NeuralExperiment], NeuralExperiment] = lambda declared: declared,
    change: Callable[[NeuralExperiment], NeuralExperiment] = lambda picked: picked,
) -> tuple[NeuralExperiment, str | None]:
    """The experiment at the size that fits the device, and a line that says so where it is not what was asked for.

    Trials that want no GPU run at full size everywhere. ``pick`` selects trials, of either size: what the smoke size
    says of a trial that is not selected does not matter. ``change`` then sets what the user has given, which
    holds at any size.

    Raises:
        UsageError: The full size is asked for on a GPU, and there is none.
    """
    if smoke and full:
        raise BadParameter("--smoke and --full cannot be combined: give one of them")
    wanted = max(TrialCell(spec, 0, 1).gpus for spec in pick(experiment).trials)
    on_cpu = wanted > 0 and device_for(settings, wanted) == "cpu"
    lacks = on_cpu and settings.device != "cpu"
    if full and lacks and settings.device == "cuda":
        raise UsageError(f"no GPU is visible: --device cpu --full runs '{experiment.name}' at full size on the CPU")
    small = smoke or (on_cpu and not full)
    version = experiment.smoked() if small else experiment
    try:
        version = pick(version)
    except BadParameter as error:  # the full size has them, as `wanted` shows
        raise BadParameter(f"the smoke size of '{experiment.name}' lacks a selected trial: use --full") from error
    chosen = change(version)
    if not on_cpu:
        return chosen, None
    size = "at full size"
    if small:
        whole = pick(experiment)
        with suppress(UsageError):  # a change may name a trial that only the smoke size has
            whole = change(whole)
        if less := _reductions(whole, chosen):
            size = f"at its smoke size: {', '.join(less)}"
            if not smoke:
                size += " (--full for the full size)"
    reason = "no GPU is visible: " if lacks else ""
    if lacks and settings.cluster_gpus is not None:
        reason = "the cluster has no GPU (--device cuda waits for one): "
    return chosen, f"{reason}{experiment.name} runs on the CPU {size}"


def _reductions(whole: NeuralExperiment, small: NeuralExperiment) -> list[str]:
    """List how the smoke size differs from the full one: replications, trials, and the values of parameters."""
    counts = {
        "replication": (small.replications, whole.replications),
        "trial": (len(small.trials), len(whole.trials)),
    }
    less = [f"{count(now, what)} instead of {was}" for what, (now, was) in counts.items() if now != was]
    before = _values(whole)
    after = _values(small)
    changed = []
    for name in (name for name in after if name in before):
        new = [value for value in after[name] if value not in before[name]]
        gone = [value for value in before[name] if value not in after[name]]
        if new and gone:
            changed.append(f"{name}={_listed(new)} instead of {_listed(gone)}")
        elif new:
            changed.append(f"{name}={_listed(new)}")
        elif gone and all(isinstance(spec.parameters.get(name, ""), str) for spec in whole.trials):  # such as methods
            changed.append(f"without {name}={_listed(gone)}")
    if len(changed) > _MOST_NAMED + 1:
        changed[_MOST_NAMED:] = [f"and {len(changed) - _MOST_NAMED} more parameters"]
    return less + changed


def _values(experiment: NeuralExperiment) -> dict[str, list[str]]:
    """The values that each parameter has in the trials."""
    values: dict[str, list[str]] = {}
    for spec in experiment.trials:
        for name, value in spec.parameters.items():
            if (text := short(value)) not in values.setdefault(name, []):
                values[name].append(text)
    return values


def _listed(values: list[str]) -> str:
    return " or ".join(values) if len(values) <= 3 else f"{values[0]} to {values[-1]}"
