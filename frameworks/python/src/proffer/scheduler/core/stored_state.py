"""Receives and writes the stored state of a named framework.

One write is under way at a time, and the changes of later batches gather for the next. Calls and acknowledgements wait
for the version that has all changes before them.
"""

from __future__ import annotations

from collections.abc import Mapping

from proffer.scheduler.core.calls import Call, Calls
from proffer.scheduler.core.messages import StateReceived, Step
from proffer.v1 import scheduler_pb2


class StoredState:
    def __init__(self, step: Step, calls: Calls) -> None:
        self.version: int | None = None
        """The latest version that the master has stored. None: the scheduler has not been active yet."""
        self._step = step
        self._calls = calls
        self._parts: list[scheduler_pb2.StoredState] = []
        """The parts that have arrived on the present stream."""
        self._next: dict[str, bytes | None] = {}
        """The write of the next version. It is repeated unchanged until it is answered."""
        self._gathered: dict[str, bytes | None] = {}

    @property
    def awaited_version(self) -> int | None:
        """The version that has all changes so far, unless that is stored."""
        unstored = bool(self._next) + bool(self._gathered)
        return self.version + unstored if unstored and self.version is not None else None

    def on_part(self, part: scheduler_pb2.StoredState) -> None:
        self._parts.append(part)

    def forget_parts(self) -> None:
        self._parts = []

    def on_subscribed(self) -> None:
        """All parts have arrived."""
        if not self._parts:
            return
        self.version = self._parts[0].version
        entries = {entry.key: entry.value for part in self._parts for entry in part.entries}
        self._step.effects.append(StateReceived(entries))
        self.forget_parts()

    def write(self, changes: Mapping[str, bytes | None]) -> None:
        before = self.awaited_version
        self._gathered.update(changes)
        version = self.awaited_version
        if version is not None and version != before:
            self._calls.await_version(version)

    def take_call(self) -> Call | None:
        if self.version is None or self._calls.count_in_flight("WriteState"):
            return None
        if not self._next:
            self._next, self._gathered = self._gathered, {}
        if not self._next:
            return None
        changes = [scheduler_pb2.StateEntry(key=key, value=self._next[key]) for key in sorted(self._next)]
        return Call("WriteState", scheduler_pb2.WriteStateRequest(version=self.version + 1, changes=changes))

    def on_stored(self, version: int) -> None:
        self.version = version
        self._next = {}
