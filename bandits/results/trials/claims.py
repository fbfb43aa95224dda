"""What a neural run says of the claim that it tries: of each task one comparison by its most telling metric."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict, dataclass

from ...statistics.comparison import Comparison, Gain, gains_over
from ...text.comparisons import claim_line, gain_text
from ...text.wording import count
from ..grouping import grouped
from .records import TrialRecords
from .summaries import deciding
from .variants import Arm, inside

__all__ = ["Outcome", "by_task", "in_one_sentence", "method_of", "outcomes_of", "representatives"]

_IN_WORDS = 3  # tasks whose outcomes fit into a sentence
_IN_NUMBERS = 6  # tasks whose differences do


@dataclass(frozen=True)
class Outcome:
    """Two arms of a task, compared by its most telling metric.

    Attributes:
        task: What is asked; empty where there is one task.
        metric: The metric.
        about: The arm that the claim is about, or the best one.
        other: What it is compared with: the reference, or the best of the others.
        gain: How much better ``about`` is.
        methods: What tells the two apart, in short.
        ahead: Controls, such as a bound or doing nothing, whose mean is better than that of ``about``.
    """

    task: str
    metric: str
    about: str
    other: str
    gain: Gain
    methods: tuple[str, str]
    ahead: tuple[str, ...] = ()

    @property
    def line(self) -> str:
        """The outcome in plain words."""
        return claim_line(*self.methods, self.metric, asdict(self.gain))


def by_task(arms: Sequence[Arm]) -> list[list[Arm]]:
    """Arms of the same task together, in order of declaration."""
    return list(grouped(arms, lambda arm: arm.first.asked).values())


def representatives(log: TrialRecords, arms: Sequence[Arm]) -> dict[str, Arm]:
    """Of the arms of a task the best of each method, by its name; every arm where none has the parameter ``method``."""
    best: dict[str, Arm] = {}
    for arm in best_first(log, arms):
        best.setdefault(method_of(arm), arm)
    return dict(sorted(best.items(), key=lambda item: arms.index(item[1])))


def method_of(arm: Arm) -> str:
    """The parameter ``method`` of an arm, or its label where it has none."""
    return str(arm.first.parameters.get("method") or arm.label)


def _short_names(arm: Arm, other: Arm) -> tuple[str, str]:
    """Titles, methods, names or parameters: the first that differ, without what two arms share."""
    a, b = arm.first, other.first
    own = [
        inside({name: value for name, value in x.own.items() if value != y.own.get(name)}) for x, y in ((a, b), (b, a))
    ]
    methods = [str(facts.parameters.get("method") or "") for facts in (a, b)]
    for first, second in () if a.titled or b.titled else (methods, (a.trial_name, b.trial_name), own):
        if first and second and first != second:
            return first, second
    return arm.label, other.label


def best_first(log: TrialRecords, arms: Sequence[Arm]) -> list[Arm]:
    """Arms of a task by their mean of its most telling metric; as declared where nobody says which way is better."""
    if (judged := deciding(log, arms)) is None:
        return list(arms)
    metric, way = judged

    def rank(arm: Arm) -> float:
        mean = float(log.arm_values(arm, metric).values.mean()) if metric in log.metrics(arm.first) else math.nan
        return math.inf if math.isnan(mean) else -mean if way == "larger" else mean

    return sorted(arms, key=rank)


def outcomes_of(log: TrialRecords, comparisons: Sequence[Comparison]) -> list[Outcome]:
    """Of each task how the arm that the claim is about does against the reference.

    Without a declared one it is the best arm that is no control, and without a reference the next best one. After a
    search it is the arm that was found. Tasks of whose metrics nobody says which way is better have no outcome.

    Args:
        log: What was logged.
        comparisons: Its comparisons: `bandits.results.trials.summaries.comparisons`.
    """
    return [outcome for arms in by_task(log.arms()) if (outcome := _of_task(log, arms, comparisons))]


def _of_task(log: TrialRecords, arms: Sequence[Arm], comparisons: Sequence[Comparison]) -> Outcome | None:
    ordered = best_first(log, arms)
    contenders = [arm for arm in ordered if not arm.first.control]
    tuned = [arm for arm in ordered if any(facts.cell == log.search.get("best") for facts in arm.trials)]
    claimed = [arm for arm in contenders if any(facts.claimed for facts in arm.trials)]
    references = [arm for arm in arms if any(facts.reference for facts in arm.trials)]
    about = next((arm for arm in tuned or claimed or contenders if arm not in references), None)
    rivals = [arm for arm in references or contenders if arm is not about]
    if (judged := deciding(log, arms)) is None or about is None or not rivals:
        return None
    other = min(rivals, key=lambda arm: method_of(arm) == method_of(about))  # another method first
    metric, task, labels = judged[0], about.task, {about.label, other.label}
    pair = [p for p in comparisons if (p.column, p.task) == (metric, task) and {p.agent, p.other} == labels]
    if (gain := gains_over(pair, other.label).get(about.label)) is None:
        return None
    ahead = tuple(method_of(arm) for arm in ordered[: ordered.index(about)] if arm.first.control)
    return Outcome(task, metric, about.label, other.label, gain, _short_names(about, other), ahead)


def in_one_sentence(outcomes: Sequence[Outcome]) -> str:
    """What a run says, and which controls do better than its best method; empty where it says nothing."""
    controls = Counter(name for outcome in outcomes for name in outcome.ahead)
    ahead = ", ".join(f"{name} on {count(tasks, 'task')}" for name, tasks in controls.items())
    if not controls:
        return _compared(outcomes)
    return f"{_compared(outcomes)}. Controls that do better: {ahead if len(outcomes) > 1 else ', '.join(controls)}"


def _compared(outcomes: Sequence[Outcome]) -> str:
    """Of a few tasks in full, of many by counting them."""
    if len(outcomes) <= _IN_WORDS:
        return "; ".join(f"{outcome.task}: {outcome.line}" if outcome.task else outcome.line for outcome in outcomes)
    better = sum(outcome.gain.separated and outcome.gain.mean > 0 for outcome in outcomes)
    worse = sum(outcome.gain.separated and outcome.gain.mean < 0 for outcome in outcomes)
    names = {outcome.methods for outcome in outcomes}
    about, other = names.pop() if len(names) == 1 else ("the best method", "the one that it is compared with")
    tasks, rest = count(len(outcomes), "task"), len(outcomes) - better - worse
    if better + worse:
        sentence = (
            f"{about} is better than {other} on {better} of {tasks}, worse on {worse}, and not separated on {rest}"
        )
    else:
        sentence = f"{about} and {other} are not separated on any of {tasks}"
    if len(outcomes) > _IN_NUMBERS or len({outcome.metric for outcome in outcomes}) > 1:
        return sentence
    gains = ", ".join(f"{gain_text(asdict(outcome.gain))} ({outcome.task.rpartition('=')[2]})" for outcome in outcomes)
    return f"{sentence}; {outcomes[0].metric} gained: {gains}"
