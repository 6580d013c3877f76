"""Asks what became of tasks, until there is an answer."""

from __future__ import annotations

import heapq
from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

from proffer.scheduler.core.calls import ITEMS_MAX, Call, Calls
from proffer.scheduler.core.messages import MILLISECOND, SECOND, Step, Warn
from proffer.scheduler.core.reconciled import AwaitedAnswers
from proffer.scheduler.core.tasks import Phase, Tasks
from proffer.scheduler.core.updates import Updates
from proffer.types import Rejection, RejectionKind, TaskState, TaskStatus
from proffer.v1 import scheduler_pb2

_IN_FLIGHT_MAX = 2
_UNANSWERED_RETRY = SECOND
# Agents come back after minutes, if at all.
_UNREACHABLE_RETRY = 30 * SECOND
# Agents return within seconds of a failover. After this long without the answer RECOVERING, a wait has ended.
_WARN_AFTER = 60 * SECOND
_WARN_EVERY = 600 * SECOND
_ABSENT = (TaskState.UNKNOWN, TaskState.GONE, TaskState.GONE_BY_OPERATOR)
# An answer with one of these states is older than the task's last report.
_EARLIER_STATES = {
    TaskState.STARTING: (TaskState.STAGING,),
    TaskState.RUNNING: (TaskState.STAGING, TaskState.STARTING, TaskState.DROPPED),
    TaskState.KILLING: (TaskState.STAGING, TaskState.STARTING, TaskState.RUNNING, TaskState.DROPPED),
}


class Recovering(NamedTuple):
    """The task's agent has not reconnected to the new leader yet."""

    task_id: str
    retry_after: int


Answer = TaskStatus | Recovering


def read_answers(answers: Iterable[scheduler_pb2.Reconciliation]) -> list[Answer]:
    return [
        Recovering(answer.recovering.task_id, answer.recovering.retry_after_ms * MILLISECOND)
        if answer.HasField("recovering")
        else TaskStatus.from_proto(answer.status)
        for answer in answers
    ]


@dataclass
class _Query:
    due: int
    agent_id: str | None = None
    is_wanted: bool = False
    """The scheduler asked, so it gets the answer even if that is no news."""
    version: int | None = None
    """The task's version when the query was sent."""


class _AllTasks(NamedTuple):
    after: str
    is_wanted: bool


