"""Listeners with one object for each replication, and the callback for the Trainer of transformers."""

from __future__ import annotations

import math
import random
from dataclasses import replace

import pytest
import torch

from bandits import register_listener, register_trial, registry, trial
from bandits.errors import BadParameter, PlayError
from bandits.neural.batch import Batch
from bandits.neural.experiment import TrialCell
from bandits.neural.trials.early_stopping import Until
from bandits.neural.trials.job import TrialJob


@pytest.fixture
def tracker_events():
    """The events that the listener ``tracker`` receives from the trial ``dice``."""
    events = []

    @register_trial("dice")
    class Dice:
        """Logs Python's global random numbers."""

        at_once = 2

        def __init__(self, *, fails: bool = False):
            self.fails = fails

        def run(self, batch):
            for step in (1, 2):
                batch.log(step, "number", torch.tensor(batch.replications) + random.random())
                if self.fails:
                    raise ArithmeticError("diverged")

    @register_listener("tracker")
    class Tracker:
        def begin(self, batch, replication):
            self.replication = replication
            events.append((replication, "begin", batch.parameters))

        def log(self, step, metric, value):
            random.random()  # as MLflow does
            events.append((self.replication, step, value))

        def end(self, status):
            events.append((self.replication, "end", status))

    return events


def make_job(name, **parameters):
    return TrialJob(TrialCell(trial(name, **parameters), seed=1, replications=3))


def test_each_replication_begins_logs_and_ends_once(tracker_events):
    rows = make_job("dice").run(0, 3).rows.to_pandas()

    for replication, own_rows in rows.groupby("replication"):
        logged = list(zip(own_rows["step"], own_rows["value"], strict=True))
        expected = [("begin", {"fails": False}), *logged, ("end", "finished")]
        assert [event[1:] for event in tracker_events if event[0] == replication] == expected


def test_listener_that_draws_random_numbers_changes_no_result(tracker_events):
    with_listener = make_job("dice").run(0, 3).rows
    del registry._entries["listener"]["tracker"]

    assert make_job("dice").run(0, 3).rows.equals(with_listener)


def test_failed_replication_ends_with_status_failed(tracker_events):
    with pytest.raises(PlayError, match="diverged"):
        make_job("dice", fails=True).run(0, 2)

    assert tracker_events[-2:] == [(0, "end", "failed"), (1, "end", "failed")]


def test_failing_listener_is_ended_and_other_listeners_continue(tracker_events):
    ended = []

    @register_listener("offline")
    class Offline:
        def begin(self, batch, replication):
            pass

        def log(self, step, metric, value):
            raise ConnectionError("no server")

        def end(self, status):
            ended.append(status)

    (note,) = make_job("dice").run(0, 3).list_notes()

    assert "'offline'" in note
    assert "no server" in note
    assert ended == ["failed", "failed"]
    assert [event[2] for event in tracker_events if event[1] == "end"] == ["finished"] * 3


def test_trainer_callback_logs_reproducible_metrics_and_stops_early(tmp_path):
    from transformers import Trainer, TrainingArguments

    class Line(torch.nn.Linear):
        def forward(self, x, labels):
            return {"loss": (super().forward(x).squeeze(1) - labels).square().mean()}

    histories = []

    @register_trial("trainer")
    class WithTrainer:
        """Fits a line."""

        at_once = 1

        def run(self, batch):
            rows = [{"x": torch.tensor([i / 8]), "labels": i / 4} for i in range(8)]
            steps = {"max_steps": 4, "logging_steps": 2, "eval_strategy": "steps", "per_device_train_batch_size": 2}
            options = TrainingArguments(tmp_path, seed=batch.seed32, use_cpu=True, save_strategy="no", **steps)
            trainer = Trainer(Line(1, 1), options, None, rows, rows, callbacks=[batch.trainer_callback()])
            trainer.train()
            trainer.evaluate()  # a second time in the last step
            histories.append(trainer.state.log_history)

    first, again = (make_job("trainer").run(0, 1).rows for _ in range(2))

    assert first.equals(again)

    logged = {(row["step"], row["metric"]): row["value"] for row in first.to_pylist()}
    for metric in ("loss", "eval_loss"):
        reported = {(entry["step"], metric): entry[metric] for entry in histories[0] if metric in entry}
        assert len(reported) == 2
        assert reported.items() <= logged.items()

    stopped = replace(make_job("trainer"), until=Until("loss", 2)).run(0, 1).rows.to_pylist()
    assert stopped == [row for row in first.to_pylist() if row["step"] == 2 and row["metric"] != "eval_loss"]


@pytest.mark.parametrize(("fault", "diverged"), [("weights", True), ("overflow", True), ("one batch", False)])
def test_diverged_trainer_logs_nan_instead_of_zero_loss(tmp_path, fault, diverged):
    """After an overflow the weights stay finite, because gradients are clipped to 0."""
    from transformers import Trainer, TrainingArguments

    class Line(torch.nn.Linear):
        calls = 0

        def forward(self, x, labels):
            self.calls += 1
            error = super().forward(x).squeeze(1) - labels
            if fault == "weights":
                return {"loss": error.mean() * math.nan}
            if fault == "overflow":
                return {"loss": (1e18 * (error + 99)).square().mean()}
            return {"loss": error.square().mean() + (math.nan if self.calls == 2 else 0.0)}

    rows = [{"x": torch.tensor([i / 8]), "labels": i / 4} for i in range(8)]
    options = TrainingArguments(tmp_path, use_cpu=True, save_strategy="no", max_steps=4, logging_steps=2)
    batch = Batch(0, [0], torch.device("cpu"))

    Trainer(Line(1, 1), options, None, rows, callbacks=[batch.trainer_callback()]).train()

    is_nan = {(step, metric): math.isnan(values[0]) for step, metric, values in batch.rows}
    assert is_nan[2, "loss"] == is_nan[4, "loss"] == is_nan[4, "train_loss"] == diverged
    assert not is_nan[4, "learning_rate"]


def test_trainer_callback_rejects_batch_of_several_replications():
    with pytest.raises(BadParameter, match=r"trainer_callback .* got 2: set at_once = 1"):
        Batch(0, [0, 1], torch.device("cpu")).trainer_callback()
