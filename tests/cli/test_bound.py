"""``bandits bound``: inline and from files, as a table and as JSON."""

from __future__ import annotations

import json
import math
import shlex
from pathlib import Path

import pandas as pd
import pytest

from bandits import Streams, environment

STANDARD = ("bound", "--means", "0.9,0.7,0.5,0.3", "--sigma", "1")
BLIND = ("bound", "--means", "1,0.7,0.5", "--sigma", "inf,inf,inf; 1,1,1; 1,1,1")


def test_table_shows_allocation_binding_arms_and_value(bandits):
    result = bandits(*STANDARD, "--horizon", 100_000)

    assert result.code == 0, result.err
    arms = [line.split() for line in result.out.splitlines() if line.strip()[:1].isdigit()]
    assert arms[0] == ["0", "0.9000", "0", "free", "free", "0"]
    assert arms[1] == ["1", "0.7000", "0.2000", "50.00", "575.6", "0.2000", "binding"]
    assert arms[3][3] == "5.556"
    assert "regret per ln T    18.333333" in result.out  # the sum of 2 / gap: 10 + 5 + 10 / 3
    assert f"regret by T        {18.333333333 * math.log(1e5):.5f}"[:26] in result.out


def test_json_holds_value_allocation_and_regret(bandits):
    result = bandits(*STANDARD, "--horizon", 100, "--json")

    bound = json.loads(result.out)
    assert bound["value"] == pytest.approx(18.33333333, abs=1e-8)
    assert bound["graves_lai"] == bound["value"]
    assert bound["allocation"] == pytest.approx([0, 50, 12.5, 5.55555556], abs=1e-8)  # 2 / gap^2
    assert bound["binding"] == [1, 2, 3]
    assert bound["solver"] == "simplex"
    assert bound["regret"] == pytest.approx(bound["value"] * math.log(100))


def test_lp_and_graves_lai_values_are_reported_for_a_blind_best_arm(bandits):
    program = bandits(*BLIND, "--json").json
    exact = bandits(*BLIND, "--program", "graves_lai", "--json").json

    assert (program["value"], program["graves_lai"]) == pytest.approx((20 / 3, 40 / 3))
    assert exact["value"] == exact["graves_lai"] == pytest.approx(40 / 3)
    assert exact["allocation"] == pytest.approx([0, 400 / 9, 0])
    assert "exact constant     13.333333" in bandits(*BLIND).out


def test_files_and_inline_numbers_give_the_same_bound(bandits):
    Path("means.csv").write_text("1\n0.7\n0.5\n")
    Path("sigma.csv").write_text("inf,inf,inf\n1,1,1\n1,1,1\n\n")
    from_files = bandits("bound", "--means", "means.csv", "--sigma", "sigma.csv", "--json")

    assert from_files.json == bandits(*BLIND, "--json").json


def test_parquet_files_and_empty_cells_are_read_as_in_the_environment(bandits):
    pd.DataFrame({"mean": [1, 0.7, 0.5]}).to_parquet("means.parquet")
    pd.DataFrame([[None, None, None], [1, 1, 1], [1, 1, 1]], columns=list("abc"), dtype=float).to_parquet("s.parquet")
    Path("sigma.csv").write_text(",,\n1,1,1\n1,1,1\n")

    for sigma in ("s.parquet", "sigma.csv"):
        result = bandits("bound", "--means", "means.parquet", "--sigma", sigma, "--json")
        assert result.json.items() >= bandits(*BLIND, "--json").json.items()

    spec = environment("gaussian_side_observations", means=[1, 0.7, 0.5], sigma="sigma.csv")
    assert spec.build(Streams(0, 2)).bound().constants == pytest.approx([result.json["graves_lai"]])


def test_single_row_of_sigma_is_the_diagonal(bandits):
    row = bandits("bound", "--means", "0.9,0.7,0.5,0.3", "--sigma", "0.5,1,2,1.5", "--json").json

    assert row["value"] == pytest.approx(37.5)  # the sum of 2 sigma^2 / gap: 10 + 20 + 7.5
    assert bandits("bound", "--means", "-0.9", "--sigma", "1", "--json").json["value"] == 0.0


def test_unobservable_arm_gives_an_infinite_bound(bandits):
    arguments = ("bound", "--means", "1,0.7", "--sigma", "1,inf", "--horizon", 50)

    result = bandits(*arguments)

    assert result.code == 0
    assert "not seen" in result.out
    assert "No policy would notice in time" in result.out

    bound = json.loads(bandits(*arguments, "--json").out, parse_constant=pytest.fail)
    assert (bound["value"], bound["regret"], bound["status"], bound["binding"]) == (None, None, "infinite", [1])


def test_full_feedback_has_sublogarithmic_regret(bandits):
    result = bandits("bound", "--means", "1,0.7", "--sigma", "1,1;1,1", "--horizon", 50)

    assert result.code == 0
    assert "more slowly than ln T" in result.out


