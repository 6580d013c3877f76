"""What agents install, and how requirements reach them if this machine cannot resolve them."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from proffer.project.folder import read_text

Source = str | os.PathLike[str] | Iterable[str]

BYTES_MAX = 384 << 10
"""They are part of a task's description."""

_INCLUDE = re.compile(r"(-r|--requirement|-c|--constraint)[\s=]*(\S.*)")
_OWN_PROJECT = re.compile(r"(?:(?:-e|--editable)[\s=]*)?\./?(?:\[(.*)\])?")
_LOCAL_PATH = re.compile(r"(?:(?:-e|--editable|-f|--find-links)[\s=]*)?\.{1,2}(?:/.*)?")
_FILE_NAME = re.compile(r"[^\n@<>=]*\.(?:txt|in|toml|lock)", re.IGNORECASE)


class InstallStep(NamedTuple):
    """One run of an installer."""

    lines: list[str]
    index_url: str | None = None
    """None: the agent's own settings apply."""


@dataclass
class Requirements:
    steps: list[InstallStep] = field(default_factory=list)
    is_resolved: bool = True
    """Whether the steps have all packages, so that the agent adds no dependencies."""
    constraints: list[str] = field(default_factory=list)
    packages: dict[str, bytes] = field(default_factory=dict)
    """Files of this machine that the steps name."""
    versions: dict[str, str] = field(default_factory=dict)
    """What the steps leave open, by package: this program's version, or the hash of a file at a URL. When one changes,
    agents install again."""


class RequirementsInput:
    """Requirements as the user gave them. Relative paths start at `directory`."""

    def __init__(self, source: Source, directory: Path) -> None:
        self.directory = directory
        self.path: Path | None = None
        if isinstance(source, os.PathLike) or (isinstance(source, str) and _is_file_name(source)):
            name = Path(os.fspath(source))
            self.path = (directory / name if (directory / name).exists() else name).resolve()
            self.text = _read(self.path)
        else:
            texts = [source] if isinstance(source, str) or not isinstance(source, Iterable) else list(source)
            if not all(isinstance(text, str) for text in texts):
                raise TypeError(f"requirements: expected a file's path or a list of strings, not {source!r}")
            self.text = "\n".join(texts)
        self.is_project = self.path is not None and self.path.suffix.lower() == ".toml"
        if not self.is_project and (self.text.startswith("version = ") or "[[package]]" in self.text):
            advice = "Pass pyproject.toml instead, which gives agents the versions that you have installed"
            raise ValueError(f"requirements: {self.path} is not in pip's format. {advice}")
        above = (self.path,) if self.path else ()
        found = [] if self.is_project else list(_lines(self.text, self.path.parent if self.path else directory, above))
        if (size := sum(len(line) for line, _ in found)) > BYTES_MAX:
            raise ValueError(f"requirements: have {size:,} bytes, but at most {BYTES_MAX:,} are allowed")
        self.lines = [line for line, is_constraint in found if not is_constraint]
        self.constraints = [line for line, is_constraint in found if is_constraint]
        self.has_hashes = any("--hash" in line for line in self.lines)
        has_own_project = any(map(_OWN_PROJECT.fullmatch, self.lines)) and (directory / "pyproject.toml").exists()
        table = self.text if self.is_project else _read(directory / "pyproject.toml") if has_own_project else ""
        if re.search(r"^\[\[tool\.poetry\.source\]\]|^package-mode\s*=\s*false", table, re.MULTILINE):
            advice = "Write a requirements file with `poetry export`"
            raise ValueError(
                f"requirements: only Poetry understands the sources or the mode in pyproject.toml. {advice}"
            )

    def lines_for_agents(self) -> list[str]:
        """Agents lack the project's files when they install. Raises ValueError for what only uv can follow here."""
        if self.path and self.is_project:
            return _dependencies(self.path, [])
        lines: list[str] = []
        for line in self.lines:
            if own := _OWN_PROJECT.fullmatch(line):
                # A file with hashes lists the project's dependencies already.
                if not self.has_hashes:
                    lines += _dependencies(self.directory / "pyproject.toml", re.findall(r"[\w.-]+", own[1] or ""))
            elif _LOCAL_PATH.fullmatch(line):
                raise ValueError(f"requirements: agents do not have the path in {line!r}")
            else:
                lines.append(line)
        return lines


def _is_file_name(text: str) -> bool:
    return not text.startswith("-") and _FILE_NAME.fullmatch(text) is not None


def _lines(text: str, directory: Path, above: tuple[Path, ...]) -> Iterator[tuple[str, bool]]:
    """Yields each line, also of included files, and whether it is only a constraint."""
    lines = (re.sub(r"(^|\s)#.*", "", line).strip() for line in text.splitlines())
    for line in filter(None, map(str.strip, "\n".join(lines).replace("\\\n", " ").splitlines())):
        if not (include := _INCLUDE.fullmatch(line)) or "://" in include[2]:
            yield line, False
            continue
        path, is_constraint = (directory / include[2].strip("\"'")).resolve(), include[1] in ("-c", "--constraint")
        if path in above:
            raise ValueError(f"requirements: {path} includes itself")
        yield from ((one, kind or is_constraint) for one, kind in _lines(_read(path), path.parent, (*above, path)))


def _dependencies(path: Path, extras: list[str]) -> list[str]:
    if sys.version_info < (3, 11):
        raise ValueError(f"requirements: reading {path} needs uv or Python 3.11")
    import tomllib

    try:
        content: dict[str, Any] = tomllib.loads(_read(path))
    except tomllib.TOMLDecodeError as error:
        raise ValueError(f"requirements: {path} is invalid: {error}") from error
    table = content.get("project", {})
    if not table or "dependencies" in table.get("dynamic", []):
        raise ValueError(f"requirements: {path} does not list its dependencies in [project]")
    if not content.get("tool", {}).get("uv", {}).keys().isdisjoint({"sources", "index"}):
        raise ValueError(f"requirements: {path} names sources in [tool.uv], which agents would ignore")
    optional = table.get("optional-dependencies", {})
    if unknown := [extra for extra in extras if extra not in optional]:
        raise ValueError(f"requirements: {path} has no extra {unknown[0]}")
    return [*table.get("dependencies", []), *(line for extra in extras for line in optional[extra])]


def _read(path: Path) -> str:
    try:
        return read_text(path)
    except OSError as error:
        raise ValueError(f"requirements: cannot read {path}: {error.strerror}") from error
