"""Copies the inputs of a `map` that are in memory already. This is much faster than pickling each item."""

from __future__ import annotations

import array
import copy
import itertools
import sys
from collections import OrderedDict, UserList, deque
from collections.abc import Iterable
from typing import Any

COPY_BYTES_WITH_LENGTH = 256 << 20

_DICTS: list[Any] = [{}, OrderedDict()]
_VIEWS = [view for one in _DICTS for view in (one.keys(), one.values(), one.items())]
_EXAMPLES: list[Any] = [[], (), set(), frozenset(), deque(), *_DICTS, *_VIEWS]
# A subclass with its own method may be lazy or endless.
_CONTAINER_METHODS = {type(one).__iter__ for one in _EXAMPLES}
_CONTAINER_ITERATORS = {type(iter(one)) for one in _EXAMPLES} | {type(reversed([0]))}
_COUNTERS = (int, type(iter(range(0))), itertools.count, itertools.repeat)


def shallow_copy(iterable: Iterable[Any]) -> Iterable[Any]:
    """Returns a lazy input unchanged."""
    if is_copied_array(iterable):
        return copy.copy(iterable)
    if getattr(type(iterable), "__iter__", None) in _CONTAINER_METHODS or type(iterable) is UserList:
        return tuple(iterable)
    return iterable


def is_copied_array(value: Any) -> bool:
    """Whether `shallow_copy` copies it with all its items."""
    if type(value) is getattr(sys.modules.get("numpy"), "ndarray", None):
        return not value.dtype.hasobject and value.nbytes <= COPY_BYTES_WITH_LENGTH
    return type(value) in (bytearray, array.array) and sys.getsizeof(value) <= COPY_BYTES_WITH_LENGTH


def reads_containers(iterator: Any) -> bool:
    """Whether an iterator such as `enumerate(rows)` ends with a container, and never blocks."""
    if type(iterator) not in (enumerate, zip):
        return type(iterator) in _CONTAINER_ITERATORS
    sources = [one for one in iterator.__reduce__()[1] if type(one) not in _COUNTERS]
    return bool(sources) and all(map(reads_containers, sources))
