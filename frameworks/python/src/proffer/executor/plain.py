"""An executor whose handlers are ordinary methods."""

from __future__ import annotations

from abc import ABC, abstractmethod
from inspect import iscoroutine
from queue import SimpleQueue

from proffer.executor.base import ExecutorCalls
from proffer.executor.launch import TaskLaunch
from proffer.executor.link import Ended, Event


class Executor(ExecutorCalls, ABC):
    """Runs a framework's tasks on an agent. Implement `on_launch` and `on_kill`, and call `run`.

    Handlers run one at a time, on the thread of `run`. Do the tasks' work in daemon threads or in processes.
    """

    @abstractmethod
    def on_launch(self, launches: list[TaskLaunch], group: bool) -> None:
        """Start these tasks. Each task is passed once. The tasks of a group must start together and fail together."""

    @abstractmethod
    def on_kill(self, task_id: str, grace: float, drain: float) -> None:
        """Stop a task and report KILLED. It may serve for `drain` more seconds, and then has `grace` seconds to end.

        Report KILLING while it drains. A second kill can only shorten its remaining time.
        """

    def on_connected(self, agent_id: str, hostname: str) -> None:
        """The executor has connected to the agent, for the first time or after the agent's restart."""

    def on_disconnected(self) -> None:
        """The connection to the agent is lost. Tasks keep running, and their updates are kept."""

    def on_message(self, data: bytes) -> None:
        """A message from the scheduler has arrived."""

    def on_shutdown(self) -> None:
        """The agent stops the executor. `on_kill` was called for every task, and `run` returns when they have ended."""

    def run(self) -> None:
        """Runs until the executor stops. Raises a CallError if the agent refuses it.

        If a handler raises an exception, all tasks fail with its message, and this raises it.
        """
        events: SimpleQueue[Event] = SimpleQueue()
        dispatcher = self._start_dispatcher(events.put)
        try:
            while not isinstance(event := events.get(), Ended):
                for call in dispatcher.calls(event):
                    try:
                        if iscoroutine(result := call()):
                            result.close()
                            raise TypeError(f"{result.__qualname__} is async; derive the class from AsyncExecutor")
                    except (Exception, SystemExit) as error:
                        dispatcher.raised(error)
            dispatcher.end(event.error)
        finally:
            dispatcher.close()
