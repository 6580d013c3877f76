"""Finds the source of the project's own modules, which agents do not have."""

from __future__ import annotations

import contextlib
import importlib.machinery
import importlib.util
import marshal
import os
import sys
import sysconfig
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from types import ModuleType
from typing import Any

from proffer.pool.import_order import in_import_order
from proffer.pool.loaded_code import autoreload_times, earlier_bytecode

Files = dict[str, bytes]

# Workers get these in another way, or must not run them.
_EXCLUDED = frozenset({"__main__", "__mp_main__", "cloudpickle", "proffer", "sitecustomize", "usercustomize"})
_EXTENSIONS = tuple(importlib.machinery.EXTENSION_SUFFIXES)


def archive(files: Files) -> bytes:
    return zlib.compress(marshal.dumps(files), 1)


def source_of(name: str) -> Files:
    """Reads a module, or all Python files of a package, by their paths below a directory of `sys.path`."""
    try:
        spec = importlib.util.find_spec(name)
    except (ImportError, ValueError) as error:
        raise ValueError(f"modules: cannot find {name}: {error}") from error
    if spec is None:
        raise ValueError(f"modules: there is no module {name}")
    if spec.submodule_search_locations is not None:
        return dict(_package_files(name.replace(".", "/"), spec.submodule_search_locations))
    if not (spec.origin or "").endswith(".py"):
        raise ValueError(f"modules: {name} has no Python source; install it on the agents")
    return {f"{name.replace('.', '/')}.py": Path(spec.origin or "").read_bytes()}


def _package_files(prefix: str, directories: Iterable[str]) -> Iterator[tuple[str, bytes]]:
    for directory in directories:
        for parent, children, names in os.walk(directory):
            children[:] = [child for child in children if child.isidentifier()]
            for path in (Path(parent, name) for name in names if name.endswith(".py")):
                yield f"{prefix}/{path.relative_to(directory).as_posix()}", path.read_bytes()


