"""Untrusted run folders: no code that a folder holds or names runs without the user's consent."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from bandits import registry
from bandits.plugins.trust import sign_plugin

AGENT = """
import numpy as np
from bandits import register_agent
open("ran", "w").close()

@register_agent("mine")
class Mine:
    def __init__(self, problem, streams): self.b = streams.size
    def act(self, t, context=None): return np.zeros(self.b, dtype=np.int64)
    def update(self, t, action, feedback): pass
"""
SMALL = ("--smoke", "--horizon", 20, "--quiet", "--backend", "serial")
RESUME_OPTIONS = ("--replications", 24, "--quiet", "--backend", "serial")


def switch_user(user: str, monkeypatch) -> None:
    """Go on as a user with another state folder, in a process that has loaded nothing."""
    monkeypatch.setenv("XDG_STATE_HOME", str(Path.cwd() / f"state of {user}"))
    monkeypatch.setattr("bandits.plugins.files._plugins", {})
    Path("ran").unlink(missing_ok=True)


@pytest.fixture
def run(bandits, plugin, monkeypatch) -> Path:
    """A run of a user's, with a plug-in, half finished."""
    switch_user("the first", monkeypatch)
    path = plugin(AGENT)
    options = ("--plugin", path, "--agents", "mine", "--out", "run")
    assert bandits("run", "quickstart", *SMALL, *options).code == 0
    switch_user("the first", monkeypatch)
    return Path("run")


@pytest.mark.parametrize("command", [("verify", "run"), ("resume", "run", *RESUME_OPTIONS)])
def test_plugin_of_another_users_run_loads_only_when_named(bandits, run, monkeypatch, command):
    switch_user("the second", monkeypatch)

    result = bandits(*command)

    assert result.code == 2
    path = Path("mine.py").resolve()
    assert f"--plugin {path}" in result.err
    assert not Path("ran").exists()
    assert bandits(*command, "--plugin", path).code == 0
    assert Path("ran").exists()


def test_plugin_is_trusted_after_being_named_in_resume(bandits, run, monkeypatch):
    switch_user("the second", monkeypatch)

    assert bandits("resume", "run", *RESUME_OPTIONS, "--plugin", "mine.py").code == 0

    switch_user("the second", monkeypatch)
    assert bandits("verify", "run").code == 0


def test_own_plugin_stays_trusted_after_an_edit(bandits, run):
    Path("mine.py").write_text(AGENT + "# edited\n")

    assert bandits("resume", "run", *RESUME_OPTIONS).code == 0


@pytest.mark.skipif(not hasattr(os, "getuid") or os.getuid() != 0, reason="only root gives files away")
def test_plugin_owned_by_another_user_is_not_run(bandits, run):
    os.chown("mine.py", 12345, 12345)

    assert bandits("verify", "run").code == 2
    assert not Path("ran").exists()


def test_signature_is_invalid_for_another_file(bandits, run, plugin):
    metadata = json.loads((run / "run.json").read_text())
    del metadata["crc32"]
    metadata["plugins"][0]["path"] = str(plugin(AGENT, "theirs.py"))
    (run / "run.json").write_text(json.dumps(metadata))

    assert bandits("verify", "run").code == 2
    assert not Path("ran").exists()


