"""Checks of arguments. Their errors name the argument."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Mapping
from typing import TypeVar

_T = TypeVar("_T")
_FORBIDDEN_IN_ID = re.compile(r"[/\\\x00-\x1f\x7f-\x9f]")
_MILLISECONDS_MAX = 2**63


def valid_id(name: str, text: str) -> str:
    """Checks an id by the master's rules."""
    if not isinstance(text, str):
        raise TypeError(f"{name}: expected a string, not {text!r}")
    if text in ("", ".", ".."):
        raise ValueError(f"{name}: must not be empty, '.' or '..'")
    if len(text.encode()) > 255:
        raise ValueError(f"{name}: has {len(text.encode())} bytes, but at most 255 are allowed")
    if match := _FORBIDDEN_IN_ID.search(text):
        raise ValueError(f"{name}: {text!r} contains {match[0]!r}; '/', '\\' and control characters are not allowed")
    return text


def seconds(name: str, duration: float) -> float:
    if not isinstance(duration, int | float):
        raise TypeError(f"{name}: expected seconds as a number, not {duration!r}")
    if not (math.isfinite(duration) and 0 <= duration * 1000 < _MILLISECONDS_MAX):
        raise ValueError(f"{name}: {duration} is not a duration in seconds")
    return duration


def milliseconds(name: str, duration: float) -> int:
    """Converts seconds to milliseconds."""
    return round(seconds(name, duration) * 1000)


def optional_milliseconds(name: str, duration: float | None) -> int | None:
    return None if duration is None else milliseconds(name, duration)


def one_or_many(name: str, kind: type[_T], items: _T | Iterable[_T]) -> list[_T]:
    """Accepts a single item in place of a list."""
    many = list(items) if isinstance(items, Iterable) and not isinstance(items, kind | str) else [items]
    for item in many:
        if not isinstance(item, kind):
            raise TypeError(f"{name}: expected {kind.__name__}, not {item!r}")
    return [item for item in many if isinstance(item, kind)]


def text_map(name: str, values: Mapping[str, str] | None) -> dict[str, str]:
    for key, value in (values or {}).items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(f"{name}: names and values must be strings, not {key!r}: {value!r}")
    return dict(values or {})
