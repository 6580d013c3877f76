"""The file of a `TaskQueue`.

Each line is a record whose fields are separated by tabs. An empty line ends each write, so that a crash in the middle
of one leaves none of its records.
"""

from __future__ import annotations

import os
import weakref
from dataclasses import dataclass
from pathlib import Path

from google.protobuf.message import DecodeError

from proffer.errors import ConfigurationError
from proffer.task import Task
from proffer.v1 import types_pb2

_HEADER = b"proffer-queue\t1\n"


@dataclass
class StoredTask:
    task: Task
    launches: int = 0
    agent_id: str | None = None
    """The agent of its last launch. None: it waits."""
    follows: str | None = None


def launch_id(task_id: str, launches: int) -> str:
    """Each launch after an accepted one needs a new id."""
    return task_id if launches == 1 else f"{task_id}.launch-{launches}"


class QueueFile:
    """Collects records until `write`. All failures raise `ConfigurationError`."""

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self._path = Path(path).absolute()
        self._records: list[str] = []
        self._ids: set[str] = set()
        self._size = self._complete_size = 0
        self._descriptor = -1

    def read(self) -> tuple[list[StoredTask], set[str]]:
        """Returns the tasks that have not ended, and the ids of all launches. A missing file is created."""
        try:
            self._descriptor = os.open(self._path, os.O_RDWR | os.O_CREAT, 0o600)
            weakref.finalize(self, os.close, self._descriptor)
            self._lock()
            with open(self._descriptor, "rb", closefd=False) as file:
                content = file.read()
            directory = os.open(self._path.parent, os.O_RDONLY)
            try:
                os.fsync(directory)
            finally:
                os.close(directory)
            if not _HEADER.startswith(content[: len(_HEADER)]):
                raise ValueError("it has no header")
            complete = b"".join(content.rpartition(b"\n\n")[:2])
            self._size, self._complete_size = len(content), len(complete)
            return self._replay([line.split("\t") for line in complete[len(_HEADER) :].decode().split("\n") if line])
        except OSError as error:
            raise self._failure(error.strerror) from error
        except (DecodeError, KeyError, ValueError) as error:
            raise self._failure(f"it is not the file of a queue, or is damaged ({error})") from None

    def push(self, task: Task) -> bool:
        """Returns whether the task's id is new."""
        if task.id in self._ids:
            return False
        self._ids.add(task.id)
        self.add("push", task.to_proto().SerializeToString().hex())
        return True

    def add(self, *fields: str) -> None:
        self._records.append("\t".join(fields) + "\n")

    def write(self) -> None:
        """Returns when the records would survive a crash of the machine."""
        if not self._records:
            return
        data = (b"" if self._complete_size else _HEADER) + "".join([*self._records, "\n"]).encode()
        try:
            # Closing any descriptor of the file would release the lock.
            with open(self._descriptor, "r+b", closefd=False) as file:
                if file.seek(0, os.SEEK_END) != self._size:
                    raise self._failure("another scheduler has changed it")
                if self._complete_size < self._size:
                    file.truncate(file.seek(self._complete_size))
                file.write(data)
                file.flush()
                os.fsync(file.fileno())
        except OSError as error:
            raise self._failure(error.strerror) from error
        self._size = self._complete_size = self._complete_size + len(data)
        self._records.clear()

    def _lock(self) -> None:
        """A second scheduler would end the first one, and then fail on the records that it has missed."""
        # Windows lacks this module, and can still import the package.
        import fcntl

        try:
            fcntl.lockf(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except (BlockingIOError, PermissionError):
            raise self._failure("another scheduler uses it; stop that one first") from None
        except OSError:
            # Some file systems have no locks. Each write still notices another writer.
            return

    def _replay(self, records: list[list[str]]) -> tuple[list[StoredTask], set[str]]:
        tasks: dict[str, StoredTask] = {}
        launches = set()
        for record in records:
            match record:
                case ["push", encoded]:
                    task = Task.from_proto(types_pb2.TaskInfo.FromString(bytes.fromhex(encoded)))
                    tasks[task.id] = StoredTask(task)
                    self._ids.add(task.id)
                case ["launch", task_id, number, agent_id, follows]:
                    tasks[task_id] = StoredTask(tasks[task_id].task, int(number), agent_id, follows or None)
                    launches.add(launch_id(task_id, int(number)))
                case ["wait", task_id]:
                    tasks[task_id].agent_id = None
                case ["end", task_id]:
                    del tasks[task_id]
                case _:
                    raise ValueError(f"unknown record {record[0][:20]!r}")
        return list(tasks.values()), launches

    def _failure(self, why: str | None) -> ConfigurationError:
        return ConfigurationError(f"cannot use the queue's file {self._path}: {why}")
