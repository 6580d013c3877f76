"""Sends the outcomes of a batch's calls, in their order."""

from __future__ import annotations

import getpass
import os
import pickle
import sys
import time
import traceback
import weakref
from typing import Any, NamedTuple

from .chunks import Chunks, Piece, dump, load
from .link import Link
from .pickler import Pickler
from .protocol import LARGE_BYTES

IMMUTABLE = frozenset({type(None), bool, int, float, str, bytes})

client_classes: weakref.WeakSet[type] = weakref.WeakSet()
"""Classes from the client whose methods have the initializer's globals, which may be large or impossible to pickle."""


class _Pickler(Pickler):
    def reducer_override(self, value: object) -> Any:
        reduced = super().reducer_override(value)
        # Without its state, such a class only says which one the client should use.
        is_known = isinstance(value, type) and reduced is not NotImplemented and value in client_classes
        return reduced[:2] if is_known else reduced


class _TrialUnpickler(pickle.Unpickler):
    """cloudpickle would write a copy of each class's methods over those that calls use."""

    def find_class(self, module: str, name: str) -> Any:
        is_fill = name == "_class_setstate" and module.startswith("cloudpickle")
        return (lambda kind, _: kind) if is_fill else super().find_class(module, name)


def describe_worker() -> str:
    try:
        user = getpass.getuser()
    except (KeyError, OSError):
        user = str(os.getuid())
    return f"{os.environ['PROFFER_TASK_ID']} on {os.environ['PROFFER_HOSTNAME']} ({sys.executable}, user {user})"


def summarize(error: BaseException) -> str:
    return traceback.format_exception_only(error)[-1].strip()


def format_traceback(error: BaseException) -> str:
    frames = error.__traceback__
    while frames is not None and frames.tb_frame.f_globals.get("__package__") == __package__:
        frames = frames.tb_next
    return f"{describe_worker()}\n{''.join(traceback.format_exception(type(error), error, frames)).rstrip()}"


class _Snapshot(NamedTuple):
    pieces: list[Piece]


def snapshot(value: object) -> object:
    """Pickles a result before the next call can change it. An error appears again when the result is sent."""
    try:
        return _Snapshot(dump([value], _Pickler))
    except BaseException:
        return value


def _pickle_values(values: list[Any], *, copy: bool) -> list[Piece]:
    """Objects get a pickle each, so that the client can unpickle those before one that fails."""
    if IMMUTABLE.issuperset(map(type, values)):
        return dump(values, pickle.Pickler)
    pieces: list[Piece] = []
    for value in values:
        pieces += value.pieces if type(value) is _Snapshot else dump([value], _Pickler, copy=copy)
    return pieces


class Results:
    def __init__(self, link: Link, batch: int) -> None:
        self.values: list[Any] = []
        """Return values that are not sent yet."""
        self._link = link
        self._batch = batch
        self._since = time.perf_counter()

    def send_values(self, *, is_last: bool = False, linger: float = 0.0) -> None:
        # The main thread may append meanwhile.
        values = self.values[:]
        del self.values[: len(values)]
        if not values:
            return
        seconds = self._lap()
        try:
            pieces = _pickle_values(values, copy=not is_last)
        except BaseException:
            for value in values:
                self._send_value(value, seconds / len(values))
            return
        is_large = is_last and sum(map(len, pieces)) >= LARGE_BYTES
        header = ("values", self._batch, len(values), seconds)
        if is_large:
            self._link.send(header, pieces)
            self._link.wait_until_confirmed()
        else:
            self._link.send(header, [*map(bytes, pieces)], linger)

    def send_exception(self, error: BaseException) -> None:
        self.send_values()
        pieces = _pickle_exception(error)
        if pieces is None:
            self.send_failure(1, f"raised an exception that cannot be pickled: {summarize(error)}", error)
        else:
            header = ("exception", self._batch, 1, self._lap(), summarize(error), format_traceback(error))
            self._link.send(header, pieces)

    def send_failure(self, count: int, message: str, error: BaseException) -> None:
        """Fails calls because something cannot be pickled. The message follows the function's name."""
        self._link.send(("failure", self._batch, count, self._lap(), message, format_traceback(error)))

    def _send_value(self, value: object, seconds: float) -> None:
        try:
            pieces = _pickle_values([value], copy=True)
        except BaseException as error:
            self.send_failure(1, f"returned a {type(value).__name__} that cannot be pickled: {summarize(error)}", error)
        else:
            self._link.send(("values", self._batch, 1, seconds), pieces)

    def _lap(self) -> float:
        before, self._since = self._since, time.perf_counter()
        return self._since - before


def _pickle_exception(error: BaseException) -> list[Piece] | None:
    """An exception whose constructor does not take its `args` cannot be unpickled, so it is sent in parts."""
    for form in (error, (type(error), error.args, vars(error))):
        try:
            pieces = dump(form, _Pickler)
            load(Chunks(pieces), _TrialUnpickler)
        except BaseException:
            continue
        return pieces
    return None
