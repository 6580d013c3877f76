"""The protocol between the client and a worker, without I/O.

The bridge routes frames. DATA frames carry a stream of bytes in each direction, which survives a broken connection:
the sender keeps all bytes until the receiver confirms them. The stream carries messages. A message has a header, which
is a tuple that starts with its kind, and a body.
"""

from __future__ import annotations

import marshal
import struct
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from .chunks import Chunks, Piece

# bridge.py and boot.py cannot import this module, and repeat what they need.
FRAME = struct.Struct("!IBIQQ")
"""Worker, kind, length of the payload, its offset in the stream, and the number of bytes that the sender confirms."""

OPEN = 0
"""From the client: connect to a worker, and give it its code if it may lack that. From the bridge: connected."""
CLOSE = 1
"""From the client: disconnect from the worker. From the bridge: the worker has disconnected."""
DATA = 2
STDOUT = 3
STDERR = 4
LINGERING = 5
"""From a worker: DATA that the bridge may keep briefly, to pass it on with later frames."""

PAYLOAD_BYTES_MAX = 256 << 10
CONFIRM_BYTES = 256 << 10
"""A receiver confirms at the latest after so many bytes, or at the end of a message of this size."""

LARGE_BYTES = 4 << 20
"""The client unpickles a result of this size while it arrives, and its worker waits until it is confirmed."""

SLOW = 0.2
"""A worker that is so many seconds behind the client's estimates gives back the calls that it has not started."""

DIRECTORY = ".pool"
"""The worker's files in its sandbox."""

POSITION = struct.Struct("=qq")
"""The start of the file `position`: the batch that the worker has started last, and the index of the call in it."""
NO_CALL = -1
"""The index while the worker receives, unpickles or pickles."""

_MESSAGE = struct.Struct("!IQ")

Header = tuple[Any, ...]


class Frame(NamedTuple):
    worker: int
    kind: int
    offset: int
    confirmed: int
    payload: list[Piece]


class FrameParser:
    def __init__(self) -> None:
        self._input = Chunks()
        self._header: tuple[int, ...] | None = None

    def feed(self, data: bytes) -> list[Frame]:
        self._input.extend((data,))
        frames: list[Frame] = []
        while True:
            if self._header is None:
                if self._input.size < FRAME.size:
                    return frames
                self._header = FRAME.unpack(self._input.read(FRAME.size))
            worker, kind, length, offset, confirmed = self._header
            if self._input.size < length:
                return frames
            self._header = None
            frames.append(Frame(worker, kind, offset, confirmed, self._input.take(length)))


class Channel:
    """One end of the streams between the client and one worker."""

    def __init__(self, worker: int) -> None:
        self._worker = worker
        self._unsent = Chunks()
        self._unconfirmed = Chunks()
        self._confirmed = 0
        self._input = Chunks()
        self._reported = 0
        self._lengths: tuple[int, int] | None = None
        self._header: Header | None = None
        self.received = 0

    @property
    def kept(self) -> int:
        """The number of bytes that the other end has not confirmed."""
        return self._unsent.size + self._unconfirmed.size

    @property
    def unreported(self) -> int:
        """The number of bytes that this end has not confirmed."""
        return self.received - self._reported

    @property
    def has_input(self) -> bool:
        return self._input.size > 0

    def send(self, header: Header, body: Sequence[Piece] = ()) -> None:
        encoded = marshal.dumps(header)
        self._unsent.extend((_MESSAGE.pack(len(encoded), sum(map(len, body))) + encoded, *body))

    def frame(self, kind: int, *payload: Piece) -> bytes:
        """Encodes a frame. Every frame confirms what has arrived."""
        self._reported = self.received
        offset = self._confirmed + self._unconfirmed.size
        return b"".join((FRAME.pack(self._worker, kind, sum(map(len, payload)), offset, self.received), *payload))

    def frames(self, window: int | None = None, kind: int = DATA) -> Iterator[bytes]:
        """Encodes the unsent bytes, until `window` bytes are unconfirmed."""
        while self._unsent.size and (window is None or self._unconfirmed.size < window):
            payload = self._unsent.take(PAYLOAD_BYTES_MAX)
            frame = self.frame(kind, *payload)
            self._unconfirmed.extend(payload)
            yield frame

    def rewind(self) -> None:
        """Prepares for a new connection, on which all unconfirmed bytes are sent again."""
        self._unconfirmed.extend(self._unsent.take(self._unsent.size))
        self._unsent, self._unconfirmed = self._unconfirmed, self._unsent

    def receive(self, frame: Frame) -> None:
        if (count := frame.confirmed - self._confirmed) > 0:
            self._confirmed = frame.confirmed
            if count > self._unconfirmed.size:
                self._unsent.take(count - self._unconfirmed.size)
            self._unconfirmed.take(count)
        if frame.kind != DATA or not frame.payload:
            return
        if frame.offset > self.received:
            raise ValueError(f"bytes {self.received} to {frame.offset} of worker {self._worker}'s stream are missing")
        payload = frame.payload
        if frame.offset < self.received:
            repeated = Chunks(payload)
            repeated.take(self.received - frame.offset)
            payload = repeated.take(repeated.size)
        self.received += sum(map(len, payload))
        self._input.extend(payload)

    def header(self) -> Header | None:
        """The next message's header, if it has arrived."""
        if self._lengths is None and self._input.size >= _MESSAGE.size:
            self._lengths = _MESSAGE.unpack(self._input.read(_MESSAGE.size))
        if self._header is None and self._lengths is not None and self._input.size >= self._lengths[0]:
            self._header = marshal.loads(self._input.read(self._lengths[0]))
        return self._header

    @property
    def body_size(self) -> int:
        """How much of the current message's body has not been taken."""
        return self._lengths[1] if self._lengths else 0

    def take_partial_body(self) -> list[Piece]:
        """Takes the start of a body that is not complete."""
        assert self._lengths is not None
        self._lengths = self._lengths[0], self._lengths[1] - self._input.size
        return self._input.take(self._input.size)

    def body(self) -> Chunks | None:
        """Removes the message whose header has arrived, if its body is complete."""
        if self._header is None or self._lengths is None or self._input.size < self._lengths[1]:
            return None
        body = Chunks(self._input.take(self._lengths[1]))
        self._lengths = self._header = None
        return body


OWN_GLOBALS = "__proffer_own_globals__"
"""Marks the globals of a function that says it is from `__main__`, but that the client has unpickled."""
