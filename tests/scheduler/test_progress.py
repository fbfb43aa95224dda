"""Progress displays: plain lines and bars."""

from __future__ import annotations

import io

from bandits.scheduler import progress


def test_time_left_ignores_replications_of_earlier_runs(monkeypatch):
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


def test_time_left_counts_the_cost_of_each_cell_and_no_compilation(monkeypatch):
    """At half the estimated speed, four workers have 18 + 70 core seconds left. The failed cell takes none."""
    stream = io.StringIO()
    display = progress.PlainProgress(stream, horizon=100)
    display.forecast = progress.Forecast({"a": 1.5, "b": 3.5, "c": 50.0}, {"c"}, workers=4, has_compiled=True)
    for key in "abc":
        display.add(key, key, total=10, done=0)
    later = progress.time.monotonic() + 600
    monkeypatch.setattr(progress.time, "monotonic", lambda: later)

    display.advance("a", 4, 12.0)

    assert stream.getvalue().endswith("about 22 s left\n")


def test_unstarted_cell_counts_as_an_average_cell_that_may_compile():
    stream = io.StringIO()
    display = progress.PlainProgress(stream, horizon=100, pause=-1.0)
    display.forecast.has_compiled = True
    for key in "ab":
        display.add(key, key, total=10, done=0)

    display.advance("a", 4, 12.0)

    assert "about 48 s left, plus compilation" in stream.getvalue()


def test_bars_predict_from_the_time_of_the_workers():
    display = progress.RichProgress(io.StringIO(), horizon=100)
    display.forecast.workers = 3
    for i in range(21):
        display.add(str(i), f"cell {i}", total=10, done=0)

    display.advance("0", 4, 12.0)
    display.close()

    left = {task.description: task.fields["left"] for task in display._bars.tasks}
    assert (left["cell 0"], left["all cells"]) == ("0:00:06", "0:03:26")  # (18 + 20 * 30) / 3 seconds


def test_cell_without_replications_is_accepted():
    """As in a part of a run that has more parts than replications."""
    stream = io.StringIO()
    display = progress.PlainProgress(stream, horizon=100, pause=0.0)
    display.add("a", "ucb1", total=0, done=0)
    display.add("b", "moss", total=2, done=0)
    display.advance("b", 1, 1.0)

    assert "1/2 replications" in stream.getvalue()


def advance_bars(cells: int, steps: list[tuple[int, int]]) -> dict[str, float]:
    """Return how far each bar is, after cells of 10 replications have advanced by (cell, replications)."""
    display = progress.RichProgress(io.StringIO(), horizon=100)
    for i in range(cells):
        display.add(str(i), f"cell {i}", total=10, done=0)
    for i, count in steps:
        display.advance(str(i), count, seconds=1.0)
    display.close()
    return {task.description: task.completed for task in display._bars.tasks}


def test_small_run_has_a_bar_for_each_cell():
    assert advance_bars(2, [(1, 4), (1, 3)]) == {"cell 0": 0, "cell 1": 7}


def test_many_small_cells_are_counted_by_one_bar():
    bars = advance_bars(100, [(i, 10) for i in range(60)])

    assert (len(bars), bars["all cells"]) == (21, 60)


def test_active_cell_takes_over_the_bar_of_a_finished_cell():
    bars = advance_bars(100, [(0, 10), (50, 3)])

    assert (bars["cell 50"], "cell 0" in bars) == (3, False)
