"""Replications of a user's trial are independent, of each other and of the trials that ran before."""

import copy
import multiprocessing
import os
import pickle
import random
import sys
from contextlib import nullcontext, suppress
from functools import partial
from importlib import import_module
from pathlib import Path

import numba
import numpy as np
import pytest
import torch

from bandits import NeuralExperiment, load, register_trial, search, trial
from bandits.analysis.results.caveats.under_tables import list_caveats
from bandits.errors import RunFolderError
from bandits.neural.global_state import global_state_kept
from bandits.neural.randomness import randomness_kept
from bandits.neural.seed_watch import SeedWatch
from bandits.neural.trials.cells import TrialCell
from bandits.runs import resume, start
from bandits.runs.tracking import code_state
from bandits.scheduler import Settings
from bandits.store.run_folder import RunFolder

IN_PROCESS = Settings(backend="serial", debug=True)


@pytest.fixture(autouse=True)
def leave_out_sources(monkeypatch):
    """A run would store the whole package of tests as the source of its trial."""
    monkeypatch.setattr(code_state, "read_module_sources", lambda module: ())


def declare_study(compute_loss, widths=(3,), **attributes):
    """Register a trial that logs ``compute_loss(batch)`` and a constant, and return its study."""

    class Script:
        def __init__(self, *, width: int = 3):
            pass

        def run(self, batch):
            batch.log(1, "loss", compute_loss(batch))
            batch.log(1, "rate", 0.1)

    for name, value in attributes.items():
        setattr(Script, name, value)
    register_trial("script")(Script)
    return NeuralExperiment(name="study", trials=[trial("script", width=width) for width in widths], replications=4)


def draw_from_all():
    return torch.rand(()) + np.random.rand() + random.random()


def read_losses(folder):
    return load(folder).to_pandas("loss").sort_values(["trial", "replication"])["value"].tolist()


@pytest.mark.parametrize("batch_size", [None, 3])
def test_trial_without_at_once_runs_once_for_each_replication(tmp_path, batch_size):
    start(declare_study(lambda batch: torch.rand(())), tmp_path, IN_PROCESS, batch=batch_size)

    assert len(set(read_losses(tmp_path))) == 4
    assert "warning" not in str(load(tmp_path))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("set_seed", "expected"),
    [(torch.manual_seed, "torch's seed 42"), (np.random.seed, "NumPy's global"), (random.seed, "Python's random")],
)
def test_fixed_seed_is_reported_across_parts(bandits, tmp_path, set_seed, expected):
    def compute_loss(batch):
        set_seed(42)
        draw_from_all()
        return batch.noise("data").normal(1)[:, 0]

    start(declare_study(compute_loss).replace(replications=1), tmp_path / "run", IN_PROCESS)
    assert "warning" not in bandits("show", "run").out

    resume(tmp_path / "run", IN_PROCESS, replications=2)
    assert expected in bandits("show", "run").out


def test_replications_that_a_fixed_seed_makes_equal_count_as_one(tmp_path):
    start(declare_study(lambda batch: torch.rand((), generator=torch.manual_seed(42))), tmp_path, IN_PROCESS)

    row = load(tmp_path).summary(metric="loss").iloc[0]
    assert row["replications"] == 1 and np.isnan([row["low"], row["high"]]).all()


@pytest.mark.parametrize("at_once", [1, 2], ids=["seed", "value"])
def test_dependent_replications_have_their_mean_but_no_interval_or_test(tmp_path, at_once):
    def compute_loss(batch):
        if at_once == 1:
            draw_from_numpy(42, 1)
        return batch.parameters["width"] + batch.replications[0] / 100

    start(declare_study(compute_loss, widths=(3, 5), at_once=at_once), tmp_path, IN_PROCESS)

    log = load(tmp_path)
    summary = log.summary(metric="loss")
    assert summary["mean"].tolist() == pytest.approx(np.reshape(read_losses(tmp_path), (2, 4)).mean(axis=1))
    assert summary[["low", "high"]].isna().all(axis=None)
    (pair,) = log.compare("loss").itertuples()
    assert pair.gain == pytest.approx(2) and not pair.separated and np.isnan(pair.low)
    curves = log.read_curves(log.variants()[0], "loss", np.array([1]))
    assert curves.tolist() == [[pytest.approx(summary["mean"][0])]]


def draw(seed):
    return torch.rand((), generator=torch.manual_seed(seed))


def draw_from_numpy(seed, n):
    np.random.seed(seed)
    return np.random.rand(n)[0]


