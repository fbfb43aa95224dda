"""Checkpoints of transformers' `Trainer`: one folder for each trial, and exact resumption."""

from __future__ import annotations

from dataclasses import replace

import pytest
import torch
from transformers import Trainer, TrainerCallback, TrainingArguments

from bandits import register_trial, trial
from bandits.errors import BadParameter, PlayError
from bandits.neural.batch import Batch
from bandits.neural.trials.checkpoint_files import remove_checkpoints
from bandits.neural.trials.early_stopping import Until
from bandits.neural.trials.job import TrialCell, TrialJob

ROWS = [{"x": torch.tensor([i / 8, 1.0]), "labels": i / 4} for i in range(8)]  # four steps in an epoch
SCHEDULES = {
    "steps": {"eval_strategy": "steps", "eval_steps": 3, "logging_steps": 2, "eval_on_start": True},
    "epochs": {"eval_strategy": "epoch", "logging_steps": 2},
    "saving": {"logging_steps": 2, "save_steps": 3},
}


class Perceptron(torch.nn.Sequential):
    def __init__(self):
        super().__init__(torch.nn.Linear(2, 8), torch.nn.Dropout(0.3), torch.nn.Linear(8, 1))

    def forward(self, x, labels):
        return {"loss": (super().forward(x).squeeze(1) - labels).square().mean()}


class StepRecorder(TrainerCallback):
    """Records the steps taken, and raises an error before step ``fails_at``."""

    def __init__(self):
        self.taken = []
        self.fails_at = None

    def on_step_begin(self, args, state, control, **_):
        if state.global_step + 1 == self.fails_at:
            raise RuntimeError("killed")

    def on_step_end(self, args, state, control, **_):
        self.taken.append(state.global_step)


@pytest.fixture
def steps(own_cache, monkeypatch):
    """Register the trial ``tuned``, and return the trial's `StepRecorder`."""
    monkeypatch.setattr(TrialJob, "_check_repeatable", lambda *_: [])
    steps = StepRecorder()

    @register_trial("tuned")
    class Tuned:
        """Ten steps with dropout and a falling learning rate."""

        at_once = 1

        def __init__(self, *, schedule: str = "steps", lr: float = 0.05):
            self.schedule = schedule
            self.lr = lr

        def run(self, batch):
            options = TrainingArguments(
                batch.checkpoint_folder(),
                seed=batch.seed32,
                use_cpu=batch.device.type == "cpu",
                learning_rate=self.lr,
                max_steps=10,
                per_device_train_batch_size=2,
                save_total_limit=1,
                disable_tqdm=True,
                **SCHEDULES[self.schedule],
            )
            batch.run_trainer(Trainer(Perceptron(), options, None, ROWS, ROWS, callbacks=[steps]))

    return steps


def make_job(device="cpu", **parameters):
    return TrialJob(TrialCell(trial("tuned", **parameters), 1, 1), device)


@pytest.mark.parametrize(
    ("schedule", "metric", "rungs"),
    [("steps", "eval_loss", (3, 6)), ("epochs", "eval_loss", (4, 8)), ("epochs", "loss", (2, 4))],
)
def test_promoted_trainer_repeats_no_step_and_logs_the_same_bits(steps, own_cache, schedule, metric, rungs):
    job = make_job(schedule=schedule)

    for rung in rungs:
        stopped = replace(job, until=Until(metric, rung)).run(0, 1)
        assert stopped.rows["step"][-1].as_py() == rung

    promoted = job.run(0, 1)

    assert steps.taken == list(range(1, 11))
    assert not list((own_cache / "trials").iterdir())
    assert promoted.rows.equals(job.run(0, 1).rows)


def test_killed_trainer_resumes_from_last_checkpoint(steps):
    job = make_job(schedule="saving")
    whole = job.run(0, 1).rows

    steps.fails_at = 8
    with pytest.raises(PlayError, match="killed"):
        job.run(0, 1)

    steps.fails_at = None
    steps.taken.clear()
    assert job.run(0, 1).rows.equals(whole)
    assert steps.taken == [7, 8, 9, 10]  # the last checkpoint was at step 6


def test_trials_have_separate_checkpoint_folders_and_restart_without_checkpoint(steps, own_cache):
    jobs = [replace(make_job(lr=lr), until=Until("eval_loss", 3)) for lr in (0.05, 0.01)]

    for job in jobs:
        job.run(0, 1)
    saved = list(own_cache.glob("trials/*/checkpoint-3"))
    assert len(saved) == 2

    for folder in saved:
        folder.rename(folder.with_name("other"))
    steps.taken.clear()
    replace(jobs[0], until=Until("eval_loss", 6)).run(0, 1)
    assert steps.taken == [1, 2, 3, 4, 5, 6]

    remove_checkpoints({job.key for job in jobs})
    assert not list((own_cache / "trials").iterdir())


def test_trainer_continues_on_a_gpu(steps, gpu):
    job = make_job("cuda")
    replace(job, until=Until("eval_loss", 6)).run(0, 1)

    promoted = job.run(0, 1)

    assert steps.taken == list(range(1, 11))
    assert promoted.rows.equals(job.run(0, 1).rows)


def test_folder_that_trials_would_share_is_rejected(tmp_path):
    batch = Batch(0, [0], torch.device("cpu"))
    trainer = Trainer(Perceptron(), TrainingArguments(tmp_path, use_cpu=True), None, ROWS)

    with pytest.raises(BadParameter, match=r"trials would share: use TrainingArguments\(batch.checkpoint_folder"):
        batch.run_trainer(trainer)
    with pytest.raises(BadParameter, match="called twice"):
        batch.run_trainer(trainer)
