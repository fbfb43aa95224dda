"""Disk faults: after a failed write, rename or flush, or a power loss, `resume` gives the same bits."""

from __future__ import annotations

import errno
from contextlib import suppress
from itertools import count

import pytest
from faulty_disk import FaultyDisk, PowerLoss

from bandits import Experiment, agent, environment, load
from bandits.errors import RunFolderError, StoreError
from bandits.runs import resume, start
from bandits.scheduler.settings import Settings
from bandits.store.run_folder import RunFolder

pytestmark = pytest.mark.usefixtures("small_parts")

SERIAL = Settings("serial")
TINY = Experiment(
    name="tiny",
    environments=[environment("bernoulli", means=[0.9, 0.8])],
    agents=[agent("uniform")],
    horizon=4,
    replications=6,
)


@pytest.fixture(scope="module")
def expected(tmp_path_factory, small_parts):
    start(TINY, place := tmp_path_factory.mktemp("whole") / "r", SERIAL)
    return load(place).to_pandas()


def finish_run(place):
    """Resume the run, or start again if no run had begun, and return the log."""
    if (place / "run.json").exists():
        resume(place, SERIAL)
    else:
        assert not list(place.glob("log/*/*")), "a log without a run is lost"
        start(TINY, place := place.with_name("again"), SERIAL)
    return load(place).to_pandas()


@pytest.mark.slow
@pytest.mark.parametrize("turn", [0, 1])
def test_resume_after_any_failed_disk_operation_gives_the_same_bits(tmp_path, expected, turn, tries, tally):
    if turn >= tries(1, 2):
        pytest.skip("every operation fails in both ways: with CHAOS=long")

    for n in count():
        error = (errno.ENOSPC, errno.EIO)[(n + turn) % 2]
        path = tmp_path / f"{n}" / "r"
        with pytest.MonkeyPatch.context() as patch:
            disk = FaultyDisk(patch, path.parent, n, error)
            try:
                start(TINY, path, SERIAL)
            except (StoreError, RunFolderError) as refusal:
                assert "\n" not in str(refusal)

        same = finish_run(path).equals(expected)
        tally(f"write, rename or flush fails: {errno.errorcode[error]}", same)
        assert same, disk.operations[-1]
        if n >= len(disk.operations):
            break

    assert n > 20  # a run has more than 20 disk operations


def test_complete_run_survives_an_immediate_power_loss(tmp_path, expected):
    with pytest.MonkeyPatch.context() as patch:
        disk = FaultyDisk(patch, tmp_path / "disk")
        start(TINY, tmp_path / "disk" / "results" / "r", SERIAL)
    surviving_run = disk.survivors(tmp_path / "later", all_names=False) / "results" / "r"

    assert load(surviving_run).to_pandas().equals(expected)
    assert RunFolder.open(surviving_run).facts()["status"] == "complete"


@pytest.mark.slow
@pytest.mark.parametrize("all_names", [True, False], ids=["every name", "flushed names"])
def test_resume_after_a_power_loss_at_any_moment_gives_the_same_bits(tmp_path, expected, all_names, tally):
    for n in count():
        with pytest.MonkeyPatch.context() as patch:
            disk = FaultyDisk(patch, tmp_path / f"{n}", n)
            with suppress(PowerLoss):
                start(TINY, tmp_path / f"{n}" / "r", SERIAL)

        surviving_run = disk.survivors(tmp_path / f"{n} later", all_names=all_names) / "r"
        same = finish_run(surviving_run).equals(expected)
        tally("power loss", same)
        assert same, disk.operations[n - 1 :][:2]
        if n >= len(disk.operations):
            break

    assert n > 20  # a run has more than 20 disk operations