class Reconciler:
    """Queries about tasks, and their answers."""

    def __init__(self, step: Step, tasks: Tasks, calls: Calls, updates: Updates, awaited: AwaitedAnswers) -> None:
        self._step = step
        self._tasks = tasks
        self._calls = calls
        self._updates = updates
        self._awaited = awaited
        self._by_task: dict[str, _Query] = {}
        self._by_time: list[tuple[int, str]] = []
        self._all: _AllTasks | None = None
        self._last_recovering: int | None = None
        self._next_warning = 0

    def ask_all(self, is_wanted: bool) -> None:
        self._awaited.await_all()
        self._ask_page(is_wanted, "")

    def poll_if_due(self) -> None:
        if (last_task := self._awaited.take_poll()) is not None:
            self._ask_page(is_wanted=False, after=last_task)

    def _ask_page(self, is_wanted: bool, after: str) -> None:
        waiting = self._all or _AllTasks(after, is_wanted)
        self._all = _AllTasks(min(after, waiting.after), is_wanted or waiting.is_wanted)

    def ask(self, task_id: str, agent_id: str | None = None, delay: int = 0, is_wanted: bool = False) -> None:
        due = self._step.now + delay
        if task_id not in self._by_task or due < self._by_task[task_id].due:
            heapq.heappush(self._by_time, (due, task_id))
        query = self._by_task.setdefault(task_id, _Query(due))
        query.due = min(query.due, due)
        query.is_wanted |= is_wanted
        query.agent_id = agent_id or self._tasks.agent_of(task_id) or query.agent_id

    def ask_again(self, call: Call, delay: int = 0) -> None:
        if isinstance(call.tag, _AllTasks):
            self._ask_page(call.tag.is_wanted, call.tag.after)
            return
        for task_id, query in call.tag.items():
            self.ask(task_id, query.agent_id, delay, query.is_wanted)

    def due(self) -> int | None:
        """When the next query about a single task may leave."""
        first = self._first()
        return first[0] if first and self._calls.count_in_flight("Reconcile") < _IN_FLIGHT_MAX else None

    def take_call(self) -> Call | None:
        if not (self._all or self._by_task) or self._calls.count_in_flight("Reconcile") >= _IN_FLIGHT_MAX:
            return None
        if self._all is not None:
            everything, self._all = self._all, None
            return Call("Reconcile", scheduler_pb2.ReconcileRequest(after_task_id=everything.after), tag=everything)
        queries: dict[str, _Query] = {}
        while len(queries) < ITEMS_MAX and (first := self._first()) and first[0] <= self._step.now:
            task = self._tasks.get(first[1])
            queries[first[1]] = self._by_task.pop(first[1])
            queries[first[1]].version = task.version if task else None
        request = scheduler_pb2.ReconcileRequest()
        for task_id in sorted(queries):
            request.tasks.add(task_id=task_id, agent_id=queries[task_id].agent_id or "")
        return Call("Reconcile", request, tag=queries) if queries else None

    def on_reconciled(self, call: Call, answers: list[Answer], more: bool, incomplete: bool) -> None:
        if isinstance(call.tag, _AllTasks):
            self._on_page(call.tag, answers, more, incomplete)
            return
        for answer in answers:
            if query := call.tag.pop(answer.task_id, None):
                self._on_answer(answer, query.is_wanted, query)
        self.ask_again(call, 0 if more and answers else _UNANSWERED_RETRY)

    def on_killed(self, task_ids: Iterable[str], unknown: list[Answer], more: bool) -> None:
        for answer in unknown:
            self._on_answer(answer, is_wanted=True)
        if more:
            for task_id in sorted(set(task_ids) - {answer.task_id for answer in unknown}):
                self.ask(task_id)

    def _on_page(self, asked: _AllTasks, answers: list[Answer], more: bool, incomplete: bool) -> None:
        last_task = answers[-1].task_id if answers else asked.after
        if self._awaited.on_page(last_task, more, incomplete):
            self.ask_all(is_wanted=False)
        if more and last_task > asked.after:
            self._ask_page(asked.is_wanted, last_task)
        for answer in answers:
            self._on_answer(answer, asked.is_wanted)

    def _first(self) -> tuple[int, str] | None:
        """The earliest query. Entries of the heap stay there when their query is moved or sent."""
        while self._by_time:
            due, task_id = self._by_time[0]
            if task_id in self._by_task and self._by_task[task_id].due == due:
                return due, task_id
            heapq.heappop(self._by_time)
        return None

    def _on_answer(self, answer: Answer, is_wanted: bool, query: _Query | None = None) -> None:
        if isinstance(answer, Recovering):
            # Without the agent, the master could only answer after all other agents have returned too.
            self.ask(answer.task_id, query.agent_id if query else None, answer.retry_after, is_wanted)
            self._warn_of_long_wait(answer.task_id)
            return
        self._awaited.on_answer(answer.task_id)
        if answer.state is TaskState.UNREACHABLE:
            # A master that does not know the task says nothing when its agent returns without it.
            self.ask(answer.task_id, answer.agent_id, _UNREACHABLE_RETRY)
        task = self._tasks.get(answer.task_id)
        if task is None:
            self._deliver(answer)
        elif task.has_ended:
            if is_wanted and answer.state is task.state:
                self._updates.deliver(answer)
        elif query and query.version != task.version:
            # A report came in between, and may be newer than the answer.
            if is_wanted:
                self.ask(answer.task_id, answer.agent_id, is_wanted=True)
        elif task.phase is Phase.UNRESOLVED and answer.state in _ABSENT:
            self._tasks.forget_unreported(answer.task_id)
            message = "the master changed during the launch, and the new master does not know the task"
            self._step.deliver("on_rejected", answer.task_id, Rejection(RejectionKind.OFFER_GONE, message))
        elif task.phase is Phase.LAUNCHING and answer.state in _ABSENT:
            # The query overtook the launch.
            self.ask(answer.task_id, answer.agent_id, _UNANSWERED_RETRY, is_wanted)
        elif task.state is None or is_wanted or _is_new(answer, task.state, task.healthy):
            self._deliver(answer)
        else:
            self._updates.kill_if_wanted(answer)

    def _warn_of_long_wait(self, task_id: str) -> None:
        now = self._step.now
        if self._last_recovering is None or now >= self._last_recovering + _WARN_AFTER:
            self._next_warning = now + _WARN_AFTER
        self._last_recovering = now
        if now < self._next_warning:
            return
        self._next_warning = now + _WARN_EVERY
        why = "any missing agent may have it; name the task's agent when you reconcile it"
        if agent_id := self._by_task[task_id].agent_id:
            why = f"its agent {agent_id} has not reached the leader; see `proffer agents`"
        self._step.effects.append(Warn(f"still waiting for the state of task {task_id}, because {why}"))

    def _deliver(self, status: TaskStatus) -> None:
        if status.state is TaskState.UNKNOWN:
            self._tasks.forget(status.task_id)
        else:
            self._tasks.note(status)
            self._updates.kill_if_wanted(status)
        self._updates.deliver(status)


def _is_new(answer: TaskStatus, state: TaskState, healthy: bool | None) -> bool:
    return (answer.state, answer.healthy) != (state, healthy) and answer.state not in _EARLIER_STATES.get(state, ())
