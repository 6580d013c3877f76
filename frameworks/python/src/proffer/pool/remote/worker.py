"""A worker's main loop. Calls run on the main thread, one at a time.

Messages from the client, with the fields that follow the kind and the batch's number:
    modules     directory                                   body: an archive of source files
    object      key                                         body: a pickle
    forget      keys
    import      names                                       the user's own modules
    changing    names                                       the script's globals that must not outlast their batch
    logging     levels, lowest level
    initialize                                              body: the initializer with its arguments
    calls       recalls, function, shape, count, timeout,   body: lists of arguments
                expected seconds, seconds for which results may wait for later ones

Messages to the client:
    inventory   versions, modules                           what the agent has, before the initializer runs
    imported    count, variables, failures                  the state of the user's own modules
    log         fields, whether a handler has had it        a log record
    ready
    failed      traceback                                   the initializer has failed
    values      batch, count, seconds                       body: one or more lists
    exception   batch, 1, seconds, summary, traceback       body: the exception
    failure     batch, count, seconds, message, traceback   something cannot be pickled
    split       batch                                       send these calls again, one per batch
    recall      batch, count                                only so many calls of this batch run, and no later batch
    written     names                                       calls have changed files in their directory
    changed                                                 calls have changed the values that are bound to a function
    leaking                                                 no later batch runs
"""

from __future__ import annotations

import faulthandler
import functools
import importlib
import mmap
import os
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from . import dask_tasks, objects  # noqa: F401 (pickles refer to dask_tasks)
from .boot import unpack
from .bound_values import BoundValues
from .chunks import Chunks, load_each
from .initializer import InitialVariables
from .inventory import take_inventory
from .link import Link
from .memory import MemoryWatch, raise_oom_score
from .output import Output
from .own_modules import ImportedModules
from .protocol import NO_CALL, POSITION, SLOW
from .results import IMMUTABLE, Results, format_traceback, snapshot, summarize
from .script_globals import ScriptVariables, begin_batch, changing, drop_outdated
from .shipped import ShippedModules
from .written import WrittenFiles

WATCH_INTERVAL = 0.1
TIMEOUT_MAX = 1e9
LOG_BYTES_MAX = 16 << 20


@dataclass
class _Running:
    batch: int
    count: int
    unstarted: Iterator[Any]
    results: Results
    due: float


