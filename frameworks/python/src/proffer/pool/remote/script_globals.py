"""Lets all functions of the client's script see the globals that the initializer has set.

cloudpickle gives the functions of each pickle their own globals, so the initializer's must be copied into them.
"""

from __future__ import annotations

import functools
import pickle
from collections.abc import Callable
from types import FunctionType
from typing import Any

from .chunks import Chunks, load
from .results import IMMUTABLE, client_classes

_initialized: list[dict[str, Any]] = []
"""The initializer's own globals, once it has run. Its threads may still change them."""
_constants: dict[str, Any] = {}
"""What the initializer may have only read. It may have changed on the client since."""


def run_initializer(pickled: Chunks) -> None:
    found: list[dict[str, Any]] = []
    initializer, arguments = load(pickled, functools.partial(_Unpickler, on_globals=found.append))
    if initializer is not None:
        _constants.update((name, value) for own in found[:1] for name, value in own.items() if _has_no_state(value))
        initializer(*arguments)
        _initialized.extend(found[:1])


def unpickler(file: Any) -> pickle.Unpickler:
    return _Unpickler(file, _add_initialized) if _initialized else pickle.Unpickler(file)


def refresh(function: object) -> None:
    """Gives a function that is kept for many batches the initializer's present values."""
    while isinstance(function, functools.partial):
        function = function.func
    own = getattr(function, "__globals__", {})
    if _initialized and own.get("__name__") == "__main__":
        _add_initialized(own)


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: Any, on_globals: Callable[[dict[str, Any]], None]) -> None:
        super().__init__(file)
        self._on_globals = on_globals

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        if name == "_function_setstate" and module.startswith("cloudpickle"):
            return functools.partial(_fill_function, found, self._on_globals)
        if name == "_class_setstate" and module.startswith("cloudpickle"):
            return functools.partial(_fill_class, found)
        return found


def _fill_class(fill: Callable[[type, object], object], kind: type, state: object) -> object:
    client_classes.add(kind)
    return fill(kind, state)


def _fill_function(
    fill: Callable[[FunctionType, object], None],
    on_globals: Callable[[dict[str, Any]], None],
    function: FunctionType,
    state: object,
) -> None:
    fill(function, state)
    if function.__globals__.get("__name__") == "__main__":
        on_globals(function.__globals__)


def _add_initialized(own: dict[str, Any]) -> None:
    for name, value in list(_initialized[0].items()):
        if not (name in own and name in _constants and _constants[name] is value):
            own[name] = value


def _has_no_state(value: object) -> bool:
    return type(value) in IMMUTABLE or (type(value) is FunctionType and not value.__closure__ and not vars(value))
