"""Passes workers' log records to the client's handlers. A worker only imports this if the client has set up logging."""

from __future__ import annotations

import contextlib
import logging
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any

from .results import IMMUTABLE

Levels = tuple[dict[str, int], int]
"""The levels of loggers by name, and the lowest level of any handler."""


def clients_levels() -> Levels | None:
    """None if the client has the defaults."""
    known = {"": logging.root, **logging.root.manager.loggerDict.copy()}
    loggers = {str(name): logger for name, logger in known.items() if isinstance(logger, logging.Logger)}
    levels = {name: int(logger.level) for name, logger in loggers.items() if logger.level}
    handlers = [handler for logger in loggers.values() for handler in _real_handlers(logger)]
    return (levels, min(int(handler.level) for handler in handlers)) if handlers else None


def handle(fields: dict[str, Any], reached: list[str]) -> None:
    """Runs on the client. `reached` has the destinations to which the worker has already written the record."""
    record = logging.makeLogRecord(fields)
    logger = logging.getLogger(record.name)
    if not reached:
        logger.handle(record)
    elif logger.filter(record):
        for handler in _handlers_of(record):
            if _destination(handler) not in reached:
                handler.handle(record)


def _handlers_of(record: logging.LogRecord) -> Iterator[logging.Handler]:
    logger: logging.Logger | None = logging.getLogger(record.name)
    while logger:
        yield from (handler for handler in _real_handlers(logger) if record.levelno >= handler.level)
        logger = logger.parent if logger.propagate else None


def _destination(handler: logging.Handler) -> str | None:
    """A worker's output is part of the client's. A file is the same if both sides see one inode at its path."""
    if isinstance(handler, logging.FileHandler):
        with contextlib.suppress(OSError):
            return f"{os.stat(handler.baseFilename).st_ino} {handler.baseFilename}"
        return None
    return "output" if isinstance(handler, logging.StreamHandler) else None


def _real_handlers(logger: logging.Logger) -> list[logging.Handler]:
    return [handler for handler in logger.handlers if not isinstance(handler, logging.NullHandler | _Forwarder)]


class _Forwarder(logging.Handler):
    def __init__(self, level: int, send: Callable[[dict[str, Any], list[str]], bool]) -> None:
        super().__init__(level)
        self._send = send
        self._process = os.getpid()

    def emit(self, record: logging.LogRecord) -> None:
        try:
            line = self.format(record)
            fields = {name: value if type(value) in IMMUTABLE else str(value) for name, value in vars(record).items()}
            fields |= {"msg": record.getMessage(), "args": None, "exc_info": None}
            reached = list(filter(None, map(_destination, _handlers_of(record))))
            # A forked process must not write to the worker's connection.
            if os.getpid() != self._process or not self._send(fields, reached):
                print(line, file=sys.stderr)
        except Exception:
            self.handleError(record)


def forward(send: Callable[[dict[str, Any], list[str]], bool], levels: dict[str, int], lowest: int) -> None:
    """Runs on a worker. `send` returns false if the client cannot take a record now."""
    for name, level in levels.items():
        logging.getLogger(name).setLevel(level)
    forwarder = _Forwarder(lowest, send)
    logging.root.addHandler(forwarder)
    configure = logging.basicConfig

    def configure_instead(**settings: Any) -> None:
        """`basicConfig` does nothing if the root has a handler, but an initializer may want a file of its own."""
        if settings.keys() & {"filename", "handlers", "stream"}:
            logging.root.removeHandler(forwarder)
        elif "level" in settings:
            logging.root.setLevel(settings["level"])
        configure(**settings)
        logging.root.addHandler(forwarder)

    logging.basicConfig = configure_instead
