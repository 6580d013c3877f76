"""Notices that a worker leaks memory, before the kernel kills it."""

from __future__ import annotations

import contextlib
import gc
import os


def raise_oom_score() -> None:
    """The agent gives the bridge this score. Without it, the kernel would kill bridge after bridge, but no worker."""
    with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "w") as file:
        file.write("1000")


class MemoryWatch:
    def __init__(self, limit: float) -> None:
        self._limit = limit
        self._file = os.open("/proc/self/statm", os.O_RDONLY)
        self._page_bytes = os.sysconf("SC_PAGE_SIZE")
        self._threshold: float | None = None

    def has_grown(self) -> bool:
        """Whether the worker has used up half of the memory that was free after its first batch."""
        if self._threshold is None:
            self._threshold = (self._used() + self._limit) / 2
            return False
        if self._used() <= self._threshold:
            return False
        gc.collect()
        return self._used() > self._threshold

    def _used(self) -> int:
        """Mapped files do not count, because the kernel can drop their pages."""
        _, resident, files, *_ = os.pread(self._file, 128, 0).split()
        return (int(resident) - int(files)) * self._page_bytes
