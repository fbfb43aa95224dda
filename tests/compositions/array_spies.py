"""Classes on arrays that play one spy in each replication."""

import numpy as np

from bandits import Feedback

from .spies import ADJACENCY, N_ARMS, AgentSpy, EnvironmentSpy, compute_means


def stack(values):
    """Join the values of all replications along a last axis."""
    return None if values[0] is None else np.stack(values, axis=-1)


def cut(values, lane):
    """Return a copy of one replication's part of an array."""
    return None if values is None else values[..., lane].copy()[()]


def make_spies(base, case, arguments):
    """Return a function that lists the spies. The engine does not look into functions, so it never sees the ledger."""
    spies = [type("Spy", (base,), {"case": case})() for _ in arguments]
    for spy, given in zip(spies, arguments, strict=True):
        spy.set_up(given)
    return lambda: spies


class ArrayEnvironment:
    """Its only state that a play changes is ``n_steps``, which the engine may have to undo in some replications."""

    may_skip_steps = True

    def __init__(self, streams):
        seeds = zip(streams.reward.integers(0, 2**32), streams.instance.integers(0, 2**32), strict=True)
        arguments = [{"seed": own, "world_rng": np.random.default_rng(shared)} for own, shared in seeds]
        self.get_spies = make_spies(EnvironmentSpy, self.case, arguments)
        self.n_steps = np.zeros(streams.size, dtype=np.int64)

        self.problem = self.get_spies()[0].problem
        if self.case.sleeping:
            self.problem = self.problem.replace(absent=lambda t: stack([s.mark_absent(t) for s in self.get_spies()]))
        if self.case.info == "function":
            hints = {"hint": lambda t: stack([spy.read_hint(t) for spy in self.get_spies()])}
            self.problem = self.problem.replace(info=hints)

    def observe(self, t):
        return stack([spy.begin_round({"t": t}) for spy in self.get_spies()])

    def draw_outcomes(self, t):
        """Implement ``outcomes``, which gives the same numbers in every call of a round."""
        for spy in self.get_spies():
            if spy.now.outcomes is None:
                spy.draw_outcomes({"t": t})
        means = [compute_means(self.case, spy.world, t) for spy in self.get_spies()]
        return stack(means), stack([spy.now.outcomes for spy in self.get_spies()])

    def draw_graphs(self, t):
        """Implement ``adjacency(t)``."""
        return stack([spy.draw_graph({"t": t}) for spy in self.get_spies()])

    def take_step(self, t, action, reward=None):
        """Implement ``step(t, action, reward=None)``."""
        if reward is None and self.case.outcomes == "fee":
            reward = self.draw_outcomes(t)[1][action, np.arange(action.size)]

        feedbacks = []
        for lane, spy in enumerate(self.get_spies()):
            spy.n_steps = self.n_steps[lane]
            feedbacks.append(spy.take_step({"t": t, "arm": cut(action, lane), "reward": cut(reward, lane)}))
        self.n_steps += 1

        names = ("reward", "regret", "observations", "costs")
        columns = [stack([getattr(feedback, name) for feedback in feedbacks]) for name in names]
        extras = {"extra": stack([feedback.extras["extra"] for feedback in feedbacks])} if self.case.extra else None
        return Feedback(*columns, extras=extras)

    def take_step_without_reward(self, t, action):
        """Implement ``step(t, action)``."""
        return self.take_step(t, action)

    def report_columns(self, t):
        """Implement ``log``."""
        return {"n_steps": self.n_steps}


class ArrayAgent:
    """Reads the feedback in the documented way, and tells its spies the same as the engine tells a plain class."""

    leaves_out_arms = True
    learns_any_arm = True

    def __init__(self, problem, streams):
        # A lane that only fills the batch has the streams of another agent, whose entry in the ledger must stay.
        is_filler = np.arange(streams.size) >= streams.used
        seeds = streams.agent.integers(0, 2**32) + 2**32 * is_filler
        arguments = [{"seed": seed, "problem": problem} for seed in seeds]
        self.get_spies = make_spies(AgentSpy, self.case, arguments)
        self.problem = problem
        self.context = None
        self.remembers = ("context",) if problem.context else ()

    def act(self, t, context=None):
        self.context = context
        absent = np.broadcast_to(
            self.problem.absent(t) if self.problem.absent else False, (N_ARMS, len(self.get_spies()))
        )
        actions = [
            spy.pick_action({"t": t, "context": cut(context, lane), "absent": np.flatnonzero(absent[:, lane]).tolist()})
            for lane, spy in enumerate(self.get_spies())
        ]
        return stack(actions)

    def update(self, t, action, feedback):
        self.update_some(t, action, feedback, np.ones(action.shape[-1], dtype=bool))

    def update_some(self, t, action, feedback, seen):
        extras = feedback.extras or {}
        for lane in np.flatnonzero(seen):
            given = {
                "t": t,
                "arm": cut(action, lane),
                "reward": feedback.reward[lane],
                "context": cut(self.context, lane),
            }
            given |= {"observations": cut(feedback.observations, lane), "costs": cut(feedback.costs, lane)}
            given["extra"] = cut(extras.get("extra"), lane)
            if self.problem.has_side_observations:
                given["observations"] = feedback.revealed(self.problem, action).of_replication(lane)
            elif self.case.observations == "dict":  # a field holds only numbers
                given["observations"] = cut(extras.get("observations"), lane)
            self.get_spies()[lane].note_call("update", given)

    def count_play(self, t, action):
        """Implement ``played``."""
        for lane, spy in enumerate(self.get_spies()):
            spy.note_call("played", {"arm": cut(action, lane)})

    def recommend_arms(self):
        """Implement ``answer``."""
        return np.array([spy.recommend_arm({}) for spy in self.get_spies()])

    def report_columns(self, t):
        """Implement ``log``."""
        return {"counts": stack([spy.counts for spy in self.get_spies()])}


def make_array_environment(case):
    """Return a class with the optional methods of a case."""
    members = {"case": case}
    if case.outcomes:
        members["outcomes"] = ArrayEnvironment.draw_outcomes
    if case.outcomes in ("fee", "optional fee"):
        members["step"] = ArrayEnvironment.take_step
    elif case.outcomes != "without step":
        members["step"] = ArrayEnvironment.take_step_without_reward
    if case.graph == "adjacency":
        members["adjacency"] = lambda self: ADJACENCY
    if case.graph == "each round":
        members["adjacency"] = ArrayEnvironment.draw_graphs
    if case.environment_log:
        members["log"] = ArrayEnvironment.report_columns
    return type("Bandit", (ArrayEnvironment,), members)


def make_array_agent(case):
    """Return a class with the declarations and optional methods of a case."""
    members = {"case": case, "plays_lists": case.plays_lists, "reads_revealed": case.wrapper is None}
    members["follows_graph"] = members["reads_revealed"]
    if case.counts_pending:
        members["played"] = ArrayAgent.count_play
    if case.answers:
        members["answer"] = ArrayAgent.recommend_arms
    if case.environment_log == "estimate":
        members["estimate"] = lambda self: stack([spy.estimate_means({}) for spy in self.get_spies()])
    if case.agent_log:
        members["log"] = ArrayAgent.report_columns
    return type("Spy", (ArrayAgent,), members)
