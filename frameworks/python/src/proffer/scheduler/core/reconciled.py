"""Tells the scheduler when every task that was asked about since a new session has an answer."""

from __future__ import annotations

import enum

from proffer.scheduler.core.messages import SECOND, Step

# How often a new master is asked whether it still waits for agents.
_POLL_INTERVAL = SECOND


class _TaskList(enum.Enum):
    """How far the list of all tasks is."""

    COMPLETE = enum.auto()
    ASKED = enum.auto()
    INCOMPLETE = enum.auto()
    """The master still waited for agents."""


class AwaitedAnswers:
    """The answers that a new session still lacks."""

    def __init__(self, step: Step, is_reported: bool) -> None:
        self.poll_due: int | None = None
        self._step = step
        self._is_reported = is_reported
        # Questions from before the first subscription count too.
        self._is_waiting = is_reported
        self._tasks: set[str] = set()
        self._list = _TaskList.COMPLETE
        self._last_task = ""

    def on_new_session(self) -> None:
        self._is_waiting = self._is_reported

    def await_all(self) -> None:
        if self._is_waiting:
            self._list = _TaskList.ASKED
            self.poll_due = None

    def await_task(self, task_id: str) -> None:
        if self._is_waiting:
            self._tasks.add(task_id)

    def on_answer(self, task_id: str) -> None:
        self._tasks.discard(task_id)

    def on_page(self, last_task: str, more: bool, incomplete: bool) -> bool:
        """A page of the list of all tasks has arrived. Returns whether to ask for the whole list again."""
        if self._list is _TaskList.COMPLETE:
            return False
        if incomplete:
            self._list = _TaskList.INCOMPLETE
            self._last_task = last_task
            self.poll_due = None if more else self._step.now + _POLL_INTERVAL
        elif self._list is _TaskList.INCOMPLETE:
            return True
        elif not more:
            self._list = _TaskList.COMPLETE
        return False

    def take_poll(self) -> str | None:
        """The task after which to ask now. That costs the master nothing, and shows when its wait ends."""
        if self.poll_due is None or self.poll_due > self._step.now:
            return None
        self.poll_due = None
        return self._last_task

    def report_if_done(self) -> None:
        """The scheduler has handled all answers so far, and has asked its own questions."""
        if self._is_waiting and not self._tasks and self._list is _TaskList.COMPLETE:
            self._is_waiting = False
            self._step.deliver("on_reconciled")
