"""Unpickles a large result while it arrives, so that the client never holds its whole pickle."""

from __future__ import annotations

import queue
import threading
from collections.abc import Iterator
from typing import Any

from proffer.pool.remote.chunks import Chunks, Piece
from proffer.pool.unpickling import ResultUnpickler


class LargeResult:
    def __init__(self, size: int) -> None:
        self.size = size
        self._input = _Input(size)
        self._values: list[Any] = []
        self._error: BaseException | None = None
        self._thread = threading.Thread(target=self._load, name="proffer-pool-result", daemon=True)
        self._thread.start()

    def add(self, pieces: list[Piece]) -> None:
        if self._error is None:
            self._input.arrivals.put(pieces)

    def abandon(self) -> None:
        self._input.arrivals.put(None)

    def __iter__(self) -> Iterator[Any]:
        """Yields the pickles' values, like `load_each`. All pieces must have been added."""
        self._thread.join()
        yield from self._values
        if self._error is not None:
            raise self._error

    def _load(self) -> None:
        try:
            while self._input.unread:
                self._values.append(ResultUnpickler(self._input).load())
        except BaseException as error:
            self._error = error


class _Input(Chunks):
    """Reading waits for the bytes."""

    def __init__(self, size: int) -> None:
        super().__init__()
        self.unread = size
        self.arrivals: queue.SimpleQueue[list[Piece] | None] = queue.SimpleQueue()

    def take(self, count: int) -> list[Piece]:
        count = min(count, self.unread)
        while self.size < count:
            if (pieces := self.arrivals.get()) is None:
                raise EOFError("the worker has ended")
            self.extend(pieces)
        self.unread -= count
        return super().take(count)
