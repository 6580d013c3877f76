"""Calls that wait to be sent, and calls that wait for their answers.

Calls overtake each other on their way, so one rule keeps their order: a call leaves when all earlier ones are answered,
unless these are of its own kind.
"""

from __future__ import annotations

import enum
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any, NamedTuple

from proffer.scheduler.core.messages import KillPolicy, SendCall, Step
from proffer.v1 import scheduler_pb2, types_pb2

ITEMS_MAX = 2000
"""Items of one Decline, Kill, Acknowledge or Reconcile."""

_IN_FLIGHT_MAX = 32
_MERGED_BYTES_MAX = 512 * 1024
# Searching all waiting calls for one to merge with would make a long queue quadratic.
_SEARCHED_MAX = 32


class _Kind(enum.Enum):
    """Calls of one kind have the same result in any order, so they may travel together."""

    OFFERS_AND_DEMANDS = enum.auto()
    """Each offer is answered once, and demands have versions."""
    KILLS = enum.auto()
    MESSAGES = enum.auto()
    """No order is promised among messages."""
    QUESTIONS = enum.auto()
    """They change nothing."""
    ALONE = enum.auto()
    """It travels with no other call."""


_KINDS = {
    "Accept": _Kind.OFFERS_AND_DEMANDS,
    "Decline": _Kind.OFFERS_AND_DEMANDS,
    "SetDemands": _Kind.OFFERS_AND_DEMANDS,
    "Kill": _Kind.KILLS,
    "SendMessage": _Kind.MESSAGES,
    "Explain": _Kind.QUESTIONS,
    "KeepAlive": _Kind.QUESTIONS,
}
_MADE_BY_SESSION = ("Acknowledge", "Reconcile", "WriteState", "KeepAlive")


class _Version(NamedTuple):
    """What follows in the queue waits until this version of the state is stored."""

    number: int


@dataclass(eq=False)
class Call:
    """A call, with all that is needed to send it again."""

    method: str
    request: Any
    tag: Any = None
    """The future of a question, the policy of a Kill, or the queries of a Reconcile."""
    weight: int = 0
    session_id: str = ""
    epoch: int | None = None
    """The epoch in which it was last sent. None: it was never sent."""
    is_question: bool = False
    """Whether the scheduler gets the answer."""

    @property
    def kind(self) -> _Kind | None:
        """None: the session makes the call by itself, outside the order of the scheduler's calls."""
        if self.method in _MADE_BY_SESSION and not self.is_question:
            return None
        return _KINDS.get(self.method, _Kind.ALONE)