SHARED_UNITS = {  # the trial's attributes, its loss by replication and width, and whether it has an interval
    "one seed for all items": ({"items": 2}, lambda r, width: r % 2 + draw(0), False),
    "draws of several lengths": ({"items": 4}, lambda r, width: r + draw_from_numpy(0, 1000 * (r + 1)), False),
    "leftover seed": ({}, lambda r, width: seed_as_a_trainer_does(0) or r, True),
    "seed without draws": ({"items": 2}, lambda r, width: seed_as_a_trainer_does(0) or r % 2, True),
    "seed of the item": ({"items": 2}, lambda r, width: draw(r % 2), True),
    "equal items": ({"items": 2}, lambda r, width: 1.0, True),
    "one seed for all networks": ({"networks": 2}, lambda r, width: r % 2 + draw(0), False),
    "seed of the network": ({"networks": 2}, lambda r, width: draw(r % 2), True),
    "one seed for pooled networks": ({"pooled": ("width",)}, lambda r, width: width + draw(0), False),
    "seed of the pooled network": ({"pooled": ("width",)}, lambda r, width: draw(width), True),
    "one value for each network": ({"pooled": ("width",), "at_once": 2}, lambda r, width: width, True),
    "one value for a batch of items": ({"items": 4, "at_once": 2}, lambda r, width: r, False),
    "identical results": ({}, lambda r, width: np.random.default_rng(0).random(), False),
    "constant control": ({"control": True}, lambda r, width: 1.0, True),
}


@pytest.mark.parametrize("name", SHARED_UNITS)
def test_interval_stays_only_if_it_allows_for_what_is_shared(tmp_path, name):
    attributes, compute_loss, has_interval = SHARED_UNITS[name]
    widths = (3, 5) if "pooled" in attributes else (3,)
    study = declare_study(lambda b: compute_loss(b.replications[0], b.parameters["width"]), widths, **attributes)

    start(study, tmp_path, IN_PROCESS)

    log = load(tmp_path)
    (row,) = log.summary(metric="loss").itertuples()
    assert row.mean == pytest.approx(np.mean(read_losses(tmp_path)))
    assert np.isfinite(row.low) == has_interval == ("count as one" not in str(log))


def test_mean_of_dependent_items_is_compared_with_the_mean_of_a_sample(tmp_path):
    def compute_loss(batch):
        width = batch.parameters["width"]
        return width + batch.replications[0] + 0 * draw(0 if width == 3 else batch.seed32)

    start(declare_study(compute_loss, widths=(3, 5), items=4), tmp_path, IN_PROCESS)

    (pair,) = load(tmp_path).compare("loss").itertuples()
    assert pair.gain == pytest.approx(2) and not pair.separated and np.isnan(pair.low)


def test_seed_of_the_replication_causes_no_warning(tmp_path):
    study = declare_study(lambda batch: torch.rand((), generator=torch.manual_seed(batch.seed32)), widths=(3, 5))

    start(study, tmp_path, IN_PROCESS)

    assert "warning" not in str(load(tmp_path))


@pytest.mark.parametrize(
    ("compute_loss", "at_once", "expected"),
    [
        (lambda batch: np.random.default_rng(0).random(), 1, "have identical results"),
        (lambda batch: torch.rand(batch.size).mean(), 3, "have the same loss and rate within each batch"),
    ],
)
def test_equal_results_are_reported(tmp_path, compute_loss, at_once, expected):
    start(declare_study(compute_loss, at_once=at_once), tmp_path, IN_PROCESS)

    assert expected in str(load(tmp_path))


@pytest.mark.slow
@pytest.mark.parametrize(("shape", "is_refused"), [((), True), ((4,), False)])
def test_only_copied_replications_cannot_be_resumed(tmp_path, monkeypatch, shape, is_refused):
    study = declare_study(lambda batch: torch.rand(shape if batch.size == 4 else ()))
    with monkeypatch.context() as patch:
        patch.setattr(TrialCell, "takes_batches", True)  # as up to 0.6.0
        start(study, tmp_path, IN_PROCESS)

    with pytest.raises(RunFolderError, match="copied") if is_refused else nullcontext():
        resume(tmp_path, IN_PROCESS, replications=5)

    assert len(read_losses(tmp_path)) == (4 if is_refused else 5)


def probe_settings():
    """Return a number that each of `CHANGES` alters."""
    output = torch.nn.Linear(2, 2)(torch.ones(2))
    flags = [
        output.requires_grad,
        output.is_meta,
        output.element_size(),
        output.numel(),
        torch.get_num_threads(),
        torch.are_deterministic_algorithms_enabled(),
        torch.backends.cudnn.benchmark,
        torch.backends.cuda.flash_sdp_enabled(),
        torch.backends.cuda.matmul.fp32_precision == "tf32",
        torch.backends.mkldnn.matmul.fp32_precision == "bf16",
        "ACCELERATE_MIXED_PRECISION" in os.environ,
        len(Path.cwd().parts),
    ]
    return hash(tuple(flags)) % 2**50


