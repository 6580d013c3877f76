"""Numbers an executor's updates, and keeps them until the agent has stored them."""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from proffer.types import TaskState
from proffer.v1 import executor_pb2, types_pb2

MESSAGE_BYTES_MAX = 512 * 1024
_BATCH_BYTES_MAX = 512 * 1024

_log = logging.getLogger("proffer.executor")


@dataclass
class _Task:
    info: types_pb2.TaskInfo
    last_number: int = 0
    has_run: bool = False
    has_ended: bool = False
    unacknowledged: deque[executor_pb2.ExecutorUpdate] = field(default_factory=deque)


class Updates:
    """The tasks that have not ended, or that have unacknowledged updates. Not thread-safe."""

    def __init__(self) -> None:
        self._tasks: dict[str, _Task] = {}

    def begin(self, info: types_pb2.TaskInfo) -> bool:
        """Adds a task. Returns False if it is known already."""
        if info.id in self._tasks:
            return False
        self._tasks[info.id] = _Task(info)
        return True

    def add(self, status: types_pb2.TaskStatus) -> executor_pb2.ExecutorUpdate | None:
        """Numbers an update and keeps it. Returns None if the task is unknown or has ended."""
        task = self._tasks.get(status.task_id)
        if task is None or task.has_ended:
            return None
        if status.state == types_pb2.TASK_DROPPED and task.has_run:
            # The agent would ignore the update, so the task would never end.
            raise ValueError(f"task {status.task_id} has run, so it cannot be DROPPED; report FAILED instead")
        task.last_number += 1
        task.has_run |= status.state in (types_pb2.TASK_RUNNING, types_pb2.TASK_KILLING)
        task.has_ended = TaskState(status.state).is_terminal
        update = _within_limit(executor_pb2.ExecutorUpdate(number=task.last_number, status=status))
        task.unacknowledged.append(update)
        return update

    def acknowledge(self, task_id: str, number: int) -> None:
        task = self._tasks.get(task_id)
        if task is None:
            return
        while task.unacknowledged and task.unacknowledged[0].number <= number:
            task.unacknowledged.popleft()
        if task.has_ended and not task.unacknowledged:
            del self._tasks[task_id]

    def active(self) -> list[str]:
        return [task_id for task_id, task in self._tasks.items() if not task.has_ended]

    def active_task(self, task_id: str) -> types_pb2.TaskInfo | None:
        task = self._tasks.get(task_id)
        return None if task is None or task.has_ended else task.info

    def is_empty(self) -> bool:
        return not self._tasks

    def subscription(self, identity: executor_pb2.ExecutorSubscribe) -> list[executor_pb2.ExecutorCall]:
        """The first calls of a connection. They list the tasks and repeat all unacknowledged updates."""
        first, *later = batches(update for task in self._tasks.values() for update in task.unacknowledged)
        # The agent would launch a task again if it found neither the task nor its end in the first call.
        unfinished = [update.status.task_id for batch in later for update in batch]
        subscribe = executor_pb2.ExecutorSubscribe(
            task_ids=dict.fromkeys(self.active() + unfinished), unacknowledged=first
        )
        subscribe.MergeFrom(identity)
        return [executor_pb2.ExecutorCall(subscribe=subscribe), *map(updates_call, later)]


def batches(updates: Iterable[executor_pb2.ExecutorUpdate]) -> Iterator[list[executor_pb2.ExecutorUpdate]]:
    """Splits updates into lists that each fit into a call. There is always at least one list."""
    batch: list[executor_pb2.ExecutorUpdate] = []
    size = 0
    for update in updates:
        if batch and size + update.ByteSize() > _BATCH_BYTES_MAX:
            yield batch
            batch, size = [], 0
        batch.append(update)
        size += update.ByteSize()
    yield batch


def updates_call(updates: list[executor_pb2.ExecutorUpdate]) -> executor_pb2.ExecutorCall:
    return executor_pb2.ExecutorCall(updates=executor_pb2.ExecutorUpdates(updates=updates))


def _within_limit(update: executor_pb2.ExecutorUpdate) -> executor_pb2.ExecutorUpdate:
    """Empties an oversized update. The agent would refuse the executor because of it, which would end all its tasks."""
    status = update.status
    # protobuf cannot measure a message above 2 GiB.
    size = len(status.data) if len(status.data) > MESSAGE_BYTES_MAX else update.ByteSize()
    if size <= MESSAGE_BYTES_MAX:
        return update
    status.ClearField("data")
    status.ClearField("labels")
    status.ClearField("output")
    status.message = (
        f"dropped the content of a {TaskState(status.state).name} update, which has {size} bytes; "
        f"at most {MESSAGE_BYTES_MAX} are allowed, so use a file for large data"
    )
    _log.error("task %s: %s", status.task_id, status.message)
    if status.state == types_pb2.TASK_FINISHED:
        # A task whose result is lost must not look successful.
        status.state = types_pb2.TASK_FAILED
    return update
