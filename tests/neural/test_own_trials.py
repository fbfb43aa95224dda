"""What trials of one's own are given: seeds for torch, checkpoints, listeners, and more than one GPU."""

from __future__ import annotations

import io
import random

import numpy as np
import pyarrow.parquet as pq
import pytest
import torch

from bandits import trial
from bandits.errors import BadParameter, UsageError
from bandits.io.plugins import load_plugin
from bandits.io.store.parts import encode
from bandits.neural.batch import Batch
from bandits.neural.devices import choose_device
from bandits.neural.experiment import TrialCell
from bandits.neural.trials import checkpoints
from bandits.neural.trials import job as trial_job
from bandits.neural.trials.job import TrialJob
from bandits.neural.trials.model_cache import forget_models
from bandits.scheduler import gpus
from bandits.scheduler.gpus import list_gpu_slots
from bandits.scheduler.settings import Settings

LEARNER = '''
import os
from bandits import register_trial

@register_trial("learner")
class Learner:
    """Adam on a moving target drawn by torch's own generator; dies once at a step."""

    at_once = 1

    def __init__(self, *, steps: int = 8, dies_at: int = 5) -> None:
        self.steps, self.dies_at = steps, dies_at

    def run(self, batch) -> None:
        import torch

        torch.manual_seed(batch.torch_seed)
        x = torch.nn.Parameter(torch.zeros(3))
        optimizer, first = torch.optim.Adam([x], lr=0.1), 1
        if state := batch.resume():
            x.data, first = state["x"], state["step"] + 1
            optimizer.load_state_dict(state["optimizer"])
        batch.log(0, "first", float(first)) if first == 1 else None
        for step in range(first, self.steps + 1):
            if step == self.dies_at and first == 1 and os.environ.get("DIES"):
                raise SystemExit("killed")
            loss = (x - torch.randn(3)).square().sum()
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
            batch.log(step, "loss", loss.item())
            batch.keep("x", x[None])
            batch.checkpoint({"step": step, "x": x.detach(), "optimizer": optimizer.state_dict()})
'''
LISTENERS = """
from pathlib import Path
from bandits import register_listener

@register_listener("diary")
def diary(batch, step, metric, values):
    with Path("diary.txt").open("a") as file:
        file.write(f"{batch.label} {batch.replications[0]} {step} {metric} {values[0]:.3f}\\n")
    values[:] = 0  # it does not change the log

@register_listener("sulky")
def sulky(batch, step, metric, values):
    raise ConnectionError("no server")
"""
WARNER = '''
import warnings
from bandits import register_trial

@register_trial("warner")
class Warner:
    """Has doubts."""

    at_once = 2

    def run(self, batch) -> None:
        warnings.warn("the loss is large")
        warnings.warn("old", DeprecationWarning)
        batch.log(0, "loss", 9)
'''

CARELESS = '''
from bandits import register_trial

@register_trial("careless")
class Careless:
    """Names no generator, as libraries do; or one that has no seed."""

    at_once = 1

    def __init__(self, *, seeded: bool = True):
        self.seeded = seeded

    def run(self, batch) -> None:
        import random
        import numpy as np
        import torch

        model = batch.model("careless", lambda: torch.full((1,), np.random.rand() + random.random()))
        batch.log(1, "torch", torch.nn.Linear(2, 1).bias.item())
        batch.log(1, "numpy", np.random.rand() if self.seeded else np.random.default_rng().random())
        batch.log(1, "python", random.random())
        batch.log(1, "model", model.item())
'''


@pytest.fixture
def learner(plugin, tmp_path, monkeypatch):
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))
    load_plugin(plugin(LEARNER, "learner.py"))
    return TrialJob(TrialCell(trial("learner"), seed=3, replications=2, keep=2))


def batch_of(*replications: int, seed: int = 1) -> Batch:
    return Batch(seed, replications, torch.device("cpu"))


