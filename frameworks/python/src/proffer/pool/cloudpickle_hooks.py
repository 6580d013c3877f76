"""Checks that cloudpickle has the private functions which pools replace while they unpickle."""

from __future__ import annotations

import functools

import cloudpickle

from proffer.pool.errors import PoolError

_HOOKED = ("_make_function", "_function_setstate", "_class_setstate")


@functools.cache
def require_hooks() -> None:
    """Without them, calls would silently get other globals and classes than the script has."""

    class Sample:
        def method(self) -> None:
            pass

    pickled = cloudpickle.dumps(Sample)
    if missing := [name for name in _HOOKED if name.encode() not in pickled]:
        raise PoolError(
            f"pools cannot use cloudpickle {cloudpickle.__version__}, because it lacks {', '.join(missing)}. "
            "Install a version that proffer-cluster requires, or upgrade proffer-cluster"
        )
