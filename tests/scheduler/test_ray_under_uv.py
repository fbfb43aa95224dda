"""Under `uv run`, Ray must not send the relay's folder to its workers.

No Ray starts in these tests. `make pythons` runs Ray under the real uv.
"""

import os
from unittest.mock import Mock

import pytest

from bandits.scheduler import ray_backend, ray_relay

ray = pytest.importorskip("ray", reason="Ray is not installed")

SWITCH = "RAY_ENABLE_UV_RUN_RUNTIME_ENV"


@pytest.mark.parametrize("chosen", [None, "1"])
def test_every_process_that_joins_ray_has_the_hook_for_uv_switched_off(monkeypatch, chosen):
    monkeypatch.delenv(SWITCH, raising=False)
    if chosen:
        monkeypatch.setenv(SWITCH, chosen)
    monkeypatch.setattr(ray_backend, "start_process", start_process := Mock(side_effect=InterruptedError))

    with pytest.raises(InterruptedError):
        next(ray_backend.RayBackend(1).run(lambda: None))
    with pytest.raises(InterruptedError):
        ray_backend.count_gpus_of_largest_node("127.0.0.1:1")

    assert [call.kwargs[SWITCH] for call in start_process.call_args_list] == ["0", "0"]


def test_ray_knows_the_switch():
    """Ray ignores a variable that it does not know."""
    assert hasattr(ray._private.ray_constants, SWITCH)


@pytest.mark.parametrize(
    ("hook", "is_kept"), [("ray._private.runtime_env.uv_runtime_env_hook.hook", False), ("our_site.hook", True)]
)
def test_relay_drops_only_a_hook_for_uv(monkeypatch, hook, is_kept):
    monkeypatch.setenv("RAY_RUNTIME_ENV_HOOK", hook)
    monkeypatch.setattr(os, "chdir", Mock())

    ray_relay._leave_current_folder()

    assert ("RAY_RUNTIME_ENV_HOOK" in os.environ) == is_kept