def test_torch_seeds_depend_on_seed_and_replication_alone():
    assert batch_of(4, 5).torch_seeds == (batch_of(4).torch_seed, batch_of(5).torch_seed)
    seeds = {seed for s in (1, 2) for seed in batch_of(*range(100), seed=s).torch_seeds}
    assert len({seed % 2**32 for seed in seeds}) == 200, "the CPU's generator takes 32 bits of them"
    with pytest.raises(BadParameter, match="one replication, got 2: set at_once = 1"):
        _ = batch_of(4, 5).torch_seed


def test_libraries_that_name_no_generator_follow_the_seed(plugin):
    """Each replication has numbers of its own, whatever ran before; and a caller's generators stay as they were."""
    load_plugin(plugin(CARELESS, "careless.py"))
    job = TrialJob(TrialCell(trial("careless"), seed=3, replications=4))
    torch.manual_seed(1), np.random.seed(1), random.seed(1)
    before = torch.get_rng_state(), np.random.get_state()[1].tolist(), random.getstate()
    whole = job.run(0, 4)
    assert torch.equal(torch.get_rng_state(), before[0])
    assert (np.random.get_state()[1].tolist(), random.getstate()) == before[1:]
    assert whole.facts["notes"] == []
    values = whole.rows.to_pandas().pivot(index="replication", columns="metric", values="value")
    assert values.nunique().to_dict() == {"torch": 4, "numpy": 4, "python": 4, "model": 1}
    forget_models()
    assert job.run(2, 1).rows.equals(whole.rows.slice(8, 4))
    other = TrialJob(TrialCell(trial("careless"), seed=4, replications=4)).run(0, 4).rows.to_pandas()
    assert not set(other["value"]) & set(values[["torch", "numpy", "python"]].to_numpy().ravel())


def test_a_run_says_what_verify_would_find(plugin, monkeypatch):
    load_plugin(plugin(CARELESS.replace('"careless")', '"unseeded")'), "careless.py"))  # a name that has not run yet
    monkeypatch.setattr(trial_job, "_QUICK_S", float("inf"))
    job = TrialJob(TrialCell(trial("unseeded", seeded=False), seed=3, replications=4))
    done = job.run(0, 2)
    (note,) = done.facts["notes"]
    assert all(fact in note for fact in ("unseeded", "another numpy,", "bandits verify", "batch.noise"))
    assert job.run(2, 2).facts["notes"] == [], "once is enough"


def test_a_killed_trial_goes_on_from_its_checkpoint_to_the_same_bits(learner, tmp_path, monkeypatch):
    monkeypatch.setattr(checkpoints, "EVERY_S", 0.0)
    whole = learner.run(0, 1)
    monkeypatch.setenv("DIES", "1")
    with pytest.raises(Exception, match="killed"):
        learner.run(0, 1)
    assert len(list((tmp_path / "cache/trials").iterdir())) == 1
    resumed = learner.run(0, 1)  # it would die again, did it begin at the first step
    assert resumed.rows.equals(whole.rows)
    assert resumed.tensors.equals(whole.tensors)
    assert not list((tmp_path / "cache/trials").iterdir())


def test_changed_code_begins_anew(learner, plugin, monkeypatch):
    monkeypatch.setattr(checkpoints, "EVERY_S", 0.0)
    monkeypatch.setenv("DIES", "1")
    for text in (LEARNER, LEARNER.replace("lr=0.1", "lr=0.2")):
        load_plugin(plugin(text, "learner.py"))
        with pytest.raises(Exception, match="killed"):
            learner.run(0, 1)


LARGE = """
import weakref
import torch
from bandits import register_trial

LIVE, HICCUPS = weakref.WeakSet(), []

class Net:
    \"\"\"A model that takes 60 of the 100 bytes of a device.\"\"\"

    def __init__(self):
        if LIVE:
            raise torch.cuda.OutOfMemoryError("CUDA out of memory: 60 in use, 60 wanted")
        self.weights = torch.zeros(60, dtype=torch.uint8)
        LIVE.add(self)

@register_trial("large")
class Large:
    at_once = 4

    def __init__(self, *, model: str = "a", hiccup: bool = False):
        self.model, self.hiccup = model, hiccup

    def run(self, batch):
        batch.model(self.model, Net)
        if self.hiccup and batch.replications[0] == 4 and not HICCUPS:
            HICCUPS.append("somebody else took memory for a moment")
            raise torch.cuda.OutOfMemoryError("CUDA out of memory")
        batch.log(1, "loss", 1.0)
"""


