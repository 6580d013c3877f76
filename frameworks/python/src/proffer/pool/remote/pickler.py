"""cloudpickle's pickler, with the parts of classes and functions that it loses or cannot pickle."""

from __future__ import annotations

import enum
import functools
import importlib
import sys
from types import CodeType, FunctionType, ModuleType
from typing import Any

import cloudpickle

if sys.version_info >= (3, 14):
    import annotationlib


class Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    def reducer_override(self, value: Any) -> Any:
        if sys.version_info >= (3, 15) and type(value) is FunctionType and value.__module__ == "__main__":
            _resolve_lazy_imports(value)
        if sys.version_info >= (3, 14):
            if type(value) is annotationlib.ForwardRef:
                # It holds the namespaces in which it was written.
                return annotationlib.ForwardRef, (value.__forward_arg__,)
            if type(value) is FunctionType:
                return self._reduce_function(value)
        reduced = super().reducer_override(value)
        if isinstance(value, type) and reduced is not NotImplemented and len(reduced) > 2:
            _complete_class(value, reduced)
        return reduced

    def _reduce_function(self, function: FunctionType) -> Any:
        """cloudpickle evaluates the annotations, which may name what only a type checker knows."""
        try:
            return super().reducer_override(function)
        except Exception:
            twin = FunctionType(
                function.__code__, function.__globals__, None, function.__defaults__, function.__closure__
            )
            for name in ("__module__", "__name__", "__qualname__", "__doc__", "__dict__", "__kwdefaults__"):
                setattr(twin, name, getattr(function, name))
            twin.__annotations__ = _annotations(function)
            return super().reducer_override(twin)


def _complete_class(kind: type, reduced: tuple[Any, ...]) -> None:
    # Slots only work if a class has them from the start. Otherwise, its objects could not return to the original class.
    if "__slots__" in vars(kind) and not issubclass(kind, tuple | enum.Enum):
        namespace = reduced[1][3]
        namespace["__slots__"] = vars(kind)["__slots__"]
    if sys.version_info >= (3, 14) and (annotations := _annotations(kind)):
        reduced[2][0].pop("__annotations_cache__", None)
        reduced[2][0]["__annotations__"] = annotations


def _annotations(owner: Any) -> dict[str, Any]:
    """From Python 3.14, annotations are evaluated when they are read. If that fails, they travel as texts."""
    if sys.version_info < (3, 14):
        return dict(owner.__annotations__)
    else:
        try:
            return annotationlib.get_annotations(owner)
        except Exception:
            return annotationlib.get_annotations(owner, format=annotationlib.Format.STRING)


def _resolve_lazy_imports(function: FunctionType) -> None:
    """Imports what the function would import when it runs, so that its pickle names these modules."""
    names = names_in(function.__code__)
    for name in names:
        value = function.__globals__.get(name)
        if type(value).__name__ == "lazy_import":
            value = function.__globals__[name] = value.resolve()  # type: ignore[union-attr]
        if type(value) is ModuleType:
            _resolve_submodules(value, names)


def _resolve_submodules(module: ModuleType, names: tuple[str, ...]) -> None:
    """After `lazy import a.b`, the submodule is imported when it is first read."""
    for name in list(getattr(sys, "lazy_modules", ())):
        package, _, below = name.partition(".")
        if package == module.__name__ and below.partition(".")[0] in names:
            importlib.import_module(name)


@functools.lru_cache(1024)
def names_in(code: CodeType) -> tuple[str, ...]:
    """The names that may be global variables, also in nested functions."""
    nested = (name for constant in code.co_consts if type(constant) is CodeType for name in names_in(constant))
    return (*code.co_names, *nested)
