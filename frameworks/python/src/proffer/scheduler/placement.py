"""Placement strategies: which agent gets a task that fits on several."""

from __future__ import annotations

import enum
import heapq
import random
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeVar

from proffer.resources import Resources
from proffer.types import AgentInfo

Key = TypeVar("Key")
Score = tuple[float, ...]


@dataclass(frozen=True)
class Candidate:
    """An agent of which `free` is available. `tasks` counts those of its tasks that should be spread."""

    agent: AgentInfo
    free: Resources
    tasks: int = 0


class Strategy(str, enum.Enum):
    """How to choose among agents. How full an agent is depends on its scarcer resource, CPUs or memory."""

    SPREAD = "spread"
    """The agent with the fewest `Candidate.tasks`. Among those, the emptiest."""
    BINPACK = "binpack"
    """The fullest agent, so that the others stay free for large tasks."""
    RANDOM = "random"
    """Any agent, each with the same probability. `random.seed` makes the choices repeatable."""

    def __str__(self) -> str:
        return self.value

    @classmethod
    def _missing_(cls, value: object) -> Strategy:
        name = str(value).strip().upper()
        if name not in cls.__members__:
            raise ValueError(f"strategy: must be spread, binpack or random, but is {value!r}")
        return cls[name]

    def choose(self, candidates: Mapping[Key, Candidate]) -> Key | None:
        """The key of the best candidate, or of the first among equals. None if there is no candidate."""
        return min(candidates, key=lambda key: _score(self, candidates[key], 0.0), default=None)


class Ranking:
    """The positions of candidates, in the order of a strategy. Each call takes logarithmic time."""

    def __init__(self, strategy: Strategy, candidates: list[Candidate]) -> None:
        self._strategy = strategy
        self._heap = [(_score(strategy, candidate, 0.0), index) for index, candidate in enumerate(candidates)]
        heapq.heapify(self._heap)

    def best(self) -> int | None:
        return self._heap[0][1] if self._heap else None

    def update_best(self, candidate: Candidate) -> None:
        score, index = self._heap[0]
        heapq.heapreplace(self._heap, (_score(self._strategy, candidate, score[0]), index))

    def remove_best(self) -> None:
        heapq.heappop(self._heap)


def _score(strategy: Strategy, candidate: Candidate, reached: float) -> Score:
    """The lowest score is the best. `reached` is the random score of the candidate that got the last task."""
    if strategy is Strategy.RANDOM:
        # Exponential intervals have no memory, so every choice is uniform although the others keep their scores.
        return (reached + random.expovariate(1.0),)
    free, total = candidate.free, candidate.agent.resources
    share = min([1.0, *(free.amount(name) / total.amount(name) for name in ("cpus", "mem") if total.amount(name))])
    if strategy is Strategy.BINPACK:
        return share, free.cpus, free.mem
    return candidate.tasks, -share, -free.cpus, -free.mem
