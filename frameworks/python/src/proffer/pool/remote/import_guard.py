"""Keeps the imports that a worker repeats from destroying files on a shared disk.

A module may empty its log file or its output folder when it is imported. The client has done that already, and may have
written results there since.
"""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator
from typing import Any

_PATH_POSITIONS = {"open": 0, "os.mkdir": 0, "os.remove": 0, "os.rename": 1, "os.truncate": 0, "shutil.rmtree": 0}
"""For each audit event, the position of the path that it may create or destroy."""


class ImportGuard:
    def __init__(self) -> None:
        self._is_installed = False
        self._is_active = False
        self._own_folders: tuple[str, ...] = ()
        self._created: set[str] = set()

    @contextlib.contextmanager
    def active(self) -> Iterator[None]:
        # Python cannot remove a hook, so a worker without modules of the user never gets one.
        if not self._is_installed:
            self._is_installed = True
            sys.addaudithook(self._on_event)
        folders = (os.environ.get("PROFFER_SANDBOX"), os.environ.get("PROFFER_CACHE"), os.getcwd())
        self._own_folders = tuple(os.path.join(os.path.realpath(folder), "") for folder in folders if folder)
        self._is_active = True
        try:
            yield
        finally:
            self._is_active = False

    def _on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if not self._is_active or event not in _PATH_POSITIONS:
            return
        named = arguments[_PATH_POSITIONS[event]]
        if isinstance(named, int) or (event == "open" and not arguments[2] & (os.O_CREAT | os.O_TRUNC)):
            return
        path = os.path.realpath(os.fsdecode(named))
        destroys = bool(arguments[2] & os.O_TRUNC) if event == "open" else event != "os.mkdir"
        if not os.path.exists(path):
            self._created.add(path)
        elif destroys and self._may_be_users(path):
            raise RuntimeError(f"its import would overwrite or remove {path}, which may have your results")

    def _may_be_users(self, path: str) -> bool:
        """Python and libraries keep their caches in `__pycache__` and in hidden folders."""
        is_cache = "/." in os.path.dirname(path) or "/__pycache__/" in path
        is_data = os.path.isfile(path) or os.path.isdir(path)
        return is_data and not is_cache and path not in self._created and not f"{path}/".startswith(self._own_folders)
