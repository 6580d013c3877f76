"""What a pool is doing."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class PoolStats:
    """Counts of calls and workers. Each input of `map` is one call, from the moment that the pool has read it."""

    waiting: int = 0
    """Calls that no worker has yet."""
    running: int = 0
    """Calls that were sent to a worker."""
    succeeded: int = 0
    failed: int = 0
    """Calls that raised an exception, or were cancelled."""
    unread: int | None = 0
    """Inputs that `map` has not read yet. None if an input has no length."""
    retried: int = 0
    """How often a call lost an attempt together with its worker."""
    workers: int = 0
    """Workers that take calls."""
    starting: int = 0
    """Workers that are launched, but take no calls yet."""
