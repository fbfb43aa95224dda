"""End-to-end tests of the commands."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pandas as pd
import pytest

SMALL = ("--horizon", 80, "--replications", 12, "--backend", "serial")
LIST = ["list", "environments"]


@pytest.mark.slow
def test_run_show_plot_report_verify_and_resume_work_on_one_run(bandits, tmp_path):
    result = bandits("run", "quickstart", *SMALL, "--out", "r", "--json")

    assert result.code == 0, result.err
    assert set(result.json) == {"run", "cells", "failures", "wall_s"}
    assert result.json["failures"] == []
    assert len(result.json["cells"]) >= 16

    shown = bandits("show", "r")
    assert shown.code == 0
    assert "95 % interval" in shown.out
    assert "ratio to bound" in shown.out

    rows = bandits("show", "r", "--json").json
    assert len(rows) == len(result.json["cells"])
    assert all(row["low"] <= row["regret"] <= row["high"] for row in rows)

    selected = bandits("show", "r", "--agents", "ucb1, moss", "--environment", "gaussian", "--json").json
    assert selected == [
        row for row in rows if row["agent"] in ("ucb1", "moss") and row["environment"].startswith("gauss")
    ]
    assert len(selected) == 2
    for column in ("regret", "reward"):
        compare = ("compare", "r", "--column", column, "--environment", "bernoulli")
        means = {row["agent"]: row["mean"] for row in bandits(*compare, "--json").json["best"]}
        table = [line.split("  ")[0].strip() for line in bandits(*compare).out.splitlines()]
        printed = [means[name] for name in table if name in means]
        assert printed == sorted(means.values(), reverse=column == "reward"), "the best mean first"

    assert bandits("plot", "r", "--out", "f.svg").code == 0
    assert (tmp_path / "f.svg").stat().st_size > 5000
    assert bandits("plot", "r").out.strip() == str(Path("r/figures/regret.png"))

    assert bandits("report", "r").code == 0

    page = (tmp_path / "r" / "report.html").read_text()
    assert "new uPlot" in page
    assert "src=" not in page.replace('src="data:', "")
    assert page.count('"half":') == len(rows)

    assert bandits("verify", "r").code == 0

    resumed = bandits("resume", "r", "--json")
    assert resumed.code == 0
    assert resumed.json["failures"] == []


def test_log_is_readable_by_pandas_duckdb_and_polars(bandits, tmp_path):
    bandits("run", "quickstart", *SMALL, "--out", "r", "--agents", "ucb1")
    log = pd.read_parquet("r/log")
    final = log[log["t"] == 80].groupby("cell", observed=True)["regret"].mean()

    shown = {row["cell"]: row["regret"] for row in bandits("show", "r", "--json").json}

    assert final.to_dict() == pytest.approx(shown, rel=1e-12)

    import duckdb

    query = "select cell, avg(regret) from read_parquet('r/log/*/*.parquet') where t = 80 group by cell"
    assert dict(duckdb.sql(query).fetchall()) == pytest.approx(shown, rel=1e-12)

    import polars as pl

    frame = pl.scan_parquet("r/log/**/*.parquet", hive_partitioning=True).filter(pl.col("t") == 80)
    means = frame.group_by("cell").agg(pl.col("regret").mean()).collect()
    assert dict(means.iter_rows()) == pytest.approx(shown, rel=1e-12)


@pytest.mark.slow
def test_resume_continues_to_more_replications(bandits, tmp_path):
    bandits("run", "quickstart", *SMALL, "--out", "r", "--agents", "ucb1")
    before = sorted(path.name for path in tmp_path.glob("r/log/*/*.parquet"))

    assert bandits("resume", "r", "--replications", 30).code == 0
    assert {row["replications"] for row in bandits("show", "r", "--json").json} == {30}
    assert set(before) <= {path.name for path in tmp_path.glob("r/log/*/*.parquet")}

    fewer = bandits("resume", "r", "--replications", 3)
    assert fewer.code == 2
    assert "not shortened" in fewer.err


def test_options_reach_the_declaration(bandits):
    options = ("--seed=5", "--set=ucb1.c=0.5", "--set=gaussian.sd=[1,1,1,1,1,1,1,1,1,2]", "--every=40", "--pulls")

    result = bandits("run", "quickstart", *SMALL, "--agents", "ucb1", *options, "--out", "r")

    assert result.code == 0, result.err
    metadata = json.loads(Path("r/run.json").read_text())
    assert metadata["experiment"]["seed"] == 5
    assert metadata["experiment"]["checkpoints"] == [40, 80]
    assert [(spec["name"], spec["parameters"]) for spec in metadata["experiment"]["agents"]] == [("ucb1", {"c": 0.5})]
    assert metadata["experiment"]["environments"][1]["parameters"]["sd"][-1] == 2

    log = pd.read_parquet("r/log")
    assert (log["pulls"].map(sum) == log["t"]).all()


def test_list_gives_a_summary_for_every_entry(bandits):
    listed = bandits("list", "--json").json

    assert {"agents", "environments", "experiments", "trials", "recipes", "restorers"} <= set(listed)
    assert all(entry["summary"] for group in listed.values() for entry in group)
    assert "ucb1" in bandits("list", "agents").out


def test_bench_reports_the_ratio_to_the_floor(bandits):
    rows = bandits("bench", "--only", "W1", "--replications", 64, "--horizon", 64, "--repeats", 1, "--json").json

    (row,) = rows
    assert {"workload", "ns_per_run_step", "floor_ns", "ratio", "batch", "ns_of_few", "ns_of_many_arms"} <= set(row)
    assert row["ratio"] == pytest.approx(row["ns_per_run_step"] / row["floor_ns"], rel=0.01, abs=0.001)  # rounded


@pytest.mark.slow
def test_bench_many_arms_times_each_number_of_arms(bandits):
    rows = bandits("bench", "--many-arms", "--agents", "ucb1", "--repeats", 1, "--json").json

    assert [(row["agent"], row["arms"]) for row in rows] == [("ucb1", 250), ("ucb1", 1000), ("ucb1", 4000)]
    assert all(row["us_per_round"] > 0 for row in rows)


def test_doctor_passes_all_required_checks(bandits):
    checks = bandits("doctor", "--json")

    assert checks.code == 0
    assert all(check["ok"] for check in checks.json if check["required"])


@pytest.mark.slow
def test_experiment_file_runs_by_path_and_as_a_script(bandits, plugin):
    path = plugin(
        "from bandits import Experiment, agent, environment, run_as_script\n"
        "EXPERIMENT = Experiment(name='mine', environments=[environment('bernoulli', means=[0.9, 0.1])],\n"
        "    agents=[agent('ucb1')], horizon=50, replications=4)\n"
        "if __name__ == '__main__':\n    run_as_script(EXPERIMENT)\n"
    )

    assert bandits("run", path, "--out", "r", "--quiet").code == 0
    script = [sys.executable, str(path), "--backend", "pool", "--workers", "2", "--json", "--quiet"]
    process = subprocess.run(script, capture_output=True, text=True, timeout=120, check=True)
    assert json.loads(process.stdout)["failures"] == []


def test_smoke_shortens_the_horizon(bandits):
    assert bandits("run", "quickstart", "--smoke", "--agents", "ucb1", "--quiet", "--out", "r").code == 0
    assert json.loads(Path("r/run.json").read_text())["experiment"]["horizon"] == 500


def test_importing_bandits_loads_no_heavy_package():
    heavy = "('numba', 'ray', 'torch', 'pandas', 'matplotlib')"
    code = f"import sys, bandits; print(*[m for m in {heavy} if m in sys.modules])"

    process = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)

    assert process.stdout.strip() == ""


@pytest.mark.slow
def test_run_resumes_in_workers_after_the_sigma_file_is_deleted(bandits, plugin):
    """Workers load mine.py afresh, and the matrix that it names is gone."""
    Path("noise.csv").write_text("1,0.5\n,1\n")
    file = plugin("""
