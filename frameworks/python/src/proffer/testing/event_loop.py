"""An asyncio event loop whose timers follow the simulated time."""

from __future__ import annotations

import asyncio
import selectors
from collections.abc import Callable
from typing import Any

from proffer.testing.server import WorldError

TURNS_MAX = 20_000
"""How often a scheduler may react at one instant. More is taken for an endless loop."""

# The loop runs timers that are due within its clock's resolution.
_RESOLUTION = 0.5e-9


def endless_loop() -> WorldError:
    return WorldError(f"the scheduler is in an endless loop: it reacted {TURNS_MAX} times while no time passed")


class SimulatedLoop(asyncio.SelectorEventLoop):
    """It stops where another loop would sleep. It only waits for functions that run in threads."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self.time_to_timer: float | None = None
        """The seconds until the next timer, when the loop last stopped."""
        self._clock = clock
        self._turns = 0
        self._in_threads: set[asyncio.Future[Any]] = set()
        super().__init__(_Selector(self._on_select))

    def time(self) -> float:
        return self._clock()

    def run_in_executor(self, *arguments: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        future: asyncio.Future[Any] = super().run_in_executor(*arguments)
        self._in_threads.add(future)
        future.add_done_callback(self._in_threads.discard)
        return future

    def run_until_idle(self) -> None:
        self._turns = 0
        self.run_forever()

    def cancel_and_close(self) -> None:
        for task in asyncio.all_tasks(self):
            task.cancel()
        try:
            self.run_until_idle()
        finally:
            self.close()

    def _on_select(self, timeout: float | None) -> float | None:
        """Gets the time for which the loop wants to sleep. Returns the real time for which it may."""
        self._turns += 1
        if self._turns > TURNS_MAX:
            raise endless_loop()
        if timeout is not None and timeout < _RESOLUTION:
            return 0
        if self._in_threads:
            return None
        self.time_to_timer = timeout
        self.stop()
        return 0


class _Selector(selectors.DefaultSelector):
    def __init__(self, on_select: Callable[[float | None], float | None]) -> None:
        super().__init__()
        self._on_select = on_select

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return super().select(0) or super().select(self._on_select(timeout))
