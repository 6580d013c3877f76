"""gRPC channels to one master."""

import functools
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, TypeVar, cast

import grpc
import grpc.aio

from proffer.connection.credentials import Token
from proffer.connection.interrupts import uninterrupted
from proffer.fork import note_channel

_Channel = TypeVar("_Channel", grpc.Channel, grpc.aio.Channel)

_OPTIONS = {
    # Without this, all channels to one address share a connection, which carries only about 200 streams.
    "grpc.use_local_subchannel_pool": 1,
    "grpc.max_receive_message_length": -1,
    # Large results then cost the master and the client less CPU.
    "grpc.http2.max_frame_size": 1 << 20,
    "grpc.enable_http_proxy": 0,
    "grpc.enable_retries": 0,
    "grpc.client_idle_timeout_ms": 2**31 - 1,
    "grpc.keepalive_time_ms": 20_000,
    "grpc.keepalive_timeout_ms": 10_000,
    "grpc.keepalive_permit_without_calls": 1,
    "grpc.http2.max_pings_without_data": 0,
}


@functools.cache
def _keep_grpc_running() -> grpc.Channel | None:
    """grpcio stops with its last channel, and 1.49 can hang when it starts again. This channel never connects."""
    return grpc.insecure_channel("unix:/dev/null") if grpc.__version__.startswith("1.49.") else None


@dataclass(frozen=True)
class Target:
    """How to reach a verified server. Without `roots`, there is no TLS and no token."""

    address: str
    token: Token | None = None
    roots: str | None = field(default=None, repr=False)
    name: str | None = None

    def open(self) -> grpc.Channel:
        return self._open(grpc.insecure_channel, grpc.secure_channel)

    def open_async(self) -> grpc.aio.Channel:
        return self._open(grpc.aio.insecure_channel, grpc.aio.secure_channel)

    def _open(self, plain: Callable[..., _Channel], secure: Callable[..., _Channel]) -> _Channel:
        note_channel()
        _keep_grpc_running()
        target, options = f"dns:///{self.address}", list[tuple[str, object]](_OPTIONS.items())
        if self.roots is None:
            return plain(target, options)
        if self.name:
            options.append(("grpc.ssl_target_name_override", self.name))
        channel = secure(target, grpc.ssl_channel_credentials(self.roots.encode()), options)
        return cast(_Channel, _ChannelWithToken(channel, self.token)) if self.token else channel


@dataclass(eq=False)
class Connection:
    """A connection to the master that led in this epoch. Its channel sends the token with every call."""

    target: Target
    channel: grpc.Channel
    cluster_id: str
    epoch: int
    closed: threading.Event = field(default_factory=threading.Event, repr=False)

    @property
    def address(self) -> str:
        return self.target.address

    @property
    def has_old_token(self) -> bool:
        """Whether the token's file has a new token that needs a new connection, because it names another CA."""
        token = self.target.token
        return token is not None and token.for_call() != token.latest()

    def close(self) -> None:
        """Closes the channel, which cancels its calls."""
        # Python would wait forever at its exit for the calls of a channel that is half closed.
        with uninterrupted():
            self.closed.set()
            self.channel.close()

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


@dataclass(eq=False)
class AsyncConnection:
    """A `Connection` for asyncio."""

    target: Target
    channel: grpc.aio.Channel
    cluster_id: str
    epoch: int

    @property
    def address(self) -> str:
        return self.target.address

    async def close(self) -> None:
        """Closes the channel, which cancels its calls."""
        await self.channel.close(None)

    async def __aenter__(self) -> "AsyncConnection":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class _ChannelWithToken:
    """grpcio's call credentials start a thread for each call. That is slow, and fails while Python exits."""

    def __init__(self, channel: object, token: Token) -> None:
        self._channel = channel
        self._token = token

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._channel, name)
        if name in ("unary_unary", "unary_stream", "stream_unary", "stream_stream"):
            return lambda *arguments, **options: _MethodWithToken(member(*arguments, **options), self._token)
        return member


class _MethodWithToken:
    def __init__(self, method: Any, token: Token) -> None:
        self._method = method
        self._token = token

    def __call__(self, *arguments: Any, metadata: Any = None, **options: Any) -> Any:
        metadata = (("authorization", f"Bearer {self._token.for_call().text}"), *(metadata or ()))
        return self._method(*arguments, metadata=metadata, **options)

    def __getattr__(self, name: str) -> "_MethodWithToken":
        """Wraps the variants `future` and `with_call`."""
        return _MethodWithToken(getattr(self._method, name), self._token)
