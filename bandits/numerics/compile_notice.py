"""The notice that kernels are being compiled, so that a first use does not wait in silence.

The notice is a warning of the logger ``bandits``, which Python prints on stderr unless the program has set up logging.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

_log = logging.getLogger(__name__)


@dataclass
class Notice:
    """A warning, logged once per process, that compilation takes long.

    Attributes:
        wanted: Whether the warning is enabled.
        patience: Seconds of compilation before the warning is logged.
    """

    wanted: bool = True
    patience: float = 0.5
    _start_time: float | None = None
    _has_warned: bool = False

    def compiling(self) -> None:
        """Note that a kernel was not in the cache."""
        if self._has_warned or not self.wanted:
            return
        if self._start_time is None:
            self._start_time = time.monotonic()
        if time.monotonic() - self._start_time >= self.patience:
            self._has_warned = True
            _log.warning("compiling with numba: this takes some seconds, on first use only")

    @contextmanager
    def only_if(self, wanted: bool) -> Iterator[None]:
        """Suppress the notice inside the ``with`` block, unless ``wanted`` is true."""
        was_wanted = self.wanted
        self.wanted = self.wanted and wanted
        try:
            yield
        finally:
            self.wanted = was_wanted


notice = Notice()