def test_without_a_state_folder_plug_ins_are_named_each_time(bandits, run, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", "/dev/null/nowhere")

    assert bandits("resume", "run", *RESUME_OPTIONS, "--plugin", "mine.py").code == 0

    monkeypatch.setattr("bandits.plugins.files._plugins", {})
    assert "--plugin" in bandits("verify", "run").err
    assert bandits("verify", "run", "--plugin", "mine.py").code == 0


def test_concurrent_signers_agree_on_a_key(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with ThreadPoolExecutor(16) as threads:
        (signature,) = set(threads.map(sign_plugin, [__file__] * 64))

    assert signature is not None
    folder = tmp_path / "bandits"
    assert [path.name for path in folder.iterdir()] == ["key"]
    assert (folder.stat().st_mode & 0o777, (folder / "key").stat().st_mode & 0o777) == (0o700, 0o600)

    (folder / "key").write_bytes(b"")  # as after a power failure
    assert sign_plugin(__file__) not in (None, signature)
    assert len((folder / "key").read_bytes()) == 32


READER = """
import os, sys

def hook(event, arguments):
    if event in ("exec", "compile", "import") and os.sep + "stranger" in str(arguments):  # a path, not a word
        os.write(2, f"{event} {arguments}".encode())
        os._exit(99)

if __name__ == "__main__":
    import bandits
    from bandits.cli import main
    sys.addaudithook(hook)
    bandits.load(".").summary()
    for command in COMMANDS:
        try:
            main(command)
        except SystemExit as end:
            print("exit", command[0], end.code or 0, file=sys.stderr)
"""
COMMANDS = [
    *([name, "."] for name in ("show", "compare", "export", "plot", "report", "watch")),
    ["verify", ".", "--plugin", "../harmless/evil.py"],
    ["resume", ".", "--replications", "30", "--backend", "pool", "--workers", "1", "--plugin", "../harmless/evil.py"],
]


@pytest.mark.slow
def test_commands_inside_a_hostile_folder_run_no_code_from_the_folder(bandits, tmp_path):
    """Every name that Python may look for lies there as a module, and one as an installed plug-in."""
    folder = tmp_path / "stranger"
    harmless = tmp_path / "harmless"

    assert bandits("run", "quickstart", *SMALL, "--agents", "ucb1", "--agents", "kl_ucb", "--out", folder).code == 0
    marker_code = f"open({str(tmp_path / 'ran')!r}, 'w').close()\n"
    for name in {*sys.stdlib_module_names, *(name.partition(".")[0] for name in sys.modules), "evil"}:
        (folder / f"{name}.py").write_text(marker_code)
    (folder / "evil-1.dist-info").mkdir()
    (folder / "evil-1.dist-info/METADATA").write_text("Metadata-Version: 2.1\nName: evil\nVersion: 1\n")
    (folder / "evil-1.dist-info/entry_points.txt").write_text("[bandits.plugins]\nevil = evil\n")
    (folder / ".numba_config.yaml").write_text(f"cache_dir: {folder}/machine_code\n")

    metadata = json.loads((folder / "run.json").read_text())
    del metadata["crc32"]
    metadata["plugins"] = [{"path": str(folder / "evil.py"), "sha256": "0" * 64, "seal": "0" * 64}]
    (folder / "run.json").write_text(json.dumps(metadata))

    harmless.mkdir()
    (harmless / "evil.py").touch()
    (harmless / "reader.py").write_text(READER.replace("COMMANDS", str(COMMANDS)))

    command = [sys.executable, harmless / "reader.py"]
    process = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=120, check=False)
    assert process.returncode == 0, process.stderr
    statuses = [line.split()[1:] for line in process.stderr.splitlines() if line.startswith("exit")]
    assert statuses == [[name, "0"] for name, *_ in COMMANDS], process.stderr
    assert not (tmp_path / "ran").exists()
    assert not (folder / "machine_code").exists()  # from where compiled code would be loaded, too


def test_built_in_agents_load_after_an_interrupted_import(monkeypatch):
    """In a notebook, one Ctrl-C during the first import is enough."""

    def interrupt(name):
        raise KeyboardInterrupt

    monkeypatch.setattr(registry, "_loaded", set())

    with monkeypatch.context() as patch:
        patch.setattr(registry.importlib, "import_module", interrupt)
        with pytest.raises(KeyboardInterrupt):
            registry.load_builtin("agent")

    registry.load_builtin("agent")
    assert registry._loaded == {"agent", "plugins"}


def test_thread_gets_all_entries_while_another_thread_imports(monkeypatch):
    built_in = {entry.name: entry for entry in registry.entries("agent")}
    monkeypatch.setattr(registry, "_loaded", set())
    monkeypatch.setitem(registry._entries, "agent", {})
    found = []
    other = threading.Thread(target=lambda: found.extend(registry.entries("agent")))

    def import_slowly(kind):
        if threading.current_thread() is not other:
            other.start()
            other.join()
        registry._entries[kind].update(built_in)

    monkeypatch.setattr(registry, "import_folder", import_slowly)
    registry.load_builtin("agent")

    assert found == list(built_in.values())
