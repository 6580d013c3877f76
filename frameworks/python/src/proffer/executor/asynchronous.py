"""An executor whose handlers are coroutines."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from inspect import isawaitable

from proffer.executor.base import ExecutorCalls
from proffer.executor.launch import TaskLaunch
from proffer.executor.link import Ended, Event


class AsyncExecutor(ExecutorCalls, ABC):
    """An `Executor` for asyncio. Handlers run one at a time, so do the tasks' work in asyncio tasks.

    The calls, such as `update`, never block and are not awaited.
    """

    @abstractmethod
    async def on_launch(self, launches: list[TaskLaunch], group: bool) -> None:
        """See `Executor.on_launch`."""

    @abstractmethod
    async def on_kill(self, task_id: str, grace: float, drain: float) -> None:
        """See `Executor.on_kill`."""

    async def on_connected(self, agent_id: str, hostname: str) -> None:
        """See `Executor.on_connected`."""

    async def on_disconnected(self) -> None:
        """See `Executor.on_disconnected`."""

    async def on_message(self, data: bytes) -> None:
        """See `Executor.on_message`."""

    async def on_shutdown(self) -> None:
        """See `Executor.on_shutdown`."""

    async def run(self) -> None:
        """See `Executor.run`. Cancelling it closes the connection at once."""
        events: asyncio.Queue[Event] = asyncio.Queue()
        loop = asyncio.get_running_loop()
        dispatcher = self._start_dispatcher(lambda event: loop.call_soon_threadsafe(events.put_nowait, event))
        try:
            while not isinstance(event := await events.get(), Ended):
                for call in dispatcher.calls(event):
                    try:
                        if isawaitable(result := call()):
                            await result
                    except (Exception, SystemExit) as error:
                        dispatcher.raised(error)
            dispatcher.end(event.error)
        finally:
            dispatcher.close()
