"""Combines the demands of a scheduler with those of its queues.

The master keeps only one list of demands and one stream of offers for a scheduler, so all of them must share both.
"""

from __future__ import annotations

import threading
from collections.abc import Callable

from proffer.scheduler.core import messages
from proffer.scheduler.demand import DEMANDS_MAX
from proffer.v1 import types_pb2


class SharedDemands:
    """Sends all demands as one list, and suppresses offers while nothing needs them."""

    def __init__(self, send: Callable[[messages.UserCall], None]) -> None:
        self.is_suppressed = False
        self.has_other_work = False
        """Whether the scheduler has revived offers, has set demands, or has tasks outside its queues."""
        self._send = send
        self._lock = threading.RLock()
        self._own: list[types_pb2.Demand] = []
        self._of_queues: list[types_pb2.Demand] = []

    def set_own(self, demands: list[types_pb2.Demand]) -> None:
        with self._lock:
            self._own = demands
            self.has_other_work = True
            self._send_all()

    def set_of_queues(self, demands: list[types_pb2.Demand]) -> None:
        with self._lock:
            self._of_queues = demands
            self._send_all()

    def _send_all(self) -> None:
        taken = {demand.id for demand in self._own}
        demands = self._own + [demand for demand in self._of_queues if demand.id not in taken]
        self._send(messages.SetDemands(demands[:DEMANDS_MAX]))
        is_idle = not demands and not self.has_other_work
        if self.is_suppressed != is_idle:
            self.is_suppressed = is_idle
            self._send(messages.Suppress([]) if is_idle else messages.Revive([]))
