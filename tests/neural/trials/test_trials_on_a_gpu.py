"""A user's trial on a GPU: models, checkpoints, generators, memory and kernels."""

from __future__ import annotations

import gc
import io
from collections import namedtuple
from dataclasses import replace
from types import SimpleNamespace

import pyarrow.parquet as pq
import pytest
import torch
from torch import nn

from bandits import NeuralExperiment, register_trial, trial
from bandits.errors import PlayError, UsageError
from bandits.neural import devices
from bandits.neural.batch import Batch
from bandits.neural.trials import snapshot
from bandits.neural.trials.early_stopping import Until
from bandits.neural.trials.job import TrialCell, TrialJob
from bandits.neural.trials.model_cache import forget_models, get_model_cache
from bandits.scheduler.gpus import Kernels
from bandits.scheduler.settings import Settings
from bandits.scheduler.tasks import Task
from bandits.store.parts import encode

GPU = torch.device("cuda:0")


@pytest.fixture
def make_job(own_cache, monkeypatch):
    """A function that makes a trial's job from ``run(batch)``. The check that repeats quick batches is off."""
    monkeypatch.setattr(TrialJob, "_check_repeatable", lambda *_: [])
    monkeypatch.setattr(devices, "_indeterminate", set())

    def make(function, gpus=1.0):
        @register_trial("own")
        class Own:
            """A user's trial."""

            at_once = 1
            gpus = 1.0

            def __init__(self, *, lr: float = 0.1):
                self.lr = lr

            def run(self, batch):
                function(batch)

        return TrialJob(TrialCell(trial("own"), 1, 3), "cuda", gpus)

    return make


def list_values(output):
    return output.rows["value"].to_pylist()


def encode_as_part(output):
    return pq.read_table(io.BytesIO(encode(output.rows, output.facts)))


# --- models ---


def test_models_in_containers_are_moved_and_not_frozen(gpu):
    pair = namedtuple("Pair", "net table")
    vocabulary = {"a": 0}

    loaded = Batch(0, [0], gpu).model(
        "all", lambda: [pair(nn.Linear(2, 1), torch.ones(2)), {"x": torch.ones(2)}, vocabulary]
    )

    assert {loaded[0].net.weight.device, loaded[0].table.device, loaded[1]["x"].device} == {gpu}
    assert loaded[0].net.weight.requires_grad
    assert loaded[2] is vocabulary


def test_model_split_over_two_gpus_is_not_moved(stand_in):
    model = Batch(0, [0], GPU).model("split", lambda: nn.Sequential(*(nn.Linear(2, 2).cuda(i) for i in (0, 1))))
    assert [layer.weight.device.index for layer in model] == [0, 1]

    pipeline = SimpleNamespace(encoder=model[0], denoiser=model[1], to=pytest.fail)
    assert Batch(0, [0], GPU).model("pipeline", lambda: pipeline) is pipeline


def test_model_with_device_map_is_not_moved(make_job, gpu, tmp_path):
    from accelerate import dispatch_model

    def build():
        return nn.Sequential(nn.Linear(3, 3), nn.Linear(3, 1))

    def load():
        return nn.Sequential(dispatch_model(build(), {"0": 0, "1": "disk"}, offload_dir=tmp_path))  # as PEFT wraps it

    def run(batch):
        batch.log(1, "out", batch.model("large", load)(torch.ones(1, 3, device=gpu))[:, 0])

    expected = Batch(0, [0], gpu).model("small", build)(torch.ones(1, 3, device=gpu)).item()

    assert list_values(make_job(run).run(0, 2)) == pytest.approx([expected] * 2)


@pytest.mark.parametrize("copied", [0, 2**20], ids=["at the first gradient", "at once"])
def test_model_snapshot_takes_no_gpu_memory(make_job, stand_in, monkeypatch, copied):
    monkeypatch.setattr(snapshot, "MAX_COPIED_BYTES", copied)
    weight_bytes = 4 * 256 * 256

    def run(batch):
        model = batch.model("net", lambda: nn.Linear(256, 256, bias=False)).requires_grad_()
        batch.log(0, "sum", model.weight.sum())
        model(torch.ones(256, device=GPU)).sum().backward()
        model.weight.data -= model.weight.grad
        batch.log(1, "copies", round(torch.cuda.memory_allocated() / weight_bytes))

    first_sum, copies, second_sum, _ = list_values(make_job(run).run(0, 2))

    assert copies == 2, "weights and gradients"
    assert second_sum == first_sum


def test_model_cache_limit_is_half_of_gpu_share(stand_in):
    assert [get_model_cache(GPU, share).limit / stand_in.memory for share in (1.0, 0.25)] == [0.5, 0.125]


# --- checkpoints and generators ---


