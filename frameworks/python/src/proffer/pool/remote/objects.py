"""The shared objects and functions that a worker has received."""

from __future__ import annotations

import io
from collections.abc import Iterable
from typing import Any

from . import chunks
from .script_globals import unpickler

_pickles: dict[int, chunks.Chunks] = {}
_values: dict[int, Any] = {}
_errors: dict[int, BaseException] = {}


def add(key: int, pickled: chunks.Chunks) -> None:
    _pickles[key] = pickled


def get(key: int) -> Any:
    """Unpickles an object once, and keeps only the value."""
    if key in _pickles:
        try:
            _values[key] = chunks.load(_pickles.pop(key), unpickler)
        except BaseException as error:
            _errors[key] = error
    if key in _errors:
        raise _errors[key].with_traceback(None)
    return _values[key]


def copy(key: int) -> Any:
    """Unpickles an object again, so that a call does not see the changes of earlier calls."""
    pickled = _pickles[key].read(_pickles[key].size)
    _pickles[key].extend([pickled])
    return unpickler(io.BytesIO(pickled)).load()


def forget(keys: Iterable[int]) -> None:
    for key in keys:
        for table in (_pickles, _values, _errors):
            table.pop(key, None)