def test_models_of_others_make_room_before_a_batch_is_halved(plugin):
    load_plugin(plugin(LARGE, "large.py"))
    for parameters in ({"model": "a"}, {"model": "b"}, {"model": "b", "hiccup": True}):
        done = TrialJob(TrialCell(trial("large", **parameters), 1, 8)).run(0, 8)
        assert done.facts["batches"] == [[0, 4], [4, 4]], parameters
        assert done.facts["notes"] == []


def test_a_disk_that_is_full_costs_the_checkpoint_and_not_the_training(learner, monkeypatch):
    def full(*_):
        raise OSError(122, "Disk quota exceeded")

    monkeypatch.setattr(checkpoints, "write_whole", full)
    assert any("no checkpoint was written" in note for note in learner.run(0, 1).facts["notes"])


def test_a_checkpoint_that_could_not_be_read_back_is_refused_at_once(learner):
    kept = checkpoints.Checkpoint(learner.cell, 0, 1, torch.device("cpu"))
    with pytest.raises(BadParameter, match="a checkpoint can hold only tensors, numbers, text"):
        kept.save({"state": np.random.default_rng(0)})
    assert kept.load() is None


def test_listeners_hear_every_metric_once_and_cannot_stop_a_run(learner, plugin, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    load_plugin(plugin(LISTENERS, "listeners.py"))
    output = learner.run(0, 2)
    rows = output.rows.to_pandas().itertuples()
    logged = sorted(f"learner {r.replication} {r.step} {r.metric} {r.value:.3f}" for r in rows)
    assert sorted((tmp_path / "diary.txt").read_text().splitlines()) == logged
    (note,) = output.facts["notes"]
    assert "'sulky'" in note and "ConnectionError: no server" in note
    assert learner.replay(pq.read_table(io.BytesIO(encode(output.rows, output.facts))), 0).same
    assert len((tmp_path / "diary.txt").read_text().splitlines()) == len(logged), "a replay is not heard"


def test_what_a_trial_warns_of_reaches_whoever_runs_it_once(plugin):
    load_plugin(plugin(WARNER, "warner.py"))
    job = TrialJob(TrialCell(trial("warner"), seed=3, replications=4))
    with pytest.warns(DeprecationWarning, match="old"):
        assert job.run(0, 4).facts["notes"] == ["warner: the loss is large"]


def test_a_worker_sees_as_many_gpus_as_its_trial_asks_for(monkeypatch):
    monkeypatch.setattr(gpus, "gpu_count", lambda: 5)
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    assert list_gpu_slots(2.0) == ["0,1", "2,3"]
    assert list_gpu_slots(5.0) == ["0,1,2,3,4"]
    monkeypatch.setattr("bandits.neural.devices.gpu_count", lambda: 2)
    assert choose_device(Settings(gpus_per_job=2), 2.0) == "cuda"
    with pytest.raises(UsageError, match=r"4 GPUs.*--gpus-per-job 2"):
        choose_device(Settings(), 4.0)
    with pytest.raises(UsageError, match=r"a whole number, got gpus = 1\.5"):
        choose_device(Settings(), 1.5)


def test_what_is_kept_stays_as_it_was():
    """A sampler goes on in the same memory."""
    batch, x = batch_of(0, 1), torch.zeros(2, 3)
    batch.keep("before", x)
    x += 1
    assert (batch.tensors["before"] == 0).all()


def test_half_a_step_is_refused():
    with pytest.raises(BadParameter, match=r"step .*'loss'.*got 0\.5"):
        batch_of(0).log(0.5, "loss", 1.0)