class Calls:
    """Merges calls, and sends them in a safe order."""

    def __init__(self, step: Step, request_prefix: str) -> None:
        self.waiting: deque[Call | _Version] = deque()
        self.in_flight: dict[int, Call] = {}
        self.held_until: int | None = None
        self.last_sent = 0
        """When the last call left."""
        self._step = step
        self._request_prefix = request_prefix
        self._requests = 0
        self._sent = 0
        self._losses = 0

    def count_in_flight(self, method: str) -> int:
        return sum(call.method == method for call in self.in_flight.values())

    def unanswered(self) -> Iterator[Call]:
        """The waiting calls, and then those under way."""
        yield from self._waiting_calls()
        yield from self.in_flight.values()

    def await_version(self, version: int) -> None:
        """Later calls wait until this version of the state is stored."""
        self.waiting.append(_Version(version))

    def accept(self, acceptance: scheduler_pb2.OfferAcceptance) -> None:
        added = weight(acceptance)
        for call in self._mergeable("Accept"):
            if call.epoch is None and not call.request.all_or_nothing and call.weight + added <= _MERGED_BYTES_MAX:
                call.weight += added
                call.request.accepts.append(acceptance)
                return
        self.accept_separately([acceptance], all_or_nothing=False)

    def accept_separately(self, acceptances: Sequence[scheduler_pb2.OfferAcceptance], all_or_nothing: bool) -> None:
        self._requests += 1
        request = scheduler_pb2.AcceptRequest(
            request_id=f"{self._request_prefix}-{self._requests}", accepts=acceptances, all_or_nothing=all_or_nothing
        )
        self.waiting.append(Call("Accept", request, weight=sum(map(weight, acceptances))))

    def decline(self, offer_ids: Sequence[str], refuse_ms: int) -> None:
        for call in self._mergeable("Decline"):
            request = call.request
            if request.filters.refuse_ms == refuse_ms and len(request.offer_ids) + len(offer_ids) <= ITEMS_MAX:
                request.offer_ids.extend(offer_ids)
                return
        filters = types_pb2.Filters(refuse_ms=refuse_ms)
        for part in _parts(offer_ids):
            self.waiting.append(Call("Decline", scheduler_pb2.DeclineRequest(offer_ids=part, filters=filters)))

    def kill(self, task_ids: Sequence[str], policy: KillPolicy) -> None:
        for call in self._mergeable("Kill"):
            if call.tag == policy and len(call.request.task_ids) + len(task_ids) <= ITEMS_MAX:
                call.request.task_ids.extend(task_ids)
                return
        for part in _parts(task_ids):
            request = scheduler_pb2.KillRequest(task_ids=part, grace_ms=policy.grace_ms, drain_ms=policy.drain_ms)
            self.waiting.append(Call("Kill", request, tag=policy))

    def on_lost(self) -> None:
        """All calls pause after one was lost."""
        self.held_until = self._step.retry_time(self._losses)
        self._losses += 1

    def on_answered(self) -> None:
        self._losses = 0

    def take_accepts_before(self, epoch: int) -> list[Call]:
        """Removes and returns the Accepts that were not sent in this epoch."""
        calls = [*self.in_flight.values(), *self._waiting_calls()]
        taken = dict.fromkeys(call for call in calls if call.method == "Accept" and call.epoch != epoch)
        self.in_flight = {number: call for number, call in self.in_flight.items() if call not in taken}
        self.waiting = deque(call for call in self.waiting if call not in taken)
        return list(taken)

    def take_next(self, stored_version: int | None) -> Call | None:
        """The first waiting call, if it may be sent now."""
        while self.waiting:
            first = self.waiting[0]
            if isinstance(first, Call):
                if not self._may_leave(first):
                    return None
                self.waiting.popleft()
                return first
            if stored_version is None or stored_version < first.number:
                return None
            self.waiting.popleft()
        return None

    def send(self, call: Call, session_id: str, epoch: int) -> None:
        self._sent += 1
        self.last_sent = self._step.now
        call.session_id, call.epoch = session_id, epoch
        self.in_flight[self._sent] = call
        request = type(call.request)(session_id=session_id)
        request.MergeFrom(call.request)
        self._step.effects.append(SendCall(self._sent, call.method, request))

    def _may_leave(self, call: Call) -> bool:
        under_way = [kind for earlier in self.in_flight.values() if (kind := earlier.kind) is not None]
        if call.kind is _Kind.ALONE:
            return not under_way
        return len(under_way) < _IN_FLIGHT_MAX and set(under_way) <= {call.kind}

    def _waiting_calls(self) -> Iterator[Call]:
        return (call for call in self.waiting if isinstance(call, Call))

    def _mergeable(self, method: str) -> Iterator[Call]:
        """The waiting calls that can take further items without changing the order, the newest first."""
        for call in islice(reversed(self.waiting), _SEARCHED_MAX):
            if not isinstance(call, Call) or call.kind is not _KINDS[method]:
                return
            if call.method == method:
                yield call


def launch_of(operation: scheduler_pb2.Operation) -> scheduler_pb2.Launch:
    return operation.launch_group if operation.HasField("launch_group") else operation.launch


def task_ids(*acceptances: scheduler_pb2.OfferAcceptance) -> list[str]:
    return [task.id for one in acceptances for operation in one.operations for task in launch_of(operation).tasks]


def weight(acceptance: scheduler_pb2.OfferAcceptance) -> int:
    """The size in bytes, with a surcharge that keeps the number of tasks in a merged Accept below the limit."""
    return acceptance.ByteSize() + 256 * sum(len(launch_of(operation).tasks) for operation in acceptance.operations)


def _parts(items: Sequence[str]) -> Iterator[Sequence[str]]:
    return (items[start : start + ITEMS_MAX] for start in range(0, len(items), ITEMS_MAX))
