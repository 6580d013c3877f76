"""The shared objects and functions that a worker has received."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Any

from . import chunks
from .bound_values import BoundValues
from .script_globals import ScriptVariables

_LARGE_BYTES = 1 << 20

_pickles: dict[int, chunks.Chunks] = {}
_values: dict[int, tuple[Any, ScriptVariables]] = {}
_errors: dict[int, BaseException] = {}
_large: dict[int, ScriptVariables] = {}
"""Those that each large pickle has last given. They would otherwise stay among the script's globals."""
_loading: list[ScriptVariables] = []
bound_values: dict[int, BoundValues] = {}
"""The bound values of each map's function, by key."""


def add(key: int, pickled: chunks.Chunks) -> None:
    _pickles[key] = pickled


def load(pickled: chunks.Chunks, variables: ScriptVariables) -> Any:
    _loading.append(variables)
    try:
        return chunks.load(pickled, variables.unpickler)
    finally:
        _loading.pop()


def get(key: int, *, is_function: bool = False) -> Any:
    """Unpickles an object once, and keeps only the value."""
    if key in _pickles:
        # Later objects have higher keys, but the variables of a call's function are the latest of all.
        variables = ScriptVariables(math.inf if is_function else key)
        _note_if_large(key, variables)
        try:
            _values[key] = load(_pickles.pop(key), variables), variables
        except BaseException as error:
            _errors[key] = error
    if key in _errors:
        raise _errors[key].with_traceback(None)
    value, variables = _values[key]
    variables.apply()
    if _loading:
        _loading[-1].uses.append(variables)
    return value


def copy(key: int) -> Any:
    """Unpickles an object again, so that a call does not see the changes of earlier calls."""
    pickled, variables = _pickles[key].read(_pickles[key].size), ScriptVariables()
    _pickles[key].extend([pickled])
    if key in _large and not _large[key].is_in_use():
        _large[key].release()
    _note_if_large(key, variables)
    return load(chunks.Chunks([pickled]), variables)


def _note_if_large(key: int, variables: ScriptVariables) -> None:
    if _pickles[key].size >= _LARGE_BYTES:
        _large[key] = variables


def forget(keys: Iterable[int]) -> None:
    for key in keys:
        if key in _large:
            _large.pop(key).release()
        for table in (_pickles, _values, _errors, bound_values):
            table.pop(key, None)
