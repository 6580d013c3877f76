"""Carries messages to and from workers, with one Exec stream per agent. A broken stream loses no message."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Protocol

from proffer.connection import Cluster
from proffer.connection.exec_stream import ExecStream
from proffer.errors import PermissionDenied, Unauthenticated
from proffer.pool.events import Events
from proffer.pool.large_result import LargeResult
from proffer.pool.launch import task_id, worker_code
from proffer.pool.remote.chunks import Chunks, Piece
from proffer.pool.remote.protocol import (
    CLOSE,
    CONFIRM_BYTES,
    DATA,
    LARGE_BYTES,
    OPEN,
    STDERR,
    STDOUT,
    Channel,
    Frame,
    FrameParser,
    Header,
)
from proffer.v1.exec_pb2 import ExecCommand, ExecStart

WINDOW_BYTES = 1 << 20
"""The most that a bridge must keep for a worker that is busy."""

RETRY_DELAY_MAX = 1.0


class Receiver(Protocol):
    def on_message(self, worker: int, header: Header, body: Chunks | LargeResult) -> None: ...

    def on_output(self, text: str, is_error: bool) -> None: ...

    def on_reached(self, worker: int) -> None:
        """The worker lives, but cannot answer while a call holds the GIL."""

    def on_connected(self, worker: int) -> None: ...

    def on_disconnected(self, worker: int, error: Exception, is_final: bool) -> None: ...


@dataclass(eq=False)
class _Agent:
    id: str
    workers: list[int] = field(default_factory=list)
    """The stream's bridge runs in the first one's task."""
    stream: ExecStream | None = None
    unsent: list[bytes] = field(default_factory=list)
    failures: int = 0
    retry_at: float = 0.0


@dataclass(eq=False)
class _Peer:
    agent: _Agent
    channel: Channel
    is_open: bool = False
    has_answered: bool = False
    result: LargeResult | None = None


class Transport:
    def __init__(self, cluster: Cluster, events: Events, bridge: list[str], receiver: Receiver) -> None:
        self.framework_id = ""
        self._cluster = cluster
        self._events = events
        self._bridge = ExecCommand(arguments=bridge)
        self._receiver = receiver
        self._agents: dict[str, _Agent] = {}
        self._peers: dict[int, _Peer] = {}
        self._changed: set[_Peer] = set()

    def add(self, worker: int, agent_id: str) -> None:
        agent = self._agents.setdefault(agent_id, _Agent(agent_id))
        agent.workers.append(worker)
        self._peers[worker] = _Peer(agent, Channel(worker))
        self._connect(agent)

    def remove(self, worker: int) -> None:
        if (peer := self._peers.pop(worker, None)) is None:
            return
        agent, had_bridge = peer.agent, peer.agent.workers[0] == worker
        agent.workers.remove(worker)
        self._changed.discard(peer)
        if peer.result is not None:
            peer.result.abandon()
        if agent.stream is not None and had_bridge:
            self._disconnect(agent)
            # Other workers often stop together with this one.
            self._events.post(self._connect, agent)
        elif agent.stream is not None:
            agent.stream.send([peer.channel.frame(CLOSE)])
        if not agent.workers:
            del self._agents[agent.id]

    def send(self, worker: int, header: Header, body: Sequence[Piece] = ()) -> None:
        peer = self._peers[worker]
        peer.channel.send(header, body)
        self._changed.add(peer)

    def flush(self) -> None:
        agents = set()
        for peer in self._changed:
            if peer.is_open:
                peer.agent.unsent += peer.channel.frames(WINDOW_BYTES)
                agents.add(peer.agent)
        self._changed.clear()
        for agent in agents:
            if agent.unsent and agent.stream is not None:
                agent.stream.send(agent.unsent)
                agent.unsent = []

    def reconnect(self) -> None:
        for agent in self._agents.values():
            self._connect(agent)

    def close(self) -> None:
        for worker in list(self._peers):
            self.remove(worker)

    def _connect(self, agent: _Agent) -> None:
        if agent.stream is None:
            if not agent.workers or time.monotonic() < agent.retry_at:
                return
            parser = FrameParser()

            def on_output(stream: ExecStream, data: bytes) -> None:
                if frames := parser.feed(data):
                    self._events.post(self._on_frames, agent, stream, frames)

            agent.stream = ExecStream(
                self._cluster,
                ExecStart(framework_id=self.framework_id, task_id=task_id(agent.workers[0]), command=self._bridge),
                on_output,
                lambda stream, error: self._events.post(self._on_end, agent, stream, error),
                checks_leader=agent.failures > 0,
            )
        for peer in (self._peers[worker] for worker in agent.workers):
            if not peer.is_open:
                peer.is_open = True
                peer.channel.rewind()
                agent.unsent.append(peer.channel.frame(OPEN, b"" if peer.channel.received else worker_code()))
                self._changed.add(peer)

    def _disconnect(self, agent: _Agent) -> None:
        if agent.stream is not None:
            agent.stream.close()
        agent.stream, agent.unsent = None, []
        for worker in agent.workers:
            self._peers[worker].is_open = self._peers[worker].has_answered = False

    def _on_end(self, agent: _Agent, stream: ExecStream, error: Exception) -> None:
        """No error shows that a worker is gone: a new leader may not know its task yet."""
        if stream is not agent.stream:
            return
        self._disconnect(agent)
        agent.retry_at = time.monotonic() + min(0.05 * agent.failures**2, RETRY_DELAY_MAX)
        agent.failures += 1
        # The bridge's task may have ended.
        agent.workers.append(agent.workers.pop(0))
        for worker in list(agent.workers):
            self._receiver.on_disconnected(worker, error, isinstance(error, PermissionDenied | Unauthenticated))
        self._connect(agent)

    def _on_frames(self, agent: _Agent, stream: ExecStream, frames: list[Frame]) -> None:
        for frame in frames:
            if stream is agent.stream and (peer := self._peers.get(frame.worker)):
                self._on_frame(peer, frame)

    def _on_frame(self, peer: _Peer, frame: Frame) -> None:
        worker, channel = frame.worker, peer.channel
        if frame.kind == CLOSE:
            peer.is_open = peer.has_answered = False
            return self._receiver.on_disconnected(worker, ConnectionError("the worker closed its socket"), False)
        if frame.kind == OPEN:
            return self._receiver.on_reached(worker)
        if not peer.has_answered:
            peer.has_answered, peer.agent.failures = True, 0
            self._receiver.on_connected(worker)
        channel.receive(frame)
        if channel.kept:
            self._changed.add(peer)
        if frame.kind in (STDOUT, STDERR):
            self._receiver.on_output(b"".join(frame.payload).decode(errors="replace"), frame.kind == STDERR)
        while worker in self._peers and (header := channel.header()) and (body := _take_body(peer, header)):
            if max(channel.unreported, body.size) >= CONFIRM_BYTES:
                peer.agent.unsent.append(channel.frame(DATA))
                self._changed.add(peer)
            self._receiver.on_message(worker, header, body)


def _take_body(peer: _Peer, header: Header) -> Chunks | LargeResult | None:
    if peer.result is None and header[0] == "values" and peer.channel.body_size >= LARGE_BYTES:
        peer.result = LargeResult(peer.channel.body_size)
    result, rest = peer.result, peer.channel.body()
    if result is None:
        return rest
    if rest is None:
        result.add(peer.channel.take_partial_body())
        return None
    result.add(rest.take(rest.size))
    peer.result = None
    return result
