"""Tables for other programs: CSV, Parquet and LaTeX."""

from __future__ import annotations

import json
import shutil
import subprocess

import numpy as np
import pandas as pd
import pytest
from small_study import EASY, SERIAL, STUDY

from bandits import Experiment, agent, environment
from bandits.cli.export import latex_text
from bandits.runs import start


@pytest.mark.parametrize("table", ["summary", "compare", "best", "slope", "bound", "parameters", "log"])
def test_csv_and_parquet_hold_the_same_table(study, tmp_path, bandits, table):
    printed = bandits("export", study, "--table", table)

    assert printed.code == 0
    assert bandits("export", study, "--table", table, "--out", "t.parquet").out == "t.parquet\n"

    (tmp_path / "t.csv").write_text(printed.out)
    csv = pd.read_csv(tmp_path / "t.csv")
    parquet = pd.read_parquet(tmp_path / "t.parquet")
    assert list(csv.columns) == list(parquet.columns)
    assert len(csv) == len(parquet) > 0
    for name in csv.select_dtypes("number"):
        np.testing.assert_array_equal(csv[name], parquet[name])


def test_export_keeps_long_pull_vectors_and_infinite_values(tmp_path, bandits):
    equal_arms = environment("bernoulli", means=[0.5] * 1200)
    study = Experiment(
        name="equal", environments=[equal_arms], agents=[agent("uniform"), agent("ucb1")], horizon=9, replications=2
    )
    start(study.replace(checkpoints=[9], extras=["pulls"]), tmp_path / "r", SERIAL)

    assert bandits("export", "r", "--table", "log", "--out", "t.csv").code == 0
    # the horizon, for 2 agents in 2 replications
    assert [sum(json.loads(pulls)) for pulls in pd.read_csv(tmp_path / "t.csv")["pulls"]] == [9] * 4
    assert "$\\infty$" in bandits("export", "r", "--table", "compare", "--format", "latex").out


def test_invalid_export_options_are_rejected(study, tmp_path, bandits):
    for options, message in (
        (["--format", "xlsx"], "there is no format 'xlsx'. Choose from: csv, tsv, json"),
        (["--table", "sumary"], "there is no table 'sumary'. Did you mean 'summary'?"),
        (["--format", "parquet"], "give a file with --out"),
        (["--out", "t.xlsx"], "cannot write .xlsx files; spreadsheets open CSV: --out t.csv"),
        (["--out", "/proc/no/t.csv"], "cannot write /proc/no/t.csv"),
        (["--table", "allocation"], "did not record how often each arm was played"),
    ):
        result = bandits("export", study, *options)
        assert result.code == 2
        assert message in result.err


def test_latex_table_states_horizon_and_replications(tmp_path, bandits):
    start(STUDY.replace(environments=[EASY], agents=[agent("ucb1"), agent("uniform")]), tmp_path / "r", SERIAL)
    start(STUDY.replace(environments=[EASY], agents=[agent("moss")], replications=4), tmp_path / "s", SERIAL)
    start(STUDY.replace(environments=[EASY], agents=[agent("kl_ucb")], horizon=20), tmp_path / "t", SERIAL)

    text = bandits("export", "r", "s", "t", "--format", "latex").out

    assert "moss (4 of 60 replications) & " in text
    assert text.index("$T = 200$") < text.index("uniform") < text.index("$T = 20$") < text.index("kl\\_ucb")


SPECIAL_CHARACTERS = r"50% of $x_1$ & \foo{bar}* [a] #1 ~ ^ <script>alert('x')</script> “σ” é π 日"


@pytest.mark.filterwarnings("ignore:LaTeX's default fonts lack")
def test_latex_escapes_special_characters_in_labels(tmp_path, bandits):
    experiment = Experiment(
        name="nasty",
        environments=[EASY.named(SPECIAL_CHARACTERS)],
        agents=[agent("ucb1").named(SPECIAL_CHARACTERS), agent("uniform").named("[b] first")],
        horizon=20,
        replications=5,
    )
    start(experiment, tmp_path / "r", SERIAL)

    for table in ("summary", "compare"):
        result = bandits("export", "r", "--format", "latex", "--table", table, "--out", f"{table}.tex")
        assert result.code == 0
        text = (tmp_path / f"{table}.tex").read_text()
        rows = [line for line in text.splitlines() if line.endswith(r"\\") and "multicolumn" not in line]
        separators_per_row = {row.replace(r"\&", "").count(" & ") for row in rows}
        assert len(separators_per_row) == 1
        assert {letter for letter in text if not letter.isascii()} == {"é"}, "only é needs no LaTeX command"
        without_escaped_braces = text.replace(r"\{", "").replace(r"\}", "")
        assert without_escaped_braces.count("{") == without_escaped_braces.count("}")
        if shutil.which("pdflatex"):
            (tmp_path / "page.tex").write_text(
                "\\documentclass{article}\\usepackage{booktabs}\\begin{document}\\tiny\n"
                f"\\input{{{table}.tex}}\n\\end{{document}}\n"
            )
            compiled = subprocess.run(
                ["pdflatex", "-interaction=nonstopmode", "-halt-on-error", "page.tex"],
                cwd=tmp_path,
                capture_output=True,
            )
            assert compiled.returncode == 0, compiled.stdout.decode(errors="replace")[-800:]


def test_latex_text_translates_symbols_and_keeps_latin_letters():
    assert latex_text("a_b & 5%") == r"a\_b \& 5\%"
    assert latex_text("σ λ Δ ≤ 3") == r"$\sigma$ $\lambda$ $\Delta$ $\leq$ 3"
    assert latex_text("Größe, Łódź") == "Größe, Łódź"
    assert latex_text("\\") == r"\textbackslash{}"
    assert latex_text("KL\u2011UCB² \u201c½\u201d, 5％") == r"KL-UCB\textsuperscript{2} ``1/2'', 5\%"
    assert latex_text("\u03c3² √t") == r"$\sigma$\textsuperscript{2} $\surd$t"
    assert latex_text("\u2113₁ \u00b5\u0302") == r"$\ell$\textsubscript{1} $\hat{\mbox{$\mu$}}$"
