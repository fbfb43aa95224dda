"""Runs that stop once their agents are separated: the same bits, the same verdicts however they were interrupted."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from bandits import Experiment, agent, environment, load
from bandits.runs import start, verify
from bandits.runs.until_separated import StoppingRule, continue_until_separated, start_until_separated
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings

SERIAL = Settings("serial")
STUDY = Experiment(
    name="close",
    environments=[environment("bernoulli", means=[0.7, 0.5])],
    agents=[agent("ucb1", c=0.5), agent("ucb1", c=0.6), agent("uniform")],
    horizon=100,
    replications=10,
    seed=3,
)


def until_separated(place, most, **options):
    return start_until_separated(
        STUDY, StoppingRule.of(10, most, options.pop("alpha", 0.05), 0.0), place, SERIAL, **options
    )


def sequential(place):
    return json.loads(Path(place, "run.json").read_text())["sequential"]


def states(place):
    return load(place).verdicts().set_index(["agent", "other"])["state"].to_dict()


@pytest.fixture(scope="module")
def whole(tmp_path_factory):
    """A run that nothing interrupted; no test changes it."""
    return until_separated(tmp_path_factory.mktemp("until_separated") / "whole", 10_000)


def test_a_run_stops_at_the_first_look_that_settles_every_pair(whole):
    design = sequential(whole.place)
    looks = design["looks"]
    assert looks == [200 * 2**k for k in range(len(looks))]
    assert 1 < len(looks) < 8
    assert whole.cells[0].replications == looks[-1] == load(whole.place).summary()["replications"].max()
    verdicts = load(whole.place).verdicts()
    assert set(verdicts["state"]) == {"separated"}
    assert verdicts["look"].max() == len(looks)
    assert (verdicts["p"] <= verdicts["threshold"]).all()
    assert states(whole.place)["ucb1(c=0.5)", "uniform"] == "separated"


def test_the_log_has_the_bits_of_a_run_of_fixed_size(whole, tmp_path):
    reached = sequential(whole.place)["looks"][-1]
    start(STUDY.replace(replications=reached), tmp_path / "fixed", SERIAL)
    assert load(whole.place).to_pandas().equals(load(tmp_path / "fixed").to_pandas())
    assert all(finding.ok for finding in verify(whole.place, 2))


def test_a_run_that_reached_its_limit_goes_on_with_its_next_look(whole, tmp_path):
    until_separated(tmp_path / "r", 400)
    assert sequential(tmp_path / "r")["looks"] == [200, 400]
    assert "open" in states(tmp_path / "r").values()
    assert load(tmp_path / "r").best()["chance_best_mean"].max() < 0.9, "a single t test would say 97 %"
    continue_until_separated(tmp_path / "r", 10_000, settings=SERIAL)
    assert sequential(tmp_path / "r")["looks"] == sequential(whole.place)["looks"]
    assert load(tmp_path / "r").verdicts().equals(load(whole.place).verdicts())
    before = (tmp_path / "r" / "run.json").read_text()
    continue_until_separated(tmp_path / "r", settings=SERIAL)  # nothing left to settle
    assert json.loads(before)["sequential"] == sequential(tmp_path / "r")


def test_a_run_killed_between_two_looks_ends_with_the_same_verdicts(whole, tmp_path):
    class Killed(BaseException):
        pass

    class KilledAtThird(SilentProgress):
        made = 0

        def say(self, text):
            if text.startswith("look at"):
                KilledAtThird.made += 1
                if KilledAtThird.made == 2:
                    raise Killed

    with pytest.raises(Killed):
        until_separated(tmp_path / "r", 10_000, progress=KilledAtThird)
    continue_until_separated(tmp_path / "r", settings=SERIAL)
    assert load(tmp_path / "r").verdicts().equals(load(whole.place).verdicts())


def test_part_of_a_log_has_the_verdicts_of_the_whole_run(whole):
    """The bound on errors is for all pairs: with fewer, the test would be laxer."""
    log = load(whole.place)
    (pair,) = log.select(agents=["ucb1(c=0.5)", "uniform"]).verdicts().to_dict("records")
    everyone = log.verdicts().set_index(["agent", "other"])
    assert pair["threshold"] == everyone.loc[(pair["agent"], pair["other"]), "threshold"]


def test_the_run_is_not_complete_before_its_last_look(tmp_path):
    seen = []

    class Watching(SilentProgress):
        def say(self, line):
            if line.startswith("look at"):
                seen.append(json.loads((tmp_path / "r" / "run.json").read_text())["status"])

    run = until_separated(tmp_path / "r", 400, progress=Watching)
    assert set(seen) == {"running"}
    assert json.loads(Path(run.place, "run.json").read_text())["status"] == "complete"


def test_a_run_that_is_stopped_during_a_look_is_not_complete(whole, tmp_path, monkeypatch):
    def stopped(*_):
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr("bandits.runs.until_separated.judge", stopped)
        with pytest.raises(KeyboardInterrupt):
            until_separated(tmp_path / "r", 10_000)
    assert json.loads((tmp_path / "r" / "run.json").read_text())["status"] == "running"
    continue_until_separated(tmp_path / "r", settings=SERIAL)
    assert states(tmp_path / "r") == states(whole.place)


def test_a_run_of_fixed_size_can_go_on_until_separated(whole, tmp_path):
    start(STUDY.replace(replications=200), tmp_path / "r", SERIAL)
    assert load(tmp_path / "r").verdicts() is None
    continue_until_separated(tmp_path / "r", settings=SERIAL)
    assert load(tmp_path / "r").verdicts().equals(load(whole.place).verdicts())


def test_agents_that_play_alike_stop_at_once_and_a_margin_settles_the_rest(tmp_path):
    same = STUDY.replace(agents=[agent("ucb1"), agent("ucb1_numpy")])
    start_until_separated(same, StoppingRule.of(10, None, 0.05, 0.0), tmp_path / "same", SERIAL)
    assert sequential(tmp_path / "same")["looks"] == [200]
    assert set(load(tmp_path / "same").verdicts()["state"]) == {"same"}
    close = STUDY.replace(agents=[agent("ucb1", c=0.5), agent("ucb1", c=0.502)])
    start_until_separated(close, StoppingRule.of(10, 1000, 0.05, 5.0), tmp_path / "close", SERIAL)
    (verdict,) = load(tmp_path / "close").verdicts().to_dict("records")
    assert verdict["state"] == "equivalent"
    assert -5 <= verdict["low"] <= verdict["high"] <= 5
    assert "equivalent within 5" in verdict["line"]


@pytest.fixture
def study_file(plugin):
    return plugin(
        "from bandits import Experiment, agent, environment\n"
        "E = Experiment(name='close', environments=[environment('bernoulli', means=[0.9, 0.5])],\n"
        "               agents=[agent('ucb1'), agent('uniform')], horizon=100, replications=200, seed=3)\n",
        "study.py",
    )


def test_agents_that_stop_with_an_answer_are_compared_by_their_samples(tmp_path):
    """One that samples longer may have less regret."""
    coins, agents = environment("bernoulli", means=[0.9, 0.1]), [agent("top_two_thompson", beta=b) for b in (0.5, 0.95)]
    study = Experiment(name="answers", environments=[coins], agents=agents, horizon=2000, replications=200, seed=3)
    start_until_separated(study, StoppingRule.of(200, 200, 0.05, 0.0), tmp_path / "r", SERIAL)
    (verdict,) = load(tmp_path / "r").verdicts().to_dict("records")
    samples = load(tmp_path / "r").answers()["samples"]
    assert sequential(tmp_path / "r")["column"] == "samples"
    assert verdict["gain"] == pytest.approx(samples[1] - samples[0])


def test_the_command_says_what_it_claims_and_warns_of_other_p_values(bandits, study_file):
    reply = bandits("run", study_file, "--until-separated", "--out", "r", "--backend", "serial")
    assert reply.code == 0
    assert all(fact in reply.err for fact in ("200 replications", "1 of 1"))
    facts = ("1 separated", "0.05", "1 run of 67", "ucb1 is better", "not fixed in advance")
    assert all(fact in reply.out for fact in facts)
    compared = bandits("compare", "r", "--json").json
    assert compared["sequential"][0]["state"] == "separated"
    assert "at look 1, 200 paired replications" in compared["sequential"][0]["line"]
    assert bandits("resume", "r", "--until-separated", "--backend", "serial").code == 0


def test_what_is_refused(bandits, study_file):
    run = ("run", study_file, "--out", "r", "--backend", "serial")
    for options, pattern in (
        (["--alpha", "0.1"], "--alpha .* --until-separated"),
        (["--margin", "1"], "--margin .* --until-separated"),
        (["--max-replications", "99"], "--max-replications .* --until-separated"),
        (["--until-separated", "--alpha", "2"], "--alpha .* 0 and 1"),
        (["--until-separated", "--margin", "-1"], "--margin .* negative"),
        (["--until-separated", "--max-replications", "20"], "--max-replications 20 .* 200"),
        (["--until-separated", "--only", "ucb1"], "compares agents"),
    ):
        reply = bandits(*run, *options)
        assert reply.code == 2
        assert re.search(pattern, reply.err)
        assert reply.err.count("\n") == 1
    assert bandits(*run, "--until-separated").code == 0
    for options, pattern in (
        (["--alpha", "0.01"], "--alpha 0.05"),
        (["--replications", "500"], "--replications .* --until-separated"),
    ):
        reply = bandits("resume", "r", "--until-separated", *options)
        assert reply.code == 2
        assert re.search(pattern, reply.err)
