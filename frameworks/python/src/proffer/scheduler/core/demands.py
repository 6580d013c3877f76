"""Keeps the master informed of the scheduler's latest demands."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from proffer.scheduler.core.calls import Call, Calls
from proffer.scheduler.core.link import Link
from proffer.scheduler.core.messages import MILLISECOND, Step
from proffer.types import ReleaseRequest
from proffer.v1 import scheduler_pb2, types_pb2

# Changes gather for this time. Tasks that find room at once then cause no call.
_GATHER = 100 * MILLISECOND


class _Declaration(NamedTuple):
    demands: tuple[types_pb2.Demand, ...] = ()
    releases_tasks: bool = False

    def replaced_tasks(self) -> set[str]:
        return {task_id for demand in self.demands for task_id in demand.replaces_task_ids}

    def periods(self) -> list[types_pb2.Demand]:
        return [demand for demand in self.demands if demand.HasField("period")]


class Demands:
    def __init__(self, step: Step, link: Link, calls: Calls) -> None:
        self.are_supported = False
        self._step = step
        self._link = link
        self._calls = calls
        self._latest: _Declaration | None = None
        """None: the scheduler does not use demands."""
        self._sent: _Declaration | None = None
        """What the master of this session has, or is about to get."""
        self._version = 0
        self._due: int | None = None
        self._has_release_requests = False

    def replace(self, demands: Sequence[types_pb2.Demand]) -> Call | None:
        """Returns a call if later ones must not overtake it: it changes periods, or says who gets a task's room."""
        before = self._latest or _Declaration()
        latest = before._replace(demands=tuple(demand for demand in demands if demand.count))
        self._declare(latest)
        is_urgent = latest.replaced_tasks() - before.replaced_tasks() or latest.periods() != before.periods()
        return self._take(latest) if is_urgent else None

    def release_on_request(self) -> None:
        self._declare((self._latest or _Declaration())._replace(releases_tasks=True))

    def on_subscribed(self, are_supported: bool, is_resumed: bool) -> None:
        self.are_supported = are_supported
        if self._latest is not None and not are_supported:
            self._step.deliver("on_demands_unsupported")
        if self._has_release_requests and not is_resumed:
            self.on_release([])
        # The master may lack the demands.
        self._sent = None
        self._due = None if self._latest is None else self._step.now

    def on_release(self, requests: list[ReleaseRequest]) -> None:
        self._has_release_requests = bool(requests)
        self._step.deliver("on_release", requests)

    def due(self) -> int | None:
        """When the demands may leave. None: they are unchanged, or the last ones have no answer yet."""
        if self._due is None or not self.are_supported:
            return None
        return None if any(call.method == "SetDemands" for call in self._calls.unanswered()) else self._due

    def take_call(self) -> Call | None:
        if self._latest is None or (due := self.due()) is None or due > self._step.now:
            return None
        return self._take(self._latest)

    def take_first_call(self) -> Call | None:
        """A new session's demands must precede the repeated kills."""
        if self._latest is None or not self.are_supported:
            return None
        return self._take(self._latest)

    def _declare(self, latest: _Declaration) -> None:
        if self._latest is None and self._link.is_open and not self.are_supported:
            self._step.deliver("on_demands_unsupported")
        self._latest = latest
        if latest == self._sent:
            self._due = None
        elif self._due is None:
            self._due = self._step.now + _GATHER

    def _take(self, latest: _Declaration) -> Call:
        self._version += 1
        self._sent, self._due = latest, None
        request = scheduler_pb2.SetDemandsRequest(
            version=self._version, demands=latest.demands, releases_tasks=latest.releases_tasks
        )
        return Call("SetDemands", request)
