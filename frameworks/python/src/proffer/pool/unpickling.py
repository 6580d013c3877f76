"""Unpickles results on the client, without changing the client's own classes."""

from __future__ import annotations

import functools
import pickle
import weakref
from collections.abc import Callable
from typing import Any

sent_classes: weakref.WeakSet[type] = weakref.WeakSet()
"""The classes whose code went to the workers, such as those of the script."""


class ResultUnpickler(pickle.Unpickler):
    """A result contains the worker's copy of its class. cloudpickle would write that over the original."""

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        if name == "_class_setstate" and module.startswith("cloudpickle"):
            return functools.partial(_fill_unless_own, found)
        return found


def _fill_unless_own(fill: Callable[[type, object], object], kind: type, state: object) -> object:
    return kind if kind in sent_classes else fill(kind, state)
