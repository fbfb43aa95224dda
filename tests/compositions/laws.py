"""The laws of a run, checked against the ledger. Each function yields the names of the values that break a law.

1. The log has the rewards, regrets and columns of real plays, and the agent's columns and answer.
2. Each method of the environment is called once in a round, and only real plays change its state.
3. The learners of a bandit share their world.
4. The agent is asked once for each decision.
5. Each value reaches the right agent unchanged, once, and in the right round. Other arguments keep their defaults.
6. A learner neither plays nor sends nor receives before it joins.
"""

import itertools
from collections import Counter, defaultdict
from typing import Any, NamedTuple

import numpy as np

from bandits import Streams

from .expectations import expect_choices, expect_constructor, expect_updates, has_own_clock, rescale
from .playing import LINK_PROBABILITIES, MESSAGE_DELAY, SEED, count_learners, get_activity
from .signatures import list_offered
from .spies import HORIZON, N_ARMS, Ledger, Play, compute_gaps, compute_means, count_messages


class Turn(NamedTuple):
    """A play that the log has counted, with its row and that round's reward and regret."""

    row: Any
    play: Play | None
    reward: float
    regret: float


def are_same(a, b):
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(are_same(a[key], b[key]) for key in a)
    if any(value is None or isinstance(value, str | dict) for value in (a, b)):
        return type(a) is type(b) and a == b

    a, b = np.asarray(a, dtype=float), np.asarray(b, dtype=float)
    return a.shape == b.shape and bool(((abs(a - b) < 1e-12) | (np.isnan(a) & np.isnan(b))).all())


def list_differences(method, given, expected):
    """Return the arguments of a call that have a wrong value."""
    return [f"{method}.{name}" for name in given if name in expected and not are_same(given[name], expected[name])]


def list_broken_laws(case, rows):
    """Return the names of all values that break a law in the run that has just been played."""
    broken = set()
    for replication, own_rows in rows.groupby("replication"):
        turns = read_turns(own_rows)
        if any(turn.play is None for turn in turns):
            return {"log.reward"}

        order = np.arange(N_ARMS)
        if case.shuffle and case.action != "point":
            order = Streams(SEED, 1, replication).instance.permutation(1, N_ARMS)[:, 0]
        agents = {}
        for learners in group_by_agent(case):
            own_turns = [turn for turn in turns if turn.row.learner in learners]
            spy, broken_here = find_agent(case, own_turns, learners, order, agents.values())
            agents |= dict.fromkeys(learners, spy)
            broken |= broken_here

        broken.update(check_environments(case, turns))
        broken.update(check_log(case, turns))
        broken.update(check_answers(case, turns, own_rows.iloc[-1], agents, order))
        broken.update(check_delayed_estimate(case, own_rows.iloc[-1], agents[0], order))
        broken.update(check_messages(case, agents))
    return broken


def read_turns(rows):
    """Return the turns of one replication, in the order of rounds and learners."""
    gains = rows.groupby("learner")[["reward", "regret"]].diff().fillna(rows[["reward", "regret"]])
    steps = zip(rows.itertuples(), gains["reward"], gains["regret"], strict=True)
    return [Turn(row, Ledger.plays.get(reward), reward, regret) for row, reward, regret in steps if reward]


def find_bandit(case, learner):
    return learner % 2 if case.two_bandits else 0


def group_by_agent(case):
    """Return the learners for which each object of the agent plays."""
    groups = defaultdict(list)
    for learner in range(count_learners(case)):
        groups[find_bandit(case, learner) if case.wrapper == "centralised" else learner].append(learner)
    return list(groups.values())


# --- The environment and the log


def check_environments(case, turns):
    n_steps = defaultdict(int)
    worlds = defaultdict(set)
    for row, play, _, _ in turns:
        bandit = find_bandit(case, row.learner)
        worlds[bandit].add(play.round.world)

        is_judged = case.answers or case.wrapper == "fixed_budget"  # by one more step, if the means are unknown
        for method, n_calls in play.round.n_calls.items():
            if n_calls > 1 and not (method == "step" and is_judged and row.t == turns[-1].row.t):
                yield f"{method} is called twice"

        gets_reward = case.outcomes == "fee" or (case.outcomes == "optional fee" and case.has_graph_layer)
        expected = {"t": row.t, "option": None, "reward": play.round.outcomes[play.action] if gets_reward else None}
        for method, given in play.round.given.items():
            yield from list_differences(method, given, expected)

        owner = bandit if case.has_arrivals else row.learner
        n_steps[owner] = row.t if case.is_team else n_steps[owner] + 1
        if play.n_steps not in (None, n_steps[owner]):
            yield "a step without a play"

    if any(len(drawn) > 1 for drawn in worlds.values()):
        yield "the learners' world"


