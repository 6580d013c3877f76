"""The scheduler for asyncio."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from typing import TYPE_CHECKING

from proffer.scheduler.base import BaseScheduler, log
from proffer.scheduler.driver import Driver
from proffer.scheduler.settings import Settings
from proffer.scheduler.start import cluster_driver
from proffer.types import AgentNotice, Offer, Rejection, ReleaseRequest, TaskStatus

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from proffer.connection import Cluster


class AsyncScheduler(BaseScheduler):
    """Like `Scheduler`, but `run` and the handlers are coroutines. Handlers still run one at a time.

    Calls such as `launch` never block, so they are plain methods. Await the answers of `explain` and the like.
    """

    async def run(
        self, name: str | None = None, master: str | Sequence[str] | Cluster | None = None, **settings: Unpack[Settings]
    ) -> None:
        """See `Scheduler.run`. Cancelling it, as Ctrl-C does, cancels a running handler and calls `on_interrupt`."""
        loop = asyncio.get_running_loop()
        for_handlers, for_answers = asyncio.Event(), asyncio.Event()

        def set_events() -> None:
            for_handlers.set()
            for_answers.set()

        def wake() -> None:
            # A thread of the transport may outlive the event loop.
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(set_events)

        driver = cluster_driver(self, name, master, settings, wake, wait=lambda _: None)
        answers = asyncio.create_task(_serve_answers(driver, for_answers))
        try:
            await _drive(driver, for_handlers)
        except asyncio.CancelledError:
            driver.interrupt()
            await _drive(driver, for_handlers)
            raise
        finally:
            answers.cancel()
            driver.close()

    async def on_subscribed(self, framework_id: str, resumed: bool) -> None:
        """See `Scheduler.on_subscribed`."""

    async def on_reconciled(self) -> None:
        """See `Scheduler.on_reconciled`."""

    async def on_standby(self, framework_id: str) -> None:
        """See `Scheduler.on_standby`."""
        log.warning("another scheduler of framework %s is active; waiting as a standby", framework_id)

    async def on_disconnected(self, message: str) -> None:
        """See `Scheduler.on_disconnected`."""
        log.warning("not connected to a master: %s", message)

    async def on_offers(self, offers: list[Offer]) -> None:
        """See `Scheduler.on_offers`."""
        raise NotImplementedError(f"{type(self).__name__} must define on_offers(self, offers)")

    async def on_rescinded(self, offer_ids: list[str]) -> None:
        """See `Scheduler.on_rescinded`."""

    async def on_update(self, status: TaskStatus) -> None:
        """See `Scheduler.on_update`."""

    async def on_rejected(self, task_id: str, rejection: Rejection) -> None:
        """See `Scheduler.on_rejected`."""
        log.warning("task %s was not launched: %s", task_id, rejection)

    async def on_message(self, agent_id: str, executor_id: str, data: bytes) -> None:
        """See `Scheduler.on_message`."""

    async def on_failure(self, agent_id: str, executor_id: str | None, message: str) -> None:
        """See `Scheduler.on_failure`."""

    async def on_agent_notices(self, notices: list[AgentNotice], snapshot: bool) -> None:
        """See `Scheduler.on_agent_notices`."""

    async def on_release(self, requests: list[ReleaseRequest]) -> None:
        """See `Scheduler.on_release`."""

    async def on_demands_unsupported(self) -> None:
        """See `Scheduler.on_demands_unsupported`."""

    async def on_refused(self, call: str, error: Exception) -> None:
        """See `Scheduler.on_refused`."""
        log.warning("the master refused the call %s: %s", call, error)

    async def after_events(self) -> None:
        """See `Scheduler.after_events`."""

    async def on_interrupt(self) -> None:
        """`run` was cancelled. Default: `stop`. When the scheduler has stopped, `run` raises CancelledError."""
        self.stop()


async def _drive(driver: Driver, woken: asyncio.Event) -> None:
    while not driver.is_stopped:
        woken.clear()
        if driver.has_work:
            await driver.turn_async()
            # Handlers that never wait would otherwise keep other tasks from running.
            await asyncio.sleep(0)
        else:
            await _wait(woken, driver.time_to_deadline())
    if driver.error is not None:
        raise driver.error


async def _serve_answers(driver: Driver, woken: asyncio.Event) -> None:
    while True:
        woken.clear()
        await _wait(woken, driver.serve_awaited())


async def _wait(woken: asyncio.Event, timeout: float | None) -> None:
    """Before Python 3.12, asyncio.wait_for can lose a cancellation."""
    timer = None if timeout is None else asyncio.get_running_loop().call_later(timeout, woken.set)
    try:
        await woken.wait()
    finally:
        if timer:
            timer.cancel()
