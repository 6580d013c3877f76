"""Carries a scheduler's requests and a test's steps to one world of the server."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Callable
from typing import Any

from google.protobuf.message import Message

from proffer.errors import CallError, from_status
from proffer.scheduler.core import messages
from proffer.testing.server import Server, WorldError
from proffer.v1 import scheduler_pb2

NANOSECONDS = 10**9

# The names of gRPC's status codes, in the order of their numbers.
_CODES = """OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED
RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS
UNAUTHENTICATED""".split()  # noqa: SIM905


class WorldLink:
    """One world of the server. The transports of its schedulers share it."""

    def __init__(self, server: Server) -> None:
        self.now = 0
        """The simulated time in nanoseconds."""
        self.is_waiting = False
        """Whether the current step needs more time."""
        self.has_messages = False
        """Whether messages wait for the scheduler that did not make the last exchange."""
        self._server = server
        self._world: int | None = next(server.world_numbers)

    def clock(self) -> float:
        return self.now / NANOSECONDS

    def exchange(self, commands: list[dict[str, object]], is_standby: bool) -> dict[str, Any]:
        if self._world is None:
            raise WorldError("the world is closed")
        answer = self._server.ask({"world": self._world, "commands": commands, "standby": is_standby})
        self.now, self.is_waiting = answer["now"], answer["is_waiting"]
        self.has_messages = answer.get("other_has_messages", False)
        return answer

    def remove_world(self) -> None:
        world, self._world = self._world, None
        if world is not None and self._server.is_running:
            self._server.ask({"world": world, "close": True})


class WorldTransport:
    """The connection of one scheduler."""

    def __init__(self, link: WorldLink, is_standby: bool = False) -> None:
        self.link = link
        self.is_standby = is_standby
        self.receive: Callable[[messages.NetworkInput], None] | None = None
        self._commands: list[dict[str, object]] = []
        self._methods: dict[int, str] = {}

    def open(self, stream: int, leader: str | None, request: scheduler_pb2.SubscribeRequest, /) -> None:
        self._commands.append({"do": "subscribe", "stream": stream, "request": encode(request.SerializeToString())})

    def close(self, stream: int, /) -> None:
        self._commands.append({"do": "close_stream", "stream": stream})

    def call(self, call: int, method: str, request: Message, /) -> None:
        self._methods[call] = method
        encoded = encode(request.SerializeToString())
        self._commands.append({"do": "call", "call": call, "method": method, "request": encoded})

    def wait(self, timeout: float | None, /) -> None:
        if not self.flush():
            raise WorldError("the scheduler waits for an answer while it is disconnected or its calls are delayed")

    def flush(self) -> bool:
        """Sends the scheduler's requests. Returns whether there were any."""
        if not self._commands:
            return False
        self.exchange()
        return True

    def send(self, command: str, **arguments: object) -> Any:
        """Sends the scheduler's requests and then this command. Returns the command's value."""
        self._commands.append({"do": command, **arguments})
        return self.exchange()

    def exchange(self) -> Any:
        """Sends the commands so far, and fetches the scheduler's messages."""
        commands, self._commands = self._commands, []
        answer = self.link.exchange(commands, self.is_standby)
        if self.receive:
            for message in answer["messages"]:
                self.receive(self._read(message))
        return answer["value"]

    def _read(self, message: dict[str, Any]) -> messages.NetworkInput:
        if "event" in message:
            return messages.Received(message["stream"], scheduler_pb2.Event.FromString(b64decode(message["event"])))
        if "stream" in message:
            return messages.StreamEnded(message["stream"], _error(message["status"]))
        response_type = getattr(scheduler_pb2, f"{self._methods.pop(message['call'])}Response")
        if "status" in message:
            return messages.CallFailed(message["call"], _error(message["status"]))
        return messages.Replied(message["call"], response_type.FromString(b64decode(message["response"])))


def encode(data: bytes | str) -> str:
    return b64encode(data.encode() if isinstance(data, str) else data).decode()


def _error(status: dict[str, Any]) -> CallError:
    return from_status(_CODES[status["code"]], status["message"], b64decode(status["details"]))
