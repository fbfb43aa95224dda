"""A cluster of one node without Ray: the relay runs each task itself, in a process that differs from the driver.

Everything else is real: the driver's side, the relay's dispatcher, pickling, and the code that runs on a node.
"""

from __future__ import annotations

import os
import pickle
import sys
from concurrent.futures import Future
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace

from bandits.plugins import inputs
from bandits.scheduler import ray_backend, ray_relay, settings
from bandits.scheduler.processes import start_process

ADDRESS = "127.0.0.1:1"  # never contacted


@dataclass
class StandInNode:
    """The ways in which the node differs from the driver.

    Attributes:
        folder: The node's working folder.
        hidden: Paths that begin like this do not exist on the node.
        variables: Environment variables; None removes one.
        packages: A folder that comes first on the node's ``sys.path``.
        edited: Names of the package's source files whose text differs.
    """

    folder: Path
    hidden: str | None = None
    variables: dict[str, str | None] = field(default_factory=dict)
    packages: Path | None = None
    edited: tuple[str, ...] = ()

    def install(self, monkeypatch) -> None:
        """Let `ADDRESS` lead to this node."""
        monkeypatch.setattr(settings, "check_address", lambda address: None)
        monkeypatch.setattr(ray_backend, "why_unreachable", lambda address: None)
        monkeypatch.setattr(ray_backend, "start_process", lambda _, /, *how, **env: start_process(_serve, self, *how))


def _serve(connection, node: StandInNode, *arguments) -> None:
    for name, value in node.variables.items():
        os.environ.pop(name, None)
        if value is not None:
            os.environ[name] = value
    if node.packages:
        sys.path.insert(0, str(node.packages))
    if node.hidden:
        _hide(node.hidden)

    hash_file = inputs.hash_file
    inputs.hash_file = lambda file, **how: "edited" if file.name in node.edited else hash_file(file, **how)
    ray_relay._leave_current_folder = lambda: os.chdir(node.folder)
    ray_relay._connect_to_ray = lambda *how: None
    sys.modules["ray"] = SimpleNamespace(
        put=lambda value: value, remote=_remote, cluster_resources=lambda: {"CPU": 1}, shutdown=lambda: None
    )
    ray_relay.relay(connection, *arguments)


def _remote(**options):
    def submit(function, *arguments):
        future = Future()
        reply, rows = function(*pickle.loads(pickle.dumps(arguments)))
        future.set_result((reply, rows and bytes(rows)))
        return SimpleNamespace(future=lambda: future)

    return lambda function: SimpleNamespace(remote=lambda *arguments: submit(function, *arguments))


def _hide(prefix: str) -> None:
    def refuse(event, arguments):
        if event in ("open", "os.chdir", "os.listdir", "os.scandir") and str(arguments[0]).startswith(prefix):
            raise FileNotFoundError(2, "No such file or directory", str(arguments[0]))

    sys.addaudithook(refuse)
