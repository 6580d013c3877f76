"""Recognises the values that nothing can change in place."""

from __future__ import annotations

import dataclasses
import enum
from types import BuiltinFunctionType, FunctionType, ModuleType

from .results import IMMUTABLE

MODULES_OF_CONSTANTS = frozenset({"datetime", "decimal", "fractions", "pathlib", "re", "uuid"})


def is_constant(value: object) -> bool:
    kind = type(value)
    if isinstance(value, tuple | frozenset):
        return all(map(is_constant, value))
    if isinstance(value, FunctionType):
        return not value.__closure__ and not vars(value)
    if isinstance(value, BuiltinFunctionType):
        return isinstance(value.__self__, ModuleType)
    if kind in IMMUTABLE or kind is object or isinstance(value, type | ModuleType | enum.Enum | complex | range):
        return True
    if dataclasses.is_dataclass(value):
        fields = (getattr(value, field.name, None) for field in dataclasses.fields(value))
        return getattr(kind, "__dataclass_params__").frozen and all(map(is_constant, fields))  # noqa: B009
    is_numpy_number = any((base.__module__, base.__name__) == ("numpy", "number") for base in kind.__mro__)
    return is_numpy_number or kind.__module__.partition(".")[0] in MODULES_OF_CONSTANTS
