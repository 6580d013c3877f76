"""Packs a project's folder into an archive. The same files always give the same bytes."""

from __future__ import annotations

import fnmatch
import io
import os
import stat
import zipfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from pathspec import GitIgnoreSpec

BYTES_MAX = 100 << 20
ENTRIES_MAX = 20_000

IGNORE_FILES = (".gitignore", ".profferignore")
_NEVER_SENT = frozenset({".git", ".hg", ".svn", "__pycache__", ".ipynb_checkpoints", ".mypy_cache", ".pytest_cache"})
_ENVIRONMENT_MARKS = ("pyvenv.cfg", "conda-meta")
_TOOL_FILES = (
    "*.pyc",
    "*.egg-info",
    "*.ipynb",
    "*~",
    "*.swp",
    ".*_cache",
    ".tox",
    ".nox",
    ".idea",
    ".vscode",
    ".DS_Store",
)
_NAMED_MAX = 5

_Rules = Sequence[tuple[Path, "GitIgnoreSpec"]]
"""The patterns of ignore files, each with its path. Later ones win."""


class Entry(NamedTuple):
    name: str
    path: Path
    mode: int
    size: int
    modified_ns: int


def entries_of(root: Path) -> tuple[list[Entry], list[str]]:
    """Lists what is sent of a folder, and what only git's rules leave out.

    Raises ValueError if that exceeds the limits, or a link leads outside.
    """
    entries: list[Entry] = []
    ignored: list[str] = []
    for entry in _walk(root, root, _rules_above(root), ignored):
        entries.append(entry)
        if len(entries) > ENTRIES_MAX:
            raise too_large(root, f"more than {ENTRIES_MAX:,} files", entries)
    if (size := sum(entry.size for entry in entries)) > BYTES_MAX:
        raise too_large(root, f"{_size(size)}, but at most {_size(BYTES_MAX)} can be sent", entries)
    return entries, [name for name in ignored if not is_tool_file(name)]


def is_tool_file(name: str) -> bool:
    """Whether editors or build tools write this path, so that no program misses it."""
    return any(fnmatch.fnmatchcase(part, pattern) for part in name.split("/") for pattern in _TOOL_FILES)


def summarize_names(names: Sequence[str]) -> str:
    first = sorted(names, key=lambda name: (name.count("/"), name))[:_NAMED_MAX]
    return ", ".join(first) + (f" and {len(names) - len(first):,} more" if len(names) > len(first) else "")


def too_large(root: Path, problem: str, entries: Iterable[Entry]) -> ValueError:
    largest = sorted(entries, key=lambda entry: -entry.size)[:5]
    names = ", ".join(f"{entry.name} ({_size(entry.size)})" for entry in largest)
    advice = "List what the agents do not need in .gitignore or .profferignore"
    return ValueError(f"project: {root} has {problem}. Its largest files are {names}. {advice}")


def pack(entries: Iterable[Entry], packages: Mapping[str, bytes]) -> bytes:
    output = io.BytesIO()
    with zipfile.ZipFile(output, "w") as archive:
        for entry in entries:
            info = zipfile.ZipInfo(entry.name)
            info.external_attr = entry.mode << 16
            archive.writestr(info, _content(entry), zipfile.ZIP_DEFLATED, compresslevel=1)
        for name, content in packages.items():
            archive.writestr(zipfile.ZipInfo(name), content)
    return output.getvalue()


def _content(entry: Entry) -> bytes:
    if stat.S_ISLNK(entry.mode):
        return os.fsencode(os.path.relpath(os.path.realpath(entry.path), entry.path.parent))
    return b"" if stat.S_ISDIR(entry.mode) else entry.path.read_bytes()


def _walk(root: Path, directory: Path, rules: _Rules, ignored: list[str]) -> Iterator[Entry]:
    rules = [*rules, *_rules_in(directory)]
    for path in sorted(directory.iterdir()):
        found = path.lstat()
        if path.name in _NEVER_SENT or _is_environment(path):
            continue
        if file := _ignoring_file(path, stat.S_ISDIR(found.st_mode), rules):
            ignored += [path.relative_to(root).as_posix()] if file.name == ".gitignore" else []
            continue
        name = _name(root, path)
        if stat.S_ISDIR(found.st_mode):
            yield Entry(name, path, found.st_mode, 0, found.st_mtime_ns)
            yield from _walk(root, path, rules, ignored)
        elif stat.S_ISLNK(found.st_mode) and not Path(os.path.realpath(path)).is_relative_to(root):
            advice = "Replace it with a copy, or list it in .profferignore"
            raise ValueError(f"project: the link {name} leads outside of {root}, to {os.readlink(path)}. {advice}")
        elif stat.S_ISLNK(found.st_mode) or stat.S_ISREG(found.st_mode):
            yield Entry(name, path, found.st_mode, found.st_size, found.st_mtime_ns)


def _name(root: Path, path: Path) -> str:
    name = path.relative_to(root).as_posix()
    if name.encode(errors="replace").decode() != name:
        raise ValueError(f"project: the name of {name!r} is not UTF-8. Rename it, or list it in .profferignore")
    return name


def _is_environment(path: Path) -> bool:
    return any(os.path.exists(path / mark) for mark in _ENVIRONMENT_MARKS)


def _rules_above(root: Path) -> _Rules:
    """As in git, the ignore files of a repository also hold in its subdirectories."""
    levels = [root, *root.parents]
    top = next((index for index, level in enumerate(levels) if (level / ".git").exists()), 0)
    rules = [rule for level in reversed(levels[1 : top + 1]) for rule in _rules_in(level)]
    # A folder that its repository ignores, such as a build directory, would be empty.
    return [] if _ignoring_file(root, True, rules) else rules


def _rules_in(directory: Path) -> _Rules:
    files = [path for name in IGNORE_FILES if (path := directory / name).is_file()]
    if not files:
        return []
    from pathspec import GitIgnoreSpec

    try:
        return [(path, GitIgnoreSpec.from_lines(read_text(path).splitlines())) for path in files]
    except ValueError as error:
        raise ValueError(f"project: an ignore file in {directory} is invalid: {error}") from error


def _ignoring_file(path: Path, is_directory: bool, rules: _Rules) -> Path | None:
    for file, patterns in reversed(rules):
        is_ignored = patterns.check_file(path.relative_to(file.parent).as_posix() + "/" * is_directory).include
        if is_ignored is not None:
            return file if is_ignored else None
    return None


def read_text(path: Path) -> str:
    """Reads UTF-8, or the UTF-16 that PowerShell writes."""
    content = path.read_bytes()
    return content.decode("utf-16" if content[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "replace")


def _size(count: int) -> str:
    return f"{count / 2**20:,.1f} MiB" if count >= 1 << 20 else f"{count / 1024:,.0f} KiB"
