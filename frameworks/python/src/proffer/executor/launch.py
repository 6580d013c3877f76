"""A task as an executor is asked to start it."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from proffer.task import Task
from proffer.v1 import executor_pb2


@dataclass(frozen=True)
class TaskLaunch:
    """One task to start."""

    task: Task
    sandbox: Path
    """The task's own directory, with its volumes. It belongs to the executor's user."""
    user: str | None = None
    """The user to run the task as, unless its command names one."""
    gpus: tuple[str, ...] = ()
    """The GPUs that the agent has assigned to the task, by UUID or index."""
    adopt: bool = False
    """Whether an earlier run of this executor received the task. If so, adopt it or report FAILED. Never start it."""

    @classmethod
    def from_proto(cls, launch: executor_pb2.TaskLaunch) -> TaskLaunch:
        task = Task.from_proto(launch.task)
        return cls(task, Path(launch.sandbox), launch.user or None, tuple(launch.gpu_devices), launch.adopt)
