"""The seed of Python's hashes of texts, which decides the order of a set of texts.

By default, each interpreter draws another seed when it starts. Then ``list(set(names))`` differs from run to run.
"""

import os
import signal
import subprocess
import sys

_VARIABLE = "PYTHONHASHSEED"


def get_hash_seed() -> dict[str, str]:
    """Return the environment variable that fixes the seed of a new interpreter. The user's own value stays."""
    return {_VARIABLE: os.environ.get(_VARIABLE) or "0"}


def restart_with_hash_seed() -> None:
    """Start the command ``bandits`` again with a fixed seed, unless it has one. Call this before any other work."""
    if os.environ.get(_VARIABLE) or not _has_own_arguments():
        return

    sys.stdout.flush()
    command = [sys.executable, *sys.orig_argv[1:]]
    environment = os.environ | get_hash_seed()
    if sys.platform == "win32":  # there, exec returns to the shell at once
        signal.signal(signal.SIGINT, lambda *event: None)  # the child gets Ctrl-C, too
        sys.exit(subprocess.run(command, env=environment, check=False).returncode)
    os.execve(sys.executable, command, environment)


def _has_own_arguments() -> bool:
    """Return whether the interpreter was started with `sys.argv`. A host program, such as IPython, may have set it."""
    if len(sys.argv) > 1:
        return sys.orig_argv[1 - len(sys.argv) :] == sys.argv[1:]
    module = getattr(sys.modules["__main__"].__spec__, "name", "")  # after python -m
    return sys.orig_argv[-1] in (*sys.argv, module)
