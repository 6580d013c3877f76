"""Runs the initializer, and finds the variables that belong to the worker from then on."""

from __future__ import annotations

import operator
from collections.abc import Callable
from types import FunctionType
from typing import Any

from . import objects
from .chunks import Chunks
from .constants import is_constant
from .results import client_classes
from .script_globals import ScriptVariables, Variable, assigned_names, begin_batch, read, shared_globals, workers_own


class InitialVariables(ScriptVariables):
    """The initializer's objects use its values, unless a call brings later ones."""

    def __init__(self) -> None:
        super().__init__(0)
        self._assigned: set[Variable] = set()

    def fill_function(self, fill: Callable[..., None], function: FunctionType, state: tuple[Any, Any]) -> None:
        super().fill_function(fill, function, state)
        # A thread may assign these later, and the new value may equal the client's. Methods only come with their class.
        if function.__globals__ is shared_globals and "." not in function.__qualname__.rpartition("<locals>.")[2]:
            self._assigned.update((None, name) for name in assigned_names(function.__code__))

    def run(self, pickled: Chunks) -> None:
        initializer, arguments = objects.load(pickled, self)
        if initializer is None:
            return
        before = {variable: _contents(read(variable)) for variable in self._variables() if _may_follow(variable)}
        initializer(*arguments)
        workers_own.update(self._assigned)
        for variable in self._variables():
            earlier = before.get(variable)
            if earlier is None or not _is_same(earlier, _contents(read(variable))):
                workers_own.add(variable)
        client_classes.update(self.classes)
        # Calls may replace these values, which must then be freed.
        begin_batch()
        self.values = {variable: value for variable, value in self.values.items() if variable not in workers_own}

    def _variables(self) -> list[Variable]:
        attributes = [(kind, name) for kind in self.classes for name in list(vars(kind))]
        return [*((None, name) for name in list(shared_globals)), *attributes]


def _may_follow(variable: Variable) -> bool:
    """Whether it follows the client, unless the initializer changes it."""
    return variable[0] is not None or is_constant(read(variable))


def _is_same(earlier: list[object], later: list[object]) -> bool:
    return len(earlier) == len(later) and all(map(operator.is_, earlier, later))


def _contents(value: object) -> list[object]:
    """The value with the objects that it holds directly."""
    if isinstance(value, dict):
        return [value, *value, *value.values()]
    return [value, *value] if isinstance(value, list | set) else [value]
