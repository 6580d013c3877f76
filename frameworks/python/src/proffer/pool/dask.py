"""Runs Dask's tasks, and keeps the data of their shuffles, because workers share no disk.

A task's data only counts when its result arrives. So a lost worker neither loses nor repeats rows.
"""

from __future__ import annotations

import contextlib
import os
import sys
import tempfile
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import IO, Any

from proffer.pool.remote.dask_tasks import Part, run_dask_tasks


def is_dask_batch(function: object) -> bool:
    """All of Dask's local schedulers submit this function, however they were given the pool."""
    return function is getattr(sys.modules.get("dask.local"), "batch_execute_tasks", None)


class Shuffles:
    """Partitions in a temporary file."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._file: IO[bytes] | None = None
        self._extents: dict[Part, list[tuple[int, int]]] = {}

    def append(self, part: Part, data: bytes) -> None:
        with self._lock:
            self._file = self._file or tempfile.TemporaryFile()  # noqa: SIM115
            self._extents.setdefault(part, []).append((self._file.seek(0, os.SEEK_END), self._file.write(data)))

    def read(self, part: Part) -> bytes:
        with self._lock:
            return b"".join(self._read(*extent) for extent in self._extents.get(part, ()))

    def close(self) -> None:
        if self._file:
            # A full disk has already failed the task.
            with contextlib.suppress(OSError):
                self._file.close()

    def _read(self, offset: int, size: int) -> bytes:
        assert self._file is not None
        self._file.seek(offset)
        return self._file.read(size)


class DaskBatch:
    """Submits a batch, and then its rest whenever a task asks for a partition."""

    def __init__(self, submit: Callable[..., Future[Any]], shuffles: Shuffles, execute: object, tasks: Any) -> None:
        self.future: Future[Any] = Future()
        self.future.set_running_or_notify_cancel()
        self._submit = submit
        self._shuffles = shuffles
        self._execute = execute
        self._tasks = tasks
        self._results: list[Any] = []
        self._fetched: dict[Part, bytes] = {}
        self._submit_rest()

    def _submit_rest(self) -> None:
        call = self._submit(run_dask_tasks, self._execute, self._tasks[len(self._results) :], self._fetched)
        call.add_done_callback(self._on_done)

    def _on_done(self, call: Future[Any]) -> None:
        try:
            results, appended, missing = call.result()
            self._results += results
            for part, data in appended:
                self._shuffles.append(part, data)
            if results:
                self._fetched = {}
            if missing:
                self._fetched |= {part: self._shuffles.read(part) for part in missing}
                return self._submit_rest()
        except BaseException as error:
            return self.future.set_exception(error)
        self.future.set_result(self._results)
