"""Carries a scheduler's calls and timers from any thread to its driver."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable, Container, Generator
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, TypeVar

from proffer.scheduler.core.messages import Ask, SchedulerStopped, Stop, Teardown, UserCall
from proffer.scheduler.shared_demands import SharedDemands

if TYPE_CHECKING:
    from proffer.scheduler.driver import Driver
    from proffer.scheduler.state import State

_T = TypeVar("_T")


class Timer:
    """A function that the scheduler will call like a handler."""

    def __init__(self, delay: float, function: Callable[[], object]) -> None:
        self.delay = delay
        self.function: Callable[[], object] | None = function

    def cancel(self) -> None:
        self.function = None

    def __call__(self) -> object:
        function, self.function = self.function, None
        return function() if function else None


class Answer(Future[_T]):
    """The master's answer to a call. Use `result`, `add_done_callback` or ``await``.

    A handler may wait for it. That sends this call at once, even before the batch's changes of the stored state.
    Launches and the like still wait until the batch ends.
    """

    def __init__(self, pending: PendingCalls, read: Callable[[Any], _T]) -> None:
        super().__init__()
        self._pending = pending
        self._read = read
        self.set_running_or_notify_cancel()

    def resolve(self, response: object) -> None:
        if self.done():
            return
        if isinstance(response, Exception):
            self.set_exception(response)
        else:
            self.set_result(self._read(response))

    def result(self, timeout: float | None = None) -> _T:
        return super().result(self._wait_in_handler(timeout))

    def exception(self, timeout: float | None = None) -> BaseException | None:
        return super().exception(self._wait_in_handler(timeout))

    def __await__(self) -> Generator[Any, None, _T]:
        if not self.done() and (driver := self._own_driver()):
            driver.on_awaited(self)
        return super().result() if self.done() else (yield from asyncio.wrap_future(self).__await__())

    def _wait_in_handler(self, timeout: float | None) -> float | None:
        """On the driver's thread, nobody else would fetch the answer. Returns the remaining timeout."""
        if self.done() or not (driver := self._own_driver()):
            return timeout
        driver.wait_for(self, timeout)
        return 0

    def _own_driver(self) -> Driver | None:
        driver = self._pending.driver
        return driver if driver and driver.thread == threading.get_ident() else None


class Confirmation(Answer[None]):
    """The answer of `State.stored`. Unlike others, it cannot come before the changes are stored."""


class PendingCalls:
    """The calls and timers that wait for the driver. It also takes them before the scheduler runs."""

    def __init__(self) -> None:
        self.driver: Driver | None = None
        self.state: State | None = None
        self.clock: Callable[[], float] = time.monotonic
        self.demands = SharedDemands(self.put)
        self._lock = threading.RLock()
        self._calls: list[UserCall] = []
        self._timers: list[Timer] = []
        self._is_closed = False

    def __bool__(self) -> bool:
        """Whether anything waits."""
        return bool(self._calls or self._timers)

    @property
    def has_ending(self) -> bool:
        """Whether a stop or a teardown waits."""
        with self._lock:
            return any(isinstance(call, Stop | Teardown) for call in self._calls)

    def open(self, driver: Driver, clock: Callable[[], float]) -> None:
        with self._lock:
            if self.driver is not None:
                raise RuntimeError("this scheduler is already running")
            self.driver, self.clock, self._is_closed = driver, clock, False
            self.state = None

    def put(self, item: UserCall | Timer) -> None:
        with self._lock:
            if self._is_closed:
                raise SchedulerStopped("the scheduler has stopped")
            is_first = not (self._timers if isinstance(item, Timer) else self._calls)
            if isinstance(item, Timer):
                self._timers.append(item)
            else:
                self._calls.append(item)
            if self.driver and (is_first or isinstance(item, Stop | Teardown)):
                self.driver.wake()

    def calls(self) -> list[UserCall]:
        with self._lock:
            return list(self._calls)

    def take_calls(self) -> list[UserCall]:
        with self._lock:
            calls, self._calls = self._calls, []
        return calls

    def take_questions(self, only: Container[Answer[Any]] | None = None) -> list[UserCall]:
        def is_taken(call: UserCall) -> bool:
            return isinstance(call, Ask) and (only is None or call.answer in only)

        with self._lock:
            calls, self._calls = self._calls, [call for call in self._calls if not is_taken(call)]
        return [call for call in calls if is_taken(call)]

    def take_timers(self) -> list[Timer]:
        with self._lock:
            timers, self._timers = self._timers, []
        return timers

    def discard_calls(self) -> list[UserCall]:
        calls = self.take_calls()
        for call in calls:
            if isinstance(call, Ask):
                call.answer.resolve(SchedulerStopped("the scheduler stopped before it sent the call"))
        return calls

    def close(self) -> None:
        with self._lock:
            self.driver, self._is_closed, self._timers = None, True, []
        self.discard_calls()
