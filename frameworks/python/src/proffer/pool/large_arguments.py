"""Recognises the large arguments that many calls have in common, so that they are stored and sent once."""

from __future__ import annotations

import hashlib
import weakref
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from proffer.pool.errors import SerializationError
from proffer.pool.pickling import Copied, Shared, pickle_value

LARGE_BYTES = 64 << 10

Call = tuple[Any, Sequence[Any], Mapping[str, Any]]


class LargeArguments:
    """It compares contents, because a caller may change an array between two calls."""

    def __init__(self) -> None:
        self._known: weakref.WeakValueDictionary[bytes, Shared[Any]] = weakref.WeakValueDictionary()
        self._latest: list[object] = []
        """Keeps the handles of the latest batch on the workers until the next one."""

    def replace(self, calls: Iterable[Call]) -> list[Call]:
        seen: dict[int, object] = {}

        def replaced(value: object) -> object:
            if id(value) not in seen:
                seen[id(value)] = self._handle(value) or value
            return seen[id(value)]

        result: list[Call] = [
            (replaced(function), tuple(map(replaced, args)), {name: replaced(one) for name, one in kwargs.items()})
            for function, args, kwargs in calls
        ]
        self._latest = [one for one in seen.values() if type(one) is Copied]
        return result

    def _handle(self, value: object) -> Copied | None:
        if value is None or type(value) in (int, float, bool):
            return None
        try:
            pickled = pickle_value(value, str)
        except SerializationError:
            # The call's own error names the argument.
            return None
        if sum(map(len, pickled.pieces)) < LARGE_BYTES:
            return None
        digest = hashlib.sha256()
        for piece in pickled.pieces:
            digest.update(piece)
        return Copied(self._known.setdefault(digest.digest(), Shared(pickled)))