class Worker:
    def __init__(self, link: Link, memory_bytes: float, directory: str) -> None:
        self._link = link
        self._directory = directory
        self._shipped = ShippedModules(f"{directory}/modules")
        self._output = Output(link, directory)
        self._written = WrittenFiles(os.path.dirname(directory))
        self._memory = MemoryWatch(memory_bytes)
        # The client reads this file if the worker dies.
        self._report = os.open(f"{directory}/position", os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o644)
        os.write(self._report, POSITION.pack(0, NO_CALL))
        self._position = memoryview(mmap.mmap(self._report, POSITION.size)).cast("q")
        self._lock = threading.Lock()
        self._running: _Running | None = None
        self._delay = 0.0
        self._recalls = 0
        self._is_leaking = False
        self._initial = InitialVariables()
        self._imported = ImportedModules()

    def run(self) -> None:
        threading.Thread(target=self._watch, name="proffer-watch", daemon=True).start()
        handlers: dict[str, Callable[..., None]] = {
            "modules": lambda body, _, name: self._add_modules(body, name),
            "object": lambda body, _, key: objects.add(key, body),
            "forget": lambda body, _, keys: objects.forget(keys),
            "import": lambda body, batch, names: self._import(batch, names),
            "changing": lambda body, _, names: changing.update(names),
            "logging": lambda body, _, *levels: self._forward_logs(*levels),
            "initialize": lambda body, _: self._initialize(body),
            "calls": self._run_batch,
        }
        self._link.send(("inventory", *take_inventory()))
        while True:
            kind, batch, *fields = self._link.header()
            if batch:
                self._position[1] = NO_CALL
                self._position[0] = batch
            handlers[kind](self._link.body(), batch, *fields)
            if kind == "calls" and not self._is_leaking and self._memory.has_grown():
                self._is_leaking = True
                self._link.send(("leaking",))

    def _add_modules(self, body: Chunks, name: str) -> None:
        if name == "modules":
            self._shipped.add(body.read(body.size))
        else:
            unpack(body.read(body.size), f"{self._directory}/{name}")
            sys.path.append(f"{self._directory}/{name}")
        importlib.invalidate_caches()

    def _import(self, batch: int, names: list[str]) -> None:
        self._imported.add(names)
        # The first report waits for the initializer, which may set variables.
        if batch:
            self._link.send(("imported", *self._imported.report()))

    def _forward_logs(self, levels: dict[str, int], lowest: int) -> None:
        from .log_records import forward

        forward(self._send_record, levels, lowest)

    def _send_record(self, fields: dict[str, Any], reached: list[str]) -> bool:
        """A worker keeps each message until the client confirms it, so a flood of records could fill its memory."""
        has_room = self._link.unconfirmed_bytes() < LOG_BYTES_MAX
        if has_room:
            self._link.send(("log", fields, reached))
        return has_room

    def _initialize(self, body: Chunks) -> None:
        try:
            self._initial.run(body)
        except BaseException as error:
            self._output.finish()
            self._link.send(("failed", format_traceback(error)))
        else:
            self._output.finish()
            self._link.send(("imported", *self._imported.report()))
            self._link.send(("ready",))

    def _run_batch(
        self,
        body: Chunks,
        batch: int,
        recalls: int,
        key: int,
        shape: str,
        count: int,
        timeout: float | None,
        expected: float,
        linger: float,
    ) -> None:
        if recalls != self._recalls or self._is_leaking:
            return
        begin_batch()
        try:
            function = self._load_function(key, shape, timeout)
        except BaseException as error:
            message = f"cannot be unpickled on the worker: {summarize(error)}"
            return Results(self._link, batch).send_failure(count, message, error)
        try:
            unstarted = iter([item for items in load_each(body, ScriptVariables().unpickler) for item in items])
        except BaseException as error:
            if count > 1:
                return self._link.send(("split", batch))
            message = f"has an argument that cannot be unpickled on the worker: {summarize(error)}"
            return Results(self._link, batch).send_failure(count, message, error)
        self._initial.apply()
        drop_outdated()
        results = Results(self._link, batch)
        due = time.monotonic() + 2 * expected - self._delay
        self._running = _Running(batch, count, unstarted, results, due)
        self._call_each(function, unstarted, count - 1, results)
        with self._lock:
            self._delay = max(time.monotonic() - due, 0) if self._running else 0
            self._running = None
        self._output.finish()
        if names := self._written.take():
            self._link.send(("written", names))
        if key in objects.bound_values and objects.bound_values[key].have_changed():
            self._link.send(("changed",))
        results.send_values(is_last=True, linger=linger)

    def _load_function(self, key: int, shape: str, timeout: float | None) -> Callable[[Any], Any]:
        """Returns a function of one item of a batch."""
        function: Callable[..., Any] = objects.copy(key) if shape == "call" else objects.get(key, is_function=True)
        if shape != "call" and key not in objects.bound_values:
            objects.bound_values[key] = BoundValues(function)
        if timeout is not None:
            function = functools.partial(self._call_with_timeout, timeout, function)
        if shape == "call":
            return lambda item: function(*item[0], **item[1])
        return function if shape == "item" else lambda item: function(*item)

    def _call_each(self, function: Callable[[Any], Any], items: Iterator[Any], last: int, results: Results) -> None:
        position, append = self._position, results.values.append
        for position[1], item in enumerate(items):
            try:
                value = function(item)
                append(value if type(value) in IMMUTABLE or position[1] == last else snapshot(value))
            except BaseException as error:
                self._output.finish()
                with self._lock:
                    results.send_exception(error)
        position[1] = NO_CALL

    def _call_with_timeout(self, timeout: float, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        # This timer needs neither the GIL nor a signal. It writes the call's stack, and ends the process.
        faulthandler.dump_traceback_later(min(timeout, TIMEOUT_MAX), exit=True, file=self._report)
        try:
            return function(*args, **kwargs)
        finally:
            faulthandler.cancel_dump_traceback_later()

    def _watch(self) -> None:
        while True:
            time.sleep(WATCH_INTERVAL)
            self._output.forward()
            with self._lock:
                running = self._running
                if running is not None and time.monotonic() > running.due + SLOW:
                    self._running = None
                    self._recalls += 1
                    # The GIL makes this atomic, so the main thread gets no further call.
                    started = running.count - len(list(running.unstarted))
                    self._link.send(("recall", running.batch, started))
                    running.results.send_values()
                del running


def main(listener: socket.socket, connection: socket.socket, number: int, memory_mib: float, directory: str) -> None:
    worker = Worker(Link(listener, connection, number), memory_mib * 2**20, directory)
    raise_oom_score()
    faulthandler.enable(all_threads=False)
    worker.run()
