"""One Exec call, which runs a command in a task."""

from __future__ import annotations

import queue
import threading
from collections.abc import Callable, Iterator
from typing import Any

import grpc

from proffer.connection.cluster import Cluster
from proffer.errors import ProfferError, from_rpc
from proffer.pool.remote.chunks import Chunks
from proffer.v1.exec_pb2 import ExecInput, ExecStart
from proffer.v1.terminal_pb2_grpc import TerminalServiceStub

# The limits of ExecInput.data.
MESSAGE_BYTES_MAX = 64 << 10
WINDOW_BYTES = 1 << 20

ERROR_BYTES_MAX = 2000


class CommandEnded(ProfferError):
    """The stream's command has ended. Without a `code`, the stream ended first."""

    def __init__(self, code: int | None, stderr: str) -> None:
        super().__init__(f"the command ended with code {code}. {stderr}".strip())
        self.code = code


class ExecStream:
    """The callbacks run in the stream's own thread. `on_end` comes last."""

    def __init__(
        self,
        cluster: Cluster,
        start: ExecStart,
        on_output: Callable[[ExecStream, bytes], None],
        on_end: Callable[[ExecStream, Exception], None],
        *,
        checks_leader: bool,
    ) -> None:
        self._cluster = cluster
        self._start = start
        self._on_output = on_output
        self._on_end = on_end
        self._checks_leader = checks_leader
        self._unsent: queue.SimpleQueue[list[bytes]] = queue.SimpleQueue()
        self._taken: queue.SimpleQueue[int] = queue.SimpleQueue()
        self._call: Any = None
        self._is_closed = False
        threading.Thread(target=self._run, name="proffer-exec", daemon=True).start()

    def send(self, pieces: list[bytes]) -> None:
        self._unsent.put(pieces)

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
        errors, code = b"", None
        for output in self._call:
            if data := output.stdout:
                self._on_output(self, data)
            elif output.input_taken:
                self._taken.put(output.input_taken)
            elif output.stderr:
                errors = (errors + output.stderr)[-ERROR_BYTES_MAX:]
            elif output.HasField("exit_code"):
                code = output.exit_code
        return CommandEnded(code, errors.decode(errors="replace"))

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
