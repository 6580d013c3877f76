"""The connection to the agent. It has its own thread, so a slow handler does not delay updates or a reconnection."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import chain
from urllib.parse import quote

import grpc

from proffer import errors
from proffer.executor.environment import Environment
from proffer.executor.updates import Updates, batches, updates_call
from proffer.fork import note_channel
from proffer.v1 import executor_pb2, executor_pb2_grpc, types_pb2

_RETRY_MIN, _RETRY_MAX = 0.05, 1.0
_WAITING_EVENTS_MAX = 256
_WAITING_MESSAGE_BYTES_MAX = 64 << 20
_FINAL_CODES = {"FAILED_PRECONDITION", "INVALID_ARGUMENT", "NOT_FOUND", "PERMISSION_DENIED", "UNAUTHENTICATED"}
_CHANNEL_OPTIONS = [
    # By default grpcio names the socket's path as the server, which is not a valid host name.
    ("grpc.default_authority", "localhost"),
    # A task group is one event, and can exceed the default of 4 MiB.
    ("grpc.max_receive_message_length", 64 << 20),
    # A shared connection would keep grpcio's own backoff, which outgrows the time that the agent waits.
    ("grpc.use_local_subchannel_pool", 1),
]


@dataclass(frozen=True)
class Disconnected:
    """The stream broke. The link reconnects."""


@dataclass(frozen=True)
class Ended:
    """The last event."""

    error: Exception | None


Event = executor_pb2.ExecutorEvent | Disconnected | Ended


@dataclass
class _Stream:
    """What waits to be sent on one stream."""

    updates: list[executor_pb2.ExecutorUpdate] = field(default_factory=list)
    messages: list[bytes] = field(default_factory=list)
    message_bytes: int = 0
    is_subscribed: bool = False


class Link:
    """Sends updates and messages, and passes the agent's events to `deliver`. All methods are thread-safe."""

    def __init__(self, environment: Environment, deliver: Callable[[Event], object]) -> None:
        self.environment = environment
        self._deliver = deliver
        self._changed = threading.Condition()
        self._updates = Updates()
        self._channel: grpc.Channel | None = None
        self._stream: _Stream | None = None
        self._waiting_events = 0
        self._is_stopping = False
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, name="proffer-executor", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def update(self, status: types_pb2.TaskStatus) -> bool:
        with self._changed:
            update = self._updates.add(status)
            if update is not None and self._stream is not None:
                self._stream.updates.append(update)
                self._changed.notify_all()
            return update is not None

    def send_message(self, data: bytes) -> bool:
        with self._changed:
            stream = self._stream
            if stream is None or not stream.is_subscribed or stream.message_bytes > _WAITING_MESSAGE_BYTES_MAX:
                return False
            stream.messages.append(data)
            stream.message_bytes += len(data)
            self._changed.notify_all()
            return True

    def active(self) -> list[str]:
        with self._changed:
            return self._updates.active()

    def active_task(self, task_id: str) -> types_pb2.TaskInfo | None:
        with self._changed:
            return self._updates.active_task(task_id)

    def handled(self) -> None:
        """Makes room for another event."""
        with self._changed:
            self._waiting_events -= 1
            self._changed.notify_all()

    def stop(self) -> None:
        """Ends the link once all tasks have ended and the agent has all updates."""
        with self._changed:
            self._is_stopping = True
            self._changed.notify_all()

    def close(self) -> None:
        """Ends the link now. No event is delivered after this returns."""
        with self._changed:
            self._is_closed = True
            channel = self._channel
            self._changed.notify_all()
        if channel is not None:
            channel.close()
        self._thread.join()

    def _is_done(self) -> bool:
        return self._is_closed or (self._is_stopping and self._updates.is_empty())

    def _run(self) -> None:
        pause = _RETRY_MIN
        try:
            while True:
                if self._attach():
                    pause = _RETRY_MIN
                with self._changed:
                    if self._changed.wait_for(self._is_done, pause):
                        break
                pause = min(pause * 2, _RETRY_MAX)
        except Exception as error:
            self._deliver(Ended(error))
        else:
            self._deliver(Ended(None))

    def _attach(self) -> bool:
        """Runs one stream until it ends. Returns whether the agent accepted the subscription."""
        stream = _Stream()
        note_channel()
        with grpc.insecure_channel("unix:" + quote(bytes(self.environment.socket)), _CHANNEL_OPTIONS) as channel:
            with self._changed:
                if self._is_closed:
                    return False
                self._channel, self._stream = channel, stream
                calls = chain(self._updates.subscription(self._identity()), self._calls(stream))
            try:
                for event in executor_pb2_grpc.ExecutorServiceStub(channel).Attach(calls):
                    self._on_event(stream, event)
            except grpc.RpcError as error:
                if error.code().name in _FINAL_CODES:
                    raise errors.from_rpc(error) from None
            finally:
                with self._changed:
                    self._channel = self._stream = None
                    self._changed.notify_all()
        with self._changed:
            if stream.is_subscribed and not self._is_done():
                self._pass_on(Disconnected())
        return stream.is_subscribed

    def _identity(self) -> executor_pb2.ExecutorSubscribe:
        own = self.environment
        return executor_pb2.ExecutorSubscribe(
            framework_id=own.framework_id, executor_id=own.executor_id, token=own.token, pid=os.getpid()
        )

    def _calls(self, stream: _Stream) -> Iterator[executor_pb2.ExecutorCall]:
        """Runs on a thread of grpcio. After its end, the agent reads the remaining calls and ends the stream."""
        while True:
            with self._changed:
                while not (stream.updates or stream.messages):
                    if self._stream is not stream or self._is_done():
                        return
                    self._changed.wait()
                updates, messages = stream.updates, stream.messages
                stream.updates, stream.messages, stream.message_bytes = [], [], 0
            if updates:
                yield from map(updates_call, batches(updates))
            for data in messages:
                yield executor_pb2.ExecutorCall(message=data)

    def _on_event(self, stream: _Stream, event: executor_pb2.ExecutorEvent) -> None:
        with self._changed:
            if event.HasField("acknowledged"):
                for acknowledgement in event.acknowledged.acknowledgements:
                    self._updates.acknowledge(acknowledgement.task_id, acknowledgement.number)
                self._changed.notify_all()
                return
            if event.HasField("launch"):
                new = [launch for launch in event.launch.tasks if self._updates.begin(launch.task)]
                if not new:
                    return
                event = executor_pb2.ExecutorEvent(
                    launch=executor_pb2.ExecutorLaunch(tasks=new, group=event.launch.group)
                )
            stream.is_subscribed |= event.HasField("subscribed")
            self._pass_on(event)

    def _pass_on(self, event: Event) -> None:
        self._changed.wait_for(lambda: self._waiting_events < _WAITING_EVENTS_MAX or self._is_closed)
        self._waiting_events += 1
        self._deliver(event)
