"""A pool's arguments, and their checks."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from types import ModuleType
from typing import TYPE_CHECKING

from proffer.arguments import seconds
from proffer.pool.modules import Files, source_of
from proffer.pool.pickling import Pickled

if TYPE_CHECKING:
    from proffer.project import Project


@dataclass(frozen=True)
class Settings:
    min_workers: int
    max_workers: int
    cpus: float
    mem: float | str
    gpus: int
    role: str | None
    user: str | None
    name: str
    python: str | None
    image: str | None
    env: Mapping[str, str]
    named_modules: Files
    ships_imported_modules: bool
    project: Project | None
    compares_packages: bool
    initializer: Pickled
    max_calls_per_worker: int | None
    wait_for_resources: bool
    idle_timeout: float
    unreachable_timeout: float
    failover_timeout: float
    progress: bool | None


def whole_number(name: str, value: int, minimum: int) -> int:
    if isinstance(value, bool) or not hasattr(value, "__index__"):
        raise TypeError(f"{name}: expected a whole number, not {value!r}")
    if value < minimum:
        raise ValueError(f"{name}: must be at least {minimum}, not {value}")
    return int(value)


def optional_count(name: str, value: int | None) -> int | None:
    return None if value is None else whole_number(name, value, 1)


def optional_text(name: str, value: str | os.PathLike[str] | None) -> str | None:
    text = os.fspath(value) if isinstance(value, os.PathLike) else value
    if not isinstance(text, str | None):
        raise TypeError(f"{name}: expected a string, not {value!r}")
    if text == "":
        raise ValueError(f"{name}: must not be empty")
    return text


def call_timeout(timeout: float | None) -> float | None:
    if timeout is not None and seconds("timeout", timeout) == 0:
        raise ValueError("timeout: must be more than 0 seconds, or None")
    return None if timeout is None else float(timeout)


def worker_range(workers: int | tuple[int, int]) -> tuple[int, int]:
    if not isinstance(workers, tuple | list):
        count = whole_number("workers", workers, 1)
        return count, count
    if len(workers) != 2:
        raise ValueError(f"workers: expected a number or (minimum, maximum), not {workers!r}")
    minimum = whole_number("workers: the minimum", workers[0], 0)
    return minimum, whole_number("workers: the maximum", workers[1], max(minimum, 1))


def named_modules(modules: Iterable[str | ModuleType] | bool | None) -> Files:
    if modules is None or isinstance(modules, bool):
        return {}
    files: Files = {}
    for module in modules if isinstance(modules, Iterable) and not isinstance(modules, str) else [modules]:
        if not isinstance(module, str | ModuleType):
            raise TypeError(f"modules: expected modules or their names, not {module!r}")
        files |= source_of(module if isinstance(module, str) else module.__name__)
    return files
