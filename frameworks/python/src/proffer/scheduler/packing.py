"""Fits tasks into offers."""

from __future__ import annotations

import bisect
import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from proffer.arguments import milliseconds, one_or_many
from proffer.resources import Kind, Resources, without
from proffer.scheduler.placement import Candidate, Ranking, Strategy
from proffer.task import ExecutorInfo, Task
from proffer.types import Offer
from proffer.v1 import scheduler_pb2, types_pb2

REFUSE_DEFAULT = 5.0
"""For how many seconds the master does not offer declined resources again."""


@dataclass(frozen=True)
class Launch:
    """Tasks of one executor. The tasks of a group start together and fail together."""

    tasks: Sequence[Task]
    executor: ExecutorInfo | None = None
    group: bool = False

    def to_proto(self) -> scheduler_pb2.Operation:
        tasks = [task.to_proto() for task in one_or_many("tasks", Task, self.tasks)]
        launch = scheduler_pb2.Launch(executor=self.executor.to_proto() if self.executor else None, tasks=tasks)
        return scheduler_pb2.Operation(launch_group=launch) if self.group else scheduler_pb2.Operation(launch=launch)


@dataclass(frozen=True)
class Acceptance:
    """Offers of one agent, and what to launch on them. The unused resources are declined for `refuse` seconds."""

    offers: Sequence[Offer]
    launches: Sequence[Launch] = ()
    refuse: float = REFUSE_DEFAULT

    @property
    def tasks(self) -> list[Task]:
        return [task for launch in self.launches for task in launch.tasks]

    def to_proto(self) -> scheduler_pb2.OfferAcceptance:
        return scheduler_pb2.OfferAcceptance(
            offer_ids=[offer.id for offer in _of_one_agent(self.offers)],
            operations=[launch.to_proto() for launch in one_or_many("launches", Launch, self.launches) if launch.tasks],
            filters=types_pb2.Filters(refuse_ms=milliseconds("refuse", self.refuse)),
        )


class Packing:
    """Tracks what is `left` of one agent's offers while you assign tasks to them."""

    def __init__(self, *offers: Offer) -> None:
        self.left = Resources.of(
            (kind, value)
            for offer in _of_one_agent(offers)
            for kind, value in offer.resources.items()
            if not kind.role or f"{offer.role}/".startswith(f"{kind.role}/")
        )
        self.time_limit = min((offer.time_limit for offer in offers if offer.time_limit is not None), default=math.inf)

    def take(self, needed: Resources) -> Resources | None:
        """Takes resources and returns them, or returns None if too little is left.

        It uses reserved resources if the unreserved ones are not enough, so give the result to the task.
        """
        if needed in self.left:
            self.left -= needed
            return needed
        left, taken = self.left, Resources()
        # Plain resources come last, so that they leave the reserved ones that the task names.
        for wanted, missing in sorted(needed.items(), key=lambda item: not item[0].role):
            for kind, value in left.items():
                if kind == wanted or (wanted == Kind(kind.name) and not kind.revocable and not kind.volume_id):
                    rest = without(missing, value)
                    part = Resources.of([(kind, without(missing, rest))])
                    left, taken, missing = left - part, taken + part, rest
            if missing:
                return None
        self.left = left
        return taken

    def fit(self, task: Task) -> Task | None:
        """Takes a task's resources. Returns the task to launch, or None if it does not fit or may run too long."""
        taken = self.take(task.resources) if _duration(task) <= self.time_limit else None
        if taken is None:
            return None
        return task if taken is task.resources else task.with_resources(taken)

    def take_port(self) -> tuple[int, Resources] | None:
        """Takes the lowest port. Returns its number, and the resources to add to the task."""
        ranges = [value for kind, value in self.left.items() if kind.name == "ports" and isinstance(value, tuple)]
        if not ranges:
            return None
        port = min(ports[0][0] for ports in ranges)
        taken = self.take(Resources(ports=[port]))
        return None if taken is None else (port, taken)


def pack(
    offers: Iterable[Offer],
    tasks: Iterable[Task],
    executor: ExecutorInfo | None = None,
    *,
    strategy: Strategy | str | None = None,
) -> tuple[list[Acceptance], list[Task]]:
    """Puts each task on the first agent that has room for it, and each successor after its first task.

    Returns one acceptance for each agent, role and time limit, and the tasks that did not fit. An acceptance without
    tasks declines its offers. Each agent keeps room for the `executor`, unless that runs there already. Agents that
    offer GPUs come last.

    With a `strategy`, that chooses among the agents with room. To spread, it counts the tasks of this call.
    """
    grouped: dict[tuple[str, str, float | None], list[Offer]] = {}
    for offer in one_or_many("offers", Offer, offers):
        grouped.setdefault((offer.agent_id, offer.role, offer.time_limit), []).append(offer)
    bins = [_Bin(together, executor) for together in grouped.values()]
    search = _Search(bins, None if strategy is None else Strategy(strategy))
    rest = _assign(one_or_many("tasks", Task, tasks), search)
    return [Acceptance(one.offers, [Launch(one.tasks, one.executor)] if one.tasks else []) for one in bins], rest


