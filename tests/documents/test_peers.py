"""The page that compares packages shows what was measured."""

import importlib.util
import json
import runpy
import sys

import snippets

from bandits import __version__


def test_the_tables_are_those_of_the_last_measurement():
    """Else: `make peers`, and commit what it writes."""
    spec = importlib.util.spec_from_file_location("run_peers", snippets.ROOT / "benchmarks/peers/run.py")
    run = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(run)
    assert run.PAGE.read_text() == run.page(json.loads(run.RESULTS.read_text()))


def test_this_package_says_its_version_whatever_it_is_installed_as(monkeypatch, capsys):
    monkeypatch.syspath_prepend(str(snippets.ROOT / "benchmarks/peers"))
    monkeypatch.setattr(sys, "argv", ["with_bandits.py"])
    harness = importlib.import_module("harness")
    monkeypatch.setattr(harness, "_measured", lambda play, horizon: {"replications": len(play(2, 20, 1, 1))})
    monkeypatch.setattr(harness, "_with_workers", lambda play: "not tried")
    runpy.run_path(str(snippets.ROOT / "benchmarks/peers/with_bandits.py"), run_name="__main__")
    *found, _ = map(json.loads, capsys.readouterr().out.splitlines())
    assert [(facts["version"], facts["replications"]) for facts in found] == [(__version__, 2)] * 4
