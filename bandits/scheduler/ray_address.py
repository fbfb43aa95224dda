"""Fail-fast checks that Ray is installed and that a cluster is reachable and accepts our token.

Ray itself would retry for minutes.
"""

from __future__ import annotations

import importlib.util
import os
import socket
from importlib import import_module
from pathlib import Path

from ..errors import UsageError

__all__ = ["NoRayHere", "auto_address", "check_address", "need_ray", "use_token", "why_unreachable"]

_TOKEN = Path("~/.ray/auth_token").expanduser()  # where Ray keeps it
_START_ONE = "start one with 'ray start --head', or give HOST:PORT"


class NoRayHere(UsageError):
    """No Ray can be started on this machine."""


def need_ray() -> None:
    """Raise `NoRayHere` unless Ray is installed."""
    if importlib.util.find_spec("ray") is None:
        raise NoRayHere("Ray is not installed: 'pip install ray' (there is none for Intel Macs)")


def check_address(address: str) -> None:
    """Raise a `UsageError` unless Ray is installed and something listens at the address, which may be ``auto``."""
    need_ray()
    if address != "auto":
        target, remark, remedy = address, "", "expected HOST:PORT as 'ray start --head' prints it"
    else:
        target, remark, remedy = auto_address(), " (which is what 'auto' means here)", _START_ONE
    if target != "auto" and (why := why_unreachable(target)):
        raise UsageError(f"no Ray cluster answers at '{target}'{remark} ({why}): {remedy}")


def why_unreachable(address: str) -> str | None:
    """Why no connection to HOST:PORT can be made; None if something listens there."""
    host, _, port = address.removeprefix("ray://").rpartition(":")
    try:
        socket.create_connection((host.strip("[]"), int(port)), timeout=5).close()
    except (OSError, ValueError) as error:
        return str(error)
    return None


def auto_address() -> str:
    """What Ray takes ``auto`` for: ``RAY_ADDRESS``, or the cluster that ``ray start`` began here, which may be gone.

    It stays "auto" where this version of Ray does not tell.

    Raises:
        UsageError: No cluster runs here, and ``RAY_ADDRESS`` names none.
    """
    if address := os.environ.get("RAY_ADDRESS"):
        return address
    os.environ.setdefault("RAY_USAGE_STATS_ENABLED", "0")
    try:
        from ray._private.services import canonicalize_bootstrap_address_or_die

        return str(canonicalize_bootstrap_address_or_die("auto"))
    except ImportError:  # a private name of Ray's, which may go
        return "auto"
    except (ConnectionError, ValueError) as error:
        raise UsageError(
            f"--ray-address auto: no Ray cluster runs on this machine, and RAY_ADDRESS names none: {_START_ONE}"
        ) from error


def use_token(address: str) -> None:
    """Use the token of this machine with a cluster that asks for one, and with no other.

    A process that uses a token expects one of each node that fetches data from it: on a cluster without tokens, all
    tasks of other machines would fail. Only for a process of its own that has imported Ray.

    Raises:
        UsageError: The cluster does not accept us.
    """
    if "RAY_AUTH_MODE" in os.environ or not _refuses(address):
        return
    os.environ["RAY_AUTH_MODE"] = "token"
    import_module("ray._raylet").Config.initialize("")  # Ray has read the environment already
    if not ({"RAY_AUTH_TOKEN", "RAY_AUTH_TOKEN_PATH"} & set(os.environ) or _TOKEN.is_file()) or _refuses(address):
        raise UsageError(
            f"the Ray cluster at {address} requires a token: copy ~/.ray/auth_token from its head node, "
            "or set RAY_AUTH_TOKEN"
        )


def _refuses(address: str) -> bool:
    """Whether a cluster wants another token than this process shows, or one at all."""
    try:  # with a made-up identity, for Ray would ask for the real one again and again
        client = import_module("ray._raylet").GcsClient(address=address, cluster_id="a" * 56)
        client.internal_kv_get(b"", None, timeout=5)
    except Exception as error:  # any other will come up again when we connect
        return "InvalidAuthToken" in str(error)
    return False
