"""Everything that a session reacts to, and everything that it does."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from google.protobuf.message import Message

from proffer.errors import ProfferError
from proffer.v1 import scheduler_pb2, types_pb2

MILLISECOND = 1000
SECOND = 1000 * MILLISECOND


class SchedulerStopped(ProfferError):
    """The scheduler has stopped, so it cannot make the call."""


class WaitEnded(SchedulerStopped):
    """A handler waited for an answer while no master was connected, and the scheduler was asked to end."""


@dataclass(frozen=True)
class Config:
    """What a session is told once."""

    subscribe: scheduler_pb2.SubscribeRequest
    """The first subscription. Its scheduler_id is also the prefix of request ids."""
    explicit_acknowledgements: bool
    tasks_max: int
    connect_timeout: int | None
    reports_reconciled: bool = False
    """Whether the scheduler is told when its tasks are reconciled."""


class Identity(NamedTuple):
    """What the next scheduler needs to take over a framework."""

    framework_id: str
    cluster_id: str
    incarnation: int


class KillPolicy(NamedTuple):
    """How much time a task gets to stop. None leaves it to the task's own setting."""

    drain_ms: int | None = None
    grace_ms: int | None = None

    def shortest(self, other: KillPolicy) -> KillPolicy:
        pairs = zip(self, other, strict=True)
        return KillPolicy(*(min((time for time in pair if time is not None), default=None) for pair in pairs))


@dataclass(frozen=True)
class Received:
    stream: int
    event: scheduler_pb2.Event


@dataclass(frozen=True)
class StreamEnded:
    """A stream ended, or could not be opened."""

    stream: int
    error: Exception


@dataclass(frozen=True)
class StreamDelayed:
    """A stream is still being opened, for this reason."""

    stream: int
    message: str


@dataclass(frozen=True)
class Replied:
    call: int
    response: Message


@dataclass(frozen=True)
class CallFailed:
    call: int
    error: Exception


NetworkInput = Received | StreamEnded | StreamDelayed | Replied | CallFailed


@dataclass(frozen=True)
class Tick:
    """Time has passed. The first tick starts the session."""


@dataclass(frozen=True)
class StillHandling:
    """One handler of a batch has returned. Only a KeepAlive may leave, so that a long batch causes no takeover."""


@dataclass(frozen=True)
class Handled:
    """The scheduler has handled everything that was delivered, and has made its calls."""

    count: int | None = None
    """If more was delivered meanwhile: `Session.unhandled_count` before that. The rest is not handled yet."""


@dataclass(frozen=True)
class HandlerFailed:
    """The scheduler handles nothing from now on. The session finishes its earlier calls, and stops."""


@dataclass(frozen=True)
class WriteState:
    """Later calls and acknowledgements wait until this is stored, so send it first in a batch."""

    changes: Mapping[str, bytes | None]
    """None removes a key."""


@dataclass(frozen=True)
class Accept:
    acceptances: Sequence[scheduler_pb2.OfferAcceptance]
    all_or_nothing: bool


@dataclass(frozen=True)
class Decline:
    offer_ids: Sequence[str]
    refuse_ms: int


@dataclass(frozen=True)
class Revive:
    roles: Sequence[str]


@dataclass(frozen=True)
class Suppress:
    roles: Sequence[str]


@dataclass(frozen=True)
class SetDemands:
    demands: Sequence[types_pb2.Demand]


@dataclass(frozen=True)
class ReleaseOnRequest:
    pass


@dataclass(frozen=True)
class UpdateFramework:
    change: Callable[[scheduler_pb2.SubscribeRequest], None]


@dataclass(frozen=True)
class Kill:
    task_ids: Sequence[str]
    policy: KillPolicy


@dataclass(frozen=True)
class Acknowledge:
    task_id: str
    sequence: int


@dataclass(frozen=True)
class Reconcile:
    agents: Mapping[str, str | None]
    """The expected agent of each task. Empty: all tasks."""


@dataclass(frozen=True)
class Ask:
    """A call whose answer the scheduler wants. The future `answer` comes back in `Answered`."""

    answer: Any
    method: str
    request: Message


@dataclass(frozen=True)
class Teardown:
    pass


@dataclass(frozen=True)
class Stop:
    pass


UserCall = (
    WriteState
    | Accept
    | Decline
    | Revive
    | Suppress
    | SetDemands
    | ReleaseOnRequest
    | UpdateFramework
    | Kill
    | Acknowledge
    | Reconcile
    | Ask
    | Teardown
    | Stop
)
Input = NetworkInput | Tick | StillHandling | Handled | HandlerFailed | UserCall


@dataclass(frozen=True)
class OpenStream:
    stream: int
    leader: str | None
    """The address that a master named as the leader's."""
    request: scheduler_pb2.SubscribeRequest


@dataclass(frozen=True)
class CloseStream:
    stream: int


@dataclass(frozen=True)
class SendCall:
    """Call the master of the stream that was opened last."""

    call: int
    method: str
    request: Message


@dataclass(frozen=True)
class Deliver:
    """Call one of the scheduler's handlers."""

    handler: str
    arguments: tuple[object, ...]


@dataclass(frozen=True)
class Answered:
    answer: Any
    result: Message | Exception


@dataclass(frozen=True)
class StoreIdentity:
    identity: Identity | None
    """None: remove the stored identity, because the framework is gone."""


@dataclass(frozen=True)
class StateReceived:
    """The scheduler has become the active one of a named framework."""

    entries: Mapping[str, bytes]


@dataclass(frozen=True)
class Warn:
    message: str


@dataclass(frozen=True)
class Stopped:
    """The session has ended. No effects follow."""

    error: Exception | None


Effect = OpenStream | CloseStream | SendCall | Deliver | Answered | StoreIdentity | StateReceived | Warn | Stopped


@dataclass
class Step:
    """The time of the current input, and its effects so far. All parts of a session share one."""

    now: int = 0
    jitter_permille: int = 0
    effects: list[Effect] = field(default_factory=list)

    def deliver(self, handler: str, *arguments: object) -> None:
        self.effects.append(Deliver(handler, arguments))

    def retry_time(self, failures: int) -> int:
        """Pauses double from 50 ms to 5 s. The jitter keeps schedulers from retrying at the same time."""
        pause = min((50 * MILLISECOND) << min(failures, 10), 5 * SECOND)
        return self.now + pause * (1000 + self.jitter_permille) // 2000
