"""Policies of plain classes: saving, copying and probabilities, against a policy that is never interrupted."""

import copy
import itertools
import pickle
import random
from collections import deque

import numpy as np
import pytest
import stateful_classes

from bandits import Policy, Problem, agent, external_agent
from bandits.applications.serving.file import read_policy_file, write_policy_file
from bandits.applications.serving.objects.set_layout import fill_set, read_layout
from bandits.errors import PolicyFileError, UnsupportedProblem

PROBLEM = Problem(n_arms=5, reward_range=(0.0, 1.0))
# A list of these names would take a line for each.
NAMES = "Sampler Bootstrap Transitions Tables Window Pools Helpers Records Aliases Lazy make_closures".split()  # noqa: SIM905
MODULE_GENERATOR = np.random.default_rng(0)


def make_policy(make, problem=PROBLEM):
    external_agent("served", make)
    return Policy(agent("served"), problem, seed=3)


def serve(policy, n_requests, **options):
    arms = []
    for _ in range(n_requests):
        t, arm = policy.act(**options)
        policy.update(t, (7 * t + 3 * arm) % 11 / 10)
        arms.append(arm)
    return arms


def restart(policy, folder):
    policy.save(folder / "policy.npz")
    return Policy.load(folder / "policy.npz")


@pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")  # of numpy.matrix
@pytest.mark.parametrize("name", [*NAMES, pytest.param("Network", marks=pytest.mark.slow)])
def test_restarts_copies_and_probabilities_change_no_arm(name, tmp_path):
    policy = make_policy(getattr(stateful_classes, name))
    expected = serve(make_policy(getattr(stateful_classes, name)), 75)

    arms = []
    for n_requests in (1, 2, 12, 15):
        policy = restart(policy, tmp_path)
        assert policy.probabilities(draws=3).sum() == pytest.approx(1)
        arms += serve(policy, n_requests)
    assert len(set(expected[30:])) > 1
    for other in copy.deepcopy(policy), pickle.loads(pickle.dumps(policy)), restart(policy, tmp_path), policy:
        assert arms + serve(other, 45) == expected


def test_pending_choice_still_means_the_helper_object_of_its_arm(tmp_path):
    policy = make_policy(stateful_classes.Helpers)
    rounds, arms = policy.act_many(6)
    policy = restart(policy, tmp_path)
    policy.update_many(rounds[::-1], rounds[::-1] / 10)

    rewards = [sorted(helper.rewards) for helper in policy._agent.objects_of(0)[0].arms]
    assert rewards == [(rounds[arms == arm] / 10).tolist() for arm in range(5)]


class Decaying:
    """Explores with the probability 1 / t, and counts t in its choice."""

    def __init__(self, n_arms, draw):
        self.draw = draw
        self.t = 1
        self.choices = []

    def select_arm(self, available):
        self.t += 1
        self.choices.append(int(available[-1] if self.draw() < 1 / self.t else available[0]))
        return self.choices[-1]

    def update(self, arm, reward):
        assert arm == self.choices[-1]


SOURCES = {
    "rng": lambda n_arms, rng: Decaying(n_arms, rng.random),
    "RandomState": lambda n_arms, seed: Decaying(n_arms, np.random.RandomState(seed).rand),
    "Random": lambda n_arms, seed: Decaying(n_arms, random.Random(seed).random),
    "global NumPy": lambda n_arms: Decaying(n_arms, np.random.random),
    "global Python": lambda n_arms: Decaying(n_arms, random.random),
}


@pytest.mark.parametrize("source", SOURCES)
def test_every_draw_of_the_probabilities_starts_from_the_present_state(source):
    policy = make_policy(SOURCES[source])
    serve(policy, 2)

    assert not policy.exact
    assert policy.probabilities(draws=500) == pytest.approx([0.75, 0, 0, 0, 0.25], abs=0.07)
    assert policy.probabilities(absent=[0, 4], draws=500) == pytest.approx([0, 0.75, 0, 0.25, 0], abs=0.07)


def test_class_that_takes_a_seed_and_holds_no_generator_is_exact():
    class InTurn:
        def __init__(self, n_arms, seed):
            self.queue = [*range(n_arms)]

        def select_arm(self):
            return self.queue.pop()

        def update(self, arm, reward): ...

    policy = make_policy(InTurn)
    serve(policy, 1)

    assert policy.exact
    assert policy.probabilities_many(2).tolist() == 2 * [[0, 0, 0, 1, 0]]


def test_estimate_from_one_draw_does_not_foretell_the_choice():
    policy = make_policy(stateful_classes.Transitions)

    hits = [policy.probabilities(draws=1).argmax() == serve(policy, 1)[0] for _ in range(20)]

    assert not all(hits)


def test_object_chooses_once_in_a_round_with_absent_arms_also_after_a_restart(tmp_path):
    policy = make_policy(SOURCES["rng"])
    arms = serve(policy, 3, absent=[0, 4]) + serve(policy, 2)
    policy = restart(policy, tmp_path)
    arms += serve(policy, 3, absent=[0])

    by_hand = make_policy(SOURCES["rng"])._agent.objects_of(0)[0]
    requests = 3 * [[1, 2, 3]] + 2 * [[0, 1, 2, 3, 4]] + 3 * [[1, 2, 3, 4]]
    assert arms == [by_hand.select_arm(each) for each in requests] == policy._agent.objects_of(0)[0].choices


