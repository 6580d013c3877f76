"""Pickles functions, arguments and shared objects on the client."""

from __future__ import annotations

import copyreg
import dis
import functools
import importlib
import itertools
import operator
import pickle
import random
import sys
import warnings
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import PosixPath
from types import CodeType, FunctionType
from typing import Any, Generic, NamedTuple, TypeVar

from proffer.pool.errors import SerializationError
from proffer.pool.estimate import Estimate
from proffer.pool.function_state import FunctionState, state_of
from proffer.pool.imports import modules_of
from proffer.pool.remote.chunks import Piece, dump
from proffer.pool.remote.dask_tasks import is_temporary_partd
from proffer.pool.remote.pickler import Pickler
from proffer.pool.remote.protocol import OWN_GLOBALS
from proffer.pool.sent_globals import sent_globals
from proffer.pool.unpickling import sent_classes

T = TypeVar("T")

RECENT_FUNCTIONS = 64
RECENT_BYTES_MAX = 64 << 10

_NONE: frozenset[str] = frozenset()

_COPIED_MEMMAP = (
    "workers get a copy of a numpy.memmap, so what they write to it is lost. Return the values instead, or open it "
    'with mode="r" if they only read it'
)

_keys = itertools.count(1)


class Pickled(NamedTuple):
    pieces: list[Piece]
    uses: list[Shared[Any]]
    """The worker needs these objects to unpickle the pieces."""
    modules: frozenset[str] = _NONE
    """The worker imports these, also for the objects in `uses`."""
    paths: frozenset[str] = _NONE
    """The absolute `Path` objects, and the files of functions that use `__file__`."""
    has_generator: bool = False
    """Whether it contains the state of a generator of random numbers."""


class Shared(Generic[T]):
    """A value that each worker gets once. A call that is given this handle, however deeply nested, gets the value."""

    def __init__(self, pickled: Pickled) -> None:
        self.key = next(_keys)
        self.pickled = pickled

    def __reduce__(self) -> tuple[Any, ...]:
        """Other picklers than the pool's include the value."""
        if self.pickled.uses:
            raise pickle.PicklingError("only a pool can pickle a shared value that contains other shared values")
        return pickle.loads, (b"".join(self.pickled.pieces),)

    def __repr__(self) -> str:
        return f"<Shared: {sum(map(len, self.pickled.pieces)):,} bytes>"


class Copied:
    """A copy of a shared value, which each batch makes anew. Equal values share their bytes, but not this."""

    def __init__(self, original: Shared[Any]) -> None:
        self.original = original

    def __reduce__(self) -> tuple[Any, ...]:
        return self.original.__reduce__()


class Function(Shared[Any]):
    def __init__(self, pickled: Pickled) -> None:
        super().__init__(pickled)
        self.estimate = Estimate()


class _Last(NamedTuple):
    function: Function
    state: FunctionState | None


class Functions:
    """Recognises a function by its pickle. Its name and its id stay the same when its globals or defaults change."""

    def __init__(self) -> None:
        self._known: weakref.WeakValueDictionary[bytes, Function] = weakref.WeakValueDictionary()
        self._recent: deque[Function] = deque(maxlen=RECENT_FUNCTIONS)
        self._last: _Last | None = None

    def get(self, function: Callable[..., Any]) -> Function:
        state, last = state_of(function), self._last
        if state and last and state.is_same(last.state):
            return last.function
        pickled = pickle_function(function)
        content = b"".join(pickled.pieces)
        known = self._known.get(content)
        if known is None:
            known = self._known[content] = Function(pickled._replace(pieces=[content]))
            if len(content) <= RECENT_BYTES_MAX and not pickled.uses:
                self._recent.append(known)
        # Another thread may have changed a variable meanwhile.
        is_unchanged = state and state.is_same(state_of(function))
        self._last = _Last(known, state if is_unchanged else None)
        return known


class _WorkersObjects:
    def __reduce__(self) -> tuple[Any, ...]:
        return importlib.import_module, ("_proffer_worker.objects",)


class _Pickler(Pickler):
    uses: list[Shared[Any]]
    modules: set[str]
    paths: set[str]
    generators: list[object]
    classes: dict[type, Shared[Any]] | None

    def reducer_override(self, value: object) -> Any:
        if is_temporary_partd(value):
            raise pickle.PicklingError("a shuffle through one worker's disk would lose rows; use the method 'tasks'")
        if type(value) is object:
            # Workers recognise a sentinel by this id. Other unpicklers ignore it.
            return vars(copyreg)["_reconstructor"], (object, object, id(value))
        if type(value) is FunctionType and _is_unpickled_script(value.__globals__):
            self.globals_ref.setdefault(id(value.__globals__), {"__name__": "__main__", OWN_GLOBALS: True})
        if self.classes is not None and isinstance(value, type) and _is_pickled_by_value(value):
            if value not in self.classes:
                self.classes[value] = Shared(pickle_value(value, lambda: "its class"))
            value = self.classes[value]
        if type(value) is not Shared and type(value) is not Copied:
            self.modules.update(modules_of(value))
            if path := _path_in(value):
                self.paths.add(path)
            if _is_writable_memmap(value):
                warnings.warn(_COPIED_MEMMAP, RuntimeWarning, stacklevel=1)
            if _is_generator(value):
                if reference := _global_generator(value):
                    return reference
                self.generators.append(value)
            reduced = super().reducer_override(value)
            if isinstance(value, type) and reduced is not NotImplemented:
                sent_classes.add(value)
            if type(value) is FunctionType and reduced is not NotImplemented and _is_script(value.__globals__):
                sent_globals.record(value.__globals__, reduced[2][1]["__globals__"])
            return reduced
        method, shared = ("copy", value.original) if isinstance(value, Copied) else ("get", value)
        self.uses.append(shared)
        self.modules |= shared.pickled.modules
        return operator.methodcaller(method, shared.key), (_WorkersObjects(),)


