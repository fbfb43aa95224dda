"""What is said while a run goes on."""

from __future__ import annotations

import io

from bandits.scheduler import progress


def test_the_time_left_counts_what_this_run_has_done(monkeypatch):
    """900 of 1000 replications were there before; 10 more take 10 s, so 90 take 90 s."""
    now = 0.0
    monkeypatch.setattr(progress.time, "monotonic", lambda: now)
    stream = io.StringIO()
    display = progress.PlainProgress(stream, horizon=100, pause=5.0)
    display.add("a", "ucb1", total=1000, done=900)
    now = 10.0
    display.advance("a", 10, 10.0)
    assert "910/1000 replications, 0.0001 M rounds/s" in stream.getvalue()
    assert "about 90 s left" in stream.getvalue()


def test_a_cell_may_have_nothing_to_play():
    """As in a part of a run that has more parts than replications."""
    stream = io.StringIO()
    display = progress.PlainProgress(stream, horizon=100, pause=0.0)
    display.add("a", "ucb1", total=0, done=0)
    display.add("b", "moss", total=2, done=0)
    display.advance("b", 1, 1.0)
    assert "1/2 replications" in stream.getvalue()
