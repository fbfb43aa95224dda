"""Follow the Ray recipe of docs/distributed.md with the installed Ray: two nodes on loopback, each with its own home.

    python benchmarks/speed/ray_recipe.py

It checks that the run has the bits of a serial one, that a machine without the token is refused in one line, and that a
cluster without authentication and a local Ray work, too. It takes a minute or two.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from importlib import metadata
from pathlib import Path

from bandits import load

ROOT = Path(__file__).resolve().parents[2]
QUIET = {"RAY_USAGE_STATS_ENABLED": "0", "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0", "PYTHONUNBUFFERED": "1"}
# Ray's own command line, without the server that asks clouds for their metadata
RAY = "import bandits.scheduler.ray_backend as b, ray.scripts.scripts as s; b.leave_out_api_server(); s.main()"
# 'ray start --address' refuses to run while Ray is kept on loopback: the second node starts as in ray.cluster_utils
JOIN = """
import signal, sys
from ray._private import node, parameter
size = {"num_cpus": 1, "object_store_memory": 80 * 2**20, "min_worker_port": 0, "max_worker_port": 0}
address = sys.argv[sys.argv.index("--address") + 1]
kept = node.Node(parameter.RayParams(gcs_address=address, node_ip_address="127.0.0.1", **size), head=False)
print("--block")
signal.pause()
"""
PROGRAMS = {"ray": ["-c", RAY], "join": ["-c", JOIN], "bandits": ["-m", "bandits"]}
NODE = f"--block --node-ip-address 127.0.0.1 --num-cpus 1 --object-store-memory {80 * 2**20} --disable-usage-stats"
SMALL = "--smoke --agents ucb1"


class Machine:
    """A home folder, and commands that run with it."""

    def __init__(self, home: Path) -> None:
        self.token = home / ".ray/auth_token"
        self.token.parent.mkdir(parents=True)
        self.home, cache = home, os.environ.get("XDG_CACHE_HOME", str(Path.home() / ".cache"))
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("RAY_")}
        self.environment = inherited | QUIET | {"HOME": str(home), "RAY_TMPDIR": str(home), "XDG_CACHE_HOME": cache}

    def begin(self, line: str) -> subprocess.Popen[str]:
        """Start a line of the page, in a process group of its own."""
        words, environment = line.split(), dict(self.environment)
        while "=" in words[0]:
            environment.update([words.pop(0).split("=")])
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        command = [sys.executable, *PROGRAMS[words[0]], *words[1:]]
        return subprocess.Popen(command, env=environment, cwd=self.home, start_new_session=True, **pipes)

    def run(self, line: str, status: int = 0) -> str:
        """What a line prints, which must end with this status."""
        process = self.begin(line)
        printed = process.communicate()[0]
        assert process.returncode == status, f"{line}: status {process.returncode}\n{printed}"
        return printed

    @contextmanager
    def node(self, line: str) -> Iterator[None]:
        """Keep a node of Ray running."""
        process, printed = self.begin(f"{line} {NODE}"), ""
        try:
            while "--block" not in printed:
                printed += (more := process.stdout.readline())
                assert more, f"{line}\n{printed}"
            yield
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)
            process.wait()


def recipe() -> list[str]:
    """The four commands of the page, for a free port on loopback."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = str(free.getsockname()[1])
    section = (ROOT / "docs/distributed.md").read_text().partition("## Ray\n")[2].partition("###")[0]
    commands = re.findall(r"^\d\. .*: `(.+)`$", section, flags=re.M)
    return [command.replace("HOST", "127.0.0.1").replace("6379", port) for command in commands]


def main(folder: Path) -> None:
    """Print each check as it passes."""
    head, other, stranger = (Machine(folder / name) for name in "abc")
    head.run(f"bandits run quickstart {SMALL} --backend serial --out serial")
    expected = load(head.home / "serial").to_pandas()

    def plays(machine: Machine, line: str, what: str) -> None:
        out = Path(tempfile.mkdtemp(dir=folder))
        machine.run(f"{line} {SMALL} --out {out}")
        assert load(out).folder.facts()["backend"] == "ray"
        assert load(out).to_pandas().equals(expected)
        print(f"Ray {metadata.version('ray')}, {what}: the bits of a serial run", flush=True)

    def is_refused(line: str) -> None:
        last = stranger.run(f"{line} {SMALL}", status=2).splitlines()[-1]
        assert "auth_token" in last, last
        print(last, flush=True)

    make_token, start_head, join, run = recipe()
    head.run(make_token)
    shutil.copy(head.token, other.token)
    with ExitStack() as cluster:
        cluster.enter_context(head.node(f"{start_head} --include-dashboard false"))
        cluster.enter_context(other.node(join.replace("ray start", "join")))
        plays(other, run, "the recipe")
        is_refused(run)
        stranger.run(make_token)
        is_refused(run)
        is_refused(f"RAY_AUTH_MODE=token {run}")
    _, start_head, _, run = recipe()
    with head.node(f"{start_head.replace('=token', '=disabled')} --include-dashboard false"):
        plays(head, run, "a cluster without authentication")
    stranger.token.unlink()
    plays(stranger, "bandits run quickstart --backend ray --workers 1", "a local Ray")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="ray") as temporary:  # a short name: sockets lie there
        main(Path(temporary))
