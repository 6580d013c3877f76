"""What a session knows about the framework's tasks."""

from __future__ import annotations

import enum
from collections import deque
from dataclasses import dataclass, field

from proffer.scheduler.core.messages import KillPolicy
from proffer.types import TaskState, TaskStatus

# Ended tasks are remembered, so that a repeated update does not reach the scheduler as news.
_ENDED_MAX = 20_000
# Further kills of unknown tasks are sent only once.
_PENDING_KILLS_MAX = 10_000


def is_from_master(sequence: int) -> bool:
    """The agent and the master number their updates in separate ranges."""
    return sequence >= 2**63


class Phase(enum.Enum):
    LAUNCHING = enum.auto()
    """The master has not given its verdict yet."""
    UNRESOLVED = enum.auto()
    """The verdict is lost, so the session reconciles the task."""
    ACCEPTED = enum.auto()
    REPORTED = enum.auto()


@dataclass(slots=True)
class TrackedTask:
    phase: Phase
    agent_id: str | None = None
    state: TaskState | None = None
    healthy: bool | None = None
    seen: list[int] = field(default_factory=lambda: [0, 0])
    """The numbers of the last updates that were delivered, from the agent and from the master."""
    handled: list[int] = field(default_factory=lambda: [0, 0])
    version: int = 0
    """Counts the reports. The answer to a question from an earlier version may be out of date."""
    kill: KillPolicy | None = None

    @property
    def has_ended(self) -> bool:
        return self.state is not None and self.state.is_terminal

    @property
    def awaits_verdict(self) -> bool:
        return self.phase in (Phase.LAUNCHING, Phase.UNRESOLVED)


class Tasks:
    """The tracked tasks by id."""

    def __init__(self) -> None:
        self._by_id: dict[str, TrackedTask] = {}
        self._ended: deque[str] = deque()
        self._pending_kills: dict[str, KillPolicy] = {}

    @property
    def active(self) -> int:
        return len(self._by_id) - len(self._ended)

    def get(self, task_id: str) -> TrackedTask | None:
        return self._by_id.get(task_id)

    def agent_of(self, task_id: str) -> str | None:
        task = self.get(task_id)
        return task.agent_id if task else None

    def launch(self, task_id: str, agent_id: str | None) -> None:
        self._by_id[task_id] = TrackedTask(Phase.LAUNCHING, agent_id)

    def track(self, task_id: str) -> TrackedTask:
        """Returns the task, which an earlier scheduler may have launched."""
        if task_id not in self._by_id:
            self._by_id[task_id] = TrackedTask(Phase.ACCEPTED, kill=self._pending_kills.pop(task_id, None))
        return self._by_id[task_id]

    def note(self, status: TaskStatus) -> None:
        """Records a report that is delivered."""
        task = self.track(status.task_id)
        had_ended = task.has_ended
        task.phase, task.state, task.healthy = Phase.REPORTED, status.state, status.healthy
        task.agent_id = status.agent_id or task.agent_id
        task.version += 1
        if task.has_ended and not had_ended:
            self._ended.append(status.task_id)
        if len(self._ended) > _ENDED_MAX:
            self._by_id.pop(self._ended.popleft(), None)

    def forget(self, task_id: str) -> None:
        """The task does not exist."""
        self._pending_kills.pop(task_id, None)
        if (task := self.get(task_id)) and not task.has_ended:
            del self._by_id[task_id]

    def forget_unreported(self, task_id: str) -> bool:
        """Forgets a task that was never launched. Returns False if a report says otherwise."""
        task = self.get(task_id)
        if task is None or task.phase is Phase.REPORTED:
            return False
        del self._by_id[task_id]
        return True

    def want_killed(self, task_id: str, policy: KillPolicy) -> bool:
        """Records a kill. Returns whether to send it now: it must not overtake the task's launch."""
        task = self.get(task_id)
        if task is None:
            if task_id in self._pending_kills or len(self._pending_kills) < _PENDING_KILLS_MAX:
                self._pending_kills[task_id] = policy.shortest(self._pending_kills.get(task_id, policy))
            return True
        if task.has_ended:
            return False
        task.kill = policy.shortest(task.kill or policy)
        return not task.awaits_verdict

    def has_pending_kill(self, task_id: str) -> bool:
        """Whether the scheduler killed this task before anything was known about it."""
        return task_id in self._pending_kills

    def to_be_killed(self) -> list[tuple[str, KillPolicy]]:
        known = [
            (task_id, task.kill)
            for task_id, task in self._by_id.items()
            if task.kill is not None and not task.awaits_verdict and not task.has_ended
        ]
        return sorted(known) + sorted(self._pending_kills.items())

    def to_be_reconciled(self) -> list[str]:
        tasks = self._by_id.items()
        return [task_id for task_id, task in tasks if not task.has_ended and task.phase is not Phase.LAUNCHING]
