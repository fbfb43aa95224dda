"""Run jobs in this process, a process pool, on Ray or on GPUs. The scheduler knows nothing of bandits or networks."""

from .settings import Settings

__all__ = ["Settings"]
