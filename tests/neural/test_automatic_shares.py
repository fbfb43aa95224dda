"""Built-in trials share a GPU as far as their measured memory allows. Here a megabyte stands for a gigabyte."""

from __future__ import annotations

import os
import sys
from collections import Counter
from dataclasses import replace
from types import SimpleNamespace

import psutil
import pytest
import torch
from gpu_jobs import Training
from ray_nodes import QUIET, Nodes
from small_trials import TRIALS
from stand_in_cuda import strict_cuda

from bandits import NeuralExperiment, load_plugin, trial
from bandits.errors import PlayError
from bandits.neural.trials.cells import TrialCell
from bandits.neural.trials.job import TrialJob
from bandits.runs import start, verify
from bandits.scheduler import gpu_shares, gpu_state
from bandits.scheduler.backends import _assign_gpus, _choose_ray_task, run_tasks
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings
from bandits.scheduler.task_queue import TaskQueue
from bandits.scheduler.worker import IdleWorkers

MB = 1_000_000

pytestmark = pytest.mark.skipif(torch.cuda.is_available(), reason="workers would take the real GPUs for the stand-in's")


@pytest.fixture(autouse=True)
def small_scale(monkeypatch):
    monkeypatch.setattr(gpu_shares, "_CONTEXT_BYTES", gpu_shares._CONTEXT_BYTES / 1000)
    monkeypatch.setattr(gpu_shares, "_HOST_SHARE", 1000.0)  # whatever the main memory of this machine


def make_queue(*jobs):
    return TaskQueue([(job, [(0, job.replications)]) for job in jobs])


def settle(queue, result):
    """Report a long training, so that each task has one replication."""
    return queue.settle(replace(result, seconds=1000.0))


def play(*jobs, card=141, taken=0, gpus=1, cores=16, backend="pool"):
    """Fill all workers, and then finish the oldest task. Return the recorded results, and the tasks beside each."""
    queue = make_queue(*jobs)
    queue.shares.gpus, queue.shares.cores = gpus, cores
    sources = _assign_gpus(queue, [str(gpu) for gpu in range(gpus)] * gpu_shares.MAX_WORKERS, cores)
    ray = SimpleNamespace(gpus=float(gpus), cores=cores)
    running = {}  # by slot
    results, loads = [], []

    with strict_cuda(memory=card * MB) as cuda:
        cuda.taken = taken * MB
        while queue:
            for slot, (gpu, source) in enumerate(sources):
                if slot not in running:
                    task = source() if backend == "pool" else _choose_ray_task(queue, cores, ray)
                    running |= {slot: (gpu, task)} if task else {}
            load = Counter(gpu for gpu, task in running.values() if not task.measure)
            gpu, task = running.pop(next(iter(running)))
            if result := settle(queue, task.execute()):
                results.append(result)
                loads.append(load)
    return results, loads


@pytest.mark.parametrize(
    ("need", "machine", "workers"),
    [
        (2, {"card": 141}, 6),
        (2, {"card": 16}, 4),
        (2, {"card": 16, "taken": 9}, 2),
        (2, {"card": 141, "cores": 3}, 3),
        (10, {"card": 16}, 1),
    ],
)
def test_first_task_runs_alone_and_its_peak_decides_the_number_of_workers(need, machine, workers):
    results, loads = play(Training("lora", need * MB), **machine)

    assert [result.facts["share"] for result in results] == [1] + [1 / workers] * 13
    assert loads[0] == {"0": 1}
    assert max(load["0"] for load in loads) == workers


def test_two_gpus_get_equally_many_workers():
    _, loads = play(Training("lora", 2 * MB, replications=20), card=16, gpus=2)

    assert loads[0] == {"0": 1, "1": 1}
    assert max(loads, key=Counter.total) == {"0": 4, "1": 4}


def test_main_memory_limits_the_workers(monkeypatch):
    monkeypatch.setattr(gpu_shares, "_HOST_SHARE", 0.8)
    monkeypatch.setattr(gpu_state, "read_peak_memory", lambda: gpu_state.memory() / 4)

    _, loads = play(Training("offloaded", 2 * MB))

    assert max(load["0"] for load in loads) == 3


@pytest.mark.parametrize("backend", ["pool", "ray"])
def test_task_that_lacks_memory_on_its_share_is_repeated_alone(backend):
    jobs = Training("lora", 1 * MB, replications=3), Training("full", 10 * MB, replications=3)

    results, _ = play(*jobs, card=16, backend=backend)

    assert [result.cause for result in results] == [None] * 6
    shares = {job.key: [result.facts["share"] for result in results if result.task.job.key == job.key] for job in jobs}
    assert shares == {"lora": [1, 1 / 6, 1 / 6], "full": [1, 1, 1]}


