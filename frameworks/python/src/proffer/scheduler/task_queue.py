"""A queue that runs many tasks in their order."""

from __future__ import annotations

import dataclasses
import os
import weakref
from collections import Counter, deque
from collections.abc import Iterable

from proffer.resources import Resources
from proffer.scheduler.base import BaseScheduler, log
from proffer.scheduler.chains import Chains
from proffer.scheduler.demand import Demand, valid_demands
from proffer.scheduler.packing import Packing
from proffer.scheduler.pending_calls import Answer
from proffer.scheduler.queue_file import QueueFile, launch_id
from proffer.task import Task
from proffer.types import Explanation, Offer, Reason, Rejection, RejectionKind, TaskState, TaskStatus

_LAUNCH_BYTES_MAX = 1 << 20
"""Tasks are added to a launch up to this size, which is well below the limit of an Accept."""

_TASK_BYTES = 256
"""A surcharge that also keeps the number of tasks below the limit."""

_EXPLAIN_SECONDS = 60
"""How often the master is asked whether the next task can ever run, while it fits no offer."""


@dataclasses.dataclass
class _Entry:
    task: Task
    launches: int = 0
    """The number of ids that its launches have used up."""
    follows: str | None = None
    """The first task of its chain, if it is a successor."""
    has_run: bool = False
    reuses_id: bool = False
    is_restored: bool = False
    """Whether an earlier scheduler has stored its launch, and may have crashed before it was sent."""

    def was_dropped(self, status: TaskStatus) -> bool:
        """Whether the cluster has ended it before its start, or has lost it while it waited on its agent."""
        if self.has_run or status.exit_code is not None or status.signal is not None:
            return False
        if self.is_restored and status.state in (TaskState.UNKNOWN, TaskState.GONE, TaskState.GONE_BY_OPERATOR):
            return True
        if self.follows is None:
            return status.state is TaskState.DROPPED
        if status.state is TaskState.KILLED:
            return status.reason in (Reason.AGENT_DRAINING, Reason.CONTAINER_PREEMPTED)
        is_result = status.state in (TaskState.FINISHED, TaskState.FAILED, TaskState.ERROR)
        return not is_result and (_has_ended(status) or status.state is TaskState.UNREACHABLE)

    def reject(self, kind: RejectionKind) -> bool:
        """Frees the id of its launch, which the scheduler may have stored. Returns whether the task itself is wrong."""
        was_reused, self.reuses_id = self.reuses_id, kind is not RejectionKind.INVALID
        if self.reuses_id:
            self.launches -= 1
        # A reused id is invalid if a reconciliation has reported its end in the meantime.
        return kind is RejectionKind.UNAUTHORIZED or (kind is RejectionKind.INVALID and not was_reused)

    @property
    def launch_id(self) -> str:
        return launch_id(self.task.id, self.launches)


@dataclasses.dataclass
class _Launch:
    """The tasks for one offer."""

    agent_id: str
    tasks: list[Task] = dataclasses.field(default_factory=list)
    size: int = 0

    def admits(self, task: Task) -> bool:
        """Counts a task's size, and returns whether it fits. The first one always does."""
        self.size += task._info.ByteSize() + _TASK_BYTES
        return not self.tasks or self.size <= _LAUNCH_BYTES_MAX


def _without_volume_reservations(offered: Resources) -> Resources:
    """Leaves out the reservations whose volume is free. Their room is for the task that has its data there."""
    kept = {kind.reservation_id for kind, _ in offered.items() if kind.volume_id}
    return Resources.of(one for one in offered.items() if one[0].reservation_id not in kept) if kept else offered


def _has_ended(status: TaskStatus) -> bool:
    return status.state.is_terminal or status.state is TaskState.UNKNOWN


