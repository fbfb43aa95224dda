"""A pin or a version is a check: it plays the present code, or names the release to install."""

import pytest

from bandits import agent, environment, simulate
from bandits.errors import BadParameter
from bandits.registry import lookup
from bandits.store.migrations.version_table import LAST_RELEASES

COINS = environment("bernoulli", means=[0.3, 0.6])


def test_pin_and_version_that_hold_change_no_key():
    plain = simulate(COINS, agent("softmax"), horizon=20)
    checked = simulate(COINS, agent("softmax", version=2), horizon=20, release="0.19.0")

    assert plain.cells[0].key == checked.cells[0].key


class Ensemble:
    def __init__(self, problem, streams, *, members=()):
        self.inner = members[0].build(problem, streams)

    def act(self, t, context=None):
        return self.inner.act(t, context)

    def update(self, t, action, feedback):
        self.inner.update(t, action, feedback)


def test_pin_checks_a_list_of_agents_and_is_not_in_its_key(monkeypatch):
    ensemble = agent(Ensemble, members=[agent("softmax")])
    assert ensemble.pin("0.19.0").identity == ensemble.identity

    monkeypatch.setitem(LAST_RELEASES["agent"], "softmax", {1: "0.19.0"})
    with pytest.raises(BadParameter, match="only version 2 of agent 'softmax'"):
        simulate(COINS, ensemble, horizon=20, release="0.19.0")


def test_retired_version_names_its_last_release():
    with pytest.raises(BadParameter, match=r"install bandits 0\.11\.0 \(commit a629320b\)"):
        simulate(COINS, agent("softmax", version=1), horizon=20)


def test_pin_to_another_engine_is_refused():
    with pytest.raises(BadParameter, match=r"install bandits 0\.18\.0 \(commit 055728ca\)"):
        simulate(COINS, agent("ucb1"), horizon=20, release="0.18.0")


def test_pin_is_refused_once_a_class_has_a_later_version(monkeypatch):
    monkeypatch.setitem(LAST_RELEASES["agent"], "softmax", {1: "0.19.0"})

    with pytest.raises(BadParameter, match=r"install bandits 0\.19\.0 \(commit c09688e8\); else remove the pin"):
        simulate(COINS, agent("softmax"), horizon=20, release="0.19.0")


@pytest.mark.parametrize("kind", LAST_RELEASES)
def test_table_ends_just_below_the_present_version(kind):
    for name, releases in LAST_RELEASES[kind].items():
        assert lookup(kind, name).version == max(releases) + 1
