"""Finds the script's globals whose copies on workers may be outdated.

A call brings the globals that its code names. It may also reach those of earlier calls, through `eval` or through an
object that a module keeps. So workers drop an earlier call's global, unless it is a constant that has never changed.
"""

from __future__ import annotations

import functools
import re
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from types import CellType, FunctionType
from typing import Any, NamedTuple

from proffer.pool.remote.constants import is_constant

_MISSING = object()
_UNDEFINED = re.compile(r"'(\w+)' is not defined")
_INTERNAL = re.compile(r"_\w+_|_abc_impl|_field_defaults")
"""Python keeps the state of classes, enums and named tuples in these attributes."""


class _Entry(NamedTuple):
    read: Callable[[], object]
    """Returns the present value."""
    value: object
    """The value that was sent."""


class SentGlobals:
    """Any thread may call these methods."""

    def __init__(self) -> None:
        self.changing: list[str] = []
        """Workers drop these globals before a call that does not bring them. Each worker gets each name once."""
        self._is_changing: set[str] = set()
        self._constants: dict[str, list[_Entry]] = {}
        self._lock = threading.RLock()

    def record(self, namespace: Mapping[str, Any], sent: Mapping[str, Any]) -> None:
        """Notes the globals in the pickle of one of the script's functions."""
        with self._lock:
            for name, value in sent.items():
                if name in self._constants:
                    if self._constants[name][0].value is not value:
                        self._mark(name)
                elif name not in self._is_changing:
                    self._constants[name] = _entries_of(namespace, name, value)
                    if not all(_is_lasting(entry.value) for entry in self._constants[name]):
                        self._mark(name)

    def check(self) -> None:
        """Runs before each call is submitted."""
        with self._lock:
            changed = [
                name for name, entries in self._constants.items() for read, value in entries if read() is not value
            ]
            for name in set(changed):
                self._mark(name)

    def _mark(self, name: str) -> None:
        del self._constants[name]
        self._is_changing.add(name)
        self.changing.append(name)


def _entries_of(namespace: Mapping[str, Any], name: str, value: object) -> list[_Entry]:
    """The first entry has the value that was sent, even if another thread has replaced the global by now."""
    entries = [_Entry(functools.partial(namespace.get, name, _MISSING), value)]
    seen = {id(value)}
    for read in _parts(value):
        entries += _entries(read, seen)
    return entries


def _entries(read: Callable[[], object], seen: set[int]) -> Iterator[_Entry]:
    """A value, and all others that its pickle contains as parts of functions and of the script's classes."""
    value = read()
    yield _Entry(read, value)
    if id(value) not in seen:
        seen.add(id(value))
        for read_part in _parts(value):
            yield from _entries(read_part, seen)


def _parts(value: object) -> Iterator[Callable[[], object]]:
    namespaces: list[Mapping[str, Any]] = []
    if isinstance(value, type):
        namespaces = [vars(kind) for kind in value.__mro__ if kind.__module__ == "__main__"]
    elif isinstance(value, FunctionType) and (value.__module__ == "__main__" or "<locals>" in value.__qualname__):
        namespaces = [vars(value), value.__kwdefaults__ or {}]
        yield functools.partial(getattr, value, "__defaults__")
        yield from (functools.partial(_content, cell) for cell in value.__closure__ or ())
    for namespace in namespaces:
        names = [name for name in list(namespace) if not _INTERNAL.fullmatch(name)]
        yield from (functools.partial(namespace.get, name, _MISSING) for name in names)


def _content(cell: CellType) -> object:
    try:
        return cell.cell_contents
    except ValueError:
        return _MISSING


def _is_lasting(value: object) -> bool:
    """Functions and other descriptors count as code. Workers look up a logger by its name."""
    return is_constant(value) or hasattr(type(value), "__get__") or type(value).__module__ == "logging"


def missing_global(error: object) -> str | None:
    """The variable of the script that a call has not found on its worker."""
    found = _UNDEFINED.search(str(error)) if isinstance(error, NameError) else None
    return found[1] if found and hasattr(sys.modules.get("__main__"), found[1]) else None


sent_globals = SentGlobals()
"""All pools share this, because they can share pickles."""
