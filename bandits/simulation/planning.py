"""The plan of an experiment: each pair of environment and agent is built once, as a check, and becomes a cell."""

import dataclasses
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from ..errors import BadParameter, BanditsError, PlayError, UnsupportedProblem, UsageError, with_user_line
from ..errors.doubts import add_doubt, record_doubts, silence_warnings
from ..interfaces import SupportsRemarks, supports
from ..numerics.streams import Streams
from ..protocol import Agent, Environment
from ..registry import lookup
from ..scheduler.declaration import OutputFinder
from ..text.wording import join_first_names
from .cell import Cell, LeftOut, describe_problem_kind
from .cells.history_size import check_observation_limit, estimate_history_size
from .cells.refusals import explain_refusal
from .cells.regret_check import why_not_regret
from .checking.declarations import list_ignored_abilities, list_ignored_traits
from .checking.footprint import check_memory
from .checking.overrides import check_hook_names, check_overrides
from .playing.pairing import find_chooser
from .playing.unbatched import build_batched_environment
from .playing.warm_start.history import shorten_histories
from .playing.warm_start.refusals import check_environment_is_stateless
from .recording.agent_log import check_log_signature, list_players, unwrap
from .specs import Spec
from .wrappers.warm_started import WarmStarted

_LANES = 2  # the smallest batch suffices for a check


@dataclass
class Plan:
    """The cells of an experiment by their keys, and the pairs that an agent cannot play.

    Attributes:
        make_cell: Returns the cell of an environment and an agent, with the experiment's sizes.
        seed: Seed of the experiment.
        horizon: Number of rounds.
        workers: Processes that will play on this machine, and share its memory.
        unbuilt: Full labels of agents to skip building, because their constructors crash the process.
        lenient: Also leave out pairs with a wrong name or parameter, with the error as the reason.
        find_output: Returns a file that a class of a cell has written earlier. Such a cell is not built.
    """

    make_cell: Callable[..., Cell]
    seed: int
    horizon: int
    workers: int
    unbuilt: Sequence[str]
    lenient: bool
    find_output: OutputFinder
    cells: dict[str, Cell] = field(default_factory=dict)
    left_out: list[LeftOut] = field(default_factory=list)
    _ignored: dict[int, list[str]] = field(default_factory=dict)  # declarations without effect, by the agent's id

    def add_environment(self, env_spec: Spec, agents: Sequence[Spec], should_play: Callable[[Spec], bool]) -> None:
        """Add a cell for each agent that should play the environment, or the reason why it cannot."""
        players = list(filter(should_play, agents))
        if players and all(self.find_output(self.make_cell(env_spec, agent_spec)) for agent_spec in players):
            for agent_spec in players:
                self._add_unchecked_cell(self.make_cell(env_spec, agent_spec))
            return

        tolerated_errors = (UsageError,) if self.lenient else ()
        try:
            with record_doubts() as env_doubts:
                env = build_batched_environment(env_spec, Streams(self.seed, _LANES))
            _check_regret(env_spec.layers[-1], self.seed, self.horizon)
            check_environment_is_stateless(env_spec, env, self.seed, self.horizon)
        except tolerated_errors as error:
            self.left_out += [LeftOut(env_spec.label, agent_spec.label, str(error)) for agent_spec in agents]
            return

        if not env_spec.built_in:
            _check_hooks_of_users(env_spec)
            for line in list_ignored_traits(env):
                env_doubts.append(line)
                add_doubt(f"{env_spec.label}: {line}")

        agents_by_remark: dict[str, list[str]] = {}
        kind = describe_problem_kind(env_spec, env.problem)
        for agent_spec in players:
            cell = self.make_cell(env_spec, agent_spec, problem_kind=kind)
            if self.find_output(cell):
                self._add_unchecked_cell(cell)
                continue

            doubts: list[str] = []
            try:
                if agent_spec.full_label not in self.unbuilt:
                    with record_doubts() as doubts, shorten_histories():
                        player = cell.build_agent(env, Streams(self.seed, _LANES))
                    remarks = _collect_remarks(env, player)
                    if id(agent_spec) not in self._ignored:
                        self._ignored[id(agent_spec)] = _list_ignored_declarations(agent_spec, player)
                        remarks = [*self._ignored[id(agent_spec)], *remarks]
                    doubts += [*self._ignored[id(agent_spec)], *remarks]
                    for remark in remarks:
                        agents_by_remark.setdefault(remark, []).append(agent_spec.label)
                    check_observation_limit(agent_spec, env_spec, env.problem, self.horizon)
                    history_size = _LANES * estimate_history_size(agent_spec, env.problem, self.horizon)
                    check_memory(cell.label, env, player, self.workers, history_size)
                    _try_logged_rounds(player)
            except (UnsupportedProblem, *tolerated_errors) as error:
                self.left_out.append(LeftOut(env_spec.label, agent_spec.label, explain_refusal(cell, env, error)))
                continue
            except BanditsError:
                raise
            except Exception, SystemExit:
                pass  # a broken constructor is reported by the run, with its cell; other cells go on
            self._add_cell(cell, env, (*env_doubts, *doubts))

        for remark, labels in agents_by_remark.items():
            with suppress(UserWarning):  # a remark stops no run, even where warnings are errors
                add_doubt(f"{join_first_names(labels, 'and')} on {env_spec.label}: {remark}")

    def _add_unchecked_cell(self, cell: Cell) -> None:
        try:
            self._add_cell(dataclasses.replace(cell, output=self.find_output(cell)))
        except UsageError as error:  # a wrong parameter
            if not self.lenient:
                raise
            self.left_out.append(LeftOut(cell.environment.label, cell.agent.label, str(error)))

    def _add_cell(self, cell: Cell, env: Environment | None = None, doubts: tuple[str, ...] = ()) -> None:
        if doubts:
            cell = dataclasses.replace(cell, doubts=doubts)
        if cell.key in self.cells:
            raise BadParameter(f"{cell.label} is declared twice: remove one, or change a parameter")
        if env is not None:
            cell.keep_sample(env)
        self.cells[cell.key] = cell


