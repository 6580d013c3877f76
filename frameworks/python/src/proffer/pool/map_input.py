"""The input of a `map`. The caller may change it afterwards, so `map` first waits for a copy, within limits."""

from __future__ import annotations

import contextvars
import itertools
import math
import queue
import sys
import threading
from collections.abc import Iterable, Iterator, Sequence, Sized
from typing import TYPE_CHECKING, Any

from proffer.pool.errors import SerializationError
from proffer.pool.map_copies import COPY_BYTES_WITH_LENGTH, is_copied_array, reads_containers, shallow_copy
from proffer.pool.pickling import Pickled, Shared, pickle_value
from proffer.pool.remote.chunks import Piece
from proffer.pool.remote.results import IMMUTABLE

if TYPE_CHECKING:
    from proffer.pool.map import Map

COPY_BYTES = 32 << 20
COPY_SECONDS = 5
COPY_SECONDS_WITH_BUFFERSIZE = 1

_PICKLE_OVERHEAD = 256


class Input:
    """Reads the input in its own thread, so that an input that blocks delays neither results nor other calls."""

    def __init__(self, name: str, iterables: Sequence[Iterable[Any]], buffersize: int | None) -> None:
        if len(iterables) == 1 and buffersize is None and reads_containers(iterables[0]):
            iterables = [tuple(iterables[0])]
        iterables = [shallow_copy(one) for one in iterables]
        self.length = _length(iterables)
        self.shape = "item" if len(iterables) == 1 else "arguments"
        self.items: list[Any] = []
        """Immutable values, pickles and errors. The thread appends, and the pool's thread removes finished items."""
        self.is_announced = False
        self._name = name
        self._buffersize = buffersize
        # Only a map that ends leaves a counter for others to use.
        self._is_constant = all(map(_is_constant, iterables)) or all(type(one) is itertools.count for one in iterables)
        self._iterator: Iterator[Any] = iter(iterables[0]) if len(iterables) == 1 else zip(*iterables, strict=False)
        self._count = self._granted = self._bytes = 0
        self._grants: queue.SimpleQueue[int] = queue.SimpleQueue()
        self._is_stopped = self._is_complete = False
        self._copied = threading.Event()
        self._classes: dict[type, Shared[Any]] = {}
        self._last_pieces: list[Piece] = []

    def start(self, job: Map, timeout: float | None) -> bool:
        """Waits for the copy. Returns whether later changes of the input are harmless."""
        run = contextvars.copy_context().run
        threading.Thread(target=run, args=(self._run, job), name="proffer-pool-input", daemon=True).start()
        if self._is_constant:
            return True
        limit = COPY_SECONDS_WITH_BUFFERSIZE if self._buffersize else COPY_SECONDS
        self._copied.wait(limit if timeout is None else min(limit, timeout))
        self._copied.set()
        return self._is_complete

    def grant(self, total: int) -> None:
        """Lets the thread read up to this many items in total."""
        if total > self._granted:
            self._granted = total
            self._grants.put(total)

    def stop(self) -> None:
        self._is_stopped, self.is_announced = True, False
        self._grants.put(0)

    def pickle(self, start: int, stop: int) -> Pickled:
        """Some of the `items`, as pickled lists in a row."""
        parts: list[Pickled] = []
        for kind, group in itertools.groupby(self.items[start:stop], type):
            items = list(group)
            if kind is SerializationError:
                raise items[0]
            parts += items if kind is Pickled else [pickle_value(items, str)]
        pieces, uses = [one for part in parts for one in part.pieces], [one for part in parts for one in part.uses]
        modules = frozenset().union(*(part.modules for part in parts))
        return Pickled(pieces, uses, modules, frozenset().union(*(part.paths for part in parts)))

    def _run(self, job: Map) -> None:
        failure = None
        try:
            self._read(job)
        except BaseException as error:
            failure = error
        self._last_pieces = []
        job.dispatcher.events.post(job.end_input, failure)
        self._is_complete = True
        self._copied.set()

    def _read(self, job: Map) -> None:
        granted, append = 0, self.items.append
        for item in self._iterator:
            append(item if self._is_constant else self._copy(item))
            self._count += 1
            if not self.is_announced:
                self.is_announced = True
                job.dispatcher.events.post(job.advance)
            while self._count >= granted and not self._is_stopped and not self._is_copying():
                self._copied.set()
                granted = self._grants.get()
            if self._is_stopped:
                return

    def _is_copying(self) -> bool:
        if self._is_constant or self._copied.is_set() or self._count >= (self._buffersize or math.inf):
            return False
        return self._bytes < (COPY_BYTES if self.length is None else COPY_BYTES_WITH_LENGTH)

    def _copy(self, item: Any) -> object:
        """Pickles an item before the next is read, because a generator may reuse it."""
        if _is_immutable(item):
            self._bytes += sys.getsizeof(item) + (sum(map(sys.getsizeof, item)) if type(item) is tuple else 0)
            return item
        self._bytes += _PICKLE_OVERHEAD
        try:
            pickled = pickle_value(
                [item], lambda: f"input {self._count} of {self._name} ({type(item).__name__})", self._classes
            )
        except SerializationError as error:
            # The caller gets no later result.
            self._is_complete = True
            self._copied.set()
            return error
        # A large array in every item needs its memory only once.
        for index, piece in enumerate(pickled.pieces):
            if self._last_pieces[index : index + 1] == [piece]:
                pickled.pieces[index] = self._last_pieces[index]
            else:
                self._bytes += len(piece)
        self._last_pieces = pickled.pieces
        return pickled


def _is_immutable(item: Any) -> bool:
    return type(item) in IMMUTABLE or (type(item) is tuple and IMMUTABLE.issuperset(map(type, item)))


def _is_constant(iterable: Iterable[Any]) -> bool:
    if type(iterable) is tuple:
        return all(map(_is_immutable, iterable))
    return type(iterable) in (range, str, bytes) or is_copied_array(iterable)


def _length(iterables: Sequence[Iterable[Any]]) -> int | None:
    """The most calls that a map can have."""
    try:
        return min((len(one) for one in iterables if isinstance(one, Sized)), default=None)
    except (OverflowError, TypeError):
        return None
