"""Failed cells: Python callers get a warning, and commands show the failure in tables."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import Experiment, agent, environment, load, register_agent
from bandits.errors import FailureWarning
from bandits.runs import start
from bandits.scheduler.settings import Settings
from bandits.store import run_folder

WARNING = r"^breaks on .*out of order.*bandits resume"


@pytest.fixture
def failed_run(tmp_path):
    @register_agent("breaks")
    class Breaks:
        def __init__(self, problem, streams):
            self.size = streams.size

        def act(self, t, context=None):
            if t > 2:
                raise RuntimeError("out of order")
            return np.zeros(self.size, dtype=np.int64)

        def update(self, t, action, feedback):
            pass

    experiment = Experiment(
        name="half",
        environments=[environment("bernoulli", means=[0.9, 0.8])],
        agents=[agent("breaks"), agent("uniform")],
        horizon=5,
        replications=4,
    )
    with pytest.warns(FailureWarning, match=WARNING) as caught:
        start(experiment, tmp_path / "r", Settings("serial"))
    assert [warning.filename for warning in caught] == [__file__], "the warning points at the caller"
    return tmp_path / "r"


@pytest.mark.slow
def test_load_warns_and_the_summary_shows_the_cause_of_a_failure(failed_run, monkeypatch):
    load(failed_run)  # says nothing: `start` has said it, and warnings are errors here
    monkeypatch.setattr(run_folder, "_warned", set())  # as in another process
    with pytest.warns(FailureWarning, match=WARNING) as caught:
        log = load(failed_run)

    assert caught[0].filename == __file__

    summary = log.summary()
    assert summary["replications"].tolist() == [0, 4]
    assert "out of order" in summary["failure"][0]
    assert pd.isna(summary["failure"][1])
    assert "out of order" in repr(log)
    assert "failure" not in log.select(["uniform"]).summary()


@pytest.mark.slow
def test_commands_print_no_warning(failed_run, bandits):
    shown = bandits("show", failed_run)

    assert shown.code == 0
    assert shown.err == ""
