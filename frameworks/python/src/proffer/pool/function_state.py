"""Recognises that a simple function of the script is unchanged, which is much faster than pickling it again."""

from __future__ import annotations

import builtins
import operator
import sys
from types import FunctionType, ModuleType
from typing import NamedTuple

import cloudpickle

from proffer.pool.remote.pickler import names_in
from proffer.pool.remote.results import IMMUTABLE


class FunctionState(NamedTuple):
    """A function's code, attributes and global variables."""

    values: list[object]
    sizes: tuple[int, ...]

    def is_same(self, other: FunctionState | None) -> bool:
        # Equal values, such as 1 and 1.0, can have different pickles.
        return other is not None and self.sizes == other.sizes and all(map(operator.is_, self.values, other.values))


def state_of(function: object) -> FunctionState | None:
    """None if the function uses anything that can change in place."""
    if type(function) is not FunctionType or function.__module__ != "__main__":
        return None
    try:
        return _read_state(function)
    except Exception:
        # Annotations may be evaluated only now. Pickling then reports the error.
        return None


def _read_state(function: FunctionType) -> FunctionState | None:
    if function.__closure__ or function.__dict__ or function.__kwdefaults__:
        return None
    code, variables, defaults = function.__code__, function.__globals__, function.__defaults__ or ()
    names = [name for name in names_in(code) if name in variables]
    annotations = function.__annotations__
    values = [function.__doc__, *defaults, *map(variables.__getitem__, names), *annotations.values()]
    if not all(type(value) in IMMUTABLE or _is_pickled_by_name(value) for value in values):
        return None
    values += (function, code, function.__name__, function.__qualname__, *names, *annotations)
    # The pickle also names the submodules that have been imported.
    return FunctionState(values, (len(defaults), len(names), len(annotations), len(sys.modules)))


def _is_pickled_by_name(value: object) -> bool:
    if type(value) is ModuleType:
        by_value = tuple(f"{name}." for name in cloudpickle.list_registry_pickle_by_value())
        return value.__name__ in sys.modules and not f"{value.__name__}.".startswith(by_value)
    return type(value) is type and getattr(builtins, value.__name__, None) is value
