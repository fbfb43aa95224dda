"""The verdict on a case, and the shrinking of a case that fails."""

from dataclasses import fields, replace
from typing import NamedTuple

from bandits.errors import BanditsError

from .cases import Case, can_express, complete
from .compilable import compare_compiled, make_compilable
from .laws import list_broken_laws
from .playing import play
from .refusals import find_true_reason
from .twins import RUNNERS, list_changed_columns, make_twin

FAILURES = ("silently wrong", "crashed")

# A warning excuses a broken law only if it names the value: by default in quotes, as in 'costs'.
_WORDS_OF_WARNINGS = {
    "log.simple_regret": "the gap of a recommended arm is unknown",
    "the agent's log": "does not carry an agent's log columns",
    "the environment's log": "does not carry an environment's log columns",
}


class Verdict(NamedTuple):
    """One of "right", "warned", "refused" and the `FAILURES`, with the broken laws, the reason or the error."""

    kind: str
    details: frozenset[str] = frozenset()


def is_excused(law, warnings):
    words = _WORDS_OF_WARNINGS.get(law, f"'{law.partition('.')[2]}'")
    return any(words in warning for warning in warnings)


def judge_error(case, error):
    """Accept only a refusal of one line whose reason is true."""
    message = str(error)
    reason = isinstance(error, BanditsError) and "\n" not in message and find_true_reason(case, message)
    return Verdict("refused", frozenset([reason])) if reason else Verdict("crashed", frozenset([message]))


def judge(case, folder):
    """Play a case and its twin, with their source files in a folder."""
    try:
        run = play(case, folder)
    except Exception as error:
        return judge_error(case, error)
    broken = list_broken_laws(case, run.rows)
    silent = {law for law in broken if not is_excused(law, run.warnings)}

    if twin := make_compilable(case) if case.twin == "compiled" else make_twin(case):
        try:
            silent |= compare_twin(run, twin, folder)
        except Exception as error:
            verdict = judge_error(twin, error)  # a further layer or option may be refused
            if verdict.kind != "refused":
                return verdict

    if silent:
        return Verdict("silently wrong", frozenset(silent))
    return Verdict("warned" if broken else "right", frozenset(broken))


def compare_twin(run, twin, folder):
    """Return the laws that a twin breaks without a warning, and the columns in which its log differs from a run's."""
    if twin.twin == "compiled":
        return compare_compiled(twin)
    if twin.twin in RUNNERS:
        return list_changed_columns(run.rows, play(twin, folder, RUNNERS[twin.twin]).rows)

    twin_run = play(twin, folder)
    silent = {law for law in list_broken_laws(twin, twin_run.rows) if not is_excused(law, twin_run.warnings)}
    return silent | list_changed_columns(run.rows, twin_run.rows)


def shrink(case, verdict, folder):
    """Return the case without every feature that the failure does not need."""
    for item in reversed(fields(Case)):
        smaller = complete(replace(case, **{item.name: item.default}))
        if smaller != case and can_express(smaller):
            other = judge(smaller, folder)
            if other.kind == verdict.kind and (other.kind == "crashed" or other.details & verdict.details):
                case = smaller
    return case
