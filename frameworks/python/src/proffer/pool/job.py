"""The work of one `submit` or `map`. Only the pool's thread calls these methods."""

from __future__ import annotations

import abc
import contextlib
import os
from collections.abc import Iterator
from concurrent.futures import Future, InvalidStateError
from typing import Any, NamedTuple

from proffer.pool.assignments import Job
from proffer.pool.errors import RemoteTraceback, SerializationError
from proffer.pool.estimate import Estimate
from proffer.pool.large_result import LargeResult
from proffer.pool.pickling import Function, Pickled, Shared
from proffer.pool.remote.chunks import Chunks, load, load_each
from proffer.pool.remote.protocol import DIRECTORY
from proffer.pool.unpickling import ResultUnpickler

Outcome = Chunks | LargeResult | BaseException
"""Pickled lists of return values, or the error of all calls in a range."""


class CallOptions(NamedTuple):
    timeout: float | None
    retries: int


class PoolJob(Job, abc.ABC):
    shape: str
    """What a batch has per call: "call" for (args, kwargs), "arguments" for args, "item" for the only argument."""

    def __init__(self, name: str, estimate: Estimate, options: CallOptions, chunksize: int | None = None) -> None:
        super().__init__(estimate, options.retries, chunksize)
        self.name = name
        self.timeout = options.timeout
        self.is_interrupted = False
        """Whether its running calls must be killed."""

    @abc.abstractmethod
    def function(self) -> Shared[Any]: ...

    @abc.abstractmethod
    def modules(self) -> frozenset[str]:
        """The modules that its function and its arguments need, as far as they are pickled."""

    @abc.abstractmethod
    def arguments(self, start: int, stop: int) -> Pickled | None:
        """The arguments of calls that are about to be sent. None if the caller has cancelled them."""

    @abc.abstractmethod
    def complete(self, start: int, count: int, outcome: Outcome) -> bool:
        """Delivers the outcome of some calls. Returns whether the job is done."""

    @abc.abstractmethod
    def abort(self, error: BaseException) -> None:
        """Ends the job before all calls have an outcome."""


class Call(PoolJob):
    shape = "call"

    def __init__(self, name: str, function: Function, arguments: Pickled, options: CallOptions) -> None:
        super().__init__(name, function.estimate, options)
        self.future: Future[Any] = Future()
        self._pickles: tuple[Function, Pickled] | None = function, arguments
        self._has_started = False

    def function(self) -> Shared[Any]:
        assert self._pickles is not None
        return self._pickles[0]

    def modules(self) -> frozenset[str]:
        return self._pickles[0].pickled.modules | self._pickles[1].modules if self._pickles else frozenset()

    def arguments(self, start: int, stop: int) -> Pickled | None:
        return self._pickles[1] if self._pickles and self._start() else None

    def complete(self, start: int, count: int, outcome: Outcome) -> bool:
        self._pickles = None
        try:
            values = outcome if isinstance(outcome, BaseException) else next(load_values(self.name, outcome))
        except SerializationError as error:
            values = error
        with contextlib.suppress(InvalidStateError):
            if isinstance(values, BaseException):
                self.future.set_exception(values)
            else:
                self.future.set_result(values[0])
        return True

    def abort(self, error: BaseException) -> None:
        self._start()
        self.complete(0, 1, error)

    def _start(self) -> bool:
        # A cancelled future wakes `wait` and `as_completed` only through this call.
        if not self._has_started:
            self._has_started = True
            with contextlib.suppress(RuntimeError):
                self.future.set_running_or_notify_cancel()
        return not self.future.done()


def load_values(name: str, pickled: Chunks | LargeResult) -> Iterator[list[Any]]:
    try:
        yield from load_each(pickled, ResultUnpickler) if isinstance(pickled, Chunks) else pickled
    except Exception as error:
        message = f"{name} returned a value that the client cannot unpickle: {type(error).__name__}: {error}"
        raise SerializationError(message) from error


def load_exception(name: str, pickled: Chunks, summary: str, traceback: str) -> BaseException:
    error: BaseException
    try:
        loaded = load(pickled, ResultUnpickler)
        if isinstance(loaded, tuple):
            kind, args, attributes = loaded
            loaded = kind.__new__(kind)
            loaded.args = args
            vars(loaded).update(attributes)
        error = loaded
        _explain_missing_file(error)
        return with_traceback(error, traceback)
    except Exception as cause:
        error = SerializationError(f"{name} raised {summary}, which the client cannot unpickle: {cause}")
        return with_traceback(error, traceback)


def _explain_missing_file(error: BaseException) -> None:
    path = error.filename if isinstance(error, FileNotFoundError) else None
    if isinstance(path, str) and (f"/{DIRECTORY}/modules/" in path or (path[:1] != "/" and os.path.exists(path))):
        note = 'Workers have none of your data files, unless you pass a folder such as Pool(project=".")'
        vars(error).setdefault("__notes__", []).append(note)


def with_traceback(error: BaseException, traceback: str) -> BaseException:
    # An exception may be a frozen dataclass.
    BaseException.__setattr__(error, "__cause__", RemoteTraceback(traceback))
    return error
