"""Runs Dask's tasks on a worker. The client keeps the data that Dask would shuffle through a temporary directory."""

from __future__ import annotations

import contextlib
import functools
import os
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

Part = tuple[str, Any]
"""The name of a shuffle, and the key of one of its partitions."""

_fetched: dict[Part, bytes] = {}
_appended: list[tuple[Part, bytes]] = []
_missing: list[Part] = []


class _NotFetched(BaseException):
    """Ends a task, which runs again with the partitions that it has asked for."""


class ShuffleFile:
    """Replaces the `partd.File` below partd's encoders."""

    def __init__(self) -> None:
        self._name = os.urandom(16).hex()

    def append(self, data: Mapping[Any, bytes], **_: object) -> None:
        _appended.extend(((self._name, key), value) for key, value in data.items())

    def _get(self, keys: Iterable[Any], **_: object) -> list[bytes]:
        parts = [(self._name, key) for key in keys]
        _missing.extend(part for part in parts if part not in _fetched)
        if _missing:
            raise _NotFetched
        # Dask may have fused the writing task with the reading one.
        return [b"".join([_fetched[part], *(value for own, value in _appended if own == part)]) for part in parts]

    def drop(self) -> None:
        _appended.clear()


def run_dask_tasks(
    execute: Callable[[list[Any]], list[Any]], tasks: Sequence[Any], fetched: dict[Part, bytes]
) -> tuple[list[Any], list[tuple[Part, bytes]], list[Part]]:
    """Returns the results of the first tasks, the data that they have appended, and the partitions for the next."""
    results: list[Any] = []
    _fetched.update(fetched)
    try:
        for task in tasks:
            complete = len(_appended)
            # Depending on the scheduler, Dask raises a task's exception or returns it.
            with contextlib.suppress(_NotFetched):
                result = execute([_with_hooks(*task)])
            if _missing:
                del _appended[complete:]
                break
            results += result
        return results, _appended.copy(), _missing.copy()
    finally:
        for state in (_fetched, _appended, _missing):
            state.clear()


def is_temporary_partd(value: Any) -> bool:
    return type(value).__module__ == "partd.file" and str(value.path).endswith(".partd")


def _is_instance(value: object, module: str, name: str) -> bool:
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def _with_hooks(key: object, task: object, dumps: Any, loads: Any, get_id: object, pack_exception: Any) -> object:
    # The scheduler for threads would return a traceback, which cannot be pickled.
    if pack_exception.__module__ == "dask.threaded":
        pack_exception = sys.modules["dask.local"].default_pack_exception
    dumps, loads = functools.partial(_dump_result, dumps), functools.partial(_load_task, loads)
    return key, task, dumps, loads, get_id, pack_exception


def _load_task(loads: Callable[[Any], Any], dumped: Any) -> Any:
    task, data = loads(dumped)
    _guard_stores(task)
    return task, data


def _guard_stores(task: Any) -> None:
    if not _is_instance(task, "dask._task_spec", "Task"):
        return
    if task.func is getattr(sys.modules.get("dask.array.core"), "load_store_chunk", None):
        task.func = functools.partial(_store, task.func)
    for argument in task.args:
        # A fused task has its parts in a dict.
        for part in argument.values() if type(argument) is dict else [argument]:
            _guard_stores(part)


def _store(store: Any, chunk: object, target: object, *args: object, **kwargs: object) -> Any:
    if _is_instance(target, "numpy", "ndarray") and not getattr(target, "filename", None):
        raise ValueError("store would only fill a worker's copy of this NumPy array; use compute, or shared storage")
    return store(chunk, target, *args, **kwargs)


def _dump_result(dumps: Callable[[Any], Any], result: tuple[Any, Any]) -> Any:
    """Replaces the file of a shuffle that this task has created."""
    encoder = result[0]
    while _is_instance(encoder, "partd", "Encode"):
        file = encoder.partd
        is_own = is_temporary_partd(file) and file.path in sys.modules["partd.file"].cleanup_files
        if is_own and not os.listdir(file.path):
            os.rmdir(file.path)
            encoder.partd = ShuffleFile()
        encoder = encoder.partd
    return dumps(result)


# Pickles need one name for this module, whose package differs between client and worker.
ShuffleFile.__module__ = run_dask_tasks.__module__ = "_pool_dask_tasks"
sys.modules["_pool_dask_tasks"] = sys.modules[__name__]
