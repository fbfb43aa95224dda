"""Start, resume, merge and verify runs."""

from .declarations import read_declaration, reopen
from .run import Run, resume, start
from .verify import Finding, verify

__all__ = ["Finding", "Run", "read_declaration", "reopen", "resume", "start", "verify"]
