"""One Exec call, which runs a bridge in a worker's task."""

from __future__ import annotations

import queue
import threading
from collections.abc import Callable, Iterator
from typing import Any

import grpc

from proffer.connection import Cluster
from proffer.errors import from_rpc
from proffer.pool.errors import PoolError
from proffer.pool.remote.chunks import Chunks
from proffer.pool.remote.protocol import Frame, FrameParser
from proffer.v1.exec_pb2 import ExecInput, ExecStart
from proffer.v1.terminal_pb2_grpc import TerminalServiceStub

# The limits of ExecInput.data.
MESSAGE_BYTES_MAX = 64 << 10
WINDOW_BYTES = 1 << 20

ERROR_BYTES_MAX = 2000


class ExecStream:
    """The callbacks run in the stream's own thread. `on_end` comes last."""

    def __init__(
        self,
        cluster: Cluster,
        start: ExecStart,
        on_frames: Callable[[ExecStream, list[Frame]], None],
        on_end: Callable[[ExecStream, Exception], None],
        *,
        checks_leader: bool,
    ) -> None:
        self._cluster = cluster
        self._start = start
        self._on_frames = on_frames
        self._on_end = on_end
        self._checks_leader = checks_leader
        self._unsent: queue.SimpleQueue[list[bytes]] = queue.SimpleQueue()
        self._taken: queue.SimpleQueue[int] = queue.SimpleQueue()
        self._call: Any = None
        self._is_closed = False
        threading.Thread(target=self._run, name="proffer-pool-stream", daemon=True).start()

    def send(self, frames: list[bytes]) -> None:
        self._unsent.put(frames)

    def close(self) -> None:
        self._is_closed = True
        self._unsent.put([])
        self._taken.put(0)
        if self._call is not None:
            self._call.cancel()

    def _run(self) -> None:
        error: Exception
        try:
            error = self._receive()
        except grpc.RpcError as failure:
            error = from_rpc(failure)
        except Exception as failure:
            error = failure
        self.close()
        self._on_end(self, error)

    def _receive(self) -> Exception:
        if self._checks_leader:
            # This replaces the shared connection if it is broken.
            self._cluster.discover()
        # Masters before 0.3 only know this name of the service.
        self._call = TerminalServiceStub(self._cluster.leader().channel).Exec(self._inputs())
        if self._is_closed:
            self._call.cancel()
        parser, errors, code = FrameParser(), b"", None
        for output in self._call:
            if data := output.stdout:
                if frames := parser.feed(data):
                    self._on_frames(self, frames)
            elif output.input_taken:
                self._taken.put(output.input_taken)
            elif output.stderr:
                errors = (errors + output.stderr)[-ERROR_BYTES_MAX:]
            elif output.HasField("exit_code"):
                code = output.exit_code
        return PoolError(f"the bridge ended with code {code}. {errors.decode(errors='replace')}".strip())

    def _inputs(self) -> Iterator[ExecInput]:
        yield ExecInput(start=self._start)
        unsent, window = Chunks(), WINDOW_BYTES
        while not self._is_closed:
            if not unsent.size or not self._unsent.empty():
                unsent.extend(self._unsent.get())
            elif not window or not self._taken.empty():
                window += self._taken.get()
            else:
                data = unsent.read(min(window, MESSAGE_BYTES_MAX))
                window -= len(data)
                yield ExecInput(data=data)
