"""Describes a project to the program that prepares it on agents."""

from __future__ import annotations

import base64
import functools
import hashlib
import json
import os
import sys
import zlib
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from proffer.project import folder
from proffer.project.prepare import CACHE_LINK, VARIABLE
from proffer.project.requirements import Source, read_requirements
from proffer.task_settings import Directory

CACHE = Directory(CACHE_LINK, source="proffer-cache")
"""A task with a project needs this directory."""

# Linux allows 128 KiB for one variable.
_VARIABLE_BYTES = 120_000


class Project:
    """A folder as it is now, and requirements. Either may be missing."""

    def __init__(
        self, path: str | os.PathLike[str] | None, requirements: Source | None, *, adds: Iterable[str] = ()
    ) -> None:
        """`adds` are the requirements of the program that runs the project."""
        self.root = None if path is None else _root(path)
        try:
            self.entries = [] if self.root is None else folder.entries_of(self.root)
            self.archive = None if self.root is None else folder.pack(self.entries)
        except OSError as error:
            raise ValueError(f"project: cannot read {error.filename}: {error.strerror}") from error
        self.digest = None if self.archive is None else hashlib.sha256(self.archive).hexdigest()
        self.requirements = None if requirements is None else read_requirements(requirements, self.root or Path.cwd())
        if self.requirements is not None:
            self.requirements.lines.extend(adds)
        self._directory = self._inside(os.getcwd()) or "."
        names = {entry.name for entry in self.entries}
        # In other projects, the files in `src` could hide modules of the same name.
        has_src_layout = "src/__init__.py" not in names and not names.isdisjoint({"pyproject.toml", "setup.py"})
        self._paths = list(dict.fromkeys([*filter(None, map(self._inside, sys.path)), ".", *["src"] * has_src_layout]))

    def variables(self, **settings: Any) -> dict[str, str]:
        """The variables that `prepare.py` reads. It explains the settings."""
        own = {"digest": self.digest, "directory": self._directory, "paths": self._paths}
        description = json.dumps({**own, "requirements": self.requirements, **settings})
        text = base64.b85encode(zlib.compress(description.encode())).decode()
        parts = (text[start : start + _VARIABLE_BYTES] for start in range(0, len(text), _VARIABLE_BYTES))
        return {f"{VARIABLE}{index}": part for index, part in enumerate(parts)}

    def _inside(self, path: str) -> str | None:
        """A directory's path within the project, if it is sent."""
        real = Path(os.path.realpath(path))
        if self.root is None or not real.is_relative_to(self.root):
            return None
        name = real.relative_to(self.root).as_posix()
        return name if name == "." or any(entry.name == name for entry in self.entries) else None


def prepare_arguments(action: str, *arguments: str) -> list[str]:
    """The interpreter's arguments that run `prepare.py`."""
    return ["-c", _prepare_source(), action, *arguments]


@functools.cache
def _prepare_source() -> str:
    return Path(__file__).with_name("prepare.py").read_text("utf-8")


def _root(path: str | os.PathLike[str]) -> Path:
    if not isinstance(path, str | os.PathLike) or not os.fspath(path):
        raise TypeError(f"project: expected the path of a folder, not {path!r}")
    root = Path(path).expanduser().resolve()
    if not root.is_dir():
        raise ValueError(f"project: {root} is not a folder")
    return root
