"""Describes a project to the program that prepares it on agents."""

from __future__ import annotations

import base64
import functools
import hashlib
import json
import logging
import os
import sys
import zlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from proffer.project import folder, installed
from proffer.project.prepare import CACHE_LINK, VARIABLE
from proffer.project.requirements import RequirementsInput, Source
from proffer.project.resolve import resolve
from proffer.task_settings import Directory

CACHE = Directory(CACHE_LINK, source="proffer-cache")
"""A task with a project needs this directory."""

_log = logging.getLogger("proffer.project")

# Linux allows 128 KiB for one variable.
_VARIABLE_BYTES = 120_000


class Project:
    """A folder as it is now, and requirements. Either may be missing."""

    def __init__(
        self,
        path: str | os.PathLike[str] | None,
        requirements: Source | None,
        *,
        env: Mapping[str, str] | None = None,
        further: Sequence[str] = (),
        package_bytes_max: int = folder.BYTES_MAX,
    ) -> None:
        """`env` has the variables of its tasks. `further` are the requirements of the program that runs the project."""
        self.root = None if path is None else _root(path)
        directory = self.root or Path.cwd().resolve()
        given = None if requirements is None else RequirementsInput(requirements, directory)
        try:
            self.entries, ignored = ([], []) if self.root is None else folder.entries_of(self.root)
            self.requirements = given and resolve(given, further, env or {}, package_bytes_max)
            packages = self.requirements.packages if self.requirements else {}
            self.archive = folder.pack(self.entries, packages) if self.root or packages else None
        except OSError as error:
            raise ValueError(f"cannot read {error.filename}: {error.strerror}") from error
        if ignored:
            advice = "To send a file, write `!NAME` in .profferignore. To leave it out silently, write `NAME` there"
            listed = folder.summarize_names(ignored)
            _log.warning("project: these files are not sent, because .gitignore lists them: %s. %s", listed, advice)
        self.digest = None if self.archive is None else hashlib.sha256(self.archive).hexdigest()
        self._metadata = installed.metadata_of(directory) if self.root or given else {}
        self._directory = self.root and (self._inside(os.getcwd()) or ".")
        names = {entry.name for entry in self.entries}
        # In other projects, the files in `src` could hide modules of the same name.
        has_src_layout = "src/__init__.py" not in names and not names.isdisjoint({"pyproject.toml", "setup.py"})
        self._paths = list(dict.fromkeys([*filter(None, map(self._inside, sys.path)), ".", *["src"] * has_src_layout]))

    def variables(self, **settings: Any) -> dict[str, str]:
        """The variables that `prepare.py` reads. It explains the settings."""
        own = {"digest": self.digest, "directory": self._directory, "paths": self._paths, "metadata": self._metadata}
        requirements = self.requirements and {**vars(self.requirements), "packages": None}
        description = json.dumps({**own, "requirements": requirements, **settings})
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
