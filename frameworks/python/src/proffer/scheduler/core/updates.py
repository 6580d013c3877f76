"""Delivers each status update once, and acknowledges it after the scheduler has handled it."""

from __future__ import annotations

from collections import deque

from proffer.scheduler.core.calls import ITEMS_MAX, Call, Calls
from proffer.scheduler.core.messages import MILLISECOND, Step
from proffer.scheduler.core.stored_state import StoredState
from proffer.scheduler.core.tasks import Tasks, is_from_master
from proffer.types import TaskState, TaskStatus
from proffer.v1 import scheduler_pb2

_IN_FLIGHT_MAX = 4
# The first acknowledgement leaves at once, and the next ones gather: a call costs more than its content.
_PAUSE = 10 * MILLISECOND
# This many don't wait for the pause, because the credit for unacknowledged updates could run out.
_GATHERED_MAX = 200


class Updates:
    """Status updates and their acknowledgements."""

    def __init__(self, step: Step, tasks: Tasks, calls: Calls, state: StoredState, is_explicit: bool) -> None:
        self.unhandled: list[tuple[str, int]] = []
        """Updates to acknowledge when the scheduler has handled them."""
        self.ready: dict[tuple[str, bool], int] = {}
        """The highest number to acknowledge, for each task and range of numbers."""
        self._step = step
        self._tasks = tasks
        self._calls = calls
        self._state = state
        self._unstored: deque[tuple[int, str, int]] = deque()
        """Acknowledgements that wait until a version of the state is stored, each after that version."""
        self._is_explicit = is_explicit
        self._is_handling = False
        self._last_sent: int | None = None

    def on_update(self, status: TaskStatus) -> None:
        has_pending_kill = self._tasks.has_pending_kill(status.task_id)
        if self._is_new(status):
            self._tasks.note(status)
            if has_pending_kill:
                self.kill_if_wanted(status)
            self.deliver(status)

    def deliver(self, status: TaskStatus) -> None:
        if status.sequence and not self._is_explicit:
            self.unhandled.append((status.task_id, status.sequence))
        self._is_handling = True
        self._step.deliver("on_update", status)

    def kill_if_wanted(self, status: TaskStatus) -> None:
        """A kill may have been lost together with the master that received it."""
        task = self._tasks.get(status.task_id)
        if task and task.kill is not None and not task.has_ended and status.state is not TaskState.KILLING:
            self._calls.kill([status.task_id], task.kill)

    def on_handled(self, count: int | None) -> None:
        for task_id, sequence in self.unhandled[:count]:
            self.acknowledge(task_id, sequence)
        del self.unhandled[:count]
        if count is None:
            self._is_handling = False

    def acknowledge(self, task_id: str, sequence: int) -> None:
        if not sequence:
            return
        if (version := self._state.awaited_version) is None:
            self.make_ready(task_id, sequence)
        else:
            self._unstored.append((version, task_id, sequence))

    def on_stored(self, version: int) -> None:
        while self._unstored and self._unstored[0][0] <= version:
            _, task_id, sequence = self._unstored.popleft()
            self.make_ready(task_id, sequence)

    def make_ready(self, task_id: str, sequence: int) -> None:
        """Lets an acknowledgement leave, because the changes of its batch are stored."""
        index = is_from_master(sequence)
        if task := self._tasks.get(task_id):
            task.handled[index] = max(task.handled[index], sequence)
        self.ready[task_id, index] = max(self.ready.get((task_id, index), 0), sequence)

    def due(self, credit: int) -> int | None:
        """When the next acknowledgements may leave. None if there are none, or if they wait for an answer."""
        if not self.ready or self._calls.count_in_flight("Acknowledge") >= _IN_FLIGHT_MAX:
            return None
        if self._last_sent is None or len(self.ready) >= min(_GATHERED_MAX, credit // 2):
            return self._step.now
        return self._last_sent + _PAUSE

    def take_call(self, credit: int) -> Call | None:
        due = self.due(credit)
        if due is None or due > self._step.now:
            return None
        self._last_sent = self._step.now
        request = scheduler_pb2.AcknowledgeRequest()
        for key in sorted(self.ready)[:ITEMS_MAX]:
            request.acknowledgements.add(task_id=key[0], sequence=self.ready.pop(key))
        return Call("Acknowledge", request)

    def _is_new(self, status: TaskStatus) -> bool:
        task = self._tasks.track(status.task_id)
        if not status.sequence:
            return True
        index = is_from_master(status.sequence)
        if status.sequence <= task.handled[index]:
            self.make_ready(status.task_id, task.handled[index])
            return False
        if status.sequence <= task.seen[index]:
            return False
        task.seen[index] = status.sequence
        # An answer to a reconciliation may overtake the last update. A scheduler that acknowledges explicitly may not
        # have stored that end yet, and the agent forgets the task once the update is acknowledged.
        if not task.has_ended or (self._is_explicit and task.state is status.state):
            return True
        if self._is_handling:
            # The handler may still fail on the report of the task's end.
            self.unhandled.append((status.task_id, status.sequence))
        else:
            self.acknowledge(status.task_id, status.sequence)
        return False