def test_resumed_tensors_return_to_original_devices(make_job, stand_in):
    resumed = []

    def run(batch):
        if (state := batch.resume()) is not None:
            resumed.append(state)
        on_second = nn.Parameter(torch.ones(2, device="cuda:1"))
        batch.checkpoint({"first": torch.ones(2, device=GPU), "others": [(torch.ones(2), on_second)]})
        batch.log(1, "loss", 1.0)

    job = make_job(run, gpus=2)
    replace(job, until=Until("loss", 1)).run(0, 1)

    job.run(0, 1)

    (state,) = resumed
    ((on_cpu, on_second),) = state["others"]
    assert [str(tensor.device) for tensor in (state["first"], on_cpu, on_second)] == ["cuda:0", "cpu", "cuda:1"]
    assert isinstance(on_second, nn.Parameter)
    assert on_second.is_leaf


def test_loading_model_leaves_gpu_random_draws_unchanged(make_job, stand_in):
    def run(batch):
        batch.model("net", lambda: nn.Linear(2, 2))
        for i in range(2):
            batch.log(1, f"draw_{i}", torch.rand(1, device=f"cuda:{i}"))

    job = make_job(run, gpus=2)
    first, cached = (list_values(job.run(r, 1)) for r in (0, 1))
    forget_models()

    assert list_values(job.run(1, 1)) == cached
    assert not set(first) & set(cached)


# --- memory ---


def leave_garbage(batch):
    """Take 60 % of the stand-in's share of 1 MiB, in a cycle that only a full collection finds."""
    model = nn.Linear(400, 400).to(batch.device)
    model.forward = model.forward  # as accelerate does for mixed precision
    gc.collect(1)
    batch.log(1, "loss", 1.0)


def test_garbage_is_freed_between_batches(make_job, stand_in):
    assert len(list_values(make_job(leave_garbage, gpus=2**20 / stand_in.memory).run(0, 3))) == 3


def test_garbage_is_freed_after_a_task_that_fails(make_job, stand_in):
    def run(batch):
        leave_garbage(batch)
        raise ValueError("diverged")

    result = Task(make_job(run), 0, 1).execute()

    assert "diverged" in result.cause
    assert not result.cuda_broken
    assert stand_in.used[0] == 0


@pytest.mark.parametrize(
    ("share", "remedy"), [(0.25, "only 0.25 of the GPU's memory: give --gpus-per-job 0.5"), (1, "")]
)
def test_out_of_memory_error_names_gpu_share(make_job, stand_in, share, remedy):
    stand_in.memory = 1000
    job = make_job(lambda batch: torch.ones(300, device=GPU), gpus=share)

    with pytest.raises(PlayError, match=f"out of memory.*{remedy}$"):
        job.run(0, 1)
    assert Task(job, 0, 1).execute().cause.count("--gpus-per-job") == bool(remedy)


# --- kernels ---


@pytest.fixture
def late_median(make_job, stand_in):
    """A job whose last operation has no deterministic kernel, and the list of its attempts."""
    attempts = []

    def run(batch):
        attempts.append(batch.parameters["lr"])
        batch.log(1, "median", batch.noise("x").normal(5).median(dim=1).values)

    return make_job(run), attempts


def test_nondeterministic_operation_repeats_only_first_configuration(late_median):
    job, attempts = late_median

    for lr in (0.1, 0.2, 0.3):
        notes = replace(job, cell=TrialCell(trial("own", lr=lr), 1, 1)).run(0, 1).list_notes()
        assert any("median_cuda does not have a deterministic" in note for note in notes)

    assert attempts == [0.1, 0.1, 0.2, 0.3]


def test_nondeterministic_operation_fails_in_strict_mode_and_passes_in_off_mode(late_median):
    job, attempts = late_median

    with pytest.raises(PlayError, match="median_cuda does not have a deterministic"):
        replace(job, kernels=Kernels("strict")).run(0, 1)

    output = replace(job, kernels=Kernels("off")).run(0, 1)
    assert output.list_notes() == []
    assert len(attempts) == 2
    assert job.replay(encode_as_part(output), 0).tolerance == 1e-5


@pytest.mark.parametrize(
    ("switches", "expected"),
    [({}, [0, 0, 1, 0]), ({"tf32": True}, [1, 1, 1, 0]), ({"determinism": "off"}, [0, 0, 0, 1])],
)
def test_kernel_options_reach_torch_and_are_reused_by_replay(make_job, gpu, switches, expected):
    def run(batch):
        matmul = torch.backends.cuda.matmul
        cudnn = torch.backends.cudnn
        flags = [matmul.allow_tf32, cudnn.allow_tf32, torch.are_deterministic_algorithms_enabled(), cudnn.benchmark]
        for step, flag in enumerate(flags):
            batch.log(step, "flag", flag)

    default = make_job(run)
    experiment = NeuralExperiment(name="own", trials=[trial("own")], replications=3, seed=1)
    (job,) = experiment.jobs(experiment.cells(), Settings(**switches))

    output = job.run(0, 1)

    assert list_values(output) == expected
    assert default.replay(encode_as_part(output), 0).same
    assert not torch.backends.cuda.matmul.allow_tf32


def test_unknown_determinism_is_rejected():
    with pytest.raises(UsageError, match="determinism must be auto, strict or off, got 'on'"):
        Settings(determinism="on")
