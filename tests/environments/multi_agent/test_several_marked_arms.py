"""Messages with several marked arms, and the warning of marks that no message has."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Streams, agent, environment, register_agent, simulate
from bandits.errors import BanditsError

WORST, ARM_BITS, HORIZON = 4, 3, 12
TEAM = environment("collaborative", means=[[0.6, 0.9, 0.4, 0.5, 0.1]], n_learners=2, malicious=[1], attack="invert")


class Sender:
    """Sends the arms 1..k, and adds up the arms that it gets."""

    def __init__(self, view, *, k=3):
        self.view = view
        self.top = np.arange(1, k + 1)
        self.total = 0

    def act(self, t):
        return self.total % 5

    def update(self, arm, reward):
        pass

    def send(self, t):
        return self.view.as_arm(self.top)

    def receive(self, t, sender, arms):
        if arms:
            self.total += sum(arms)

    def log(self, t):
        return {"total": self.total}


class OneByOne(Sender):
    def send(self, t):
        return [self.view.as_arm(arm) for arm in self.top]


class BesideNumber(Sender):
    def send(self, t):
        return self.view.as_arm(self.top), t

    def receive(self, t, sender, message):
        for arm in message[0]:
            self.total += arm


class Gossip(Sender):
    def __init__(self, view, *, k=3):
        super().__init__(view, k=k)
        view.pull(self.offer, self.hear)

    def send(self, t):
        return None

    def offer(self, t):
        return self.view.as_arm(list(self.top))

    def hear(self, t, sender, arms):
        while arms:
            self.total += arms.pop()


class InArray(Sender):
    def send(self, t):
        return np.array([self.view.as_arm(arm) for arm in self.top])

    def receive(self, t, sender, arms):
        self.total += int(arms.sum())


class CopiedToArray(InArray):
    def send(self, t):
        arms = self.top.copy()
        arms[0] = self.view.as_arm(arms[0])
        return arms


def play(player, team=TEAM):
    return simulate(team, player, horizon=HORIZON, replications=2, checkpoints=1, extras=["learners"])


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)


@pytest.mark.parametrize(
    ("learner", "compiled"),
    [
        *((learner, False) for learner in (Sender, OneByOne, BesideNumber, Gossip)),
        (Gossip, True),
        *(slow(learner, True) for learner in (Sender, OneByOne, BesideNumber)),
    ],
)
def test_each_arm_costs_its_bits_and_is_replaced_by_a_liar(learner, compiled):
    register_agent("several", compiled=compiled)(learner)

    for k in (3, 2) if learner is OneByOne else (3, 0):
        rows = play(agent("several", k=k)).to_pandas()

        assert rows.groupby("learner")["total"].mean().tolist() == [HORIZON * k * WORST, HORIZON * k * (k + 1) / 2]
        assert set(rows["bits"]) == {HORIZON * (k * ARM_BITS + 64 * (learner is BesideNumber))}


@pytest.mark.parametrize(
    ("arms", "message"), [([0, 5], "an arm 0..4, got 5"), ([0.0], "astype"), ([True], "flatnonzero"), ([[0, 1]], "1-D")]
)
def test_array_of_other_things_than_arms_is_refused(arms, message):
    class Wrong(Sender):
        def send(self, t):
            return self.view.as_arm(np.array(arms))

    with pytest.raises(BanditsError, match=message):
        play(Wrong)


@pytest.mark.filterwarnings("ignore:.*plays in Python")
@pytest.mark.parametrize(("learner", "compiled"), [(InArray, False), slow(InArray, True)])
def test_marks_that_an_array_drops_are_refused_even_without_liars(learner, compiled):
    register_agent("unmarked", compiled=compiled)(learner)
    team = environment("multi_agent", of=environment("bernoulli", means=[0.1, 0.2, 0.3, 0.4, 0.5]), n_learners=2)

    with pytest.raises(BanditsError, match=r"drops the marks: send view\.as_arm\(arms\)"):
        play("unmarked", team)


def test_numbers_that_equal_a_marked_arm_can_be_sent_as_a_list():
    class Counting(Sender):
        def send(self, t):
            arm = self.view.as_arm(1)
            return arm if t % 2 else np.ones(1, dtype=np.uint8)

        def receive(self, t, sender, message):
            self.total += isinstance(message, np.ndarray) and message.dtype == np.uint8

    class Listing(Counting):
        def send(self, t):
            return super().send(t) if t % 2 else list(super().send(t))

    with pytest.raises(BanditsError, match=r"other numbers, send list\(array\)"):
        play(Counting)
    rows = play(Listing).to_pandas()

    assert set(rows["total"]) == {HORIZON / 2}
    assert set(rows["bits"]) == {HORIZON / 2 * (ARM_BITS + 8)}


@pytest.mark.filterwarnings("ignore:.*plays in Python")
@pytest.mark.parametrize(("learner", "compiled"), [(CopiedToArray, False), slow(CopiedToArray, True)])
def test_marks_that_are_never_sent_get_a_stored_warning(learner, compiled):
    register_agent("unmarked", compiled=compiled)(learner)
    with pytest.warns(UserWarning, match=r"send view\.as_arm\(arms\)"):
        log = play("unmarked")

    assert "none of its messages has a marked arm" in str(log)


def test_mark_that_is_sent_only_in_the_last_round_gets_no_warning():
    class Late(Sender):
        def send(self, t):
            arms = self.view.as_arm(self.top)
            return arms if t == HORIZON else (0, 0)

    assert "marked arm" not in str(play(Late))


def test_tensor_with_one_entry_is_a_single_arm():
    torch = pytest.importorskip("torch")
    received = []

    class Sampled(Sender):
        def send(self, t):
            return self.view.as_arm(torch.tensor([1])), self.view.as_arm(torch.tensor([1, 2]))

        def receive(self, t, sender, message):
            received.append(message)

    play(Sampled)

    assert (1, [1, 2]) in received


def test_network_that_was_pickled_without_marks_can_have_learners():
    streams = Streams(size=2)
    team = environment("collaborative", means=[[0.1, 0.2, 0.3, 0.4, 0.5]], n_learners=2).build(streams)
    vars(team.problem.network).pop("_arm_marks", None)

    assert agent(Sender).build(team.problem, streams).act(1, None).shape == (2, 2)
