"""Fits tasks into offers."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from proffer.arguments import milliseconds, one_or_many
from proffer.resources import Kind, Resources, without
from proffer.scheduler.placement import Candidate, Ranking, Strategy
from proffer.task import ExecutorInfo, Task
from proffer.types import AgentInfo, Offer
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

    def take(self, needed: Resources) -> Resources | None:
        """Takes resources and returns them, or returns None if too little is left.

        It uses reserved resources if the unreserved ones are not enough, so give the result to the task.
        """
        if needed in self.left:
            self.left -= needed
            return needed
        left, taken = self.left, Resources()
        for wanted, missing in needed.items():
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
        """Takes a task's resources. Returns the task to launch, or None if it does not fit."""
        taken = self.take(task.resources)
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

    Returns one acceptance for each agent and role, and the tasks that did not fit. An acceptance without tasks declines
    its offers. Each agent keeps room for the `executor`, even if that runs there already.

    With a `strategy`, that chooses among the agents with room. To spread, it counts the tasks of this call.
    """
    by_agent: dict[tuple[str, str], list[Offer]] = {}
    for offer in one_or_many("offers", Offer, offers):
        by_agent.setdefault((offer.agent_id, offer.role), []).append(offer)
    packings = [Packing(*together) for together in by_agent.values()]
    for packing in packings:
        if executor and packing.take(executor.resources) is None:
            packing.left = Resources()
    assigned: list[list[Task]] = [[] for _ in packings]
    placed: dict[str, tuple[int, Task]] = {}
    agents = [together[0].agent for together in by_agent.values()]
    search = _FirstFit(packings) if strategy is None else _BestFit(Strategy(strategy), packings, agents)
    rest = []
    for task in one_or_many("tasks", Task, tasks):
        found = None
        if task.successor_of is None:
            found = search.place(task)
        elif task.successor_of in placed:
            index, first = placed[task.successor_of]
            found = index, task.with_resources(first.resources)
        if found is None:
            rest.append(task)
        else:
            assigned[found[0]].append(found[1])
            placed[task.id] = found
    pairs = zip(by_agent.values(), assigned, strict=True)
    return [Acceptance(together, [Launch(own, executor)] if own else []) for together, own in pairs], rest


class _FirstFit:
    def __init__(self, packings: list[Packing]) -> None:
        self._packings = packings
        # An agent that had no room for some resources never will, so the search for equal tasks continues after it.
        self._first_with_room: dict[Resources, int] = {}

    def place(self, task: Task) -> tuple[int, Task] | None:
        index, fitted = self._first_with_room.get(task.resources, 0), None
        while index < len(self._packings) and (fitted := self._packings[index].fit(task)) is None:
            index += 1
        self._first_with_room[task.resources] = index
        return None if fitted is None else (index, fitted)


class _BestFit:
    def __init__(self, strategy: Strategy, packings: list[Packing], agents: list[AgentInfo]) -> None:
        self._strategy, self._packings = strategy, packings
        self._candidates = [Candidate(agent, packing.left) for agent, packing in zip(agents, packings, strict=True)]
        # The ranking drops agents without room, so it only serves tasks that need these resources.
        self._needed: Resources | None = None
        self._ranking = Ranking(strategy, [])

    def place(self, task: Task) -> tuple[int, Task] | None:
        if task.resources != self._needed:
            self._needed, self._ranking = task.resources, Ranking(self._strategy, self._candidates)
        while (index := self._ranking.best()) is not None:
            if (fitted := self._packings[index].fit(task)) is not None:
                before = self._candidates[index]
                self._candidates[index] = Candidate(before.agent, self._packings[index].left, before.tasks + 1)
                self._ranking.update_best(self._candidates[index])
                return index, fitted
            self._ranking.remove_best()
        return None


def _of_one_agent(offers: Sequence[Offer]) -> list[Offer]:
    checked = one_or_many("offers", Offer, offers)
    agents = {offer.agent_id for offer in checked}
    if len(agents) != 1:
        raise ValueError(f"offers: expected offers of one agent, not of {len(agents)}; `pack` handles several agents")
    return checked