from bandits import Experiment, agent, environment

EXPERIMENT = Experiment(
    name="from_file",
    environments=[environment("gaussian_side_observations", means=[0.5, 0.2], sigma="noise.csv")],
    agents=[agent("pooled_ucb")],
    horizon=20,
    replications=3,
)
""")

    assert bandits("run", file, "--out", "r", "--quiet", "--backend", "serial").code == 0

    Path("noise.csv").unlink()
    assert bandits("resume", "r", "--replications", 6, "--quiet", "--backend", "pool", "--workers", 1).code == 0
    assert "6 replications, every bit" in bandits("verify", "r", "--sample", 6).out


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="pipes end otherwise there")
@pytest.mark.parametrize("arguments", [LIST, [*LIST, "--json"], ["--help"], ["list", "xylophone"]])
def test_closed_pipe_ends_a_command_quietly(arguments):
    """As in ``bandits list | head``. An error keeps status 2."""
    reading, writing = os.pipe()
    os.close(reading)

    process = subprocess.run(
        [sys.executable, "-m", "bandits", *arguments], stdout=writing, stderr=subprocess.PIPE, check=False, timeout=120
    )
    os.close(writing)

    if arguments == ["list", "xylophone"]:
        assert process.returncode == 2
        assert process.stderr.decode().startswith("error: cannot list")
    else:
        assert process.returncode == 141  # 128 + SIGPIPE
        assert process.stderr == b""


@pytest.mark.slow
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="no full disk to write to")
@pytest.mark.parametrize("arguments", [LIST, [*LIST, "--json"]])
def test_stdout_on_a_full_disk_gives_a_one_line_error(arguments):
    with Path("/dev/full").open("w") as full:
        command = [sys.executable, "-m", "bandits", *arguments]
        process = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True, check=False, timeout=120)

    assert process.returncode == 1
    (line,) = process.stderr.splitlines()
    assert "No space left on device" in line


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="shells differ there")
def test_command_succeeds_with_closed_output_streams():
    """A job may be started with stdout and stderr closed."""
    process = subprocess.run(["sh", "-c", f"exec {sys.executable} -m bandits list environments >&- 2>&-"], check=False)

    assert process.returncode == 0


@pytest.mark.slow
def test_tilde_in_paths_is_expanded(bandits, tmp_path, monkeypatch):
    """Bash does not expand the tilde in --out=~/run, and a folder named ~ is dangerous to remove."""
    monkeypatch.setenv("HOME", str(tmp_path / "home"))

    assert bandits("run", "quickstart", *SMALL, "--agents", "ucb1", "--quiet", "--out=~/r").code == 0
    assert (tmp_path / "home" / "r" / "run.json").is_file()
    assert bandits("export", "~/r", "--out=~/t.csv").code == 0
    assert (tmp_path / "home" / "t.csv").is_file()
    for k in (1, 2):
        assert bandits("run", "quickstart", *SMALL, "--agents", "ucb1", f"--part={k}/2", f"--out=~/{k}").code == 0

    assert bandits("merge", "~/1", "~/2", "--out=~/whole").code == 0
    assert (tmp_path / "home" / "whole" / "run.json").is_file()
    assert not (tmp_path / "~").exists()


def test_narrow_terminal_never_wraps_a_number(bandits, monkeypatch):
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("COLUMNS", "30")

    printed = bandits("bound", "--means", "0.123456,0.2", "--sigma", 6).out

    assert "0.1235" in printed
    assert f"{2 * 6**2 / (0.2 - 0.123456) ** 2:,.0f}" in printed  # 2 sigma^2 / gap^2


def test_removed_working_directory_is_reported(bandits, tmp_path, monkeypatch):
    (tmp_path / "gone").mkdir()
    monkeypatch.chdir(tmp_path / "gone")
    (tmp_path / "gone").rmdir()

    refused = bandits("list")

    assert (refused.code, refused.err.count("\n")) == (2, 1)
    assert "folder was removed" in refused.err
