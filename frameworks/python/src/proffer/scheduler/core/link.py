"""Opens the event stream, watches it, and opens it again."""

from __future__ import annotations

import enum
from collections.abc import Callable

from proffer.scheduler.core.messages import MILLISECOND, SECOND, CloseStream, OpenStream, Step
from proffer.v1 import scheduler_pb2

# A master writes to its log before it answers a subscription, so less would fail under load.
_SUBSCRIBE_TIMEOUT = 10 * SECOND
_HEARTBEATS_MISSED_MAX = 5
# The scheduler is told that no master answers after the delay, and then at the interval.
_NOTICE_DELAY = 2 * SECOND
_NOTICE_INTERVAL = 15 * SECOND
# Masters that point at each other are followed only this often without a pause.
_REDIRECTS_MAX = 3


class _State(enum.Enum):
    IDLE = enum.auto()
    WAITING = enum.auto()
    OPENING = enum.auto()
    OPEN = enum.auto()


class Link:
    """The event stream."""

    def __init__(self, step: Step, subscription: Callable[[], scheduler_pb2.SubscribeRequest]) -> None:
        self.stream: int | None = None
        self.last_error = ""
        self.replacements = 0
        """How often in a row a stream that this scheduler did not open has replaced its own."""
        self._step = step
        self._subscription = subscription
        self._state = _State.IDLE
        self._until = 0
        self._opening_notice = 0
        self._next_notice: int | None = None
        self._silence_max = 0
        self._streams = 0
        self._failures = 0
        self._redirects = 0
        self._answered: int | None = None
        """The last stream on which a master has taken the scheduler, as the active one or as a standby."""

    @property
    def has_reached_master(self) -> bool:
        return self._answered is not None

    @property
    def is_open(self) -> bool:
        return self._state is _State.OPEN

    def deadline(self) -> int | None:
        if self._state is _State.IDLE:
            return None
        return min(self._until, self._opening_notice) if self._state is _State.OPENING else self._until

    def connect(self, leader: str | None = None) -> None:
        self._streams += 1
        self.stream = self._streams
        self._state = _State.OPENING
        self._until = self._step.now + _SUBSCRIBE_TIMEOUT
        self._opening_notice = max(self._next_notice or 0, self._step.now + _NOTICE_DELAY)
        self._step.effects.append(OpenStream(self.stream, leader, self._subscription()))

    def on_subscribed(self, heartbeat_ms: int) -> None:
        self._state = _State.OPEN
        self._on_answer(heartbeat_ms)

    def on_standby(self, framework_id: str, heartbeat_ms: int) -> None:
        """The subscription stays open while the master repeats that this is a standby."""
        if self._answered != self.stream:
            self._step.deliver("on_standby", framework_id)
        self._on_answer(heartbeat_ms)
        self._failures = 0
        self._opening_notice = self._until

    def on_activity(self) -> None:
        if self.is_open:
            self._until = self._step.now + self._silence_max

    def on_heartbeat(self) -> None:
        """The stream has lasted a while, so the next failure counts as the first."""
        self._failures = self._redirects = self.replacements = 0

    def on_tick(self) -> None:
        deadline = self.deadline()
        if deadline is None or deadline > self._step.now:
            return
        if self._state is _State.WAITING:
            self.connect()
        elif self.is_open:
            self.lose("no heartbeat from the master")
        elif self._until > self._step.now:
            self.report("the master has not answered the subscription yet")
        else:
            self.lose("the master did not answer the subscription")

    def follow(self, leader: str | None) -> None:
        """The master does not lead. Goes to the master that it names."""
        message = f"the master does not lead; {leader} does"
        if leader is None:
            message = "the master does not lead and knows of no leader"
        self._break(message)
        self._redirects += 1
        if leader is not None and self._redirects <= _REDIRECTS_MAX:
            self.connect(leader)
        else:
            self._wait(message)

    def lose(self, message: str) -> None:
        """Gives up the stream, and opens another after a pause."""
        self._break(message)
        self._wait(message)

    def report(self, message: str) -> None:
        """Tells the scheduler why there is no subscription."""
        self.last_error = message
        self._next_notice = self._opening_notice = self._step.now + _NOTICE_INTERVAL
        self._step.deliver("on_disconnected", message)

    def close(self) -> None:
        if self.stream is not None:
            self._step.effects.append(CloseStream(self.stream))
        self.stream = None
        self._state = _State.IDLE

    def _on_answer(self, heartbeat_ms: int) -> None:
        self._answered = self.stream
        self._redirects = 0
        self._next_notice = None
        self._silence_max = max(heartbeat_ms, 1) * MILLISECOND * _HEARTBEATS_MISSED_MAX
        self._until = self._step.now + self._silence_max

    def _break(self, message: str) -> None:
        was_open = self.is_open
        self.last_error = message
        self.close()
        if was_open:
            self.report(message)

    def _wait(self, message: str) -> None:
        if self._next_notice is None or self._next_notice <= self._step.now:
            self.report(message)
        self._state = _State.WAITING
        self._until = self._step.retry_time(self._failures)
        self._failures += 1
