"""``bandits clicks``: what somebody with a log types, and what it answers."""

from __future__ import annotations

import json
import re

import pytest

SMALL = ("--visitors", 60, "--replications", 4, "--agents", "thompson_beta,uniform", "--backend", "serial")


@pytest.mark.slow
def test_a_log_is_answered_with_a_table_and_words_and_its_run_has_a_report(bandits, tmp_path):
    rows = "".join(f"{'ab'[i % 2]},{int(i % 20 == 0)}\n" for i in range(400))
    (tmp_path / "clicks.csv").write_text("article,click\n" + rows)
    columns = ("--action", "article", "--reward", "click")
    refused = bandits("clicks", tmp_path / "clicks.csv", *columns, *SMALL)
    assert refused.code == 2
    assert refused.err.startswith(f"error: {tmp_path / 'clicks.csv'}: no column of propensities was found")
    (tmp_path / "none.csv").write_text("article,click\n" + rows.replace("1", "0"))
    refused = bandits("clicks", tmp_path / "none.csv", *columns, "--propensity", "equal", *SMALL)
    assert "'click' is 0 in every row" in refused.err
    refused = bandits("clicks", tmp_path / "clicks.csv", *columns, "--propensity", "equal", "--visitors", 999)
    assert re.search("180 visitors.*999.*--visitors", refused.err)
    run = tmp_path / "run"
    reply = bandits("clicks", tmp_path / "clicks.csv", *columns, "--propensity", "equal", *SMALL, "--out", run)
    assert reply.code == 0, reply.err
    assert re.match("Design: variant 'article'; outcome 'click', .*\nShow a .* 100 per 1,000 .* 50", reply.out)
    assert "400 visitors, 2 arms, 20 clicks" in reply.out
    assert "what was shown" in reply.out
    assert "Known of visitors: nothing." in reply.out
    assert bandits("report", run).code == 0
    page = (run / "report.html").read_text()
    assert "mean reward" in page
    assert "mean regret" not in page


def test_a_log_that_is_too_short_for_policies_still_says_how_the_arms_did(bandits, tmp_path):
    (tmp_path / "sales.csv").write_text("offer,spent\nbundle,30\nsingle,20\nbundle,0\nsingle,21\n")
    command = ("clicks", tmp_path / "sales.csv", "--action", "offer", "--reward", "spent", "--propensity", "equal")
    reply = bandits(*command)
    assert reply.code == 0, reply.err
    assert "single looks best, with 20.5 per visitor" in reply.out
    assert "too few visitors" in reply.out
    result = json.loads(bandits(*command, "--json").out)
    assert [(row["arm"], row["per_1000"]) for row in result["arms"]] == [("single", 20_500), ("bundle", 15_000)]
    assert result["run"] is None