def test_task_that_does_not_fit_alone_fails_once():
    results, _ = play(Training("lora", 1 * MB, replications=2), Training("huge", 20 * MB), card=16)

    (failure,) = [result for result in results if result.cause]
    assert failure.task.job.gpus == 1
    assert "out of memory" in failure.cause


def test_job_with_a_share_of_its_own_keeps_it_beside_sharing_jobs():
    own = Training("own", 1 * MB, replications=4, gpus=0.5, may_share=False)

    results, loads = play(own, Training("lora", 1 * MB))

    assert {result.facts["share"] for result in results if result.task.job.key == "own"} == {0.5}
    assert loads[0] == {"0": 2}


@pytest.mark.parametrize(("replications", "share"), [(30, 1 / 6), (6, 1 / 3)])
def test_ray_gets_shares_that_leave_no_gpu_idle(replications, share):
    results, _ = play(Training("lora", 2 * MB, replications=replications), gpus=2, backend="ray")

    assert [result.facts["share"] for result in results[:3]] == [1, 1, share]


def run_on_workers(settings, *jobs):
    queue = make_queue(*jobs)
    lines = []
    results = [result for _, result in run_tasks(queue, settings, 1.0, False, lines.append) if settle(queue, result)]
    assert [result.cause for result in results] == [None] * sum(job.replications for job in jobs)
    return [result.facts for result in results], [line for line in lines if "GPU" in line]


@pytest.mark.slow
def test_pool_says_its_choice_once_and_ends_idle_workers_for_a_task_that_runs_alone():
    with strict_cuda(), IdleWorkers() as crew:
        settings = Settings(workers=2, crew=crew)
        small, lines = run_on_workers(settings, Training("lora", 1 * MB, replications=3))
        run_on_workers(settings, Training("full", 10 * MB, replications=1))
        survivors = [pid for pid in {facts["process"] for facts in small} if psutil.pid_exists(pid)]

    assert [facts["share"] for facts in small] == [1, 0.5, 0.5]
    assert len({facts["process"] for facts in small}) == 2
    assert len(survivors) == 1
    assert lines == [
        "lora needs 1 MB of GPU memory: up to 2 workers share each GPU (--gpus-per-job sets another share)"
    ]


@pytest.mark.slow
def test_ray_shares_a_gpu_and_repeats_a_large_task_alone(monkeypatch):
    pytest.importorskip("ray", reason="Ray is not installed")
    for name, value in QUIET.items():  # the relay stays on loopback too
        monkeypatch.setenv(name, value)
    jobs = Training("lora", 1 * MB, replications=2), Training("full", 10 * MB, replications=1)

    with Nodes(head_cpus=2, head_gpus=1, PYTHONPATH=os.pathsep.join(sys.path)) as nodes:
        facts, lines = run_on_workers(Settings(ray_address=nodes.address), *jobs)

    assert sorted(entry["share"] for entry in facts) == [0.5, 1, 1]
    assert len(lines) == 1


def test_only_built_in_trials_share_and_only_without_the_option(stand_in, walks):
    load_plugin(walks)
    specs = [trial("fine_tune"), trial("digit_ddim"), trial("wants_gpu"), trial("sample_pipeline", model="any")]
    cells = [TrialCell(spec, 0, 1) for spec in specs]
    experiment = NeuralExperiment(name="study", trials=specs, replications=1)

    assert [job.may_share for job in experiment.jobs(cells, Settings())] == [True, True, False, False]
    for settings in (Settings(gpus_per_job=1), Settings(device="cpu")):
        assert not any(job.may_share for job in experiment.jobs(cells, settings))


def test_trial_halves_its_batch_only_if_it_has_the_whole_gpu(gpu, walks):
    load_plugin(walks)
    job = TrialJob(TrialCell(trial("wants_gpu", fits=2, steps=7), 1, 4), "cuda", 0.5, may_share=True)

    with pytest.raises(PlayError, match="out of memory"):
        job.with_share(0.5).run(0, 4)
    assert job.with_share(1.0).run(0, 4).facts["batches"] == [[0, 2], [2, 2]]


@pytest.mark.slow
def test_built_in_trial_shares_the_gpu_of_a_run_and_verifies(stand_in, plugin, tmp_path):
    load_plugin(plugin("import stand_in_cuda\nstand_in_cuda.install()", "on_stand_in.py"))
    small = trial("multitask_directions", **TRIALS["multitask_directions"][0])
    study = NeuralExperiment(name="study", trials=[small], replications=5)
    lines = []
    progress = SilentProgress()
    progress.say = lines.append

    run = start(study, tmp_path / "run", Settings(workers=3), progress, batch=1)

    assert run.failures == []
    assert sum("workers share each GPU" in line for line in lines) == 1
    assert [finding.ok for finding in verify(tmp_path / "run")] == [True]
