"""A log in an S3-compatible store: a real server on loopback, where MinIO is installed."""

from __future__ import annotations

import json
import os
import shutil
import socket
import subprocess
import sys

import pytest

SMALL = ("quickstart", "--smoke", "--only", "ucb1", "--only", "moss", "--quiet")


@pytest.fixture
def store(tmp_path):
    """Call ``bandits ...`` in a process that knows a store, which has the bucket "logs"."""
    (tmp_path / "store/logs").mkdir(parents=True)
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    environment = os.environ | {
        "AWS_ENDPOINT_URL": f"http://{address}",
        "AWS_ACCESS_KEY_ID": "tester",
        "AWS_SECRET_ACCESS_KEY": "not a secret",
        "AWS_EC2_METADATA_DISABLED": "true",
        "MINIO_ROOT_USER": "tester",
        "MINIO_ROOT_PASSWORD": "not a secret",
        "MINIO_UPDATE": "off",
        "MINIO_BROWSER": "off",
    }

    def call(*arguments: str) -> str:
        command = [sys.executable, "-m", "bandits", *arguments]
        done = subprocess.run(command, env=environment, cwd=tmp_path, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    command = ["minio", "server", "--address", address, "--certs-dir", tmp_path / "certs", tmp_path / "store"]
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as server:
        try:
            assert any(line.startswith(b"API:") for line in server.stdout)
            yield call
        finally:
            server.kill()


@pytest.mark.skipif(not shutil.which("minio"), reason="needs minio")
def test_a_run_is_written_merged_resumed_and_verified_in_a_store(store, bandits):
    store("run", *SMALL, "--part", "1/2", "--out", "s3://logs/part")
    store("merge", "s3://logs/part", "--out", "s3://logs/whole")
    store("resume", "s3://logs/whole")
    store("verify", "s3://logs/whole")
    store("report", "s3://logs/whole")
    assert bandits("run", *SMALL, "--out", "here").code == 0
    there, here = json.loads(store("compare", "s3://logs/whole", "--json")), bandits("compare", "here", "--json").json
    assert there["pairs"] == here["pairs"]
