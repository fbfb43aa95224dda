"""Fixtures for tests with torch, and a cheap trial, ``walk``, that can fail as real trials do."""

from __future__ import annotations

import importlib.util
import socket
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from functools import cache

import pytest

if importlib.util.find_spec("torch") is None:  # the extra `neural` is not installed
    collect_ignore_glob = ["test_*.py"]
else:
    import torch

    from bandits.scheduler import processes

    processes.PRELOADED = "preloaded"

    # as in a worker: two threads that wait for each other on a busy machine take 100 times as long
    torch.set_num_threads(1)

TRIAL = '''
import os, pathlib, time
from bandits import NeuralExperiment, register_experiment, register_trial, trial

@register_trial("walk")
class Walk:
    """A random walk through a small random network."""

    pilot = {"steps": 2}
    at_once = 4
    libraries = tuple(os.environ.get("WALK_NEEDS", "").split())
    smaller_is_better = ("norm",)

    def __init__(self, *, steps: int = 6, fits: int = 1000, sleep: float = 0.0, breaks_at: int = -1) -> None:
        if steps < 1:
            raise ValueError(f"steps must be positive, got {steps}")
        self.steps, self.fits, self.sleep, self.breaks_at = steps, fits, sleep, breaks_at

    def run(self, batch) -> None:
        import torch

        if batch.size > self.fits:
            words = "CUDA out of memory. Tried to allocate 1 GiB"
            raise torch.cuda.OutOfMemoryError(words) if self.steps > 3 else RuntimeError(words)
        if self.breaks_at in batch.replications:
            raise RuntimeError("the walk fell")
        net, noise = batch.model("walk", lambda: torch.nn.Linear(3, 3)), batch.noise("steps")
        z = noise.normal(3)
        for step in range(1, self.steps + 1):
            z = torch.tanh(net(z)) + noise.normal(3)
            batch.log(step, "norm", z.norm(dim=1))
        time.sleep(self.sleep)
        batch.log(self.steps, "last", z[:, 0])
        batch.log(self.steps, "gpu", float(os.environ.get("CUDA_VISIBLE_DEVICES") or -1))
        batch.keep("path", z)
        batch.keep("picture", torch.tanh(noise.normal(1, 4, 4)))

@register_trial("wants_gpu")
class WantsGpu(Walk):
    """The same, on a share of a GPU."""

    gpus = 0.5

EXPERIMENT = register_experiment(
    NeuralExperiment(
        name="walks", trials=[trial("walk"), trial("walk", steps=3)], replications=10, seed=3,
        smoke={"replications": 2, "*.steps": 2},
    )
)
register_experiment(
    NeuralExperiment(
        name="gpu_walks", trials=[trial("wants_gpu")], replications=10, smoke={"replications": 2, "*.steps": 2},
    )
)
'''


@pytest.fixture(autouse=True, scope="module")
def no_isolated_calls():
    """Plug-ins are constructed and replayed in this process.

    A separate process would import torch for every command. The scheduler's tests and tests/chaos cover isolation.
    """
    from bandits.scheduler.isolated_call import IsolatedCall

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(IsolatedCall, "__call__", lambda self, what, function, *arguments: function(*arguments))
        yield


@pytest.fixture(scope="module")
def no_workers():
    """Small runs play trials of plug-ins in this process, as they play the package's; test_jobs.py has workers."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("bandits.neural.trials.job.TrialJob.built_in", True)
        patch.setattr("bandits.neural.trials.job.TrialJob.user_code", ())  # only workers record its inputs
        yield


def forked(code):
    """Start a process that runs the code. Like a worker, the process has torch and none of this process's state."""
    return processes.start_process(_execute, code)[0]


def _execute(connection, code):
    exec(code, {})


@contextmanager
def no_models_but_in(folder):
    """Use the folder as the cache of trained weights, and clear the in-memory model cache before and after."""
    from bandits.neural.trials.model_cache import forget_models

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("BANDITS_CACHE", str(folder))
        forget_models()
        yield folder
        forget_models()


@pytest.fixture
def own_cache(tmp_path):
    """An empty cache of trained weights, and its folder."""
    with no_models_but_in(tmp_path / "cache") as folder:
        yield folder


@pytest.fixture
def gpu():
    """The device ``cuda:0``: a real GPU where torch sees one, and else the strict stand-in."""
    from stand_in_cuda import strict_cuda

    from bandits.neural.trials.model_cache import forget_models

    with nullcontext() if torch.cuda.is_available() else strict_cuda():
        yield torch.device("cuda:0")
        forget_models()


