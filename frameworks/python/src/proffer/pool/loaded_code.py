"""Finds the code that this program runs for a module. The module's file may have changed since it was loaded."""

from __future__ import annotations

import contextlib
import importlib.machinery
import importlib.util
import logging
import marshal
import os
import struct
import sys
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any

# PEP 552: the magic number, the flags, and the source's modification time and size.
_HEADER = struct.Struct("<4sIII")
_IGNORES_SOURCE = 1


def _reloader() -> Any:
    shell = sys.modules["IPython"].get_ipython() if "IPython.extensions.autoreload" in sys.modules else None
    return shell and getattr(shell.magics_manager.registry.get("AutoreloadMagics"), "_reloader", None)


def autoreload_times() -> Mapping[str, float]:
    """The modification times of the files that `%autoreload` has loaded. It patches modules without importing them."""
    return getattr(_reloader(), "modules_mtimes", {})


def earlier_bytecode(module: Mapping[str, Any], source: bytes) -> bytes:
    """The cached code of a module that was edited since its import, as a .pyc that overrides the source, or nothing."""
    if type(module.get("__loader__")) is not importlib.machinery.SourceFileLoader:
        return b""
    path = module["__file__"]
    modified, reloaded = os.stat(path).st_mtime, autoreload_times().get(module["__name__"])
    if reloaded == modified:
        return b""
    cache = Path(importlib.util.cache_from_source(path))
    # Otherwise the cache may be older than the import.
    if not sys.dont_write_bytecode and os.access(cache.parent, os.W_OK):
        with contextlib.suppress(OSError, EOFError, ValueError, struct.error):
            cached = cache.read_bytes()
            magic, flags, time, size = _HEADER.unpack_from(cached)
            is_loaded = not flags and (reloaded is None or time == int(reloaded))
            if is_loaded and (time, size) != (int(modified), len(source)):
                return _HEADER.pack(magic, _IGNORES_SOURCE, 0, 0) + cached[_HEADER.size :]
            if is_loaded and _has_functions(marshal.loads(cached[_HEADER.size :]), module):
                return b""
    with contextlib.suppress(SyntaxError, ValueError):
        if _has_functions(compile(source, path, "exec", dont_inherit=True), module):
            return b""
    message = "%s has changed since its import, so the workers run other code than this program. Reload the module"
    logging.getLogger("proffer.pool").warning(message, path)
    return b""


def _has_functions(code: CodeType, module: Mapping[str, Any]) -> bool:
    """Whether the code defines the module's functions and methods as they are now."""
    values = list(module.values())
    values += [one for kind in values if issubclass(type(kind), type) for one in list(vars(kind).values())]
    loaded = (one.__code__ for one in values if type(one) is FunctionType)
    return set(_nested([code])).issuperset(one for one in loaded if one.co_filename == module["__file__"])


def _nested(constants: Iterable[object]) -> Iterator[CodeType]:
    for code in constants:
        if isinstance(code, CodeType):
            yield code
            yield from _nested(code.co_consts)
