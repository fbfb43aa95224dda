"""Jobs are measured, cut and tried again so that workers are busy, and one bad job does not hold up the others."""

from __future__ import annotations

import re
from dataclasses import dataclass

import pytest

from bandits.scheduler.jobs import Estimate
from bandits.scheduler.task_queue import MAX_ATTEMPTS, TaskQueue
from bandits.scheduler.tasks import Result, Task


@dataclass(frozen=True)
class Named:
    """All that the queue knows of a job."""

    key: str
    one_batch: bool = False
    family: str = ""
    requires: tuple[str, ...] = ()
    label: str = "a job"
    replications: int = 100
    like: str = ""

    @property
    def kind(self):
        return self.like or self.key


A, B, C = Named("a"), Named("b"), Named("c")


def queue(*jobs, replications=100, time_limit=None) -> TaskQueue:
    return TaskQueue([(job, [(0, replications)]) for job in jobs], time_limit)


def measured(todo: TaskQueue, task: Task, **estimate) -> None:
    assert task.measure
    todo.settle(Result(task, None, estimate=Estimate(**{"seconds": 0.1, "rows": 1} | estimate)))


def died(task: Task) -> Result:
    return Result(task, None, cause="exit status 9", died=True)


def test_one_worker_plays_while_others_measure():
    todo = queue(A, B, C)
    first, second = todo.next(2), todo.next(2)
    assert (first.job, second.job) == (A, B)
    measured(todo, first)
    playing = todo.next(2)
    assert (playing.job, playing.measure) == (A, False)
    measured(todo, second)
    assert (todo.next(2).job, todo.next(2).job) == (C, B)


def test_all_is_measured_first_where_there_is_one_worker():
    """What it will take decides whether there should be more."""
    todo = queue(A, B)
    measured(todo, todo.next(1))
    assert todo.next(1).measure


def test_every_replication_is_handed_out_once():
    todo, seen = queue(A, B), []
    while (task := todo.next(2)) is not None:
        if task.measure:
            measured(todo, task)
        else:
            seen += [(task.job.key, r) for r in range(task.first, task.first + task.count)]
            todo.settle(Result(task, b"rows", seconds=0.1 * task.count))
    assert seen == [(key, r) for key in "ab" for r in range(100)]
    assert not todo


def test_a_job_that_may_hang_gets_one_worker_as_long_as_there_is_other_work():
    todo = queue(A, B, C)
    for _ in range(3):
        measured(todo, todo.next(4))
    tasks = [todo.next(4) for _ in range(4)]
    assert [task.job for task in tasks] == [A, B, C, A]
    todo.settle(Result(tasks[1], b"rows", seconds=1.0))
    assert todo.next(4).job == B, "it has shown that it returns"


def test_later_tasks_are_cut_by_what_the_first_one_took():
    todo = queue(A, replications=1000)
    measured(todo, todo.next(1), seconds=0.01)
    first = todo.next(1)
    assert first.count == 200, "two seconds"
    todo.settle(Result(first, b"rows", seconds=20.0))
    assert todo.next(1).count == 20


@pytest.mark.parametrize(("replications", "first_task"), [(10_000, 200), (400, 50), (100, 25)])
def test_tasks_of_several_workers_shrink_only_towards_the_end(replications, first_task):
    """Two seconds; then an eighth of what two workers have left; but no less than a quarter of a second."""
    todo = queue(A, replications=replications)
    measured(todo, todo.next(2), seconds=0.01)
    assert todo.next(2).count == first_task


def test_a_task_whose_worker_died_is_tried_again_and_the_last_time_alone():
    todo = queue(A, B, replications=10)
    for _ in range(2):
        measured(todo, todo.next(1))
    bad, good = todo.next(1), todo.next(1)
    assert todo.settle(died(bad)) is None
    assert todo.next(1) == bad
    assert todo.settle(died(bad)) is None
    assert todo.next(1) is None, "it may have died for want of memory, which the other one takes"
    todo.settle(Result(good, b"rows", seconds=1.0))
    assert todo.next(1) == bad
    assert todo.settle(Result(bad, b"rows", seconds=1.0)) is not None
    assert not todo


@pytest.mark.parametrize("measuring", [True, False])
def test_a_job_that_keeps_ending_its_workers_fails_and_is_forgotten(measuring):
    todo = queue(A, replications=100)
    if not measuring:
        measured(todo, todo.next(1))
    settled = [todo.settle(died(todo.next(1))) for _ in range(MAX_ATTEMPTS)]
    assert settled[:-1] == [None] * (MAX_ATTEMPTS - 1)
    count = 100 if measuring else 20
    assert re.fullmatch(f"replications 0-{count - 1}: .* 3 times: exit status 9", settled[-1].cause)
    assert not todo


