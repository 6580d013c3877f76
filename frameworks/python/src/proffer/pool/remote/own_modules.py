"""Imports the user's own modules on a worker, and describes their variables so that the client can compare them."""

from __future__ import annotations

import contextlib
import enum
import importlib
import itertools
import os
import re
import sys
import zlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from types import FunctionType, ModuleType, SimpleNamespace
from typing import Any

from .constants import MODULES_OF_CONSTANTS
from .import_guard import ImportGuard
from .results import IMMUTABLE, summarize

Checksums = tuple[int, ...]
"""Two variables are equal if they have one of these in common."""

Variables = dict[str, Checksums | None]
"""By names such as `config.LIMIT`. None: the variable is not compared."""

_OBJECTS_MAX = 1000
_TEXT_MAX = 10_000
_ADDRESS = re.compile(r"0x[0-9a-fA-F]+")
_COMPARED_BY_REPR = MODULES_OF_CONSTANTS | {"numpy", "pandas"}


class ImportedModules:
    def __init__(self) -> None:
        self._names: list[str] = []
        self._after_import: Variables = {}
        self._own: set[str] = set()
        """The variables that the initializer or a call has changed. They belong to the worker."""
        self._failures: dict[str, str] = {}
        self._guard = ImportGuard()

    def add(self, names: list[str]) -> None:
        self._note_changes()
        self._names += names
        for name in names:
            self._import(name)
        # In a cycle of imports, a module may only work after another one.
        for name in self._failures.keys() & names:
            self._import(name)
        self._after_import = variables_of(self._names)

    def report(self) -> tuple[int, Variables, dict[str, str]]:
        """The number of modules, their variables, and why imports have failed."""
        self._note_changes()
        return len(self._names), self._after_import | dict.fromkeys(self._own), self._failures

    def _import(self, name: str) -> None:
        try:
            with self._guard.active():
                importlib.import_module(name)
            self._failures.pop(name, None)
        except BaseException as error:
            self._failures[name] = summarize(error)

    def _note_changes(self) -> None:
        self._own.update(name for name, _ in variables_of(self._names).items() ^ self._after_import.items())


def variables_of(modules: list[str]) -> Variables:
    found: Variables = {}
    own = {*modules, "__main__"}
    for module in modules:
        attributes = getattr(sys.modules.get(module), "__dict__", {})
        directory = os.path.dirname(attributes.get("__file__") or "/")
        for name, value in _with_class_attributes(module, attributes):
            found[f"{module}.{name}"] = _checksums(value, own, directory)
    return found


def _with_class_attributes(module: str, attributes: Mapping[str, Any]) -> Iterator[tuple[str, object]]:
    for name, value in _without_special(attributes):
        yield name, value
        if issubclass(type(value), type) and vars(value).get("__module__") == module:
            is_enum = issubclass(value, enum.Enum)
            yield from ((f"{name}.{key}", inner) for key, inner in _without_special(vars(value)) if not is_enum)


def _without_special(attributes: Mapping[str, Any]) -> list[tuple[str, Any]]:
    return [(name, value) for name, value in dict(attributes).items() if not str(name).startswith("__")]


def _checksums(value: object, own: Collection[str], directory: str) -> Checksums | None:
    kind = type(value)
    # The two sides may have loaded different submodules and lazy imports.
    if issubclass(kind, ModuleType) or kind.__name__ == "lazy_import":
        return None
    # The user's code runs in `repr` and in containers, and other threads may change a value meanwhile.
    with contextlib.suppress(Exception):
        texts = ["\0".join(itertools.islice(_words(value, own), _OBJECTS_MAX))]
        # A path that is derived from `__file__` names the worker's copy of the same place.
        if issubclass(kind, str | os.PathLike) and os.path.isabs(path := str(value)):
            texts.append(os.path.relpath(path, directory))
        return tuple(zlib.crc32(text.encode(errors="replace")) for text in texts)
    return None


def _words(top: Any, own: Collection[str]) -> Iterator[str]:
    """Describes a value and what it contains, breadth first. The words do not depend on the process."""
    values = [top]
    for value in values:
        kind = type(value)
        yield kind.__qualname__
        inner: Iterable[object] = ()
        if kind is str or kind is bytes:
            yield f"{len(value)} {value[:_TEXT_MAX]!r}"
        elif kind in IMMUTABLE or kind.__module__.partition(".")[0] in _COMPARED_BY_REPR:
            yield repr(value) if kind in IMMUTABLE else _ADDRESS.sub("", repr(value))
        elif issubclass(kind, type | FunctionType):
            yield value.__qualname__
            if value.__module__ in own:
                inner = [cell.cell_contents for cell in getattr(value, "__closure__", None) or ()]
        elif issubclass(kind, enum.Enum):
            yield str(value.name)
        elif issubclass(kind, set | frozenset):
            # The order of a set depends on the process.
            small = value if len(value) <= _OBJECTS_MAX else ()
            yield f"{len(value)} {sorted(next(itertools.islice(_words(item, own), 1, 2), '') for item in small)}"
        elif kind.__module__ == "configparser" and kind.__name__.endswith("Parser"):
            inner = [value.items(section, raw=True) for section in value]
        elif issubclass(kind, dict | list | tuple) or kind.__module__ == "collections":
            yield str(len(value))
            inner = itertools.chain.from_iterable(value.items()) if isinstance(value, Mapping) else value
        elif kind.__module__ in own or kind.__module__ == "argparse" or kind is SimpleNamespace:
            slots = {name: getattr(value, name, None) for name in getattr(kind, "__slots__", ())}
            inner = itertools.chain.from_iterable(_without_special(slots | getattr(value, "__dict__", {})))
        values += itertools.islice(inner, max(_OBJECTS_MAX - len(values), 0))
