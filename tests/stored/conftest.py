"""The archives in this folder hold what earlier releases wrote. Never write them anew."""

import tarfile
from pathlib import Path

import pytest


@pytest.fixture
def unpack_archive(tmp_path):
    """Unpack an archive into the test's folder, and return that folder."""

    def unpack(name: str) -> Path:
        with tarfile.open(Path(__file__).with_name(f"{name}.tar.xz")) as packed:
            packed.extractall(tmp_path, filter="data")
        return tmp_path

    return unpack
