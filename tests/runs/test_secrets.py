"""A key reaches the user's code in each way that the manual shows, and is in no file and in no output."""

import os
import zipfile
from pathlib import Path

import numpy as np
import pyarrow.parquet as pq
import pytest
from snippets import as_a_new_process

from bandits import Policy, Problem, agent, load, register_agent
from bandits.errors import PolicyFileError
from bandits.system import secret_filter

KEY = "sk-made-up-4f9a1c7e2b8d6035a1b2"
PLUGIN = """
import os, warnings
from pathlib import Path
from bandits import Experiment, NeuralExperiment, agent, environment, register_agent, register_trial, trial

{top}

@register_agent("router")
class Router:
    def __init__(self, n_arms, *, api_key={default}, options=None, fails=False):
        self.key = {body}
        assert self.key.endswith("a1b2"), "the key did not arrive"
        self.fails = fails

    def select_arm(self, t):
        warnings.warn("retrying with " + self.key)
        if self.fails and t > 5:
            raise OSError("." * 280 + self.key)
        return 1

    def update(self, arm, reward):
        pass

@register_trial("asking")
class Asking:
    def __init__(self, *, api_key=""):
        assert api_key.endswith("a1b2")

    def run(self, batch):
        warnings.warn(f"asking with {{batch.parameters['api_key'][:]}} again")
        batch.log(1, "loss", 1.0)

COINS = environment("bernoulli", means=[0, 1])
EXPERIMENT = {study}
"""
STUDY = 'Experiment(name="s", environments=[COINS], agents=[agent("router", {})], horizon=8, replications=2)'
TOML = f"""
name = "s"
horizon = 8
replications = 2
environments = ["bernoulli(means=[0, 1])"]
agents = ["router(api_key='{KEY}')"]
"""
WAYS = {
    "variable": {"body": 'os.environ["ROUTER_API_KEY"]'},
    "global from a variable": {"top": 'WORD = os.environ["ROUTER_API_KEY"]', "body": "WORD"},
    "global from a file": {"top": 'API_KEY = Path("key.txt").read_text()', "body": "API_KEY"},
    "source": {"top": f'API_KEY = "{KEY}"', "body": "API_KEY"},
    "default": {"default": repr(KEY)},
    "parameter": {"study": STUDY.format('api_key=Path("key.txt").read_text()')},
    "header": {
        "body": 'options["h"]',
        "study": STUDY.format('options={"h": "Bearer " + os.environ["ROUTER_API_KEY"]}'),
    },
    "url": {"body": "options[11:-3]", "study": STUDY.format(f'options="sql://ada1:{KEY}@db"')},
    "trial": {"study": f'NeuralExperiment(name="s", trials=[trial("asking", api_key="{KEY}")], replications=2)'},
}


@pytest.fixture
def call(bandits, monkeypatch):
    """Return a function that runs a command as a new process would, and checks its output."""
    Path("key.txt").write_text(KEY)

    def run_command(*words, code=0):
        monkeypatch.setattr(secret_filter, "_noted", frozenset())
        monkeypatch.setattr(secret_filter, "_names", {})
        with as_a_new_process():
            answer = bandits(*words)
        assert answer.code == code, answer.err
        assert KEY[:14] not in answer.out + answer.err
        return answer

    return run_command


def write_plugin(top="", default='""', body="api_key", study=None):
    text = PLUGIN.format(top=top, default=default, body=body, study=study or STUDY.format(""))
    Path("study.py").write_text(text)


def find_key(folder):
    """Return the files that hold the beginning of the key."""

    def read(path):
        if path.suffix == ".parquet":
            file = pq.ParquetFile(path)
            return repr((file.metadata.metadata, file.read().to_pydict())).encode()
        if zipfile.is_zipfile(path):
            with zipfile.ZipFile(path) as archive:
                return b"".join(map(archive.read, archive.namelist()))
        return path.read_bytes()

    files = [path for path in Path(folder).rglob("*") if path.is_file()]
    assert files
    return [str(path) for path in files if any(KEY[:14].encode(code) in read(path) for code in ("utf-8", "utf-32-le"))]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:retrying", "ignore:asking")
@pytest.mark.parametrize("way", WAYS)
def test_key_is_in_no_file_and_the_run_goes_on(call, monkeypatch, way):
    if "ROUTER_API_KEY" in repr(WAYS[way]):
        monkeypatch.setenv("ROUTER_API_KEY", KEY)
    write_plugin(**WAYS[way])

    call("run", "study.py", "--backend", "serial", "--out", "run")
    call("resume", "run", "--replications", 3, "--backend", "serial")
    assert "kept 1 cell" in call("run", "study.py", "--replications", 3, "--backend", "serial", "--out", "run").err
    call("export", "run", "--out", "run/log.csv")
    if way in ("parameter", "trial"):
        call("verify", "run")
        call("report", "run")

    assert find_key("run") == []
    assert "with <secret>" in Path("run/run.json").read_text() or way == "header"