def _check_regret(spec: Spec, seed: int, horizon: int) -> None:
    """Refuse a plain environment whose ``step`` returns something else in the place of the regret."""
    if reason := why_not_regret(spec, seed, horizon):
        raise BadParameter(f"environment {spec.label}: {reason}")


def _try_logged_rounds(player: Agent) -> None:
    """Let a user's class learn the first logged rounds, which show whether its choices leave anything behind."""
    for wrapper in list_players(player):
        if isinstance(wrapper, WarmStarted) and wrapper.may_refuse:
            with suppress(PlayError), silence_warnings():  # the run reports any other fault, with its cell
                wrapper.learn_history()


def _check_hooks_of_users(spec: Spec) -> None:
    """Refuse a misspelt method in the classes of a declaration that are not built in."""
    for entry in spec.entries:
        if not entry.built_in:
            check_hook_names(entry.user_class)


def _list_ignored_declarations(spec: Spec, player: Agent) -> list[str]:
    """Return warnings about the attributes of a user's agent, which ``player`` is or wraps."""
    _check_hooks_of_users(spec)
    entry = lookup("agent", find_chooser(spec).name)
    if entry.built_in or not isinstance(entry.target, type):
        return []
    check_overrides(unwrap(player))
    check_log_signature(player)
    return list_ignored_abilities(unwrap(player))


def _collect_remarks(environment: Environment, player: Agent) -> list[str]:
    """Return the environment's warnings about an agent. The run does not ask again, so a failure is reported here."""
    try:
        if not supports(environment, SupportsRemarks):
            return []
    except BadParameter as error:  # the user has an unrelated method `remarks`, which changes no result
        return [str(error)]
    try:
        return list(environment.remarks(player))
    except BanditsError:
        raise
    except Exception as error:
        return [f"remarks(agent) of the environment failed: {with_user_line(error)}"]
