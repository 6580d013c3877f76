"""Tracks offers, checks and queues launches, and handles the master's verdicts."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from proffer.errors import InvalidArgument, PermissionDenied, Unauthenticated
from proffer.scheduler.core.calls import Calls, launch_of, task_ids, weight
from proffer.scheduler.core.messages import Step
from proffer.scheduler.core.reconcile import Reconciler
from proffer.scheduler.core.tasks import Phase, Tasks
from proffer.types import Offer, Rejection, RejectionKind
from proffer.v1.scheduler_pb2 import AcceptRequest, AcceptResponse, OfferAcceptance, Operation

_TASKS_MAX = 5000
_BYTES_MAX = 3 * 1024 * 1024
# The offers of a refused launch come back at once, but only this often in a row. Otherwise, a scheduler that repeats a
# mistake would get the same agent again without end.
_REFUSALS_MAX = 16
_REFUSE_DEFAULT_MS = 5000
_REFUSED_PART = re.compile(r"accepts\[(\d+)\](?:\.operations\[(\d+)\](?:\.\w+\.tasks\[(\d+)\])?)?")


class Launcher:
    """Offers, and the launches that use them."""

    def __init__(self, step: Step, tasks: Tasks, calls: Calls, reconciler: Reconciler, tasks_max: int) -> None:
        self._step = step
        self._tasks = tasks
        self._calls = calls
        self._reconciler = reconciler
        self._tasks_max = tasks_max
        self._agent_by_offer: dict[str, str] = {}
        self._refusals = 0

    def on_offers(self, offers: list[Offer]) -> None:
        self._agent_by_offer.update((offer.id, offer.agent_id) for offer in offers)
        self._step.deliver("on_offers", offers)

    def on_rescinded(self, offer_ids: Iterable[str]) -> None:
        if gone := self._take_offers(offer_ids):
            self._step.deliver("on_rescinded", gone)

    def on_new_session(self, epoch: int) -> None:
        """Accepts of this epoch are sent again, and get their first answer. Earlier ones are reconciled."""
        self.on_rescinded(sorted(self._agent_by_offer))
        rejection = Rejection(RejectionKind.OFFER_GONE, "the offer was rescinded when the session was replaced")
        for call in self._calls.take_accepts_before(epoch):
            for task_id in task_ids(*call.request.accepts):
                if call.epoch is None:
                    self._on_rejected(task_id, rejection)
                else:
                    self._on_outcome_unknown(task_id)

    def decline(self, offer_ids: Iterable[str], refuse_ms: int) -> None:
        if known := self._take_offers(offer_ids):
            self._calls.decline(known, refuse_ms)

    def accept(self, acceptance: OfferAcceptance) -> None:
        if rejection := self._check_offers([acceptance]):
            self._reject_all([acceptance], rejection)
            return
        seen: set[str] = set()
        asked = len(task_ids(acceptance))
        usable = OfferAcceptance(
            offer_ids=acceptance.offer_ids,
            operations=[operation for operation in acceptance.operations if self._keep_usable(operation, seen)],
            filters=acceptance.filters,
        )
        left = len(task_ids(usable))
        self._refusals = self._refusals + 1 if asked and not left else 0
        if left < asked and self._refusals <= _REFUSALS_MAX:
            usable.filters.refuse_ms = 0
        self._enter(usable)
        self._calls.accept(usable)

    def accept_all_or_nothing(self, acceptances: Sequence[OfferAcceptance]) -> None:
        seen: set[str] = set()
        mistakes = (self._check_task(task_id, seen) for task_id in task_ids(*acceptances))
        if rejection := self._check_offers(acceptances) or next(filter(None, mistakes), None):
            self._reject_all(acceptances, rejection)
            return
        self._refusals = 0
        for acceptance in acceptances:
            self._enter(acceptance)
        self._calls.accept_separately(acceptances, all_or_nothing=True)

    def on_verdicts(self, request: AcceptRequest, response: AcceptResponse) -> None:
        refused = set()
        for verdict in response.verdicts:
            rejection = Rejection.from_proto(verdict.rejection) if verdict.HasField("rejection") else None
            if rejection is None:
                self._on_accepted(verdict.task_id)
            elif rejection.kind is RejectionKind.OUTCOME_UNKNOWN:
                self._on_outcome_unknown(verdict.task_id)
            else:
                self._on_rejected(verdict.task_id, rejection)
                refused.add(verdict.task_id)
        for task_id in sorted(set(task_ids(*request.accepts)) - {verdict.task_id for verdict in response.verdicts}):
            self._on_outcome_unknown(task_id)
        self._decline_unused(request, refused)

    def on_refused(self, request: AcceptRequest, error: Exception) -> None:
        """Earlier masters refuse a whole Accept because of one task. The other tasks are then sent again."""
        is_denied = isinstance(error, PermissionDenied | Unauthenticated)
        field = error.field if isinstance(error, InvalidArgument) else ""
        kind = RejectionKind.UNAUTHORIZED if is_denied else RejectionKind.INVALID
        rejection = Rejection(kind, str(error).removeprefix(f"{field}: "), field)
        part = None if request.all_or_nothing else _remove_part(request, field)
        refused = sorted(task_ids(*request.accepts)) if part is None else part
        for task_id in refused:
            self._on_rejected(task_id, rejection)
        if part is None:
            self._decline_unused(request, set(refused))
        elif request.accepts:
            self._calls.accept_separately(request.accepts, all_or_nothing=False)

    def _take_offers(self, offer_ids: Iterable[str]) -> list[str]:
        return [offer_id for offer_id in offer_ids if self._agent_by_offer.pop(offer_id, None) is not None]

    def _check_offers(self, acceptances: Sequence[OfferAcceptance]) -> Rejection | None:
        for offer_id in (offer_id for acceptance in acceptances for offer_id in acceptance.offer_ids):
            if offer_id not in self._agent_by_offer:
                return Rejection(RejectionKind.OFFER_GONE, f"offer {offer_id} is used, declined, expired or rescinded")
        size, count = sum(map(weight, acceptances)), len(task_ids(*acceptances))
        if size <= _BYTES_MAX and count <= _TASKS_MAX:
            return None
        return Rejection(
            RejectionKind.INVALID,
            f"the {count} tasks take about {size} bytes; one Accept may have at most {_TASKS_MAX} tasks and "
            f"{_BYTES_MAX} bytes, so launch on fewer offers at a time",
        )

    def _check_task(self, task_id: str, seen: set[str]) -> Rejection | None:
        if task_id in seen or self._tasks.get(task_id):
            return Rejection(RejectionKind.INVALID, f"task id {task_id} was used before; every task needs a new one")
        seen.add(task_id)
        if self._tasks.active < self._tasks_max:
            return None
        message = f"the scheduler already tracks {self._tasks_max} tasks; the limit is tasks_max"
        return Rejection(RejectionKind.CONFLICT, message)

    def _keep_usable(self, operation: Operation, seen: set[str]) -> bool:
        """Rejects and removes the tasks that cannot be launched, or their whole group. Returns whether any remain."""
        tasks = launch_of(operation).tasks
        mistakes = [self._check_task(task.id, seen) for task in tasks]
        refused = {index: rejection for index, rejection in enumerate(mistakes) if rejection}
        if refused and operation.HasField("launch_group"):
            first = next(iter(refused.values()))
            refused.update({index: first for index in range(len(tasks)) if index not in refused})
        for index, rejection in refused.items():
            self._step.deliver("on_rejected", tasks[index].id, rejection)
        for index in sorted(refused, reverse=True):
            del tasks[index]
        return bool(tasks)

    def _reject_all(self, acceptances: Sequence[OfferAcceptance], rejection: Rejection) -> None:
        """Also declines the offers that are still valid, because the scheduler considers them used."""
        for task_id in task_ids(*acceptances):
            self._step.deliver("on_rejected", task_id, rejection)
        self._refusals += 1
        offer_ids = [offer_id for acceptance in acceptances for offer_id in acceptance.offer_ids]
        self.decline(offer_ids, 0 if self._refusals <= _REFUSALS_MAX else _REFUSE_DEFAULT_MS)

    def _enter(self, acceptance: OfferAcceptance) -> None:
        agent_id = self._agent_by_offer.get(acceptance.offer_ids[0])
        self._take_offers(acceptance.offer_ids)
        for task_id in task_ids(acceptance):
            self._tasks.launch(task_id, agent_id)

    def _decline_unused(self, request: AcceptRequest, refused: set[str]) -> None:
        """If it accepted no task, the master may still hold offers that this session has let go of."""
        for acceptance in request.accepts if refused else ():
            launched = task_ids(acceptance)
            if launched and refused.issuperset(launched):
                self._calls.decline(list(acceptance.offer_ids), 0)

    def _on_accepted(self, task_id: str) -> None:
        if (task := self._tasks.get(task_id)) and task.awaits_verdict:
            task.phase = Phase.ACCEPTED
            # Answers to earlier queries say nothing about the launch.
            task.version += 1
            if task.kill is not None:
                self._calls.kill([task_id], task.kill)

    def _on_rejected(self, task_id: str, rejection: Rejection) -> None:
        if self._tasks.forget_unreported(task_id):
            self._step.deliver("on_rejected", task_id, rejection)

    def _on_outcome_unknown(self, task_id: str) -> None:
        if (task := self._tasks.get(task_id)) and task.awaits_verdict:
            task.phase = Phase.UNRESOLVED
            self._reconciler.ask(task_id)


def _remove_part(request: AcceptRequest, field: str) -> list[str] | None:
    """Removes what a field such as ``accepts[3].operations[0].launch.tasks[2]`` names, and returns its tasks."""
    match = _REFUSED_PART.match(field)
    if not match:
        return None
    before = task_ids(*request.accepts)
    acceptance, operation, task = match.groups()
    try:
        operations = request.accepts[int(acceptance)].operations
        if operation is None:
            del request.accepts[int(acceptance)]
        elif task is None or len(operations[int(operation)].launch.tasks) <= 1:
            del operations[int(operation)]
        else:
            del operations[int(operation)].launch.tasks[int(task)]
    except IndexError:
        return None
    remaining = set(task_ids(*request.accepts))
    return [task_id for task_id in before if task_id not in remaining]
