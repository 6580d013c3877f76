"""The calls of both kinds of executor, and the translation of the agent's events into calls of handlers."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any

from proffer.executor.environment import Environment
from proffer.executor.launch import TaskLaunch
from proffer.executor.link import Disconnected, Event, Link
from proffer.executor.updates import MESSAGE_BYTES_MAX
from proffer.types import Reason, TaskOutput, TaskState
from proffer.v1 import executor_pb2, types_pb2

_REPORTABLE = ("STARTING", "RUNNING", "KILLING", "FINISHED", "FAILED", "KILLED", "ERROR", "DROPPED")


class ExecutorCalls:
    """The calls of an executor. They never block, and work from any thread."""

    # A subclass need not call __init__, and its own attributes cannot collide with this name.
    __link: Link | None = None

    @property
    def environment(self) -> Environment:
        """The settings that the agent passed to this executor."""
        return self.__running().environment

    def update(
        self,
        task_id: str,
        state: TaskState,
        message: str = "",
        *,
        data: bytes = b"",
        reason: Reason | None = None,
        healthy: bool | None = None,
        exit_code: int | None = None,
        signal: int | None = None,
        labels: Mapping[str, str] | None = None,
        output: TaskOutput | None = None,
    ) -> bool:
        """Reports a task's state. If the agent is down, the update is kept until the agent is back.

        Returns False, and sends nothing, if the task has ended or is not this executor's. An update above 512 KiB
        loses its content, and FINISHED then becomes FAILED.
        """
        if not isinstance(state, TaskState) or state.name not in _REPORTABLE:
            raise ValueError(f"an executor cannot report {state!r}; use TaskState.{', '.join(_REPORTABLE)}")
        if labels and "" in labels:
            raise ValueError("a label's name must not be empty")
        status = types_pb2.TaskStatus(
            task_id=task_id,
            state=f"TASK_{state.name}",
            reason=None if reason is None else f"REASON_{reason.name}",
            # An error message may contain a file name that is not UTF-8.
            message=str(message).encode(errors="backslashreplace").decode(),
            timestamp_ms=time.time_ns() // 1_000_000,
            data=_as_bytes(data),
            exit_code=exit_code,
            signal=signal,
            labels=labels,
            output=None if output is None else types_pb2.TaskOutput(stdout=output.stdout, stderr=output.stderr),
        )
        if healthy is not None:
            status.healthy = healthy
        return self.__running().update(status)

    def send_message(self, data: bytes) -> bool:
        """Sends up to 512 KiB to the scheduler. The message arrives at most once.

        Returns False, and sends nothing, if the agent is down or 64 MiB of messages wait already.
        """
        data = _as_bytes(data)
        if len(data) > MESSAGE_BYTES_MAX:
            raise ValueError(f"the message has {len(data)} bytes; at most {MESSAGE_BYTES_MAX} are allowed")
        return self.__running().send_message(data)

    def stop(self) -> None:
        """Makes run() return once all tasks have ended and the agent has stored all updates."""
        self.__running().stop()

    def __running(self) -> Link:
        if self.__link is None:
            raise RuntimeError("the executor is not running; call run() first")
        return self.__link

    def _start_dispatcher(self, deliver: Callable[[Event], object]) -> Dispatcher:
        if self.__link is not None:
            raise RuntimeError("an executor can only run once")
        self.__link = Link(Environment.read(), deliver)
        self.__link.start()
        return Dispatcher(self, self.__link)


class Dispatcher:
    """Decides which handlers an event calls. After a handler has raised, it fails all tasks instead."""

    def __init__(self, executor: Any, link: Link) -> None:
        self._executor = executor
        self._link = link
        self._kill_grace = 0.0
        self._error: BaseException | None = None

    def calls(self, event: executor_pb2.ExecutorEvent | Disconnected) -> Iterator[Callable[[], Any]]:
        if self._error is None:
            for call in self._handlers(event):
                yield call
                if self._error is not None:
                    break
        if self._error is not None:
            self._fail_tasks(self._error)
        self._link.handled()

    def raised(self, error: BaseException) -> None:
        self._error = error

    def end(self, error: Exception | None) -> None:
        """Raises the first error, if there was one."""
        first = self._error or error
        if first is not None:
            raise first

    def close(self) -> None:
        self._link.close()

    def _handlers(self, event: executor_pb2.ExecutorEvent | Disconnected) -> Iterator[Callable[[], Any]]:
        executor = self._executor
        if isinstance(event, Disconnected):
            yield executor.on_disconnected
        elif event.HasField("subscribed"):
            self._kill_grace = event.subscribed.kill_grace_ms / 1000
            yield partial(executor.on_connected, event.subscribed.agent_id, event.subscribed.hostname)
        elif event.HasField("launch"):
            yield partial(executor.on_launch, list(map(TaskLaunch.from_proto, event.launch.tasks)), event.launch.group)
        elif event.HasField("kill"):
            grace, drain = _seconds(event.kill, "grace_ms"), _seconds(event.kill, "drain_ms")
            yield from self._kills(list(event.kill.task_ids), grace, drain)
        elif event.HasField("message"):
            yield partial(executor.on_message, event.message)
        elif event.HasField("shutdown"):
            yield from self._kills(self._link.active(), _seconds(event.shutdown, "grace_ms"), 0.0)
            yield executor.on_shutdown
            self._link.stop()

    def _kills(self, task_ids: list[str], grace: float | None, drain: float | None) -> Iterator[Callable[[], Any]]:
        for task_id in task_ids:
            task = self._link.active_task(task_id)
            if task is not None:
                own_grace = _seconds(task, "kill_grace_ms", self._kill_grace)
                own_drain = task.kill_drain_ms / 1000
                yield partial(
                    self._executor.on_kill,
                    task_id,
                    own_grace if grace is None else grace,
                    own_drain if drain is None else drain,
                )

    def _fail_tasks(self, error: BaseException) -> None:
        """The agent would fail the tasks when the process ends, but could not name the cause."""
        message = f"a handler of the executor raised {type(error).__name__}: {error}"[:4096]
        for task_id in self._link.active():
            self._executor.update(task_id, TaskState.FAILED, message, reason=Reason.EXECUTOR_TERMINATED)
        self._link.stop()


def _seconds(message: Any, field: str, default: float | None = None) -> float | None:
    return getattr(message, field) / 1000 if message.HasField(field) else default


def _as_bytes(data: bytes) -> bytes:
    if not isinstance(data, bytes | bytearray | memoryview):
        raise TypeError(f"data must be bytes, not {type(data).__name__}")
    return bytes(data)
