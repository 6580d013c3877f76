"""A queue of bytes that avoids copies, and pickling to and from it."""

from __future__ import annotations

import io
import pickle
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any

Piece = bytes | memoryview

JOIN_BYTES_MAX = 1 << 20


class Chunks:
    """Bytes in pieces. It has the methods that an unpickler needs of a file."""

    __slots__ = ("_pieces", "size")

    def __init__(self, pieces: Iterable[Piece] = ()) -> None:
        self._pieces = deque(pieces)
        self.size = sum(map(len, self._pieces))

    def extend(self, pieces: Iterable[Piece]) -> None:
        for piece in pieces:
            self._pieces.append(piece)
            self.size += len(piece)

    def take(self, count: int) -> list[Piece]:
        """Removes up to `count` bytes from the front."""
        pieces = self._pieces
        if count >= self.size:
            taken = list(pieces)
            pieces.clear()
            self.size = 0
            return taken
        self.size -= count
        taken = []
        while count:
            piece = pieces.popleft()
            if len(piece) > count:
                view = memoryview(piece)
                pieces.appendleft(view[count:])
                piece = view[:count]
            taken.append(piece)
            count -= len(piece)
        return taken

    def read(self, count: int) -> bytes:
        return b"".join(self.take(count))

    def readinto(self, buffer: memoryview) -> int:
        filled = 0
        # Pieces are freed as they are copied, so that a large value does not need its memory twice.
        while pieces := self.take(min(len(buffer) - filled, JOIN_BYTES_MAX)):
            for piece in pieces:
                buffer[filled : filled + len(piece)] = piece
                filled += len(piece)
        return filled

    def readline(self) -> bytes:
        raise pickle.UnpicklingError("the pickle has a text opcode, which protocol 5 does not use")


class _Output:
    def __init__(self, write: Callable[[Any], None]) -> None:
        self.write = write


def dump(value: object, create: Callable[[Any, int], pickle.Pickler], *, copy: bool = True) -> list[Piece]:
    """Pickles a value. Without `copy`, the result refers to the memory of large arrays."""
    written: list[Any] = []
    create(_Output(written.append), 5).dump(value)
    pieces: list[Piece] = [one if type(one) is bytes else pickle.PickleBuffer(one).raw() for one in written]
    return [bytes(piece) for piece in pieces] if copy else pieces


def load(chunks: Chunks, create: Callable[[Any], pickle.Unpickler] = pickle.Unpickler) -> Any:
    """Unpickles one value, and empties `chunks`."""
    return create(io.BytesIO(chunks.read(chunks.size)) if chunks.size < JOIN_BYTES_MAX else chunks).load()


def load_each(chunks: Chunks, create: Callable[[Any], pickle.Unpickler] = pickle.Unpickler) -> Iterator[Any]:
    """Unpickles values in a row, and empties `chunks`."""
    size = chunks.size
    small = io.BytesIO(chunks.read(size)) if size < JOIN_BYTES_MAX else None
    while small.tell() < size if small else chunks.size:
        yield create(small or chunks).load()