CHANGES = {
    "dtype": lambda: torch.set_default_dtype(torch.float64),
    "device": lambda: torch.set_default_device("meta"),
    "gradients": lambda: torch.set_grad_enabled(False),
    "autocast": lambda: torch.set_autocast_enabled("cpu", True),
    "hook": lambda: torch.nn.modules.module.register_module_forward_hook(lambda module, x, y: y.sum()),
    "threads": lambda: torch.set_num_threads(2),
    "determinism": lambda: torch.set_deterministic_debug_mode("error"),
    "benchmark": lambda: setattr(torch.backends.cudnn, "benchmark", True),
    "attention": lambda: torch.backends.cuda.enable_flash_sdp(False),
    "matmul": lambda: torch.set_float32_matmul_precision("medium"),
    "old_tf32": lambda: setattr(torch.backends.cuda.matmul, "allow_tf32", True),
    "new_tf32": lambda: setattr(torch.backends, "fp32_precision", "tf32"),
    "variable": lambda: os.environ.update(ACCELERATE_MIXED_PRECISION="bf16"),
    "folder": lambda: os.chdir(".."),
}


@pytest.mark.parametrize("name", CHANGES)
def test_global_setting_is_restored_after_a_failure(name):
    before = probe_settings()

    with suppress(ZeroDivisionError), global_state_kept():
        CHANGES[name]()
        changed = probe_settings()
        raise ZeroDivisionError

    assert probe_settings() == before != changed
    assert torch.get_float32_matmul_precision() == "highest"


@pytest.mark.slow
def test_sweep_gives_the_same_numbers_in_both_orders(tmp_path):
    def compute_loss(batch):
        width = batch.parameters["width"]
        if width == 7:
            torch.set_default_dtype(torch.float64)
        accelerator = import_module("accelerate").Accelerator(mixed_precision="bf16" if width == 3 else None, cpu=True)
        return accelerator.prepare(torch.nn.Linear(4, width))(torch.randn(8, 4)).square().mean()

    study = declare_study(compute_loss, widths=(5, 3, 7))

    start(study, tmp_path / "forward", IN_PROCESS)
    start(study.replace(trials=study.trials[::-1]), tmp_path / "backward", IN_PROCESS)

    assert len(set(read_losses(tmp_path / "forward"))) == 12
    assert read_losses(tmp_path / "forward") == read_losses(tmp_path / "backward")


def test_setting_of_cached_loader_applies_to_each_batch_that_uses_model(tmp_path):
    def load_model():
        torch.set_default_dtype(torch.float64)
        return torch.nn.Linear(1, 1)

    def count_bytes(batch):
        if batch.parameters["width"] == 3:
            batch.model("double precision", load_model)
        return torch.ones(()).element_size()

    start(declare_study(count_bytes, widths=(3, 5)), tmp_path, IN_PROCESS)

    assert read_losses(tmp_path) == [8] * 4 + [4] * 4  # float64 at width 3, and float32 at width 5


def test_setting_changed_by_import_stays_with_warning(tmp_path, monkeypatch):
    (tmp_path / "tuned_kernels.py").write_text("import torch\ntorch.backends.cudnn.benchmark = True")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(torch.backends.cudnn, "benchmark", False)

    with pytest.warns(UserWarning, match="importing tuned_kernels changes torch's cudnn"), global_state_kept():
        torch.set_default_dtype(torch.float64)
        import_module("tuned_kernels")
    del sys.modules["tuned_kernels"]

    assert torch.backends.cudnn.benchmark
    assert torch.get_default_dtype() == torch.float32


def test_import_that_creates_a_lock_leaves_the_start_method_open(tmp_path, monkeypatch):
    (tmp_path / "with_lock.py").write_text("import multiprocessing\nLOCK = multiprocessing.Lock()")
    monkeypatch.syspath_prepend(tmp_path)

    with global_state_kept():
        multiprocessing.set_start_method(None, force=True)
        with global_state_kept():
            import_module("with_lock")  # a warning would be an error
        del sys.modules["with_lock"]

        assert multiprocessing.get_start_method(allow_none=True) is None


def test_search_evaluation_does_not_inherit_torch_settings():
    def count_bytes(x):
        size = torch.ones(()).element_size()
        torch.set_default_dtype(torch.float64)
        return size

    result = search(count_bytes, {"x": (0.0, 1.0)}, tries=3, by="random_search")

    assert [attempt.value for attempt in result.tries] == [4, 4, 4]


