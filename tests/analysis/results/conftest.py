"""A run that tests of this room read, and a copy of it that they may damage."""

from __future__ import annotations

import shutil

import pytest
from small_study import SERIAL, STUDY

from bandits.runs import resume, start


@pytest.fixture(scope="session")
def study(tmp_path_factory):
    """Folder of a run in two parts, which no test changes."""
    place = tmp_path_factory.mktemp("study") / "run"
    start(STUDY.replace(replications=20), place, SERIAL)
    resume(place, SERIAL, replications=60)
    return place


@pytest.fixture
def place(study, tmp_path):
    """Folder of a copy."""
    return shutil.copytree(study, tmp_path / "copy")
