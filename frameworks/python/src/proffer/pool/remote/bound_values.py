"""Notices that the calls of a `map` change the values that are bound to its function.

A worker unpickles that function once, because its values may be large. Later calls therefore see such changes.
"""

from __future__ import annotations

import functools
import pickle
import time
import zlib
from types import FunctionType, ModuleType
from typing import Any

_CODE = (type, FunctionType, ModuleType)

_PICKLE_BYTES_MAX = 2 << 20
"""The checksum stops here, because the pickler needs memory for each object. Arrays are not counted."""

_PAUSE_PER_CHECK = 20
"""The pause between two checks, as a multiple of the time that a check takes."""

_QUICK_SECONDS = 0.0005
"""A check that takes less follows every batch."""


class BoundValues:
    """The arguments of a partial, the object of a method, or a callable object."""

    def __init__(self, function: object) -> None:
        self._values = _values_of(function)
        self._checksum = _checksum(self._values) if self._values else None
        self._due = 0.0

    def have_changed(self) -> bool:
        """Call this after each batch. It returns True at most once."""
        begun = time.monotonic()
        if self._checksum is None or begun < self._due:
            return False
        if _checksum(self._values) != self._checksum:
            self._checksum = None
            return True
        seconds = time.monotonic() - begun
        if seconds > _QUICK_SECONDS:
            self._due = begun + _PAUSE_PER_CHECK * seconds
        return False


def _values_of(function: object) -> list[object]:
    if isinstance(function, functools.partial):
        return [*function.args, *function.keywords.values(), *_values_of(function.func)]
    value = getattr(function, "__self__", function)
    return [] if value is None or isinstance(value, _CODE) else [value]


class _SizeLimitError(Exception):
    pass


class _Checksum:
    """A file that keeps only the checksum of its content."""

    def __init__(self) -> None:
        self.value = 0
        self._written = 0

    def add_array(self, content: pickle.PickleBuffer) -> None:
        self.value = zlib.crc32(content.raw(), self.value)

    def write(self, content: Any) -> None:
        self.value = zlib.crc32(content, self.value)
        self._written += len(content)
        if self._written > _PICKLE_BYTES_MAX:
            raise _SizeLimitError


class _Pickler(pickle.Pickler):
    def reducer_override(self, value: object) -> Any:
        # Code counts by its identity. Its variables have rules of their own.
        return (abs, (id(value),)) if isinstance(value, _CODE) else NotImplemented


def _checksum(values: list[object]) -> int | None:
    """Returns None if the values cannot be pickled."""
    checksum = _Checksum()
    try:
        _Pickler(checksum, protocol=5, buffer_callback=checksum.add_array).dump(values)
    except _SizeLimitError:
        pass
    except Exception:
        return None
    return checksum.value