class Modules:
    """The archives that every worker needs, as pairs of the worker's directory and the content."""

    def __init__(self, named: Files, finds_imported: bool) -> None:
        self.archives: list[tuple[str, bytes]] = []
        self.imports: list[str] = []
        """The user's own modules that workers import, in that order."""
        self._starting = {name for name in sys.modules.copy() if _is_being_imported(name)}
        """These modules start the pool, which workers must not do again."""
        self._unfinished: list[str] = []
        """The user's own modules that another thread was still importing at the last refresh."""
        self._finds_imported = finds_imported
        self._files: Files = {}
        self._seen: set[str] = set()
        self._loads: dict[str, tuple[object, float | None]] = {}
        self._count = 0
        self._has_own_package = False
        self._library = tuple({sysconfig.get_path(name) + os.sep for name in ("stdlib", "platstdlib")})
        self._add(named)

    def refresh(self, is_outdated: Callable[[str], bool] = lambda _: False) -> bool:
        """Adds the modules that were imported since the last call. Returns whether workers may run an earlier version.

        `is_outdated` tells that of a file which they may have imported from their copy of the project.
        """
        if not self._finds_imported:
            return False
        times = autoreload_times()
        names = [
            name
            for name, (spec, time) in self._loads.items()
            if attributes_of(name).get("__spec__", spec) is not spec or times.get(name) != time
        ]
        if self._count != len(sys.modules):
            current = sys.modules.copy()
            self._count = len(current)
            new = [name for name in current if name not in self._seen]
            self._seen.update(new)
            own = self._of_project(new)
            names += own
            self._unfinished += (name for name in own if name not in self._starting and _is_imported_plainly(name))
        has_changed = self._add_sources(names, times, is_outdated) if names else False
        if self._unfinished:
            self._add_finished_imports()
        return has_changed

    def _add_finished_imports(self) -> None:
        finished = [name for name in self._unfinished if not _is_being_imported(name)]
        # A module whose import has failed has left `sys.modules`.
        sources = {name: self._files.get(_path_of(name), b"") for name in finished if name in sys.modules}
        self.imports += in_import_order(sources)
        self._unfinished = [name for name in self._unfinished if name not in sources and name in sys.modules]

    def _add_sources(self, names: list[str], times: Mapping[str, float], is_outdated: Callable[[str], bool]) -> bool:
        self._loads.update({name: (attributes_of(name).get("__spec__"), times.get(name)) for name in names})
        files = {path: source for path, source in self._read_loaded(names) if self._files.get(path) != source}
        added = (attributes_of(name).get("__file__") for name in names if _path_of(name) in files)
        has_changed = not files.keys().isdisjoint(self._files) or any(map(is_outdated, filter(None, added)))
        self._add(files)
        return has_changed

    def is_sent(self, name: str) -> bool:
        base = name.replace(".", "/")
        return f"{base}.py" in self._files or f"{base}/__init__.py" in self._files

    def add_own_package_if_used(self, content: bytes) -> None:
        """Code that imports this package must also work on agents that lack it. An installed package wins."""
        if not self._has_own_package and b"proffer" in content:
            self._has_own_package = True
            own = (name for name in sys.modules.copy() if name.partition(".")[0] == "proffer")
            self.archives.append(("fallback", archive(dict(_read(own)))))

    def _read_loaded(self, names: Iterable[str]) -> Iterator[tuple[str, bytes]]:
        for name in names:
            for path, source in _read([name]):
                yield path, source
                cache = f"{Path(path).parent}/__pycache__/{Path(path).stem}.{sys.implementation.cache_tag}.pyc"
                with contextlib.suppress(OSError):
                    # An empty file replaces the bytecode of an earlier archive.
                    if (bytecode := earlier_bytecode(attributes_of(name), source)) or cache in self._files:
                        yield cache, bytecode

    def _add(self, files: Files) -> None:
        if files:
            self._files.update(files)
            self.archives.append(("modules", archive(files)))
        for source in files.values():
            self.add_own_package_if_used(source)

    def _of_project(self, names: Iterable[str]) -> list[str]:
        paths = {name: path for name in names if (path := self._project_path(name))}
        # The source of a package with compiled parts is of no use, and would hide the agents' copy.
        compiled = {name.partition(".")[0] for name, path in paths.items() if path.endswith(_EXTENSIONS)}
        return [name for name, path in paths.items() if path.endswith(".py") and name.partition(".")[0] not in compiled]

    def _project_path(self, name: str) -> str | None:
        attributes = attributes_of(name)
        path = attributes.get("__file__")
        if not isinstance(path, str) or attributes.get("__name__") != name or name.partition(".")[0] in _EXCLUDED:
            return None
        is_installed = path.startswith(self._library) or "site-packages" in path or "dist-packages" in path
        return None if is_installed and _path_of(name) not in self._files else path


def attributes_of(name: str) -> dict[str, Any]:
    """Does not load a lazy module."""
    module = sys.modules.get(name)
    return object.__getattribute__(module, "__dict__") if issubclass(type(module), ModuleType) else {}


def _is_being_imported(name: str) -> bool:
    return bool(getattr(attributes_of(name).get("__spec__"), "_initializing", False))


def _is_imported_plainly(name: str) -> bool:
    """Workers leave out lazy modules, pytest's tests and a debugger's helpers."""
    attributes = attributes_of(name)
    package = name.partition(".")[0]
    return (
        type(sys.modules.get(name)) is ModuleType
        and type(attributes.get("__loader__")) is importlib.machinery.SourceFileLoader
        and not package.lstrip("_").startswith(("pydev", "debugpy"))
    )


def _path_of(name: str) -> str:
    return name.replace(".", "/") + ("/__init__.py" if "__path__" in attributes_of(name) else ".py")


def _read(names: Iterable[str]) -> Iterator[tuple[str, bytes]]:
    for name in names:
        try:
            yield _path_of(name), Path(attributes_of(name).get("__file__") or "").read_bytes()
        except OSError:
            # If a call needs the module, its error names it.
            continue
