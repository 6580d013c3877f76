"""Gives all functions of the client's script the same global variables, as they have in the script.

A pickle contains the globals and class attributes of its time. cloudpickle would give its functions their own globals,
and write its class attributes over those of all other pickles. So each pickle's values stay in `ScriptVariables`, and
are put in place for the batches that use this pickle.
"""

from __future__ import annotations

import dis
import functools
import math
import pickle
import weakref
from collections.abc import Callable, Iterator
from types import CodeType, FunctionType
from typing import Any

from .protocol import OWN_GLOBALS
from .results import client_classes

Variable = tuple[type | None, str]
"""An attribute of a class, or with None a global variable."""

MISSING = object()

_STORE_GLOBAL = dis.opmap["STORE_GLOBAL"]

shared_globals: dict[str, Any] = {"__name__": "__main__"}
workers_own: set[Variable] = set()
"""The variables that no pickle changes."""
changing: set[str] = set()
"""The globals that only batches whose pickles have them may see. The client may have other values by now."""

_sources: dict[Variable, ScriptVariables] = {}
"""Where the present batch has each value from."""
_applied: set[ScriptVariables] = set()
_attributes: weakref.WeakKeyDictionary[type, set[str]] = weakref.WeakKeyDictionary()
"""The names that any pickle has given a class."""


class ScriptVariables:
    """If several in a batch have a variable, the one with the highest `rank` decides, and among equals the first."""

    def __init__(self, rank: float = math.inf) -> None:
        self.rank = rank
        self.values: dict[Variable, Any] = {}
        self.uses: list[ScriptVariables] = []
        """Those of the shared objects in its pickle."""
        self.classes: set[type] = set()

    def unpickler(self, file: Any) -> pickle.Unpickler:
        _applied.add(self)
        unpickler = _Unpickler(file)
        unpickler.variables = self
        return unpickler

    def apply(self) -> None:
        if self in _applied:
            return
        _applied.add(self)
        for variable, value in self.values.items():
            if self._claim(variable) and read(variable) is not value:
                _write(variable, value)
        for kind in self.classes:
            self._remove_other_attributes(kind)
        for used in self.uses:
            used.apply()

    def is_in_use(self) -> bool:
        return self in _applied

    def release(self) -> None:
        """Frees its data before the next batch would."""
        for (kind, name), value in self.values.items():
            is_data = name in changing or isinstance(value, bytes | str | tuple | frozenset)
            if kind is None and is_data and shared_globals.get(name, MISSING) is value:
                del shared_globals[name]
        self.values.clear()

    def fill_function(self, fill: Callable[..., None], function: FunctionType, state: tuple[Any, Any]) -> None:
        if function.__globals__ is shared_globals:
            # What the client lacks must not come from the calls of another pickle.
            absent = dict.fromkeys(assigned_names(function.__code__), MISSING)
            changing.update(absent)
            for name, value in self._add(None, absent | state[1]["__globals__"]).items():
                _write((None, name), value)
            state[1]["__globals__"] = {}
        fill(function, state)

    def fill_class(self, fill: Callable[..., object], kind: type, state: tuple[dict[str, Any], Any]) -> object:
        attributes = dict(state[0])
        # This entry is no attribute, but lists the subclasses to register.
        subclasses = {"_abc_impl": attributes.pop("_abc_impl")} if "_abc_impl" in attributes else {}
        if workers_own:
            client_classes.add(kind)
        self.classes.add(kind)
        _attributes.setdefault(kind, set()).update(name for name in attributes if not name.startswith("__"))
        filled = fill(kind, (self._add(kind, attributes) | subclasses, state[1]))
        self._remove_other_attributes(kind)
        return filled

    def _remove_other_attributes(self, kind: type) -> None:
        """An attribute from another pickle would hide the one that the class inherits in this one."""
        for name in _attributes[kind] & vars(kind).keys():
            if (kind, name) not in self.values and self._claim((kind, name)):
                delattr(kind, name)

    def _add(self, kind: type | None, values: dict[str, Any]) -> dict[str, Any]:
        """Returns those to put in place now."""
        self.values.update(((kind, name), value) for name, value in values.items() if (kind, name) not in workers_own)
        return {name: value for name, value in values.items() if self._claim((kind, name))}

    def _claim(self, variable: Variable) -> bool:
        source = _sources.get(variable, self)
        if variable in workers_own or (source is not self and source.rank >= self.rank):
            return False
        _sources[variable] = self
        return True


class _Unpickler(pickle.Unpickler):
    variables: ScriptVariables

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        if (module, name) == ("copyreg", "_reconstructor"):
            return lambda kind, base, state: _sentinel(state) if kind is object else found(kind, base, state)
        if not module.startswith("cloudpickle"):
            return found
        if name == "_make_function":
            return functools.partial(_make_function, found)
        if name == "_function_setstate":
            return functools.partial(self.variables.fill_function, found)
        return functools.partial(self.variables.fill_class, found) if name == "_class_setstate" else found


def begin_batch() -> None:
    """What the last batch has assigned stays with the pickles that it has used."""
    for variable, source in _sources.items():
        if (value := read(variable)) is not MISSING:
            source.values[variable] = value
    _sources.clear()
    _applied.clear()


def drop_outdated() -> None:
    """Runs when a batch has put its own values in place."""
    for name in changing & shared_globals.keys():
        if (None, name) not in _sources and (None, name) not in workers_own:
            del shared_globals[name]


def read(variable: Variable) -> Any:
    kind, name = variable
    return (shared_globals if kind is None else vars(kind)).get(name, MISSING)


def _write(variable: Variable, value: object) -> None:
    kind, name = variable
    if kind is not None:
        setattr(kind, name, value)
    elif value is MISSING:
        shared_globals.pop(name, None)
    else:
        shared_globals[name] = value


def assigned_names(code: CodeType) -> Iterator[str]:
    """The global variables that a function may assign."""
    # Most functions assign none, and this check is much faster than `dis`.
    if _STORE_GLOBAL in code.co_code[::2]:
        yield from (one.argval for one in dis.get_instructions(code) if one.opcode == _STORE_GLOBAL)
    for constant in code.co_consts:
        if type(constant) is CodeType:
            yield from assigned_names(constant)


@functools.lru_cache(1024)
def _sentinel(_id_on_client: int) -> object:
    """A plain `object()` is compared by its identity, so all pickles get the same one."""
    return object()


def _make_function(make: Callable[..., FunctionType], code: CodeType, own: dict[str, Any], *rest: Any) -> FunctionType:
    if own.get("__name__") != "__main__" or OWN_GLOBALS in own:
        return make(code, own, *rest)
    shared_globals.update(own)
    return make(code, shared_globals, *rest)
