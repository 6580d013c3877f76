"""The queue of the pool's thread, which owns all state. So an interrupt in the caller's thread cannot damage it."""

from __future__ import annotations

import queue
from collections.abc import Callable
from typing import Any, ParamSpec

P = ParamSpec("P")

EVENTS_PER_ROUND = 256


class Events:
    def __init__(self) -> None:
        self._queue: queue.SimpleQueue[tuple[Callable[..., object], tuple[Any, ...]]] = queue.SimpleQueue()

    def post(self, handler: Callable[P, object], *args: P.args, **_: P.kwargs) -> None:
        """Never blocks, so any thread or finalizer may call it."""
        self._queue.put((handler, args))

    def handle(self, timeout: float) -> None:
        """Waits for an event, and handles it together with those behind it."""
        try:
            handler, args = self._queue.get(timeout=timeout)
        except queue.Empty:
            return
        handler(*args)
        for _ in range(min(self._queue.qsize(), EVENTS_PER_ROUND)):
            handler, args = self._queue.get()
            handler(*args)
