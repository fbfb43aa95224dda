"""Runs with torch agents: fixed batches, resume and verify, and GPUs."""

from __future__ import annotations

from dataclasses import replace

import pytest
import torch
from mixed_experiment import assert_only_the_torch_agent_gets_a_gpu
from torch import nn

from bandits import Experiment, agent, environment, load, register_agent, register_experiment
from bandits.neural.agents import ModuleAgent, TorchAgent
from bandits.neural.agents.job import TorchJob
from bandits.runs import resume, start, verify
from bandits.runs.costs import predict
from bandits.runs.merge import merge
from bandits.scheduler import Settings
from bandits.scheduler.tasks import Task
from bandits.simulation.cell import Cell
from bandits.simulation.job import make_job
from bandits.store.parts import read_table_metadata
from bandits.store.run_folder import RunFolder

LINEAR = environment("linear", n_arms=5, n_features=2)
SERIAL = Settings("serial", device="cpu")


class BatchDependent(TorchAgent):
    """An agent whose actions depend on the batch's size and the position in it, as rounding can for a network."""

    at_once = 4

    def choose(self, t, context):
        shift = self.size + torch.arange(self.size)
        return (self.noise(t, "arm").integers(self.n_arms) + shift) % self.n_arms

    def learn(self, t, context, action, reward):
        pass


class Small(ModuleAgent):
    gpus = 0.25

    def network(self):
        return nn.Linear(self.n_features, 1)


@pytest.fixture
def study(monkeypatch):
    """Ten replications in batches of four, played in this process."""
    monkeypatch.setattr(TorchJob, "built_in", True)
    register_agent("batch_matters")(BatchDependent)
    return Experiment(name="study", environments=[LINEAR], agents=[agent("batch_matters")], horizon=4, replications=10)


@pytest.mark.slow
def test_resumed_run_matches_single_run_bit_for_bit(study, tmp_path):
    start(study, tmp_path / "whole", SERIAL)

    start(study.replace(replications=4), tmp_path / "resumed", SERIAL)
    resume(tmp_path / "resumed", SERIAL, replications=10)

    whole = load(tmp_path / "whole").to_pandas()
    assert load(tmp_path / "resumed").to_pandas().equals(whole)

    start(study, tmp_path / "other", SERIAL, batch=5)
    assert not load(tmp_path / "other").to_pandas().equals(whole), "the agent must depend on the batch"


@pytest.mark.slow
@pytest.mark.parametrize("block", [1, 3])
def test_verify_replays_original_batches(study, tmp_path, block):
    """The batches are 0-4 and 5, then 6-7 and 8-11, which match neither a new run's batches nor the blocks."""
    start(study.replace(replications=6, block=block), tmp_path / "run", SERIAL, batch=5)
    resume(tmp_path / "run", SERIAL, replications=12)

    (finding,) = verify(tmp_path / "run", sample=12)

    assert finding.ok
    assert (len(finding.replications), finding.tolerance) == (12 // block, 0)


@pytest.mark.slow
def test_part_cut_by_merge_verifies(study, tmp_path):
    start(study.replace(replications=2), tmp_path / "short", SERIAL)
    start(study.replace(replications=4), tmp_path / "long", SERIAL)
    merge([tmp_path / "short", tmp_path / "long"], tmp_path / "merged")

    (finding,) = verify(tmp_path / "merged", sample=2)

    assert (finding.ok, finding.replications) == (True, [0, 3])


@pytest.mark.slow
def test_verify_mismatch_on_other_device_names_original_device(study, tmp_path, monkeypatch):
    start(study, tmp_path / "run", SERIAL)

    monkeypatch.setattr(BatchDependent, "choose", lambda self, t, context: self.noise(t, "other").integers(5))
    (changed,) = verify(tmp_path / "run")
    assert (changed.ok, changed.why) == (False, "")

    monkeypatch.setattr("bandits.neural.agents.job.describe", lambda device: "cuda A100")
    (elsewhere,) = verify(tmp_path / "run")
    assert elsewhere.why.startswith("it ran on cpu ")


def test_dry_run_keeps_batches_whole(study, monkeypatch):
    monkeypatch.setattr("bandits.runs.costs.MEASURING_BUDGET_S", 0.01)

    costs = predict(study, SERIAL)

    assert costs.tasks <= 3
    assert costs.log_bytes > 0


@pytest.mark.parametrize("vectorised", [True, False])
def test_agent_on_gpu_matches_cpu(gpu, vectorised, monkeypatch):
    """With missing rewards, so that steps are taken both in all replications and in some."""
    monkeypatch.setattr(TorchJob, "built_in", True)
    monkeypatch.setattr(Small, "vectorised", vectorised)
    register_agent("small")(Small)
    cell = Cell(LINEAR.late(missing=0.3), agent("small", lr=0.1), 0, (3, 6), 3)

    job = make_job(cell, Settings())
    assert (job.device, job.gpus) == ("cuda", 0.25)

    output = job.run(0, 3)
    assert output.facts["device"].startswith("cuda ")
    assert output.rows.equals(make_job(cell, Settings(device="cpu")).run(0, 3).rows)

    assert make_job(cell, Settings(gpus_per_job=0.5)).gpus == 0.5
    assert make_job(replace(cell, agent=agent("linucb_auto")), Settings(gpus_per_job=0.5)).gpus == 0


def test_out_of_memory_error_suggests_smaller_batch_and_larger_share(stand_in, monkeypatch):
    monkeypatch.setattr(TorchJob, "built_in", True)
    monkeypatch.setattr(stand_in, "memory", 2**20)
    register_agent("small")(Small)
    job = make_job(Cell(LINEAR, agent("small"), 0, (2,), 4), Settings())

    cause = Task(job, 0, 4).execute().cause

    assert "out of memory with 4 replications at once: lower at_once" in cause
    assert cause.endswith("--gpus-per-job 0.5")


@pytest.mark.skipif(torch.cuda.is_available(), reason="workers would take the real GPUs for the stand-in's")
def test_pool_gives_gpu_only_to_torch_agent(stand_in, plugin, tmp_path):
    assert_only_the_torch_agent_gets_a_gpu(plugin, Settings("pool", workers=2), tmp_path / "run")


@pytest.mark.parametrize("option", ["--device cuda", "--gpus-per-job 0.5", "--determinism strict", "--tf32"])
def test_gpu_options_are_rejected_without_gpu_agent(bandits, stand_in, option):
    refusal = bandits("run", "quickstart", *option.split()).err

    assert option.split()[0] in refusal
    assert "torch agents that declare gpus" in refusal


@pytest.mark.slow
def test_gpus_per_job_option_overrides_agent_share(bandits, stand_in, monkeypatch):
    monkeypatch.setattr(TorchJob, "built_in", True)
    register_agent("small")(Small)
    sizes = {"horizon": 2, "replications": 2}
    register_experiment(Experiment(name="small", environments=[LINEAR], agents=[agent("small")], **sizes))

    assert bandits("run", "small", "--gpus-per-job", 0.5, "--backend", "serial", "--out", "run").code == 0
    assert stand_in.peak[0] > 0

    folder = RunFolder("run")
    (cell,) = folder.logged_cells()
    assert read_table_metadata(folder.read_part(folder.parts(cell)[0]))["gpus"] == 0.5
