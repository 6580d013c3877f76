"""Decides how many successors a task gets. A task and its successors form a chain, and run one at a time."""

from __future__ import annotations

from dataclasses import dataclass

CHAIN_SECONDS = 0.2
"""The time that a chain is meant to take. Other frameworks wait that long for its resources."""

SUCCESSORS_MAX = 127


@dataclass
class _Chain:
    launched: float
    left: int = 0
    ran: int = 0


class Chains:
    def __init__(self) -> None:
        self.is_refused = False
        """Whether a master or an agent is too old for successors."""
        self._active: dict[str, _Chain] = {}
        self._successors = 0
        """The number that suited the latest chain. It starts at 0, so long tasks never get successors."""

    def successors(self, waiting: int) -> int:
        """The number for each new chain. The last tasks are shared, so that all chains end together."""
        return 0 if self.is_refused else min(self._successors, waiting // max(len(self._active), 1))

    def add(self, first: str, now: float) -> None:
        self._active.setdefault(first, _Chain(now)).left += 1

    def remove(self, first: str, has_run: bool, now: float) -> None:
        chain = self._active[first]
        chain.left -= 1
        chain.ran += has_run
        if not has_run:
            # It may have waited behind a long task, and more long tasks may follow.
            self._successors = 0
        if not chain.left:
            del self._active[first]
            fit = int(CHAIN_SECONDS / max(now - chain.launched, 0.001) * chain.ran)
            # Chains at most double, so that a few short tasks cause no long chains.
            tasks = min(fit, max(self._successors + 1, 2 * chain.ran))
            self._successors = min(max(tasks - 1, 0), SUCCESSORS_MAX)