@pytest.mark.slow
def test_key_in_toml_is_found_again(call):
    write_plugin()
    Path("s.toml").write_text(TOML)

    call("run", "s.toml", "--plugin", "study.py", "--backend", "serial", "--out", "run")
    call("resume", "run", "--replications", 3, "--backend", "serial")

    assert find_key("run") == []
    assert load("run").summary()["replications"].tolist() == [3]


@pytest.mark.slow
def test_typed_key_is_asked_for_and_a_failure_does_not_quote_it(call, monkeypatch):
    write_plugin()
    words = ["--set", f"router.api_key={KEY}", "--sweep", "router.fails=[false,true]", "--backend", "serial"]
    call("run", "study.py", *words, "--out", "run", code=1)

    refused = call("resume", "run", "--replications", 3, "--backend", "serial", code=2)
    monkeypatch.setenv("API_KEY", KEY)
    call("resume", "run", "--replications", 3, "--backend", "serial", code=1)

    assert "api_key holds a secret" in refused.err
    assert find_key("run") == []
    assert load("run").summary()["replications"].tolist() == [3, 0]


@pytest.mark.filterwarnings("ignore:retrying")
@pytest.mark.parametrize(
    ("way", "is_kept"),
    [
        (WAYS["variable"], True),
        pytest.param(WAYS["global from a variable"], True, marks=pytest.mark.slow),
        pytest.param({"body": 'Path("key.txt").read_text()'}, True, marks=pytest.mark.slow),
        pytest.param({"body": 'os.environ["SALT"]'}, False, marks=pytest.mark.slow),
        pytest.param({"top": 'WORD = os.environ["SALT"]', "body": "WORD"}, False, marks=pytest.mark.slow),
    ],
)
def test_renewed_key_keeps_finished_cells_but_a_new_salt_does_not(call, monkeypatch, way, is_kept):
    write_plugin(**way)
    for key in (KEY, KEY.replace("4f", "5f")):
        monkeypatch.setenv("ROUTER_API_KEY" if is_kept else "SALT", key if is_kept else key.removeprefix("sk-"))
        Path("key.txt").write_text(key)
        answer = call("run", "study.py", "--backend", "serial", "--out", "run")

    assert f"kept {int(is_kept)} cell" in answer.err
    assert find_key("run") == []


def test_ids_that_look_random_stay_in_a_dict():
    class Shop:
        def __init__(self, n_arms, *, prices=None):
            pass

        def select_arm(self):
            return 0

        def update(self, arm, reward):
            pass

    assert not secret_filter.has_mark(agent(Shop, prices={"z9y8x7w6v5": 1.0, "a1b2c3d4e5": 2.0}).as_json())


def test_policy_file_has_no_key_and_loads_with_the_key(monkeypatch, tmp_path):
    @register_agent("router")
    class Router:
        def __init__(self, n_arms, seed, *, api_key=""):
            self.header = "Bearer " + api_key

        def select_arm(self):
            return int(self.header.endswith(KEY))

        def update(self, arm, reward):
            pass

    Policy(agent("router", api_key=KEY), Problem(n_arms=2, reward_range=(0.0, 1.0))).save(tmp_path / "policy.npz")
    assert find_key(tmp_path) == []

    monkeypatch.setattr(secret_filter, "_noted", frozenset())
    monkeypatch.setattr(secret_filter, "_names", {})
    with pytest.raises(PolicyFileError, match="api_key holds a secret"):
        Policy.load(tmp_path / "policy.npz")
    monkeypatch.setenv("API_KEY", KEY)
    assert Policy.load(tmp_path / "policy.npz").act().arm == 1


def test_policy_with_a_key_in_an_array_is_refused_and_saves_it_in_a_list(monkeypatch, tmp_path):
    class Router:
        def __init__(self, n_arms, seed, *, as_array=False):
            urls = [f"https://example.com/{arm}/{os.environ['API_KEY']}" for arm in range(n_arms)]
            self.urls = np.array(urls) if as_array else urls

        def select_arm(self):
            return int(self.urls[1].endswith(KEY))

        def update(self, arm, reward):
            pass

    register_agent("router")(Router)
    monkeypatch.setenv("API_KEY", KEY)
    problem = Problem(n_arms=2, reward_range=(0.0, 1.0))

    with pytest.raises(PolicyFileError, match="keep its texts in a list"):
        Policy(agent("router", as_array=True), problem).save(tmp_path / "policy.npz")
    Policy(agent("router"), problem).save(tmp_path / "policy.npz")

    assert find_key(tmp_path) == []
    assert Policy.load(tmp_path / "policy.npz").act().arm == 1
