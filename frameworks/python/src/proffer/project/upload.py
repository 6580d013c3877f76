"""Sends a project's archive to the agents whose tasks wait for it."""

from __future__ import annotations

import queue
import threading
from collections.abc import Callable

from proffer.connection import Cluster
from proffer.connection.exec_stream import CommandEnded, ExecStream
from proffer.errors import PermissionDenied, Unauthenticated
from proffer.project.project import Project, prepare_arguments
from proffer.v1.exec_pb2 import ExecCommand, ExecStart

RETRY_SECONDS = 0.5


class Uploads:
    """Any thread may call the methods. Each agent gets one upload at a time, which serves all its tasks."""

    def __init__(
        self, cluster: Cluster, project: Project | None, python: list[str], on_failure: Callable[[str, str], None]
    ) -> None:
        """`on_failure` gets a task's id and a message, in another thread."""
        self._cluster = cluster
        self._archive = project.archive if project else None
        arguments = prepare_arguments("receive", (project and project.digest) or "", str(len(self._archive or b"")))
        self._command = ExecCommand(arguments=[*python, *arguments])
        self._on_failure = on_failure
        self._waiting: dict[str, list[str]] = {}
        """The tasks of each agent that has a thread."""
        self._lock = threading.Lock()
        self._closed = threading.Event()

    def add(self, framework_id: str, agent_id: str, task_id: str) -> None:
        if self._archive is None:
            return
        with self._lock:
            if agent_id not in self._waiting:
                self._waiting[agent_id] = []
                threading.Thread(target=self._serve, args=(framework_id, agent_id), daemon=True).start()
            self._waiting[agent_id].append(task_id)

    def remove(self, agent_id: str, task_id: str) -> None:
        """The task has ended, or has got the project."""
        with self._lock:
            if task_id in (tasks := self._waiting.get(agent_id, [])):
                tasks.remove(task_id)

    def close(self) -> None:
        self._closed.set()

    def _serve(self, framework_id: str, agent_id: str) -> None:
        is_retry = False
        while tasks := self._next_tasks(agent_id):
            end = self._send(ExecStart(framework_id=framework_id, task_id=tasks[0], command=self._command), is_retry)
            code = end.code if isinstance(end, CommandEnded) else None
            # Python's own errors, such as a full disk, give code 1. Others mean that the task or the stream has ended.
            has_failed = code == 1 or isinstance(end, PermissionDenied | Unauthenticated)
            if is_retry := not (has_failed or code == 0):
                self._closed.wait(RETRY_SECONDS)
                continue
            for task in tasks:
                self.remove(agent_id, task)
                if has_failed:
                    self._on_failure(task, f"did not get the project: {end}")

    def _next_tasks(self, agent_id: str) -> list[str]:
        with self._lock:
            if self._closed.is_set() or not self._waiting[agent_id]:
                del self._waiting[agent_id]
            return list(self._waiting.get(agent_id, []))

    def _send(self, start: ExecStart, is_retry: bool) -> Exception:
        end: queue.SimpleQueue[Exception] = queue.SimpleQueue()
        archive = [self._archive or b""]
        ExecStream(
            self._cluster,
            start,
            lambda stream, _: stream.send(archive),
            lambda _, error: end.put(error),
            checks_leader=is_retry,
        )
        return end.get()
