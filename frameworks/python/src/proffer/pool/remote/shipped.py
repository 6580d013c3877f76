"""Imports the modules that the client has sent. If the agent has the same package, its other files stay reachable."""

from __future__ import annotations

import importlib.util
import os
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import CodeType, ModuleType

from .boot import unpack


class _ClientsCode(SourceFileLoader):
    """Gives a module at the agent's path the code of the client."""

    def __init__(self, name: str, own: str, sent: str) -> None:
        super().__init__(name, own)
        self._sent = SourceFileLoader(name, sent)

    def get_code(self, fullname: str) -> CodeType | None:
        return self._sent.get_code(fullname)


class ShippedModules:
    """A finder for `sys.meta_path`."""

    def __init__(self, directory: str) -> None:
        self._directory = directory
        self._files: set[str] = set()

    def add(self, archive: bytes) -> None:
        self._files.update(unpack(archive, self._directory))
        if self not in sys.meta_path:
            sys.meta_path.insert(0, self)
            # Processes that multiprocessing spawns only get the path.
            sys.path.insert(0, self._directory)

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        base = name.replace(".", "/")
        file = next((one for one in (f"{base}/__init__.py", f"{base}.py") if one in self._files), None)
        if file is None:
            return None
        sent = f"{self._directory}/{file}"
        own = self._own_spec(name, path)
        if own is None or own.origin is None or os.path.basename(own.origin) != os.path.basename(file):
            return importlib.util.spec_from_file_location(name, sent)
        own.loader = _ClientsCode(name, own.origin, sent)
        if own.submodule_search_locations is not None:
            own.submodule_search_locations = [*own.submodule_search_locations, os.path.dirname(sent)]
        return own

    def _own_spec(self, name: str, path: Sequence[str] | None) -> ModuleSpec | None:
        directories = [one for one in path or sys.path if not f"{one}/".startswith(f"{self._directory}/")]
        for finder in sys.meta_path:
            search = directories if path or finder is PathFinder else None
            if finder is not self and (spec := finder.find_spec(name, search)):
                return spec
        return None
