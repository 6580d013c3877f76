"""Reads requirements from a list, from pip's files or from `pyproject.toml`."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from proffer.project.folder import read_text

Source = str | os.PathLike[str] | Iterable[str]

BYTES_MAX = 384 << 10
"""They are part of a task's description."""

_INCLUDE = re.compile(r"(-r|--requirement|-c|--constraint)[\s=]*(\S.*)")
_OWN_PROJECT = re.compile(r"(?:(?:-e|--editable)[\s=]*)?\./?(?:\[(.*)\])?")
_LOCAL_PATH = re.compile(r"(?:(?:-e|--editable|-f|--find-links)[\s=]*)?\.{1,2}(?:/.*)?")
_FILE_NAME = re.compile(r"[^\s@<>=]*\.(?:txt|in|toml|lock)", re.IGNORECASE)


class Requirements(NamedTuple):
    lines: list[str]
    constraints: list[str]


def read_requirements(source: Source, project: Path) -> Requirements:
    """The result has the content of included files, because agents do not have these."""
    if isinstance(source, os.PathLike) or (isinstance(source, str) and _FILE_NAME.fullmatch(source)):
        name = Path(os.fspath(source))
        found = list(_of_file(project / name if (project / name).exists() else name, project, ()))
    else:
        texts = [source] if isinstance(source, str) else list(source) if isinstance(source, Iterable) else [source]
        if not all(isinstance(text, str) for text in texts):
            raise TypeError(f"requirements: expected a file's path or a list of strings, not {source!r}")
        found = list(_of_text("\n".join(texts), project, project, ()))
    if (size := sum(len(line) for line, _ in found)) > BYTES_MAX:
        raise ValueError(f"requirements: have {size:,} bytes, but at most {BYTES_MAX:,} are allowed")
    return Requirements(*([line for line, kind in found if kind is wanted] for wanted in (False, True)))


def _of_file(path: Path, project: Path, above: tuple[Path, ...]) -> Iterator[tuple[str, bool]]:
    path = path.resolve()
    if path in above:
        raise ValueError(f"requirements: {path} includes itself")
    if path.suffix.lower() == ".toml":
        return ((line, False) for line in _dependencies(path, []))
    if (text := _read(path)).startswith("version = ") or "[[package]]" in text:
        raise ValueError(f"requirements: {path} is not in pip's format. Export it, for example with `uv export`")
    return _of_text(text, path.parent, project, (*above, path))


def _of_text(text: str, directory: Path, project: Path, above: tuple[Path, ...]) -> Iterator[tuple[str, bool]]:
    """Yields each line, and whether it is only a constraint."""
    lines = (re.sub(r"(^|\s)#.*", "", line).strip() for line in text.splitlines())
    for line in filter(None, map(str.strip, "\n".join(lines).replace("\\\n", " ").splitlines())):
        if (include := _INCLUDE.fullmatch(line)) and "://" not in include[2]:
            is_constraint = include[1] in ("-c", "--constraint")
            yield from ((one, kind or is_constraint) for one, kind in _of_file(directory / include[2], project, above))
        elif own := _OWN_PROJECT.fullmatch(line):
            extras = re.findall(r"[\w.-]+", own[1] or "")
            yield from ((one, False) for one in _dependencies(project / "pyproject.toml", extras))
        elif _LOCAL_PATH.fullmatch(line):
            raise ValueError(f"requirements: agents do not have the path in {line!r}. Use an index or a URL")
        else:
            yield line, False


def _dependencies(path: Path, extras: list[str]) -> list[str]:
    if sys.version_info < (3, 11):
        raise ValueError(f"requirements: reading {path} needs Python 3.11. Pass a list or a requirements file")
    import tomllib

    try:
        table: dict[str, Any] = tomllib.loads(_read(path)).get("project", {})
    except tomllib.TOMLDecodeError as error:
        raise ValueError(f"requirements: {path} is invalid: {error}") from error
    if not table or "dependencies" in table.get("dynamic", []):
        raise ValueError(f"requirements: {path} does not list its dependencies in [project]")
    optional = table.get("optional-dependencies", {})
    if unknown := [extra for extra in extras if extra not in optional]:
        raise ValueError(f"requirements: {path} has no extra {unknown[0]}")
    return [*table.get("dependencies", []), *(line for extra in extras for line in optional[extra])]


def _read(path: Path) -> str:
    try:
        return read_text(path)
    except OSError as error:
        raise ValueError(f"requirements: cannot read {path}: {error.strerror}") from error
