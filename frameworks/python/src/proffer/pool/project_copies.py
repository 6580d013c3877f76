"""Warns where the workers' copies of a project differ from the folder on this machine."""

from __future__ import annotations

import contextlib
import os
import re
import stat
import sys
import threading
from collections.abc import Callable, Iterable
from pathlib import Path

from proffer.pool.modules import attributes_of
from proffer.pool.pickling import Pickled
from proffer.pool.remote.written import ScanThrottle
from proffer.project import folder

_SEARCHED_BYTES_MAX = 1 << 20


class ProjectCopies:
    def __init__(
        self,
        root: Path,
        entries: Iterable[folder.Entry],
        say: Callable[[str], None],
        subject: str = "the pool",
        *,
        ships_modules: bool = False,
    ) -> None:
        """Any thread may call `say`. `subject` names the pool or cluster in messages."""
        self._ships_modules = ships_modules
        self._subject = subject
        self._root = root
        self._entries = {entry.name: entry for entry in entries}
        self._root_modified_ns = root.stat().st_mtime_ns
        self._say = say
        self._said: set[str] = set()
        self._throttle = ScanThrottle()
        self._lock = threading.Lock()
        self._prefix = os.fsencode(root)
        # In a pickle, a short text is the byte 0x8c, its length, and its bytes.
        self._own_path = re.compile(b"\x8c(.)(?=" + re.escape(self._prefix) + b")", re.DOTALL)
        self._has_named_path = self._has_named_new_file = False

    def check_edits(self) -> None:
        """Runs before new calls are submitted, because edits after the last call do no harm."""
        with self._lock:
            if not self._throttle.is_due():
                return
            with self._throttle.measure():
                edited, added = self._edited(), self._added()
            changed = self._without_code([*edited, *added]) if edited or added else []
            # A program that saves its results in the folder adds files all the time.
            self._has_named_new_file |= not set(added).isdisjoint(changed)
        if changed:
            names = folder.summarize_names(changed)
            self._say(f"workers have the project as it was when {self._subject} started, but this has changed: {names}")

    def is_outdated(self, file: str) -> bool:
        """Whether workers have an earlier version of this file."""
        entry = self._entries.get(os.path.relpath(os.path.realpath(file), self._root))
        return entry is not None and not _is_unchanged(entry)

    def check_paths(self, pickled: Pickled) -> None:
        if self._has_named_path:
            return
        pieces = (one for one in pickled.pieces if type(one) is bytes and len(one) <= _SEARCHED_BYTES_MAX)
        starts = ((one, found) for one in pieces if self._prefix in one for found in self._own_path.finditer(one))
        texts = (one[found.end() : found.end() + ord(found[1])] for one, found in starts)
        # Every function has the name of its file.
        script = getattr(sys.modules.get("__main__"), "__file__", None)
        paths = [path for path in map(os.fsdecode, texts) if not path.endswith(".py") and path != script]
        paths = [path for path in paths if "\0" not in path and Path(path).is_relative_to(self._root)]
        paths += (path for path in sorted(pickled.paths) if Path(os.path.realpath(path)).is_relative_to(self._root))
        if paths:
            self._has_named_path = True
            self._say(
                f"a call uses the absolute path {paths[0]}, but workers have their copies of the project elsewhere. "
                "Use a relative path, or derive it from __file__ in an imported module"
            )

    def _edited(self) -> list[str]:
        """The sent files that have changed since. Each is only named once."""
        files = (entry for entry in self._entries.values() if not stat.S_ISDIR(entry.mode))
        names = [entry.name for entry in files if entry.name not in self._said and not _is_unchanged(entry)]
        self._said.update(names)
        return names

    def _added(self) -> list[str]:
        # A folder that has grown beyond the limits can no longer be listed.
        with contextlib.suppress(OSError, ValueError):
            directories = [entry for entry in self._entries.values() if stat.S_ISDIR(entry.mode)]
            before, self._root_modified_ns = self._root_modified_ns, self._root.stat().st_mtime_ns
            if self._has_named_new_file or (before == self._root_modified_ns and all(map(_is_unchanged, directories))):
                return []
            entries = folder.entries_of(self._root)[0]
            self._entries |= {entry.name: entry for entry in entries if stat.S_ISDIR(entry.mode)}
            return [entry.name for entry in entries if entry.name not in self._entries]
        return []

    def _without_code(self, names: list[str]) -> list[str]:
        """Workers get the script's functions, and perhaps imported modules, in the version that this program runs."""
        modules = list(sys.modules) if self._ships_modules else ["__main__"]
        files = (attributes_of(name).get("__file__") for name in modules)
        loaded = {os.path.realpath(file) for file in files if isinstance(file, str)}
        return [name for name in names if str(self._root / name) not in loaded and not folder.is_tool_file(name)]


def _is_unchanged(entry: folder.Entry) -> bool:
    try:
        return os.lstat(entry.path).st_mtime_ns == entry.modified_ns
    except OSError:
        return False