def test_only_the_first_failure_of_a_job_is_recorded_and_what_was_played_is_kept():
    todo = queue(A, replications=100)
    measured(todo, todo.next(3))
    first, second, third = (todo.next(3) for _ in range(3))
    assert todo.settle(Result(first, None, cause="broken")) is not None
    assert todo.settle(Result(second, None, cause="broken")) is None
    assert todo.settle(Result(third, b"rows")) is not None
    assert todo.next(3) is None


@pytest.mark.parametrize(
    ("estimate", "time_limit", "limit"),
    [
        ({"seconds": 0.1}, None, 3600.0),
        ({"seconds": 500.0}, None, 50_000.0),
        ({"seconds": 500.0, "measured": False}, None, None),  # a guess: a training may take a day
        ({"seconds": 500.0}, 7.0, 7.0),
        ({"seconds": 500.0, "measured": False}, 7.0, 7.0),
    ],
)
def test_a_task_has_an_hour_or_a_hundred_times_its_prediction(estimate, time_limit, limit):
    todo = queue(A, time_limit=time_limit)
    measured(todo, todo.next(1), **estimate)
    assert todo.next(1).limit == limit


def test_a_worker_stays_with_a_family_and_others_take_another_one():
    """What they train in memory is then trained once."""
    jobs = [Named(key, one_batch=True, family=key[0]) for key in ("a1", "a2", "a3", "b1", "b2")]
    todo = queue(*jobs)
    first, second = todo.next(2), todo.next(2)
    assert (first.job.key, second.job.key) == ("a1", "b1")
    third = todo.next(2, after=second)
    todo.settle(Result(second, b""))
    fourth = todo.next(2, after=first)
    todo.settle(Result(first, b""))
    assert (third.job.key, fourth.job.key) == ("b2", "a2")
    assert todo.next(2, after=third).job.key == "a3", "nothing else is left"


def test_what_is_one_batch_is_measured_only_to_find_out_whether_more_workers_pay():
    one, two, three = (Named(key, one_batch=True) for key in "abc")
    todo = queue(one, two, three, replications=8)
    measured(todo, todo.next(1), seconds=2.0)
    assert todo.seconds == pytest.approx(3 * 8 * 2.0, abs=0.1)
    tasks = [todo.next(2) for _ in range(3)]
    assert [(task.job.key, task.count, task.measure) for task in tasks] == [
        ("b", 8, False),
        ("c", 8, False),
        ("a", 1, False),
    ]
    todo.settle(Result(tasks[0], b"rows", seconds=16.0))
    assert todo.next(2).job is one
    assert todo.seconds == pytest.approx(6 * 2.0)


def test_a_job_waits_for_what_it_requires_and_what_others_wait_for_comes_first():
    model = Named("model", one_batch=True)
    alone, needs_it = Named("alone", one_batch=True), Named("needs it", one_batch=True, requires=("model",))
    todo = queue(alone, needs_it, model, replications=1)
    first, second = todo.next(2), todo.next(2)
    assert (first.job, second.job) == (model, alone)
    todo.settle(Result(second, b""))
    assert todo.next(2) is None
    todo.settle(Result(first, b""))
    assert todo.next(2).job == needs_it


def test_what_requires_a_job_that_failed_is_given_up():
    model, net, trial = Named("model"), Named("net", requires=("model",)), Named("trial", requires=("net", "model"))
    todo = queue(model, net, trial, A)
    measured(todo, todo.next(2))
    todo.settle(Result(todo.next(2), None, cause="broken"))
    assert todo.waiting == ["net", "trial"]
    assert todo.next(2).job == A


def tasks_until_done(todo: TaskQueue, seconds: dict[str, float]) -> list[tuple[str, bool]]:
    """Play a queue on one worker, each job in the given time, and return its tasks as (job, whether it measured)."""
    tasks = []
    while (task := todo.next(1)) is not None:
        tasks.append((task.job.key, task.measure))
        if task.measure:
            measured(todo, task, seconds=seconds[task.job.key] / 100)
        else:
            todo.settle(Result(task, b"rows", seconds=seconds[task.job.key] * task.count / 100))
    return tasks


def test_short_jobs_are_measured_once_for_their_kind():
    jobs = [Named("a", like="x"), Named("b", like="x"), Named("c", like="y"), Named("d", like="x")]
    tasks = tasks_until_done(queue(*jobs), dict.fromkeys("abcd", 0.01))
    assert [key for key, measures in tasks if measures] == ["a", "c"]
    assert sorted(key for key, measures in tasks if not measures) == ["a", "b", "c", "d"]


def test_after_a_long_job_its_kind_is_measured_again():
    jobs = [Named(key, like="x") for key in "abc"]
    tasks = tasks_until_done(queue(*jobs), {"a": 0.01, "b": 1.0, "c": 1.0})
    assert tasks == [("a", True), ("b", False), ("c", True), ("a", False), ("c", False)]


def test_the_prediction_for_short_jobs_counts_no_measurements():
    todo = queue(*(Named(str(i), like="x") for i in range(1000)))
    measured(todo, todo.next(1), seconds=1e-4)
    assert todo.seconds == pytest.approx(10.0)
