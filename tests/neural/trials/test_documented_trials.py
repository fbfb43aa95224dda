"""The documentation's examples for diffusers, PEFT, experiment trackers and DeepInverse run as printed."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys

import lora_page
import pytest
import snippets
import torch

from bandits import NeuralExperiment, load, load_plugin, trial
from bandits.neural.batch import Batch
from bandits.runs import start
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder

pytestmark = pytest.mark.slow

PAGE = snippets.ROOT / "docs/neural.md"
REFERENCE = snippets.ROOT / "docs/reference/neural-trials.md"
LISTINGS = snippets.ROOT / "docs/listings"


@pytest.fixture
def run_example(tmp_path, no_workers):
    """A function that saves an example of the guide or of the listings, and runs the given trials."""

    def run(file: str, *trials, replications: int):
        in_guide = [block.text for block in snippets.blocks(PAGE) if block.file == file]
        (tmp_path / file).write_text(in_guide[0] if in_guide else (LISTINGS / file).read_text())
        load_plugin(tmp_path / file)
        shown = NeuralExperiment(name="shown", trials=trials, replications=replications)
        start(shown, tmp_path / "run", Settings(backend="serial"))
        return load(tmp_path / "run")

    return run


def test_diffusers_example_generates_distinct_images(run_example, pipeline):
    settings = {"model": str(pipeline), "steps": 2, "prompt": "abc"}

    log = run_example(
        "guided.py", *(trial("guided", weight=weight, **settings) for weight in (1.0, 3.0)), replications=3
    )

    assert (log.summary()["replications"] == 3).all()

    (images, guided_images) = (log.kept(facts)["image"] for facts in log.trials)
    assert images[0].shape == (3, 16, 16)
    assert not (images[0] == images[1]).all(), "each replication begins with noise of its own"
    assert not (images[0] == guided_images[0]).all()


@pytest.mark.filterwarnings("ignore:.*(pin_memory|worker processes)")  # on a machine without a GPU, or with one core
def test_training_script_example_learns_with_independent_replications(bandits, tmp_path):
    (text,) = [block.text for block in snippets.blocks(PAGE) if block.file == "train.py"]
    (tmp_path / "train.py").write_text(text)
    command = re.search(r"`bandits (run train\.py .*?)`", PAGE.read_text())[1]

    result = bandits(*command.split(), "--replications", 2, "--workers", 1)

    assert result.code == 0, result.err
    assert "warning" not in result.out + result.err

    log = load("results/train")
    learned, too_slow = log.summary(metric="accuracy")["mean"]
    assert learned > 0.85 > too_slow
    assert log.to_pandas("loss")["value"].is_unique


WITH_LOOPBACK = """
import fcntl, os, socket, struct, sys
fcntl.ioctl(socket.socket(), 0x8914, struct.pack("16sH22x", b"lo", 1))  # SIOCSIFFLAGS with IFF_UP
os.execv(sys.executable, [sys.executable, "-m", "bandits", *sys.argv[1:]])
"""


def test_two_torchrun_jobs_at_once_give_the_losses_of_a_single_process(tmp_path, monkeypatch):
    isolated = ["unshare", "--map-root-user", "--net"]
    if not shutil.which("unshare") or subprocess.run([*isolated, "true"], check=False).returncode:
        pytest.skip("torch's store listens on all interfaces, so the test needs a network namespace")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")
    for file in ("train_ddp.py", "data_parallel.py"):
        shutil.copy(LISTINGS / file, tmp_path)
    command = re.search(r"`bandits (run data_parallel\.py .*?)`", REFERENCE.read_text())[1]

    arguments = [*command.split(), "--device", "cpu", "--seed", "5"]
    subprocess.run([*isolated, sys.executable, "-c", WITH_LOOPBACK, *arguments], check=True)

    logged = load("results/ddp").to_pandas("loss").pivot(index="step", columns="replication", values="value")
    for replication in (0, 1):
        torch.manual_seed(Batch(5, [replication], torch.device("cpu")).seed32)
        x = torch.randn(64, 4)
        model = torch.nn.Linear(4, 1)
        optimiser = torch.optim.SGD(model.parameters(), lr=0.05)
        losses = []
        for _ in range(21):
            optimiser.zero_grad()
            loss = (model(x)[:, 0] - x.sum(1)).square().mean()
            loss.backward()
            optimiser.step()
            losses.append(loss.item())
        assert logged[replication].tolist() == pytest.approx(losses[1:], rel=1e-4)


def test_lora_search_example_saves_adapter_that_peft_loads(bandits, monkeypatch):
    """With a tiny DistilBERT; tests/pretrained has the real one."""
    from transformers import BertTokenizer, DistilBertConfig, DistilBertModel

    monkeypatch.setattr("bandits.neural.trials.job._QUICK_S", 0.0)  # no batch runs twice
    words = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "the", "a", "and", "film", "too", "of"]
    BertTokenizer(vocab={word: i for i, word in enumerate(words)}).save_pretrained("tiny")
    config = DistilBertConfig(vocab_size=len(words), dim=8, hidden_dim=8, n_layers=1, n_heads=1)
    DistilBertModel(config).save_pretrained("tiny")
    monkeypatch.setattr("bandits.plugins.user_code.UserCode.travels", False)  # so it runs in this process
    lora_page.invent_sentences()

    search = lora_page.tuned(bandits, "--model", "tiny", "--budget", 3, "--backend", "serial")

    assert {trial["step"] for trial in search["trials"]} == {8, 32}

    folder = RunFolder.open("results/lora")
    parts = [part for key in folder.logged_cells() for part in folder.parts(key)]
    assert not any("shared_weights" in folder.read_part_metadata(part) for part in parts), "each trial draws its head"

    loss = lora_page.held_out_loss()
    assert loss == pytest.approx(search["trials"][0]["mean"], rel=1e-5)


@pytest.fixture
def run_with_listener(run_example, tmp_path, monkeypatch):
    """Run the first trial with a listener of the listings; return the logged values of each replication."""

    def run(file: str):
        monkeypatch.chdir(tmp_path)
        shutil.copy(LISTINGS / file, tmp_path)
        load_plugin(tmp_path / file)
        log = run_example("my_trial.py", trial("my_trial"), replications=2)
        return log.to_pandas("norm").groupby("replication")["value"].apply(list)

    return run


@pytest.mark.filterwarnings("ignore")  # the trackers' own
def test_mlflow_has_a_finished_run_for_each_replication(run_with_listener, tmp_path, monkeypatch):
    monkeypatch.setenv("MLFLOW_DISABLE_TELEMETRY", "true")
    monkeypatch.setenv("MLFLOW_TRACKING_URI", f"sqlite:///{tmp_path}/mlflow.db")
    mlflow = pytest.importorskip("mlflow", reason="no mlflow")

    logged = run_with_listener("to_mlflow.py")
    client = mlflow.MlflowClient()

    runs = sorted(client.search_runs(["0"]), key=lambda run: run.info.run_name)
    assert [(run.info.status, run.data.params) for run in runs] == [("FINISHED", {"d": "8"})] * 2

    histories = [client.get_metric_history(run.info.run_id, "norm") for run in runs]
    assert [[point.value for point in history] for history in histories] == list(logged)


@pytest.mark.filterwarnings("ignore")
def test_offline_wandb_keeps_every_metric(run_with_listener, tmp_path, monkeypatch):
    monkeypatch.setenv("WANDB_MODE", "offline")
    monkeypatch.setenv("WANDB_ERROR_REPORTING", "false")
    for probe in ("META", "STATS", "MACHINE_INFO"):  # the test needs no description of the machine or its cloud
        monkeypatch.setenv(f"WANDB_X_DISABLE_{probe}", "true")
    pytest.importorskip("wandb", reason="no wandb")

    logged = run_with_listener("to_wandb.py")

    files = [file.read_bytes() for file in tmp_path.glob("wandb/offline-run-*/*.wandb")]
    files_per_replication = [
        sum(all(repr(value).encode() in file for value in values) for file in files) for values in logged
    ]
    assert len(files) == 2
    assert files_per_replication == [1, 1]


def test_tensorboard_receives_logged_metrics(run_with_listener, tmp_path):
    events = pytest.importorskip("tensorboard.backend.event_processing.event_accumulator", reason="no tensorboard")

    logged = run_with_listener("to_tensorboard.py")

    for replication in (0, 1):
        (file,) = tmp_path.glob(f"tensorboard/*/{replication}/events*")
        written = events.EventAccumulator(str(file)).Reload().Scalars("norm")
        assert [point.step for point in written] == [1, 2, 3]
        assert [point.value for point in written] == pytest.approx(logged[replication])


def test_deepinverse_example_runs_methods_and_operator(run_example):
    pytest.importorskip("deepinv", reason="deepinv is not installed")
    methods = ("deepinv_dps", "deepinv_diffpir", "dps")
    trials = [trial("restore_mnist", method=method, steps=3, training=0.001) for method in methods]
    trials += [trial("restore_mnist", method="dps", operator="deepinv_blur", steps=3, training=0.001)]

    log = run_example("deepinv_methods.py", *trials, replications=2)

    calls = log.to_pandas("nfe_forward")
    assert (calls["value"] == 3).all()
    assert len(calls) == 8
    assert log.to_pandas("psnr")["value"].notna().all()


def test_deepinverse_example_imports_existing_names():
    """Unlike the test above, this test runs without deepinv."""
    pytest.importorskip("torch", reason="torch is not installed")
    text = (LISTINGS / "deepinv_methods.py").read_text()
    imports = [line for line in text.splitlines() if line.startswith("from bandits")]

    assert imports

    exec("\n".join(imports), {})