def list_warnings(compute_loss, folder):
    start(declare_study(compute_loss).replace(replications=2), folder, IN_PROCESS)
    return [line for line in list_caveats(RunFolder(folder)) if line.startswith("warning")]


SEEDERS = {
    "torch": lambda seed: torch.manual_seed(seed),
    "torch, imported by name": torch.random.manual_seed,
    "torch's generator": lambda seed: torch.default_generator.manual_seed(seed),
    "numpy": lambda seed: np.random.seed(seed),
    "numpy, imported by name": np.random.seed,
    "python": lambda seed: random.seed(seed),
}


def seed_as_a_trainer_does(seed):
    random.seed(seed)
    np.random.seed(seed)
    torch.manual_seed(seed)


@pytest.mark.parametrize("name", SEEDERS)
def test_fixed_seed_is_reported_although_it_is_replaced_before_the_next_value(tmp_path, name):
    def compute_loss(batch):
        batch.log(0, "parameters", 3)
        SEEDERS[name](42)
        draw_from_all()
        seed_as_a_trainer_does(batch.seed32)
        return torch.rand(())

    (warning,) = list_warnings(compute_loss, tmp_path)

    assert "Remove the fixed seed" in warning


def test_fixed_seed_of_the_gpu_alone_is_recorded(gpu):
    def list_seeds(seed):
        watch = SeedWatch(gpu)
        with randomness_kept(gpu, seed), watch.watching():
            torch.cuda.manual_seed(42)
            torch.rand((), device=gpu)
            watch.note_logged_value()
        return set(watch.list_seeds()["torch"])

    assert len(list_seeds(1) & list_seeds(2)) == 1


def test_seeds_in_a_loader_and_after_the_last_value_are_not_reported(tmp_path):
    @register_trial("script")
    class Script:
        def run(self, batch):
            batch.model(batch.replications, lambda: seed_as_a_trainer_does(7))
            batch.log(1, "loss", torch.rand(()))
            seed_as_a_trainer_does(42)  # as for a figure of samples

    start(NeuralExperiment(name="study", trials=[trial("script")], replications=2), tmp_path, IN_PROCESS)

    assert "warning" not in str(load(tmp_path))


@pytest.mark.slow
def test_watched_seeding_functions_can_be_compiled_and_pickled():
    with SeedWatch(torch.device("cpu")).watching():
        numba.njit(lambda: np.random.seed(1))()
        assert pickle.loads(pickle.dumps(np.random.seed)) is np.random.seed


def load_saved_weights():
    net = torch.nn.Linear(3, 2)
    net.load_state_dict({"weight": torch.arange(6.0).view(2, 3), "bias": torch.tensor([0.5, 0.25])})
    return net


def build_by_hand(draw):
    net = load_saved_weights()
    net.weight = torch.nn.Parameter(0.1 * draw())
    return net


def train(net):
    optimiser = torch.optim.SGD(net.requires_grad_().parameters(), 0.1)
    net(torch.randn(3)).square().sum().backward()
    optimiser.step()


def train_by_hand(net, rate=0.1):
    (gradient,) = torch.autograd.grad(net.requires_grad_()(torch.randn(3)).square().sum(), net.weight)
    net.weight.data -= rate * gradient


def draw_and_train(net):
    net.reset_parameters()
    train(net)


build = partial(torch.nn.Linear, 3, 2)
CACHED_MODELS = {  # the loader, what the trial does with the model, and whether replications share trained draws
    "new network": (build, train, True),
    "trained copy": (build, lambda net: train(copy.deepcopy(net)), True),
    "no optimiser": (build, train_by_hand, True),
    "scaled draws": (lambda: build_by_hand(lambda: torch.randn(2, 3)), train, True),
    "draws of numpy": (lambda: build_by_hand(lambda: torch.tensor(np.random.randn(2, 3)).float()), train, True),
    "saved weights": (load_saved_weights, train, False),
    "drawn again": (build, draw_and_train, False),
    "frozen features": (build, lambda net: train(build()), False),
    "only gradients": (build, partial(train_by_hand, rate=0.0), False),
}


@pytest.mark.parametrize("name", CACHED_MODELS)
def test_training_the_random_weights_of_a_cached_model_is_reported(tmp_path, name):
    load_model, use_model, is_shared = CACHED_MODELS[name]

    def compute_loss(batch):
        use_model(batch.model(name, load_model))
        return torch.rand(())

    warnings = list_warnings(compute_loss, tmp_path)

    assert [f"batch.model({name!r})" in warning for warning in warnings] == [True] * is_shared
