"""Finds the modules that a pickled object needs."""

from __future__ import annotations

import dis
import functools
import itertools
from collections.abc import Iterable
from types import CodeType, FunctionType, ModuleType

_IMPORT_NAME = dis.opmap["IMPORT_NAME"]


def module_of(value: object) -> str | None:
    """The name of a module, or the module of a class or function. It does not load a lazy module."""
    if issubclass(type(value), ModuleType):
        return str(object.__getattribute__(value, "__dict__").get("__name__"))
    return str(value.__module__) if issubclass(type(value), type | FunctionType) else None


def modules_of(value: object) -> Iterable[str]:
    """The modules that a worker imports to load an object, and to run it if it is a function."""
    if (own := module_of(value)) is None:
        return ()
    return (own, *_imports(value.__code__)) if type(value) is FunctionType else (own,)


@functools.lru_cache(1024)
def _imports(code: CodeType) -> tuple[str, ...]:
    """The imports before the first branch or `try`. Later ones may be optional."""
    if _IMPORT_NAME not in code.co_code[::2]:
        return ()
    instructions = dis.Bytecode(code)
    guarded = min((entry.start for entry in getattr(instructions, "exception_entries", ())), default=len(code.co_code))
    certain = itertools.takewhile(
        lambda one: one.offset < guarded and one.opcode not in dis.hasjrel + dis.hasjabs, instructions
    )
    return tuple(one.argval for one in certain if one.opcode == _IMPORT_NAME)
