"""A queue that runs many tasks in their order."""

from __future__ import annotations

import dataclasses
from collections import Counter, deque
from collections.abc import Iterable

from proffer.resources import Resources
from proffer.scheduler.base import BaseScheduler
from proffer.scheduler.chains import Chains
from proffer.scheduler.demand import Demand
from proffer.scheduler.packing import Packing
from proffer.task import Task
from proffer.types import Offer, Reason, Rejection, RejectionKind, TaskState, TaskStatus

_LAUNCH_BYTES_MAX = 1 << 20
"""Tasks are added to a launch up to this size, which is well below the limit of an Accept."""

_TASK_BYTES = 256
"""A surcharge that also keeps the number of tasks below the limit."""


@dataclasses.dataclass
class _Entry:
    task: Task
    launches: int = 0
    follows: str | None = None
    """The first task of its chain, if it is a successor."""
    has_run: bool = False

    def was_dropped(self, status: TaskStatus) -> bool:
        """Whether the cluster has ended it before its start, or has lost it while it waited on its agent."""
        if self.has_run or status.exit_code is not None or status.signal is not None:
            return False
        if self.follows is None:
            return status.state is TaskState.DROPPED
        if status.state is TaskState.KILLED:
            return status.reason in (Reason.AGENT_DRAINING, Reason.CONTAINER_PREEMPTED)
        is_result = status.state in (TaskState.FINISHED, TaskState.FAILED, TaskState.ERROR)
        return not is_result and (_has_ended(status) or status.state is TaskState.UNREACHABLE)

    @property
    def launch_id(self) -> str:
        """Each launch needs a new id."""
        return self.task.id if self.launches == 1 else f"{self.task.id}.launch-{self.launches}"


@dataclasses.dataclass
class _Launch:
    """The tasks for one offer."""

    tasks: list[Task] = dataclasses.field(default_factory=list)
    size: int = 0

    def admits(self, task: Task) -> bool:
        """Counts a task's size, and returns whether it fits. The first one always does."""
        self.size += task._info.ByteSize() + _TASK_BYTES
        return not self.tasks or self.size <= _LAUNCH_BYTES_MAX


def _has_ended(status: TaskStatus) -> bool:
    return status.state.is_terminal or status.state is TaskState.UNKNOWN