def compute_expected_gaps(case, turns, learner, play_round):
    """Return a learner's gaps in a round; None if a bandit that they depend on was never played."""
    worlds = {find_bandit(case, turn.row.learner): turn.play.round.world for turn in turns}
    if any(find_bandit(case, other) not in worlds for other in range(count_learners(case))):
        return None

    means = [compute_means(case, worlds[find_bandit(case, i)], play_round.t) for i in range(count_learners(case))]
    own_share = case.own_share or 1.0
    return compute_gaps(own_share * means[learner] + (1 - own_share) * np.mean(means, axis=0), play_round.absent)


def is_estimate_right(case, row, counts, totals):
    """Compare with the spy's estimate. The agent `fixed_budget` has its own estimate: the sample means."""
    estimate = getattr(row, "estimate", np.nan)
    if case.wrapper != "fixed_budget":
        return are_same(rescale(case, estimate), counts / 32)
    if case.is_delayed:  # the agent has seen only some of the rewards: see `check_delayed_estimate`
        return True
    return np.allclose(estimate, totals / np.where(counts > 0, counts, np.nan), equal_nan=True)


def check_delayed_estimate(case, last_row, sampler, order):
    """Compare the last estimate of `fixed_budget` with the means of the rewards that have reached its sampler."""
    if case.wrapper != "fixed_budget" or case.environment_log != "estimate" or not case.is_delayed or sampler is None:
        return

    arms = order[[given["arm"] for given, _ in sampler.calls["update"]]]
    rewards = [given["reward"] for given, _ in sampler.calls["update"]]
    counts = np.bincount(arms, minlength=N_ARMS)
    means = np.bincount(arms, rewards, N_ARMS) / np.where(counts > 0, counts, np.nan)
    if not are_same(rescale(case, last_row["estimate"]), means):
        yield "log.estimate"


def check_log(case, turns):
    counts = defaultdict(lambda: np.zeros(N_ARMS))
    totals = np.zeros(N_ARMS)  # of the rewards, for an estimate, which needs a single learner
    for row, play, reward, regret in turns:
        if row.t < get_activity(case, "joins")[row.learner]:
            yield "a play before joining"
        if reward != play.reward:
            yield "log.reward"
        if row.t != play.round.t or (case.is_team and row.learner != play.learner):
            yield "log.t"

        arms = 0 if case.action == "point" else play.action
        gaps = compute_expected_gaps(case, turns, row.learner, play.round)
        if gaps is not None and case.action != "team with one regret" and not are_same(regret, np.sum(gaps[arms])):
            yield "log.regret"
        if case.trace and case.action != "point" and not are_same(row.action, play.action):
            yield "log.action"

        if case.environment_log and not are_same(getattr(row, "n_steps", None), play.n_steps):
            yield "the environment's log"
        counts[row.learner][arms] += case.action != "point"
        totals[arms] += reward
        logs_estimate = case.environment_log == "estimate" and hasattr(row, "n_steps")  # a lost log is reported above
        if logs_estimate and not is_estimate_right(case, row, counts[row.learner], totals):
            yield "log.estimate"
        has_stopped = getattr(row, "answer", -1) >= 0  # the agent's columns end with the answer
        if case.agent_log and not has_stopped and not are_same(getattr(row, "counts", None), counts[row.learner]):
            yield "the agent's log"


def check_answers(case, turns, last_row, agents, order):
    if not case.answers or case.wrapper or None in agents.values() or last_row["answer"] < 0:
        return

    answers = [order[spy.identity % N_ARMS] for spy in agents.values()]
    if not are_same(last_row["answers"] if case.has_learners else [last_row["answer"]], answers):
        yield "log.answer"
    if case.environment_log and not case.has_learners and last_row.get("n_steps") != turns[-1].play.n_steps:
        yield "the environment's log"

    last_round = turns[-1].play.round
    if "simple_regret" in last_row and last_round.t == last_row.get("rounds", last_round.t):
        gaps = [compute_expected_gaps(case, turns, learner, last_round) for learner in agents]
        expected = np.mean([own_gaps[arm] for own_gaps, arm in zip(gaps, answers, strict=True)])
        if not are_same(last_row["simple_regret"], expected):
            yield "log.simple_regret"


# --- The agent


def list_choices(spy):
    """Return the arguments and the result of each call in which a spy has chosen to play."""
    return [(given, action) for given, action in spy.calls["select"] if action != -1]