def test_equal_arms_have_no_regret(bandits):
    for means in ("0.9", "0.5,0.5"):
        assert "no regret" in bandits("bound", "--means", means, "--sigma", 1).out


def test_example_of_the_help_text_works(bandits):
    lines = bandits("bound", "--help").out.split("Example: bandits ")[1].split("\n\n")[0]
    result = bandits(*shlex.split(lines))

    assert result.code == 0
    assert "regret by T" in result.out


BAD_INPUTS = {
    "word": (["1,x", "1"], "--means: 'x' in row 1, column 2 is not a number"),
    "gap in a row": (["1,0", "1,;1,1"], "--sigma: '' in row 1, column 2 is not a number"),
    "nothing": (["", "1"], "--means: no numbers in ''"),
    "several rows of means": (["1,2;3,4", "1"], "2 rows, expected one row or one column"),
    "too few rows": (["1,0.5,0", "1,1,1;1,1,1"], "row 1 of 2 has 3 entries, expected 3 rows of 3"),
    "ragged": (["1,0", "1,1;1"], "row 2 of 2 has 1 entries, expected 2 rows of 2"),
    "too few": (["1,0.5,0", "1,1"], "row 1 of 1 has 2 entries, expected 3 rows of 3"),
    "negative": (["1,0", "1,1;-1,1"], "sigma[1, 0] = -1 is not a standard deviation"),
    "NaN": (["1,0", "1,nan;1,1"], "sigma[0, 1] = nan is not a standard deviation"),
    "infinite mean": (["1,inf", "1"], "means[1] = inf is not a finite number"),
    "no such file": (["means.csv", "1"], "--means: cannot read means.csv: No such file"),
    "a folder": (["1,0", "./"], "--sigma: cannot read ./: Is a directory"),
    "no Parquet": (["1,0", "none.parquet"], "--sigma: cannot read none.parquet: No such file"),
    "program": (["1,0", "1", "--program", "exact"], "'exact' is not one of 'lp', 'graves_lai'"),
}


def test_numbers_are_never_taken_for_the_name_of_a_file(bandits):
    """A long list is no "File name too long", and "1" may be a file that a slip such as `2>1` has made."""
    Path("1").write_text("not a number")
    means = ",".join(str(1 / k) for k in range(1, 22))

    assert len(means) > 255

    bound = bandits("bound", "--means", means, "--sigma", "1", "--json").json
    assert bound["value"] == pytest.approx(sum(2 / (1 - 1 / k) for k in range(2, 22)))  # the sum of 2 / gap

    result = bandits("bound", "--means", f"{means},x", "--sigma", "1")
    assert result.code == 2
    assert all(fact in result.err for fact in ("--means", "'x'", "row 1, column 22"))


def test_file_without_a_suffix_is_read(bandits):
    Path("noise").write_text("\ufeff1,inf\r\n2,3\r\n", encoding="utf-8")

    bound = bandits("bound", "--means", "1,0.6", "--sigma", "noise", "--program", "graves_lai", "--json").json

    assert bound["value"] == pytest.approx(2 * 3**2 / 0.4)  # 2 sigma^2 / gap: only arm 1 observes arm 1


def test_bad_file_is_named_with_the_row_and_column(bandits):
    Path("sigma.csv").write_text("1,1\n1,x\n")
    Path("means.csv").write_text("1,,0\n")

    result = bandits("bound", "--means", "1,0", "--sigma", "sigma.csv")

    assert result.err.startswith("error: --sigma: sigma.csv: row 2, column 2: 'x' is not a number; ")
    assert result.err.count("\n") == 1

    result = bandits("bound", "--means", "means.csv", "--sigma", "1")
    assert "means.csv: number 2 is empty" in result.err


@pytest.mark.parametrize("case", BAD_INPUTS)
def test_bad_input_gets_one_line_and_status_2(bandits, case):
    (means, sigma, *rest), message = BAD_INPUTS[case]

    result = bandits("bound", "--means", means, "--sigma", sigma, *rest)

    assert result.code == 2
    assert message in result.err
    assert result.err.startswith("error: ")
    assert result.err.count("\n") == 1
    assert result.out == ""


def test_observability_and_domination_number_are_reported(bandits):
    assert "strongly observable; fractional domination number 4\n" in bandits(*STANDARD).out

    bound = bandits(*BLIND, "--json").json
    assert (bound["observability"], bound["fractional_domination"]) == ("strongly observable", 1)

    cycle = bandits("bound", "--means", "1,0,0,0,0", "--sigma", "1", "--graph", "cycle", "--no-self-loops")
    assert "weakly observable; fractional domination number 2.5\n" in cycle.out