class TaskQueue:
    """Runs tasks in their order. It packs offers, states a demand, and suppresses offers while it is empty.

    Short tasks of one size follow each other on an agent without a new offer, as successors. After about 200 ms
    their resources return to the master, so other frameworks keep their share. If an agent is lost, a task may run
    twice.

    Call the four methods that have the names of the scheduler's handlers from these handlers. If you acknowledge
    updates yourself, acknowledge those that you pass in.
    """

    def __init__(self, scheduler: BaseScheduler) -> None:
        self._scheduler = scheduler
        self._waiting: deque[_Entry] = deque()
        self._sizes: Counter[Resources] = Counter()
        """How many tasks of each size wait."""
        self._launched: dict[str, _Entry] = {}
        self._killed: set[str] = set()
        """The launches that the queue has killed, until they end. Their updates are not passed on."""
        self._chains = Chains()
        self._is_suppressed = False

    def __len__(self) -> int:
        """The number of tasks that have not ended."""
        return len(self._waiting) + len(self._launched)

    def push(self, task: Task) -> None:
        """Adds a task at the end."""
        self._waiting.append(_Entry(task))
        self._sizes[task.resources] += 1
        # No `after_events` follows a timer, and no offer would arrive either.
        if self._is_suppressed:
            self.after_events()

    def cancel(self, task_id: str) -> None:
        """Removes a task, and kills it if it was launched. You get no further updates of it."""
        if launch_id := next((key for key, entry in self._launched.items() if entry.task.id == task_id), None):
            self._kill(launch_id)
            self._end(launch_id, waits_again=False)
        elif (at := next((at for at, entry in enumerate(self._waiting) if entry.task.id == task_id), None)) is not None:
            self._take_waiting(at)

    def on_offers(self, offers: Iterable[Offer]) -> None:
        """Launches waiting tasks on these offers, and declines the rest."""
        # Free resources come first. Only tasks that find no room become successors.
        launches = [(offer, self._fill(Packing(offer))) for offer in offers]
        successors = self._chains.successors(len(self._waiting))
        for offer, launch in launches:
            self._add_successors(launch, successors)
            self._scheduler.launch(offer, launch.tasks)

    def on_update(self, status: TaskStatus) -> TaskStatus | None:
        """Returns the update with the id that its task was pushed with.

        None: the task has not started, and waits again. Its next launch has an id such as ``ID.launch-2``.
        """
        if status.task_id in self._killed:
            if _has_ended(status):
                self._killed.remove(status.task_id)
            return None
        if (entry := self._launched.get(status.task_id)) is None:
            return status
        entry.has_run |= status.state is TaskState.RUNNING
        if entry.was_dropped(status):
            if not _has_ended(status):
                self._kill(status.task_id)
            self._end(status.task_id, waits_again=True)
            return None
        if _has_ended(status):
            self._end(status.task_id, waits_again=False)
        return status if entry.launches == 1 else dataclasses.replace(status, task_id=entry.task.id)

    def on_rejected(self, task_id: str, rejection: Rejection) -> str | None:
        """Returns the id that a task was pushed with, if the task can never be launched. None: it waits again."""
        if task_id in self._killed:
            self._killed.remove(task_id)
            return None
        if (entry := self._launched.get(task_id)) is None:
            return task_id
        # Old masters and agents refuse successors. If the task itself is wrong, its next launch shows that.
        if entry.follows and rejection.kind in (RejectionKind.INVALID, RejectionKind.CONFLICT):
            self._chains.is_refused = True
        is_final = not entry.follows and rejection.kind in (RejectionKind.INVALID, RejectionKind.UNAUTHORIZED)
        self._end(task_id, not is_final)
        return entry.task.id if is_final else None

    def after_events(self) -> None:
        """Tells the master what waits."""
        sizes = [self._waiting[0].task.resources] if self._waiting else []
        self._scheduler.set_demands([Demand("queue", size, self._sizes[size]) for size in sizes])
        if self._is_suppressed == bool(self._waiting):
            self._is_suppressed = not self._waiting
            (self._scheduler.suppress if self._is_suppressed else self._scheduler.revive)()

    def _fill(self, packing: Packing) -> _Launch:
        launch = _Launch()
        while self._waiting and (resources := packing.take(self._waiting[0].task.resources)) is not None:
            if not launch.admits(self._waiting[0].task):
                break
            launch.tasks.append(self._launch_next(resources, None))
        return launch

    def _add_successors(self, launch: _Launch, successors: int) -> None:
        """Gives each task so many successors. It does so in turns, so that the tasks start in their order."""
        for first in (launch.tasks * successors)[: len(self._waiting)]:
            task = self._waiting[0].task
            if not launch.admits(task) or task.resources != self._launched[first.id].task.resources:
                break
            launch.tasks.append(self._launch_next(first.resources, first.id))

    def _launch_next(self, resources: Resources, follows: str | None) -> Task:
        entry = self._take_waiting(0)
        entry.launches, entry.follows = entry.launches + 1, follows
        # Two tasks may have been pushed with one id.
        while (task_id := entry.launch_id) in self._launched or task_id in self._killed:
            entry.launches += 1
        self._chains.add(follows or task_id, self._scheduler.now())
        self._launched[task_id] = entry
        return entry.task._for_launch(task_id, resources, follows)

    def _take_waiting(self, position: int) -> _Entry:
        entry = self._waiting[position]
        del self._waiting[position]
        self._sizes[entry.task.resources] -= 1
        if not self._sizes[entry.task.resources]:
            del self._sizes[entry.task.resources]
        return entry

    def _kill(self, launch_id: str) -> None:
        self._killed.add(launch_id)
        self._scheduler.kill(launch_id)

    def _end(self, task_id: str, waits_again: bool) -> None:
        entry = self._launched.pop(task_id)
        self._chains.remove(entry.follows or task_id, not waits_again, self._scheduler.now())
        if waits_again:
            self._waiting.appendleft(entry)
            self._sizes[entry.task.resources] += 1