def find_agent(case, turns, served, order, taken):
    """Return the spy that has made these plays, and the values that break a law for that spy.

    Two learners may have made the same plays, so a spy that another learner has ``taken`` comes last.
    """
    if not turns:
        return None, set()

    actions = np.ravel([turn.play.action for turn in turns])
    if case.action != "point":
        actions = np.argsort(order)[actions]
    may_play_on = case.answers  # until its whole batch has answered
    candidates = []
    for spy in Ledger.agents.values():
        choices = np.ravel([action for _, action in list_choices(spy)])
        if are_same(choices[: len(actions)] if may_play_on else choices, actions):
            candidates.append((spy, set(check_agent(case, spy, turns, served, order))))
    return min(
        candidates, key=lambda pair: (len(pair[1]), pair[0] in taken), default=(None, {"one choice for each play"})
    )


def check_agent(case, spy, turns, served, order):
    yield from list_differences("agent", spy.constructor_arguments, expect_constructor(case, served))

    rounds = [number if has_own_clock(case) else turn.row.t for number, turn in enumerate(turns, start=1)]
    expected_choices = [
        call for turn, t in zip(turns, rounds, strict=True) for call in expect_choices(case, turn.play, t, order)
    ]
    may_keep_default = {"absent", "available"} - list_offered(case)  # where all arms are available
    for (given, _), expected in zip(list_choices(spy), expected_choices, strict=False):
        filled = {name: value for name, value in given.items() if value is not None or name not in may_keep_default}
        yield from list_differences("select", filled, expected)

    pending = [given["arm"] for given, _ in spy.calls["played"]]
    if case.counts_pending and not are_same(pending, [action for _, action in list_choices(spy)]):
        yield "played.arm"
    yield from check_updates(case, spy, turns, rounds, order)


def check_updates(case, spy, turns, rounds, order):
    """Match each update with the due update that it resembles most."""
    is_constant = not isinstance(case.delay, str)
    delay = (case.delay or 0) if is_constant else 0
    batch_every = case.batch_every or 1
    knows_round = is_constant and batch_every == 1 and not (delay and has_own_clock(case))

    due = []
    for turn, t in zip(turns, rounds, strict=True):
        must_arrive = is_constant and not case.missing and turn.row.t + delay <= HORIZON // batch_every * batch_every
        for update in expect_updates(case, turn.play, turn.reward, t + delay, order):
            due.append((update if knows_round else {name: update[name] for name in update if name != "t"}, must_arrive))

    # After an answer, the log does not have the plays of all updates.
    n_counted = sum(turn.row.t + delay <= turns[-1].row.t for turn in turns) * len(due) // len(turns)
    is_cut_short = case.answers and case.wrapper != "fixed_budget"
    if is_cut_short and (not knows_round or case.missing or case.wrapper):
        return
    for given, _ in spy.calls["update"][:n_counted] if is_cut_short else spy.calls["update"]:
        if not due:
            yield "an update too many"
            return
        differences = [list_differences("update", given, expected) for expected, _ in due]
        nearest = min(range(len(due)), key=lambda i: len(differences[i]))
        yield from differences[nearest]
        del due[nearest]

    if not is_cut_short and any(must_arrive for _, must_arrive in due):
        yield "a lost update"


def list_due_messages(case, agents, learner):
    """Return the sender, the round and the content of each message to a learner."""
    neighbours = agents.keys() - {learner}
    if case.drawn_network:
        neighbours = [i for i in neighbours if learner in agents[i].constructor_arguments["view"].neighbours]

    if case.messages == "unequal links":
        neighbours = np.flatnonzero(LINK_PROBABILITIES[learner]).tolist()

    due = []
    joins = get_activity(case, "joins")
    for t, exchange in itertools.product(range(joins[learner], HORIZON + 1), range(case.exchanges or 1)):
        sent = {i: spy.identity for i, spy in agents.items() if exchange < count_messages(case, spy.identity, t)}
        sent = {i: identity for i, identity in sent.items() if t >= joins[i]}
        if case.messages != "server":
            due += [(sender, t, sent[sender]) for sender in neighbours if sender in sent]
        elif sent:
            due.append((len(agents), t, sum(sent.values())))
    return due


def check_messages(case, agents):
    if not case.messages or None in agents.values():
        return

    delay = MESSAGE_DELAY if case.messages == "late" else 0
    for learner, spy in agents.items():
        calls = [given for given, _ in spy.calls["receive"]]
        if any(not are_same(given["message"][:2], [given["sender"], given["t"] - delay]) for given in calls):
            yield "receive.sender"

        received = Counter(tuple(given["message"]) for given in calls)
        due = Counter(message for message in list_due_messages(case, agents, learner) if message[1] + delay <= HORIZON)
        if received - due:
            yield "receive.message"
        if case.messages not in ("lossy", "unequal links") and not case.answers and due - received:
            yield "the number of messages"
