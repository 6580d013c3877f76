"""The command of an Exec stream. It routes frames between its standard streams and the workers on its agent.

It keeps nothing of value, so it may end at any time. The client limits the unconfirmed bytes, and so these buffers.
"""

import fcntl
import os
import select
import struct
import sys
import time
from _socket import AF_UNIX, socket

FRAME = struct.Struct("!IBIQQ")
OPEN, CLOSE, DATA, LINGERING = 0, 1, 2, 5
KIND_OFFSET = 4
READ_BYTES = 1 << 20
CONNECT_PAUSE_MS = 3
LINGER_MS = 100
"""A worker normally ends the wait of its frames earlier. It cannot while a call holds its interpreter's lock."""
LINGER_BYTES_MAX = 64 << 10


class Worker:
    def __init__(self, number: int) -> None:
        self.number = number
        self.socket = socket(AF_UNIX)
        self.socket.setblocking(False)
        self.is_connected = False
        self.is_blocked = False
        self.input = bytearray()
        self.output = bytearray()


class Bridge:
    def __init__(self) -> None:
        self._workers: dict[int, Worker] = {}
        self._by_descriptor: dict[int, Worker] = {}
        self._input = bytearray()
        self._lingering = bytearray()
        self._lingering_since = 0.0
        self._buffer = memoryview(bytearray(READ_BYTES))
        self._poll = select.poll()
        self._poll.register(0, select.POLLIN)

    def run(self) -> None:
        while True:
            left = LINGER_MS - (time.monotonic() - self._lingering_since) * 1000
            if left <= 0:
                self._write_client(b"")
            is_connecting = len(self._by_descriptor) < len(self._workers)
            timeout = CONNECT_PAUSE_MS if is_connecting else left if self._lingering else None
            for descriptor, events in self._poll.poll(timeout):
                if descriptor == 0:
                    self._read_client()
                elif worker := self._by_descriptor.get(descriptor):
                    if events & select.POLLOUT:
                        self._write_worker(worker)
                    if events & ~select.POLLOUT:
                        self._read_worker(worker)
            if len(self._by_descriptor) < len(self._workers):
                self._connect()

    def _connect(self) -> None:
        """A task counts as running before its worker listens."""
        for worker in self._workers.values():
            if not worker.is_connected and worker.socket.connect_ex(str(worker.number)) == 0:
                worker.is_connected = True
                self._by_descriptor[worker.socket.fileno()] = worker
                self._poll.register(worker.socket, select.POLLIN)
                self._write_client(FRAME.pack(worker.number, OPEN, 0, 0, 0))
                self._write_worker(worker)

    def _read_client(self) -> None:
        count = os.readv(0, [self._buffer])
        if not count:
            sys.exit()
        self._input += self._buffer[:count]
        while len(self._input) >= FRAME.size:
            number, kind, length, _, _ = FRAME.unpack_from(self._input)
            end = FRAME.size + length
            if len(self._input) < end:
                return
            if kind in (OPEN, CLOSE):
                self._close(number)
            if kind == OPEN:
                self._workers[number] = Worker(number)
            if worker := self._workers.get(number):
                worker.input += self._input[:end]
                if worker.is_connected:
                    self._write_worker(worker)
            del self._input[:end]

    def _write_worker(self, worker: Worker) -> None:
        try:
            del worker.input[: worker.socket.send(worker.input)]
        except BlockingIOError:
            pass
        except OSError:
            # Reading finds the end of the connection.
            worker.input.clear()
        if worker.is_blocked != bool(worker.input):
            worker.is_blocked = not worker.is_blocked
            self._poll.modify(worker.socket, select.POLLIN | select.POLLOUT * worker.is_blocked)

    def _read_worker(self, worker: Worker) -> None:
        try:
            count = worker.socket.recv_into(self._buffer)
        except BlockingIOError:
            return
        except OSError:
            count = 0
        if not count:
            self._close(worker.number)
            self._write_client(FRAME.pack(worker.number, CLOSE, 0, 0, 0))
            return
        worker.output += self._buffer[:count]
        # Only whole frames are passed on, because the worker may die in the middle of one.
        end, may_linger = 0, True
        while len(worker.output) - end >= FRAME.size:
            _, kind, length, _, _ = FRAME.unpack_from(worker.output, end)
            if end + FRAME.size + length > len(worker.output):
                break
            may_linger &= kind == LINGERING
            if kind == LINGERING:
                worker.output[end + KIND_OFFSET] = DATA
            end += FRAME.size + length
        if may_linger and len(self._lingering) + end <= LINGER_BYTES_MAX:
            if not self._lingering:
                self._lingering_since = time.monotonic()
            self._lingering += worker.output[:end]
        else:
            self._write_client(memoryview(worker.output)[:end])
        del worker.output[:end]

    def _write_client(self, frames: bytes | memoryview) -> None:
        write(bytes(self._lingering + frames) if self._lingering else frames)
        self._lingering.clear()

    def _close(self, number: int) -> None:
        if worker := self._workers.pop(number, None):
            if worker.is_connected:
                del self._by_descriptor[worker.socket.fileno()]
                self._poll.unregister(worker.socket)
            worker.socket.close()


def write(data: bytes | memoryview) -> None:
    while data:
        data = data[os.write(1, data) :]


def main() -> None:
    os.chdir(os.path.join(os.environ["PROFFER_SANDBOX"], ".pool-sockets"))
    try:  # noqa: SIM105 (importing contextlib would slow down the start)
        fcntl.fcntl(1, fcntl.F_SETPIPE_SZ, READ_BYTES)
    except OSError:
        pass
    Bridge().run()


if __name__ == "__main__":
    main()
