"""Lets workers log what the client would. A worker only imports this if the client has set up logging."""

from __future__ import annotations

import logging
import sys

Levels = tuple[dict[str, int], int, str | None, str | None]
"""The levels of loggers by name. Then the lowest level, the format and the date format of the root's handlers."""


def clients_levels() -> Levels | None:
    """None if the client has the defaults."""
    loggers = {"": logging.root, **logging.root.manager.loggerDict.copy()}
    levels = {
        str(name): int(one.level) for name, one in loggers.items() if isinstance(one, logging.Logger) and one.level
    }
    handlers = logging.root.handlers
    if not handlers and min(levels.values(), default=0) >= logging.WARNING:
        return None
    formatter = next((one.formatter for one in handlers if type(one.formatter) is logging.Formatter), None)
    if formatter is None or type(formatter._style) is not logging.PercentStyle or not _needs_no_filter(formatter):
        formatter = logging.Formatter()
    return levels, min((int(one.level) for one in handlers), default=0), formatter._fmt, formatter.datefmt


def _needs_no_filter(formatter: logging.Formatter) -> bool:
    """A format may have fields that a filter of the client adds, which workers lack."""
    try:
        formatter.format(logging.LogRecord("", 0, "", 0, "", None, None))
    except (ValueError, TypeError):
        return False
    return True


def apply(levels: dict[str, int], lowest: int, line: str | None, date: str | None) -> None:
    for name, level in levels.items():
        logging.getLogger(name).setLevel(level)
    # Unlike a handler of the root, this one leaves `basicConfig` free for the user's own code.
    logging.lastResort = logging.StreamHandler(sys.stderr)
    logging.lastResort.setLevel(lowest)
    logging.lastResort.setFormatter(logging.Formatter(line, date))