def test_graph_file_gives_named_arms_and_a_short_table(bandits):
    Path("edges.csv").write_text("source,target\n" + "".join(f"hub,n{k}\n" for k in range(50)))
    Path("means.csv").write_text("node,mean\nhub,0.5\nn0,1\n" + "".join(f"n{k},0\n" for k in range(1, 50)))

    result = bandits("bound", "--means", "means.csv", "--sigma", "1", "--graph", "edges.csv")

    assert "regret per ln T    1.0000000" in result.out  # 2 plays of the hub, at a gap of 0.5
    assert "hub" in result.out
    assert "The bound plays 1 of 51 arms" in result.out
    assert "--directed works only with --graph" in bandits(*STANDARD, "--directed").err
    assert "one number beside --graph" in bandits(*BLIND, "--graph", "cycle").err


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ("--unimodal", 4 + 8),
        ("--concave --positions 0,1,3,4", 4 + 8),
        ("--tree 2,3;3,1;1,0", 8),
        ("--high 2,1,2,0.9", 2),
        ("--lipschitz 0.5 --positions 0,1,2,3", 2 + 3 + 8),  # arm 0 gives a quarter of the evidence against arm 1
        ("--constraints 0,0,0,1,0.8", 2 + 4),
        ("--constraints 1,1,0,0,1.2 --low 0,0.4,0,0", 4 + 8),
        ("--features 1,0;0,0.5;0,1;0,0.75", 2),
        ("--unimodal --graph cycle", 0),
    ],
)
def test_facts_give_bound_of_structure(bandits, facts, expected):
    result = bandits("bound", "--means", "0,0.5,1,0.75", "--sigma", "1", "--json", *facts.split())

    assert json.loads(result.out)["value"] == pytest.approx(expected)


def test_structured_table_and_json_show_plays_and_regret_at_the_horizon(bandits):
    """Only the neighbour of the best arm needs plays: 2 / 0.2^2 = 50 per ln T."""
    arguments = (*STANDARD, "--unimodal", "--horizon", 100)

    text = " ".join(bandits(*arguments).out.split())
    bound = bandits(*arguments, "--json").json

    assert "0 0.9000 0 free free 1 0.7000 0.2000 50.00 230.3 2 0.5000 0.4000 0 0" in text
    assert "regret per ln T 10.000" in text
    assert text.endswith("without the facts 18.333 regret by T 46.052")
    assert bound["status"] == "optimal"
    assert bound["allocation"] == pytest.approx([0, 50, 0, 0], rel=1e-5)
    assert [bound["unstructured"], bound["regret"]] == pytest.approx([10 + 5 + 10 / 3, 10 * math.log(100)])


def test_false_fact_is_named(bandits):
    result = bandits(*STANDARD, "--lipschitz", 0.3, "--positions", "0,1,2,2.5")

    assert result.code == 2
    assert "break lipschitz at arms 2 and 3" in result.err


NAMED_FILES = {
    "--means": "arm,mean\nw,0\nx,0.5\ny,1\nz,0.75\n",
    "--sigma": "arm,sd\nz,2\nw,1\nx,3\ny,1\n",
    "--positions": "z,4\nx,1\nw,0\ny,3\n",
    "--features": "arm,f,g\ny,0,1\nw,1,0\nz,0,0.75\nx,0,0.5\n",
    "--high": "z,y,x,w\n0.9,2,1,2\n",
    "--constraints": "z,x,y,w,limit\n1,0,0,0,0.8\n",
    "--tree": "from,to\ny,z\nz,x\nx,w\n",
}


@pytest.mark.parametrize(
    ("option", "typed", "more"),
    [
        ("--sigma", "1,3,1,2", ()),
        ("--positions", "0,1,3,4", ("--lipschitz", 0.5)),
        ("--features", "1,0;0,0.5;0,1;0,0.75", ()),
        ("--high", "2,1,2,0.9", ()),
        ("--constraints", "0,0,0,1,0.8", ()),
        ("--tree", "2,3;3,1;1,0", ()),
        ("--tree", "y,z;z,x;x,w", ("--graph", "standard")),
    ],
)
def test_named_files_are_matched_with_named_means(bandits, option, typed, more):
    Path("means.csv").write_text(NAMED_FILES["--means"])
    Path("other.csv").write_text(NAMED_FILES[option])
    command = ("bound", "--means", "means.csv", "--sigma", 1, *more, "--json", option)

    named = bandits(*command, "other.csv").json

    assert named["arm_names"] == list("wxyz")
    assert named["allocation"] == pytest.approx(bandits(*command, typed).json["allocation"])


def test_labelled_noise_matrix_follows_the_means_and_other_names_are_refused(bandits):
    Path("means.csv").write_text("a,1\nb,0.5\nc,0\n")
    Path("sigma.csv").write_text(",c,a,b\nc,1,,\na,,1,\nb,,,3\n")
    Path("places.csv").write_text("b,1\na,2\nd,3\n")
    Path("renamed.csv").write_text("a,1\nb,2\nd,3\n")
    command = ("bound", "--means", "means.csv", "--sigma", "sigma.csv")

    assert bandits(*command, "--json").json["value"] == pytest.approx(2 * 9 / 0.5 + 2 / 1)
    assert "--positions lacks 'c', and has 'd' instead" in bandits(*command, "--positions", "places.csv").err
    assert bandits(*command, "--positions", "renamed.csv").code == 0
