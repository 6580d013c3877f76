"""Streams and calls over gRPC. Threads read them, so slow handlers don't stall the connection."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import grpc
from google.protobuf.message import Message

from proffer.connection import Cluster, Connection
from proffer.connection.interrupts import uninterrupted
from proffer.errors import ProfferError, Unauthenticated, Unavailable, from_rpc
from proffer.scheduler.core.messages import CallFailed, Received, Replied, StreamDelayed, StreamEnded
from proffer.v1.scheduler_pb2 import SubscribeRequest
from proffer.v1.scheduler_pb2_grpc import SchedulerServiceStub

if TYPE_CHECKING:
    from proffer.scheduler.driver import Driver

# The master writes to its log before some answers.
_CALL_TIMEOUT = 30.0
# This is less than the session waits for a stream.
_SEARCH_TIMEOUT = 7.0
_SEARCH_PAUSE = 0.25
_BACKLOG_PAUSE = 0.01


class GrpcTransport:
    """Gives each stream its own connection to the leader. Set `driver` before the first use."""

    driver: Driver

    def __init__(self, cluster: Cluster, wait: Callable[[float | None], None]) -> None:
        self.wait = wait
        self._cluster = cluster
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._connection: Connection | None = None
        self._stub: Any = None

    def open(self, stream: int, leader: str | None, request: SubscribeRequest) -> None:
        """The search for the leader follows the masters' redirects itself, so it does not need `leader`."""
        self._closed = threading.Event()
        _start_thread("proffer-events", self._follow, stream, request, self._closed)

    def close(self, stream: int) -> None:
        with self._lock:
            self._closed.set()
            connection, self._connection = self._connection, None
        if connection:
            connection.close()

    def call(self, call: int, method: str, request: Message) -> None:
        connection = self._connection

        def on_done(future: Any) -> None:
            if future.cancelled():
                self.driver.put(CallFailed(call, Unavailable("the connection was closed", "CANCELLED")))
            elif (error := future.exception()) is not None:
                self.driver.put(CallFailed(call, _call_error(error, connection)))
            else:
                self.driver.put(Replied(call, future.result()))

        # A channel with a call that is half started can never be closed.
        with uninterrupted():
            getattr(self._stub, method).future(request, timeout=_CALL_TIMEOUT).add_done_callback(on_done)

    def _follow(self, stream: int, request: SubscribeRequest, closed: threading.Event) -> None:
        error: Exception = Unavailable("the master ended the stream")
        try:
            connection = self._find_leader(stream, closed)
            with self._lock:
                if closed.is_set():
                    connection.close()
                    return
                self._connection, self._stub = connection, SchedulerServiceStub(connection.channel)
                # An earlier master's Subscribe would ignore by_name, and register another framework.
                subscribe = self._stub.SubscribeByName if request.by_name else self._stub.Subscribe
                events = subscribe(request)
            _start_thread("proffer-leader", self._watch_leader, stream, connection)
            for event in events:
                while not self.driver.has_room and not closed.wait(_BACKLOG_PAUSE):
                    pass
                self.driver.put(Received(stream, event))
        except grpc.RpcError as failure:
            error = from_rpc(failure)
        except Exception as failure:
            error = failure
        self.driver.put(StreamEnded(stream, error))

    def _find_leader(self, stream: int, closed: threading.Event) -> Connection:
        deadline, is_first = time.monotonic() + _SEARCH_TIMEOUT, True
        while True:
            try:
                return self._cluster.connect(timeout=0)
            except ProfferError as error:
                # A server that is not trusted only ends a scheduler that has never reached its cluster.
                if not isinstance(error, Unavailable) and self._stub is None:
                    raise
                if is_first:
                    self.driver.put(StreamDelayed(stream, str(error)))
                if closed.wait(_SEARCH_PAUSE) or time.monotonic() > deadline:
                    raise Unavailable(str(error)) from error
            is_first = False

    def _watch_leader(self, stream: int, connection: Connection) -> None:
        """A leader that is frozen or cut off does not end its streams."""
        if self._cluster.wait_replaced(connection):
            self.driver.put(StreamEnded(stream, Unavailable("another master has become the leader")))


def _call_error(failure: grpc.RpcError, connection: Connection | None) -> Exception:
    """The master also ends the stream of an expired token, and the call can then be repeated with the new one."""
    error = from_rpc(failure)
    if isinstance(error, Unauthenticated) and connection is not None and connection.has_old_token:
        return Unavailable(str(error), "UNAVAILABLE")
    return error


def _start_thread(name: str, function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, name=name, daemon=True).start()
