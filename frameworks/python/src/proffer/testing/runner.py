"""Runs a scheduler's handlers on the test's thread, one instant at a time."""

from __future__ import annotations

import asyncio

from proffer.scheduler.asynchronous import AsyncScheduler
from proffer.scheduler.base import BaseScheduler
from proffer.scheduler.core.messages import Config, Identity
from proffer.scheduler.driver import Driver
from proffer.testing.event_loop import TURNS_MAX, SimulatedLoop, endless_loop
from proffer.testing.transport import NANOSECONDS, WorldTransport


class MemoryIdStore:
    """Takes the place of the id file."""

    identity: Identity | None = None

    def write(self, identity: Identity, /) -> None:
        self.identity = identity

    def remove(self) -> None:
        self.identity = None


class Runner:
    def __init__(
        self, scheduler: BaseScheduler, config: Config, transport: WorldTransport, store: MemoryIdStore | None
    ) -> None:
        self.scheduler = scheduler
        self.driver = Driver(scheduler, config, transport, transport.link.clock, lambda: 0.0, store)
        self.transport = transport
        self._loop = SimulatedLoop(transport.link.clock) if isinstance(scheduler, AsyncScheduler) else None
        self._batch: asyncio.Task[None] | None = None
        """The handlers of an AsyncScheduler that have not returned yet."""
        self._time_to_session: float | None = None
        transport.receive = self.driver.put

    def settle(self) -> None:
        """Exchanges messages and calls handlers until nothing is left to do at this instant."""
        for _ in range(TURNS_MAX):
            has_more = self._turn() if self._loop is None else self._turn_async(self._loop)
            if not (self.transport.flush() or has_more):
                return
        raise endless_loop()

    def next_deadline(self) -> int | None:
        """When the scheduler's next timer expires, in nanoseconds."""
        waits = [self._time_to_session if self._batch else self.driver.time_to_deadline()]
        waits.append(self._loop.time_to_timer if self._loop else None)
        wait = min((wait for wait in waits if wait is not None), default=None)
        return None if wait is None else self.transport.link.now + max(round(wait * NANOSECONDS), 1)

    def close(self) -> None:
        self.driver.close()
        self.transport.receive = None
        if self._loop:
            self._loop.cancel_and_close()

    def _turn(self) -> bool:
        if self.driver.has_work:
            self.driver.turn()
        return self.driver.has_work

    def _turn_async(self, loop: SimulatedLoop) -> bool:
        if self._batch is None and self.driver.has_work:
            self._batch = loop.create_task(self.driver.turn_async())
        has_inputs = self.driver.serve_awaited() == 0
        loop.run_until_idle()
        self._time_to_session = self.driver.serve_awaited()
        if self._batch and self._batch.done():
            batch, self._batch = self._batch, None
            batch.result()
        return has_inputs or self._time_to_session == 0 or (self._batch is None and self.driver.has_work)