def _assign(tasks: list[Task], search: _Search) -> list[Task]:
    """Returns the tasks that did not fit."""
    followed = {task.successor_of for task in tasks}
    placed: dict[str, tuple[_Bin, Task]] = {}
    rest = []
    for task in tasks:
        found = None
        if task.successor_of is None:
            # An offer with a time limit takes no successors.
            found = search.place(task, math.inf if task.id in followed else _duration(task))
        elif task.successor_of in placed:
            chosen, first = placed[task.successor_of]
            found = chosen, task.with_resources(first.resources)
        if found is None:
            rest.append(task)
        else:
            found[0].tasks.append(found[1])
            placed[task.id] = found
    return rest


class _Shape(NamedTuple):
    """Tasks of the same shape fit into the same bins."""

    resources: Resources
    time_limit: float


class _Bin:
    """The offers and the tasks of one acceptance."""

    def __init__(self, offers: list[Offer], executor: ExecutorInfo | None) -> None:
        self.offers = offers
        self.tasks: list[Task] = []
        self.packing = Packing(*offers)
        self.has_gpus = self.packing.left.gpus > 0
        self.executor = executor
        if executor and not any(executor.id in offer.executors for offer in offers):
            if (taken := self.packing.take(executor.resources)) is None:
                self.packing.left = Resources()
            elif taken is not executor.resources:
                self.executor = executor.with_resources(taken)

    def fit(self, task: Task, shape: _Shape) -> Task | None:
        return self.packing.fit(task) if shape.time_limit <= self.packing.time_limit else None


class _Search:
    """Tries the bins without GPUs first, because a GPU is of no use without free CPUs and memory."""

    def __init__(self, bins: list[_Bin], strategy: Strategy | None) -> None:
        self._time_limits = sorted({math.inf, *(one.packing.time_limit for one in bins)})
        tiers = [[one for one in bins if one.has_gpus == has_gpus] for has_gpus in (False, True)]
        self._tiers = [_FirstFit(tier) if strategy is None else _BestFit(strategy, tier) for tier in tiers]

    def place(self, task: Task, duration: float) -> tuple[_Bin, Task] | None:
        shape = _Shape(task.resources, self._time_limits[bisect.bisect_left(self._time_limits, duration)])
        return self._tiers[0].place(task, shape) or self._tiers[1].place(task, shape)


class _FirstFit:
    def __init__(self, bins: list[_Bin]) -> None:
        self._bins = bins
        # An agent that had no room for a shape never will, so the search for equal tasks continues after it.
        self._first_with_room: dict[_Shape, int] = {}

    def place(self, task: Task, shape: _Shape) -> tuple[_Bin, Task] | None:
        index, fitted = self._first_with_room.get(shape, 0), None
        while index < len(self._bins) and (fitted := self._bins[index].fit(task, shape)) is None:
            index += 1
        self._first_with_room[shape] = index
        return None if fitted is None else (self._bins[index], fitted)


class _BestFit:
    def __init__(self, strategy: Strategy, bins: list[_Bin]) -> None:
        self._strategy, self._bins = strategy, bins
        self._candidates = [Candidate(one.offers[0].agent, one.packing.left) for one in bins]
        # The ranking drops agents without room, so it only serves tasks of this shape.
        self._shape: _Shape | None = None
        self._ranking = Ranking(strategy, [])

    def place(self, task: Task, shape: _Shape) -> tuple[_Bin, Task] | None:
        if shape != self._shape:
            self._shape, self._ranking = shape, Ranking(self._strategy, self._candidates)
        while (index := self._ranking.best()) is not None:
            best, before = self._bins[index], self._candidates[index]
            if (fitted := best.fit(task, shape)) is not None:
                self._candidates[index] = Candidate(before.agent, best.packing.left, before.tasks + 1)
                self._ranking.update_best(self._candidates[index])
                return best, fitted
            self._ranking.remove_best()
        return None


def _duration(task: Task) -> float:
    """The time until the task has ended at the latest. A successor's start is unknown."""
    time = task.max_completion_time
    return math.inf if time is None or task.successor_of else time


def _of_one_agent(offers: Sequence[Offer]) -> list[Offer]:
    checked = one_or_many("offers", Offer, offers)
    agents = {offer.agent_id for offer in checked}
    if len(agents) != 1:
        raise ValueError(f"offers: expected offers of one agent, not of {len(agents)}; `pack` handles several agents")
    return checked
