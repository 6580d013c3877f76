"""A worker's connection to the client. A new bridge may replace the old one at any time."""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from collections.abc import Iterable, Sequence

from .boot import read
from .chunks import Chunks, Piece
from .protocol import CONFIRM_BYTES, DATA, FRAME, LINGERING, Channel, Frame, FrameParser, Header

READ_BYTES = 64 << 10


class Link:
    """Any thread may send. Only the main thread receives."""

    def __init__(self, listener: socket.socket, connection: socket.socket, number: int) -> None:
        self._channel = Channel(number)
        self._connection = connection
        self._is_open = True
        self._lingering_since: float | None = None
        self._parser = FrameParser()
        self._lock = threading.Lock()
        self._opened = threading.Condition(self._lock)
        self._resend()
        threading.Thread(target=self._accept, args=(listener,), name="proffer-accept", daemon=True).start()

    def send(self, header: Header, body: Sequence[Piece] = (), linger: float = 0.0) -> None:
        """While further requests wait, messages may gather in the bridge for about `linger` seconds."""
        with self._lock:
            now = time.monotonic()
            since = self._lingering_since or now
            self._lingering_since = since if self._channel.has_input and now - since < linger else None
            self._channel.send(header, body)
            self._write(self._channel.frames(kind=LINGERING if self._lingering_since else DATA))

    def send_output(self, kind: int, text: bytes) -> bool:
        """Sends output at most once, so that it needs no memory here. Returns false if there is no connection."""
        with self._lock:
            self._write([self._channel.frame(kind, text)])
            return self._is_open

    def unconfirmed_bytes(self) -> int:
        """Confirmations are only read between batches."""
        return self._channel.kept

    def header(self) -> Header:
        while (header := self._channel.header()) is None:
            self._receive()
        return header

    def body(self) -> Chunks:
        while (body := self._channel.body()) is None:
            self._receive()
        return body

    def wait_until_confirmed(self) -> None:
        """The last message must have at least CONFIRM_BYTES."""
        while self._channel.kept:
            self._receive(only_confirmation=True)

    def _receive(self, *, only_confirmation: bool = False) -> None:
        with self._lock:
            # A new connection may just have brought the confirmation.
            if only_confirmation and not self._channel.kept:
                return
            if not self._is_open:
                self._opened.wait()
                return
            connection = self._connection
        try:
            data = connection.recv(READ_BYTES)
        except OSError:
            data = b""
        with self._lock:
            if connection is not self._connection:
                return
            if not data:
                self._is_open = False
            for frame in self._parser.feed(data):
                self._channel.receive(frame)
            if self._channel.unreported >= CONFIRM_BYTES:
                self._write([self._channel.frame(DATA)])

    def _write(self, frames: Iterable[bytes]) -> None:
        if self._is_open:
            try:
                for frame in frames:
                    self._connection.sendall(frame, socket.MSG_NOSIGNAL)
            except OSError:
                self._is_open = False

    def _accept(self, listener: socket.socket) -> None:
        while True:
            connection = listener.accept()[0]
            # A call may have set a default timeout.
            connection.settimeout(None)
            try:
                worker, kind, length, offset, confirmed = FRAME.unpack(read(connection, FRAME.size))
                read(connection, length)
            except ConnectionError:
                connection.close()
                continue
            # This wakes the threads that still use the old connection.
            with contextlib.suppress(OSError):
                self._connection.shutdown(socket.SHUT_RDWR)
            with self._lock:
                self._connection, self._is_open, self._parser = connection, True, FrameParser()
                self._channel.rewind()
                self._channel.receive(Frame(worker, kind, offset, confirmed, []))
                self._opened.notify()
            # Writing can block until the next bridge connects, which this thread must then accept.
            threading.Thread(target=self._resend, name="proffer-resend", daemon=True).start()

    def _resend(self) -> None:
        with self._lock:
            self._write([self._channel.frame(DATA)])
            self._write(self._channel.frames())