def _is_script(variables: dict[str, Any]) -> bool:
    return variables.get("__name__") == "__main__" and not _is_unpickled_script(variables)


def _is_unpickled_script(variables: dict[str, Any]) -> bool:
    """Whether these globals belong to a script's function that was loaded from a pickle, such as a saved model's."""
    return variables.get("__name__") == "__main__" and "__spec__" not in variables and "__cached__" not in variables


def _is_writable_memmap(value: object) -> bool:
    return type(value).__name__ == "memmap" and getattr(value, "mode", None) in ("r+", "w+")


def _is_generator(value: object) -> bool:
    kind = type(value)
    is_of_numpy = kind.__name__ in ("Generator", "RandomState") and kind.__module__.startswith("numpy.")
    return is_of_numpy or isinstance(value, random.Random)


def _global_generator(value: object) -> tuple[Any, ...] | None:
    """`from random import random` binds the process's own generator. A worker has to use its own one instead."""
    for name, attribute in (("random", "_inst"), ("numpy.random.mtrand", "_rand")):
        if getattr(sys.modules.get(name), attribute, None) is value:
            return getattr, (sys.modules[name], attribute)
    return None


def _path_in(value: object) -> str | None:
    if type(value) is FunctionType and value.__module__ == "__main__" and _reads_own_file(value.__code__):
        return value.__globals__.get("__file__")
    return str(value) if type(value) is PosixPath and value.is_absolute() else None


@functools.lru_cache(1024)
def _reads_own_file(code: CodeType) -> bool:
    own = dis.get_instructions(code) if "__file__" in code.co_names else ()
    nested = (constant for constant in code.co_consts if type(constant) is CodeType)
    return any((one.opname, one.argval) == ("LOAD_GLOBAL", "__file__") for one in own) or any(
        map(_reads_own_file, nested)
    )


def _is_pickled_by_value(kind: type) -> bool:
    return kind.__module__ == "__main__" or "<locals>" in kind.__qualname__


def pickle_value(value: object, describe: Callable[[], str], classes: dict[type, Shared[Any]] | None = None) -> Pickled:
    """Pickles with the same `classes` share the script's classes, instead of each containing their code."""
    uses: list[Shared[Any]] = []
    modules: set[str] = set()
    paths: set[str] = set()
    generators: list[object] = []

    def pickler(file: object, protocol: int) -> _Pickler:
        created = _Pickler(file, protocol)
        created.uses, created.modules, created.paths, created.classes = uses, modules, paths, classes
        created.generators = generators
        return created

    try:
        pieces = dump(value, pickler)
        imports = frozenset(modules) if modules else _NONE
        return Pickled(pieces, uses, imports, frozenset(paths) if paths else _NONE, bool(generators))
    except Exception as error:
        raise SerializationError(f"{describe()} cannot be pickled: {type(error).__name__}: {error}") from error


def pickle_function(function: Callable[..., Any]) -> Pickled:
    return pickle_value(function, lambda: f"the function {name_of(function)}{_culprit(_captured(function))}")


def pickle_arguments(name: str, args: Sequence[object], kwargs: dict[str, object]) -> Pickled:
    def describe() -> str:
        named = {str(index): value for index, value in enumerate(args, 1)} | kwargs
        found = _first_unpicklable(named)
        return f"argument {found} of {name}" if found else f"the arguments of {name}"

    return pickle_value([(args, kwargs)], describe)


def name_of(function: object) -> str:
    function = getattr(function, "func", function) if not hasattr(function, "__qualname__") else function
    return str(getattr(function, "__qualname__", type(function).__qualname__))


def _captured(function: object) -> dict[str, object]:
    """The variables that are pickled with a function."""
    import inspect

    try:
        variables = inspect.getclosurevars(function)  # type: ignore[arg-type]
    except (TypeError, ValueError):
        return {}
    return {**variables.globals, **variables.nonlocals}


def _culprit(variables: dict[str, object]) -> str:
    found = _first_unpicklable(variables)
    return f", which uses the variable {found}," if found else ""


def _first_unpicklable(values: dict[str, object]) -> str | None:
    for name, value in values.items():
        try:
            pickle_value(value, str)
        except SerializationError:
            return f"{name} ({type(value).__name__})"
    return None
