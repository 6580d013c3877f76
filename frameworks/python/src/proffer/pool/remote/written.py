"""Notices files that calls write into the worker's sandbox, or its copy of a project. The client never gets them."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Iterator

_PAUSE_FACTOR = 20
_NAMES_MAX = 100
# The agent's and the pool's own files begin like this, and so do caches, because the sandbox is the home directory.
_OF_SANDBOX = (".", "stdout", "stderr")


class ScanThrottle:
    """Keeps the scans of a folder below a twentieth of the time, however large it is."""

    def __init__(self) -> None:
        self._due = 0.0

    def is_due(self) -> bool:
        return time.monotonic() >= self._due

    @contextlib.contextmanager
    def measure(self) -> Iterator[None]:
        # A busy machine must not make the pause longer.
        began = time.thread_time()
        yield
        self._due = time.monotonic() + _PAUSE_FACTOR * (time.thread_time() - began)


class WrittenFiles:
    def __init__(self, sandbox: str) -> None:
        project = os.path.join(sandbox, "project")
        self._root = project if os.path.isdir(project) else sandbox
        self._skipped: tuple[str, ...] = _OF_SANDBOX if self._root == sandbox else ()
        self._before: dict[str, tuple[int, int]] | None = dict(_scan(self._root, self._skipped))
        self._throttle = ScanThrottle()

    def take(self) -> list[str]:
        """The changed files, only the first time that there are any."""
        if self._before is None or not self._throttle.is_due():
            return []
        with self._throttle.measure():
            changed = {path for path, _ in self._before.items() ^ dict(_scan(self._root, self._skipped)).items()}
        if changed:
            self._before = None
        return [os.path.relpath(path, self._root) for path in sorted(changed)[:_NAMES_MAX]]


def _scan(directory: str, skipped: tuple[str, ...] = ()) -> Iterator[tuple[str, tuple[int, int]]]:
    with contextlib.suppress(OSError), os.scandir(directory) as entries:
        for entry in (entry for entry in entries if not entry.name.startswith(skipped)):
            if not entry.is_dir(follow_symlinks=False):
                found = entry.stat(follow_symlinks=False)
                yield entry.path, (found.st_mtime_ns, found.st_size)
            elif entry.name != "__pycache__":
                yield from _scan(entry.path)
