"""A credential that is given as a parameter gets one warning, which names the parameter and not the value."""

import warnings

import pytest

from bandits import Experiment, NeuralExperiment, agent, environment, register_trial, run, simulate, trial
from bandits.errors import AdviceWarning
from bandits.scheduler import Settings
from bandits.simulation.declaring.given_secrets import warn_of_given_secrets

KEY = "not-a-real-key-13579bdf02468"
COINS = environment("bernoulli", means=[0.2, 0.7])


class Router:
    def __init__(self, n_arms, *, api_key="", options=None, arm=0):
        self.arm = arm

    def select_arm(self):
        return self.arm

    def update(self, arm, reward):
        pass


def list_warnings(function, *arguments, **options):
    with warnings.catch_warnings(record=True, action="always") as caught:
        function(*arguments, **options)
    return [str(warning.message) for warning in caught]


@pytest.mark.parametrize(
    ("options", "name"),
    [
        ({"password": KEY}, "options.password"),
        ({"token": KEY}, "options.token"),
        ([{"X-Api-Key": KEY}], "options.X-Api-Key"),
        (f"postgres://me:{KEY}@localhost/clicks", "options"),
    ],
)
def test_secret_is_named_without_its_value(options, name):
    (line,) = list_warnings(warn_of_given_secrets, [agent("gossip", learner=agent(Router, options=options))])
    assert f"gossip.learner.{name} seems" in line and "os.environ" in line and KEY not in line


def test_ordinary_texts_get_no_warning():
    options = {"sort_key": KEY, "mask_token": "[MASK]", "stop_token": "<|end_of_the_users_turn|>", "secret": 1234}
    options |= {"url": "http://localhost:80/a@b", "api_key_file": "key.txt", "api_key": ""}
    assert not list_warnings(warn_of_given_secrets, [agent(Router, options=options)])


def test_sweep_warns_once_and_stores_no_warning(tmp_path):
    study = Experiment(name="s", environments=[COINS], agents=[agent(Router, api_key=KEY)], horizon=5, replications=2)
    with pytest.warns(AdviceWarning, match="router.api_key") as caught:
        log = run(study.sweep("router.arm", [0, 1]), tmp_path, settings=Settings(debug=True))
    assert len(caught) == 1 and not any(cell.warnings for cell in log.cells)


def test_warning_stops_no_run():
    with warnings.catch_warnings(action="error"):
        assert simulate(COINS, agent(Router, api_key=KEY, arm=1), horizon=5, replications=2).summary().regret[0] == 0


def test_trial_gets_the_warning():
    @register_trial("asking")
    class Asking:
        def __init__(self, *, hf_token=""):
            pass

        def run(self, batch):
            batch.log(1, loss=0.0)

    (line,) = list_warnings(NeuralExperiment(name="s", trials=[trial("asking", hf_token=KEY)], replications=1).plan)
    assert "asking.hf_token" in line