def test_slates_go_on_after_a_restart(tmp_path):
    class Lists(Decaying):
        def update(self, arm, reward):
            self.t -= 1

    problem = PROBLEM.replace(n_places=2)
    policies = [make_policy(lambda n_arms, rng: Lists(n_arms, rng.random), problem) for _ in range(2)]
    for t in range(1, 20):
        policies[1] = restart(policies[1], tmp_path) if t % 6 == 0 else policies[1]
        assert len({policy.act(absent=[0] if t % 2 else []) for policy in policies}) == 1
        for policy in policies:
            policy.update(t, observations=[1.0, 0.0])

    assert policies[0].probabilities(draws=20).sum() == pytest.approx(2)


class Base:
    def __init__(self, n_arms):
        self.arms = itertools.repeat(0)

    def select_arm(self):
        return 0


class KeepsIterator(Base):
    def update(self, arm, reward): ...


class Clean(Base):
    def __init__(self, n_arms): ...


class KeepsLibraryObject(Clean):
    def update(self, arm, reward):
        self.model = np.ma.MaskedArray([reward])


class SharesMemory(Clean):
    def update(self, arm, reward):
        memory = bytearray(16)
        self.first, self.second = np.frombuffer(memory), np.frombuffer(memory)


class CountsInItsClass(Clean):
    counts = [0]  # noqa: RUF012  # shared on purpose

    def update(self, arm, reward):
        self.counts[0] += 1


class DrawsFromItsModule(Clean):
    def update(self, arm, reward):
        self.noise = MODULE_GENERATOR.random()


@pytest.mark.parametrize(
    ("cls", "message"),
    [
        (KeepsIterator, r"'arms' \(repeat\) cannot be restored .* Keep a list and a position"),
        (KeepsLibraryObject, r"'model' \(MaskedArray\) cannot be restored .* Keep what it learns in numbers"),
        (SharesMemory, "'first' and 'second' share their memory. Keep a copy"),
        (CountsInItsClass, "'CountsInItsClass.counts' has changed, .* Create it in the constructor"),
        (DrawsFromItsModule, "'MODULE_GENERATOR' has changed, .* Create it in the constructor"),
    ],
)
def test_state_that_cannot_be_saved_is_named_with_a_remedy(cls, message, tmp_path):
    policy = make_policy(cls)
    serve(policy, 1)

    for call in (lambda: policy.save(tmp_path / "policy.npz"), policy.probabilities):
        with pytest.raises(PolicyFileError, match=f"served cannot be saved or copied: .*{message}") as refusal:
            call()
        assert "\n" not in str(refusal.value)
    assert not (tmp_path / "policy.npz").exists()


def test_class_with_a_new_attribute_does_not_load(tmp_path):
    class First(stateful_classes.Sampler): ...

    class Edited(First):
        def __init__(self, n_arms, rng):
            super().__init__(n_arms, rng)
            self.decay = 0.9

    make_policy(First).save(tmp_path / "policy.npz")
    external_agent("served", Edited)

    with pytest.raises(PolicyFileError, match="has a different 'decay'"):
        Policy.load(tmp_path / "policy.npz")


@pytest.mark.parametrize(
    "node",
    [
        {"kind": "external", "name": "global print"},
        {"kind": "built-in method", "data": "__class__", "arguments": {"__self__": {"node": 1}}},
        {"kind": "array", "array": ["'|O'", [1], 0], "arguments": {"axes": [0]}},
    ],
    ids=lambda node: node["kind"],
)
def test_file_can_name_only_what_the_class_names(node, tmp_path):
    make_policy(stateful_classes.Sampler).save(tmp_path / "policy.npz")
    metadata, arrays = read_policy_file(tmp_path / "policy.npz")
    metadata["objects"]["nodes"].append(node)
    write_policy_file(tmp_path / "policy.npz", metadata, arrays)

    with pytest.raises(PolicyFileError, match="does not fit"):
        Policy.load(tmp_path / "policy.npz")


@pytest.mark.parametrize("largest", [10, 100, 3000])
def test_copy_of_a_set_keeps_its_order_through_further_changes(largest):
    draws = random.Random(largest)

    def change(*sets):
        numbers = [draws.randrange(largest) for _ in range(draws.choice([1, 1, 5, largest]))]
        action = draws.choice(["add", "add", "update", "discard", "difference_update", "intersection_update", "pop"])
        for members in sets:
            if action == "pop":
                [members.pop() for _ in numbers[: len(members) // 2]]
            elif action in ("add", "discard"):
                [getattr(members, action)(number) for number in numbers]
            else:
                getattr(members, action)(set(numbers))

    original = set()
    for _ in range(60):
        restored = set()
        fill_set(restored, [*original], read_layout(original))
        assert read_layout(restored) == read_layout(original)
        for _ in range(3):
            change(original, restored)
            assert [*restored] == [*original]


@pytest.mark.parametrize("make", [set, deque])
def test_more_arms_are_refused_if_they_would_lose_what_a_set_or_deque_holds(make):
    class Collector:
        def __init__(self, n_arms):
            self.rewards = make()

        def select_arm(self):
            return 0

        def update(self, arm, reward):
            self.rewards = make([*self.rewards, reward])

    policy = Policy(agent(Collector), Problem(n_arms=2))
    assert policy.with_arms(3).problem.n_arms == 3

    policy.act()
    policy.update(1, 0.5)
    with pytest.raises(UnsupportedProblem, match="'rewards' cannot be moved to another problem"):
        policy.with_arms(3)