class TaskQueue:
    """Runs tasks in their order. It packs offers, states a demand, and suppresses offers while it is empty.

    Short tasks of one size follow each other on an agent without a new offer, as successors. After about 200 ms
    their resources return to the master, so other frameworks keep their share. If an agent is lost, a successor may
    run twice. So a queue with a file uses none.

    Call the four methods that have the names of the scheduler's handlers from these handlers. If you acknowledge
    updates yourself, acknowledge those that you pass in.

    Args:
        file: The queue stores its tasks there in `after_events`, and continues with them after a crash. The scheduler
            also needs an `id_file`. A task whose id was ever pushed before is then not added again. If the stored
            one has not ended, its next launch has the new description.
    """

    def __init__(self, scheduler: BaseScheduler, file: str | os.PathLike[str] | None = None) -> None:
        self._scheduler = scheduler
        self._waiting: deque[_Entry] = deque()
        self._sizes: Counter[Resources] = Counter()
        """How many tasks of each size wait."""
        self._launched: dict[str, _Entry] = {}
        self._killed: set[str] = set()
        """The launches that the queue has killed, until they end. Their updates are not passed on."""
        self._chains = Chains()
        self._has_warned_of_id = False
        self._demands = scheduler._proffer_pending.demands
        self._queues: list[weakref.ref[TaskQueue]] = vars(scheduler).setdefault("_proffer_queues", [])
        """All queues of the scheduler."""
        self._queues.append(weakref.ref(self))
        self._restored: dict[str, _Entry] = {}
        """The stored tasks that have not been pushed again yet."""
        self._explained: tuple[Resources, float] | None = None
        self._given_up: set[str] = set()
        """The launches of earlier schedulers that are over for the queue."""
        self._file = None if file is None else QueueFile(file)
        if self._file:
            self._restore(self._file)

    def __len__(self) -> int:
        """The number of tasks that have not ended."""
        return len(self._waiting) + len(self._launched)

    def push(self, task: Task) -> None:
        """Adds a task at the end."""
        if self._file and not self._file.push(task):
            if entry := self._restored.pop(task.id, None):
                self._correct(entry, task)
            return
        self._waiting.append(_Entry(task))
        self._sizes[task.resources] += 1
        # Outside of a handler, no `after_events` follows, and no offer would arrive either.
        if self._demands.is_suppressed:
            self._state_demand()

    def cancel(self, task_id: str) -> None:
        """Removes a task, and kills it if it was launched. You get no further updates of it."""
        if launched := next((key for key, entry in self._launched.items() if entry.task.id == task_id), None):
            self._kill(launched)
            self._end(launched, waits_again=False)
        elif (at := next((at for at, entry in enumerate(self._waiting) if entry.task.id == task_id), None)) is not None:
            self._take_waiting(at)
            self._record("end", task_id)
            self._restored.pop(task_id, None)

    def on_offers(self, offers: Iterable[Offer]) -> None:
        """Launches waiting tasks on these offers, and declines the rest."""
        # Free resources come first. Only tasks that find no room become successors.
        launches = [(offer, self._fill(offer)) for offer in offers]
        # A successor may run twice, which a queue with a file must avoid.
        successors = 0 if self._file else self._chains.successors(len(self._waiting))
        for offer, launch in launches:
            self._add_successors(launch, successors)
            self._scheduler.launch(offer, launch.tasks)
        if self._waiting and not any(launch.tasks for _, launch in launches):
            self._warn_if_too_large(self._waiting[0].task, [offer for offer, _ in launches])

    def on_update(self, status: TaskStatus) -> TaskStatus | None:
        """Returns the update with the id that its task was pushed with.

        None: the task has not started, and waits again. Its next launch has an id such as ``ID.launch-2``.
        """
        if status.task_id in self._killed:
            if _has_ended(status):
                self._killed.remove(status.task_id)
            return None
        if status.task_id in self._given_up:
            if not _has_ended(status):
                self._kill(status.task_id)
            return None
        if (entry := self._launched.get(status.task_id)) is None:
            self._demands.has_other_work |= not _has_ended(status)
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
        is_wrong = entry.reject(rejection.kind)
        # Old masters and agents refuse successors. If the task itself is wrong, its next launch shows that.
        if entry.follows and rejection.kind in (RejectionKind.INVALID, RejectionKind.CONFLICT):
            self._chains.is_refused = True
        is_final = not entry.follows and is_wrong
        self._end(task_id, not is_final)
        return entry.task.id if is_final else None

    def after_events(self) -> None:
        """Writes the queue's file, and tells the master what waits. Store your own results before you call this."""
        if self._file:
            self._file.write()
            self._warn_without_id_file()
        self._state_demand()

    def _restore(self, file: QueueFile) -> None:
        tasks, self._given_up = file.read()
        for stored in tasks:
            entry = _Entry(stored.task, launches=stored.launches, follows=stored.follows, is_restored=True)
            self._restored[stored.task.id] = entry
            if stored.agent_id:
                self._launched[entry.launch_id] = entry
                self._given_up.remove(entry.launch_id)
                self._scheduler.reconcile({entry.launch_id: stored.agent_id})
            else:
                self._waiting.append(entry)
                self._sizes[entry.task.resources] += 1

    def _correct(self, entry: _Entry, task: Task) -> None:
        if self._launched.get(entry.launch_id) is not entry:
            self._sizes[entry.task.resources] -= 1
            self._sizes[task.resources] += 1
        entry.task = task

    def _record(self, *fields: str) -> None:
        if self._file:
            self._file.add(*fields)

    def _warn_without_id_file(self) -> None:
        driver = self._scheduler._proffer_pending.driver
        if driver and not driver.stores_id and not self._has_warned_of_id:
            self._has_warned_of_id = True
            log.warning("the queue has a file, but the scheduler has no id_file; after a crash, tasks would run twice")

    def _warn_if_too_large(self, task: Task, offers: list[Offer]) -> None:
        now = self._scheduler.now()
        if self._explained and self._explained[0] == task.resources and now < self._explained[1] + _EXPLAIN_SECONDS:
            return
        self._explained = task.resources, now
        if any(Packing(offer).take(task.resources) is not None for offer in offers):
            log.warning("task %s holds up the queue, because it only fits into room that is kept for a volume", task.id)
            return

        def warn(answer: Answer[Explanation]) -> None:
            for reason in () if answer.exception() else answer.result().reasons:
                if reason.code == "impossible":
                    log.warning("task %s holds up the queue, because it %s", task.id, reason.message)

        answer = self._scheduler.explain(task)
        answer.add_done_callback(lambda _: warn(answer))

    def _state_demand(self) -> None:
        demands = []
        self._queues[:] = [reference for reference in self._queues if reference() is not None]
        for position, reference in enumerate(self._queues):
            if (queue := reference()) is not None and queue._waiting:
                size = queue._waiting[0].task.resources
                demands.append(Demand(f"queue-{position}" if position else "queue", size, queue._sizes[size]))
        self._demands.set_of_queues(valid_demands(demands))

    def _fill(self, offer: Offer) -> _Launch:
        packing, launch = Packing(offer), _Launch(offer.agent_id)
        if self._waiting and not any(kind.role for kind, _ in self._waiting[0].task.resources.items()):
            packing.left = _without_volume_reservations(packing.left)
        while self._waiting and (resources := packing.take(self._waiting[0].task.resources)) is not None:
            if not launch.admits(self._waiting[0].task):
                break
            launch.tasks.append(self._launch_next(launch.agent_id, resources, None))
        return launch

    def _add_successors(self, launch: _Launch, successors: int) -> None:
        """Gives each task so many successors. It does so in turns, so that the tasks start in their order."""
        for first in (launch.tasks * successors)[: len(self._waiting)]:
            task = self._waiting[0].task
            if not launch.admits(task) or task.resources != self._launched[first.id].task.resources:
                break
            launch.tasks.append(self._launch_next(launch.agent_id, first.resources, first.id))

    def _launch_next(self, agent_id: str, resources: Resources, follows: str | None) -> Task:
        entry = self._take_waiting(0)
        entry.launches, entry.follows, entry.is_restored = entry.launches + 1, follows, False
        # Two tasks may have been pushed with one id.
        while (task_id := entry.launch_id) in self._launched or task_id in self._killed:
            entry.launches += 1
        self._chains.add(follows or task_id, self._scheduler.now())
        self._launched[task_id] = entry
        self._record("launch", entry.task.id, str(entry.launches), agent_id, follows or "")
        return entry.task._for_launch(task_id, resources, follows)

    def _take_waiting(self, position: int) -> _Entry:
        entry = self._waiting[position]
        del self._waiting[position]
        self._sizes[entry.task.resources] -= 1
        if not self._sizes[entry.task.resources]:
            del self._sizes[entry.task.resources]
        return entry

    def _kill(self, task_id: str) -> None:
        self._killed.add(task_id)
        self._scheduler.kill(task_id)

    def _end(self, task_id: str, waits_again: bool) -> None:
        entry = self._launched.pop(task_id)
        self._record("wait" if waits_again else "end", entry.task.id)
        if not waits_again:
            self._restored.pop(entry.task.id, None)
        if entry.is_restored:
            # Its end arrives both as an update and as the answer to the reconciliation.
            self._given_up.add(task_id)
        else:
            self._chains.remove(entry.follows or task_id, not waits_again, self._scheduler.now())
        if waits_again:
            self._waiting.appendleft(entry)
            self._sizes[entry.task.resources] += 1
