"""Sends batches to workers, each after the modules and objects that its worker lacks."""

from __future__ import annotations

import weakref
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from proffer.pool.assignments import LONG, Batch
from proffer.pool.events import Events
from proffer.pool.job import PoolJob
from proffer.pool.modules import Modules
from proffer.pool.pickling import Pickled, Shared
from proffer.pool.project_copies import ProjectCopies
from proffer.pool.remote.log_records import clients_levels
from proffer.pool.sent_globals import sent_globals
from proffer.pool.transport import Transport


@dataclass
class _Sent:
    archives: int = 0
    imports: int = 0
    changing_globals: int = 0
    objects: set[int] = field(default_factory=set)
    recalls: int = 0
    """The worker ignores the batches that were sent before its latest recall arrived."""


class Sender:
    def __init__(
        self, transport: Transport, events: Events, modules: Modules, initializer: Pickled, copies: ProjectCopies | None
    ) -> None:
        self._transport = transport
        self._events = events
        self._modules = modules
        self._initializer = initializer
        self._copies = copies
        self._check_paths(initializer)
        self._workers: dict[int, _Sent] = {}
        self._objects: set[int] = set()

    def add(self, worker: int) -> None:
        self._workers[worker] = _Sent()
        if levels := clients_levels():
            self._transport.send(worker, ("logging", 0, *levels))
        self._modules.add_own_package_if_used(bytes(self._initializer.pieces[0]))
        self._prepare(worker, 0, self._initializer.uses)
        self._transport.send(worker, ("initialize", 0), self._initializer.pieces)

    def remove(self, worker: int) -> None:
        self._workers.pop(worker, None)

    def count_recall(self, worker: int) -> None:
        self._workers[worker].recalls += 1

    def send(self, batch: Batch[PoolJob], arguments: Pickled) -> None:
        job, count = batch.calls.job, batch.calls.stop - batch.calls.start
        function = job.function()
        if function.key not in self._objects:
            self._modules.add_own_package_if_used(bytes(function.pickled.pieces[0]))
        self._prepare(batch.worker, batch.number, [function, *arguments.uses])
        self._check_paths(arguments)
        expected = 0.0 if batch.cost == LONG else batch.cost
        # The calls of `submit` have a batch each, so their results share a message instead.
        linger = job.estimate.batch_seconds() - expected if expected and job.is_single_call else 0.0
        recalls = self._workers[batch.worker].recalls
        header = ("calls", batch.number, recalls, function.key, job.shape, count, job.timeout, expected, linger)
        self._transport.send(batch.worker, header, arguments.pieces)

    def _prepare(self, worker: int, batch: int, objects: Iterable[Shared[Any]]) -> None:
        sent = self._workers[worker]
        for directory, archive in self._modules.archives[sent.archives :]:
            self._transport.send(worker, ("modules", batch, directory), [archive])
            sent.archives += 1
        if imports := self._modules.imports[sent.imports :]:
            self._transport.send(worker, ("import", batch, imports))
            sent.imports += len(imports)
        if changing := sent_globals.changing[sent.changing_globals :]:
            self._transport.send(worker, ("changing", batch, changing))
            sent.changing_globals += len(changing)
        for shared in objects:
            if shared.key in sent.objects:
                continue
            sent.objects.add(shared.key)
            self._prepare(worker, batch, shared.pickled.uses)
            self._transport.send(worker, ("object", batch, shared.key), shared.pickled.pieces)
            if shared.key not in self._objects:
                self._objects.add(shared.key)
                self._check_paths(shared.pickled)
                weakref.finalize(shared, _post_forget, weakref.ref(self), shared.key)

    def _check_paths(self, pickled: Pickled) -> None:
        if self._copies:
            self._copies.check_paths(pickled)

    def _forget(self, key: int) -> None:
        self._objects.remove(key)
        for worker, sent in self._workers.items():
            if key in sent.objects:
                sent.objects.remove(key)
                self._transport.send(worker, ("forget", 0, [key]))


def _post_forget(reference: weakref.ref[Sender], key: int) -> None:
    if sender := reference():
        sender._events.post(sender._forget, key)
