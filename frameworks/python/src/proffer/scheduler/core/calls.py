"""Calls that wait to be sent, and calls that wait for their answers."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice, takewhile
from typing import Any

from proffer.scheduler.core.messages import KillPolicy, SendCall, Step
from proffer.v1 import scheduler_pb2, types_pb2

ITEMS_MAX = 2000
"""Items of one Decline, Kill, Acknowledge or Reconcile."""

_IN_FLIGHT_MAX = 32
_MERGED_BYTES_MAX = 512 * 1024
# Searching all waiting calls for one to merge with would make a long queue quadratic.
_SEARCHED_MAX = 32
_BARRIERS = ("Revive", "Suppress", "UpdateFramework", "ShutdownExecutor", "Unreserve", "Teardown")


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
    precedes_kills: bool = False
    """Whether it has demands that replace further tasks."""

    @property
    def is_barrier(self) -> bool:
        """Calls overtake each other, but a barrier waits for the earlier ones, and the later ones wait for it."""
        return self.precedes_kills or self.method in _BARRIERS

    @property
    def is_ordered(self) -> bool:
        """Whether barriers wait for it."""
        return self.method not in ("Acknowledge", "Reconcile", "Explain")


class Calls:
    """Merges calls, and sends them in a safe order."""

    def __init__(self, step: Step, request_prefix: str) -> None:
        self.waiting: deque[Call] = deque()
        self.in_flight: dict[int, Call] = {}
        self.held_until: int | None = None
        self._step = step
        self._request_prefix = request_prefix
        self._requests = 0
        self._sent = 0
        self._losses = 0

    def count_in_flight(self, method: str) -> int:
        return sum(call.method == method for call in self.in_flight.values())

    def forget_sent_demands(self) -> None:
        self.in_flight = {number: call for number, call in self.in_flight.items() if call.method != "SetDemands"}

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
        calls = [*self.in_flight.values(), *self.waiting]
        taken = dict.fromkeys(call for call in calls if call.method == "Accept" and call.epoch != epoch)
        self.in_flight = {number: call for number, call in self.in_flight.items() if call not in taken}
        self.waiting = deque(call for call in self.waiting if call not in taken)
        return list(taken)

    def take_next(self) -> Call | None:
        """The first waiting call, if it may be sent now."""
        if not self.waiting:
            return None
        ordered = [call for call in self.in_flight.values() if call.is_ordered]
        is_blocked = bool(ordered) if self.waiting[0].is_barrier else any(call.is_barrier for call in ordered)
        return None if is_blocked or len(ordered) >= _IN_FLIGHT_MAX else self.waiting.popleft()

    def send(self, call: Call, session_id: str, epoch: int) -> None:
        self._sent += 1
        call.session_id, call.epoch = session_id, epoch
        self.in_flight[self._sent] = call
        request = type(call.request)(session_id=session_id)
        request.MergeFrom(call.request)
        self._step.effects.append(SendCall(self._sent, call.method, request))

    def _mergeable(self, method: str) -> Iterator[Call]:
        newest = takewhile(lambda call: not call.is_barrier, islice(reversed(self.waiting), _SEARCHED_MAX))
        return (call for call in newest if call.method == method)


def launch_of(operation: scheduler_pb2.Operation) -> scheduler_pb2.Launch:
    return operation.launch_group if operation.HasField("launch_group") else operation.launch


def task_ids(*acceptances: scheduler_pb2.OfferAcceptance) -> list[str]:
    return [task.id for one in acceptances for operation in one.operations for task in launch_of(operation).tasks]


def weight(acceptance: scheduler_pb2.OfferAcceptance) -> int:
    """The size in bytes, with a surcharge that keeps the number of tasks in a merged Accept below the limit."""
    return acceptance.ByteSize() + 256 * sum(len(launch_of(operation).tasks) for operation in acceptance.operations)


def _parts(items: Sequence[str]) -> Iterator[Sequence[str]]:
    return (items[start : start + ITEMS_MAX] for start in range(0, len(items), ITEMS_MAX))