@pytest.fixture
def stand_in():
    """The state of a stand-in with two GPUs, also beside a real one: for tests that count waits or break CUDA."""
    from stand_in_cuda import strict_cuda

    from bandits.neural.trials.model_cache import forget_models

    with strict_cuda(gpus=2) as cuda:
        yield cuda
        forget_models()


def pytest_itemcollected(item):
    """Mark the tests that ``make gpu`` runs."""
    if "gpu" in getattr(item, "fixturenames", ()):
        item.add_marker(pytest.mark.cuda)


@pytest.fixture
def walks(plugin):
    """Path of a plug-in with the trials ``walk`` and ``wants_gpu`` and the experiments ``walks`` and ``gpu_walks``."""
    return plugin(TRIAL, "walks.py")


@cache
def _format_power_days():
    from neural_models import written_day

    return [",".join(f"{x:.6f}" for x in written_day(day).tolist()) + f":{1 + day % 2}" for day in range(1096)]


@pytest.fixture
def days_of_power(tmp_path, monkeypatch):
    """A folder of synthetic days in the format of sktime's ItalyPowerDemand files."""
    folder = tmp_path / "sktime" / "datasets" / "data" / "ItalyPowerDemand"
    folder.mkdir(parents=True)
    (tmp_path / "sktime" / "__init__.py").touch()
    for part, lines in (("TRAIN", _format_power_days()[:67]), ("TEST", _format_power_days()[67:])):
        head = ["#comment: with a colon", "@seriesLength 24", "@classLabel true 1 2", "@data"]
        (folder / f"ItalyPowerDemand_{part}.ts").write_text("\n".join(head + lines) + "\n")
    monkeypatch.syspath_prepend(tmp_path)
    return folder


@pytest.fixture
def offline(monkeypatch):
    """Any attempt to reach a network fails the test; worker processes are reached through sockets of the machine."""

    def refuse(*_, **__):
        raise AssertionError("a download was tried")

    def connect(self, *address, connect=socket.socket.connect):
        return connect(self, *address) if self.family == socket.AF_UNIX else refuse()

    monkeypatch.setattr(socket.socket, "connect", connect)
    monkeypatch.setattr(socket, "getaddrinfo", refuse)


@pytest.fixture(scope="module")
def pipeline(tmp_path_factory):
    """Folder of a tiny Stable Diffusion pipeline, which no test changes."""
    from tiny_pipelines import save_pipeline

    return save_pipeline(tmp_path_factory.mktemp("pipelines") / "tiny")


@pytest.fixture
def pipeline_study(plugin):
    """An experiment with one trial that uses a pipeline."""
    return plugin(
        "from bandits import NeuralExperiment, trial\n"
        "one = [trial('restore_photographs', method='psld', operator='box', steps=2)]\n"
        "EXPERIMENT = NeuralExperiment(name='alone', trials=[trial('gaussian_ddim')], replications=1,\n"
        "    pretrained=NeuralExperiment(name='alone', trials=one, replications=2, smoke={'replications': 2}))\n"
    )


@pytest.fixture
def unmeasured(monkeypatch):
    """Skip the pilot runs of cells, which cuts the time to a third."""
    from bandits.registry import entries

    for entry in entries("trial"):
        monkeypatch.setattr(entry.target, "pilot", {}, raising=False)


@pytest.fixture(scope="module")
def in_brief():
    """Shorten training: classifiers train for 3 steps, quality gates are off, and COP takes 10 steps.

    For tests of how trials compute, where the quality of the result does not matter.
    """
    from bandits.neural.methods.diffusion.constrained import study
    from bandits.neural.methods.diffusion.models import recipes

    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(study.METHODS, "cop", (study.cop, {"iterations": 10}))
        for name in ("digit_classifier", "mnist_classifier", "painted_classifier", "style_classifier"):
            patch.setitem(recipes.SETTINGS, name, {**recipes.SETTINGS[name], "steps": 3})
        for kind in {type(recipe) for recipe in recipes.RECIPES.values()}:
            patch.setattr(kind, "gates", lambda *_: {})
        yield


@pytest.fixture(scope="module")
def few_images(in_brief):
    """As `in_brief`, with only 64 training images of MNIST."""
    from bandits.neural.methods.diffusion.models import data
    from bandits.neural.methods.representations.images import images

    whole = data.load_mnist()
    few = replace(whole, train=whole.train[:64], train_labels=whole.train_labels[:64])
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(data, "load_mnist", lambda: few)
        patch.setitem(data._SETS, "mnist", lambda: few)
        for name in ("painted", "styles"):
            patch.setitem(data._SETS, name, data._SETS[name].__wrapped__)
        yield
    images.cache_clear()  # or later tests of this process would get the reduced data
