"""Learns the cost of a function's calls, and derives the size of batches from it."""

from __future__ import annotations

BATCH_SECONDS = 0.02
BATCH_SECONDS_MAX = 0.09
"""A batch costs about 2 ms of CPU time on its way. So batches grow to a fiftieth of the work that is done."""

BATCH_BYTES = 1 << 20
BATCH_CALLS_MAX = 1024

SPLIT_BYTES = 16 << 20
SPLIT_BYTES_PER_CALL = 16 << 10

GROWTH = 8
"""A batch has at most so many times the calls that were measured."""

READ_AHEAD_BATCHES = 4
READ_AHEAD_CALLS = 64
READ_AHEAD_BYTES = 32 << 20

KEPT_BYTES = 128 << 20
KEPT_BYTES_PER_CALL = 256


class Estimate:
    __slots__ = ("argument_bytes", "calls", "result_bytes", "seconds")

    def __init__(self) -> None:
        self.calls = 0
        self.seconds = 0.0
        self.argument_bytes = 0.0
        self.result_bytes = 0.0

    def record_arguments(self, count: int, size: int) -> None:
        self.argument_bytes = _follow(self.argument_bytes, size / count)

    def record_results(self, count: int, seconds: float, size: int) -> None:
        self.calls += count
        self.seconds = _follow(self.seconds, seconds / count)
        self.result_bytes = _follow(self.result_bytes, size / count)

    def batch_seconds(self) -> float:
        return min(max(self.calls * self.seconds / 50, BATCH_SECONDS), BATCH_SECONDS_MAX)

    def batch_size(self) -> int:
        by_time = self.batch_seconds() / max(self.seconds, 1e-9)
        return max(1, round(min(by_time, BATCH_BYTES / self._bytes(), GROWTH * self.calls, BATCH_CALLS_MAX)))

    def read_ahead(self, workers: int, chunksize: int | None = None) -> int:
        """How far a map may run ahead of its reader. Small calls may go further, so that a slow one stops no worker."""
        workers = max(workers, 1)
        small = min(READ_AHEAD_CALLS * workers, READ_AHEAD_BYTES / self._bytes()) if self.calls else 0
        return max(READ_AHEAD_BATCHES * workers * (chunksize or self.batch_size()), int(small))

    def calls_kept(self) -> int:
        """How many finished calls a map keeps while an earlier one is still running."""
        return int(KEPT_BYTES / (self._bytes() + KEPT_BYTES_PER_CALL))

    def _bytes(self) -> float:
        return max(self.argument_bytes + self.result_bytes, 1)


def is_too_large(count: int, size: int) -> bool:
    """Whether to send a batch's calls one by one. Each has its own copy of an argument that is the same in all."""
    return count > 1 and size > max(SPLIT_BYTES, count * SPLIT_BYTES_PER_CALL)


def _follow(estimate: float, measured: float) -> float:
    """Rises at once and falls slowly, because a batch that is too large does more harm than one that is too small."""
    return max(measured, (estimate + measured) / 2)
