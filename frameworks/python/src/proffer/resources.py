"""Amounts of CPUs, memory, ports and other resources. Numbers are exact to three decimals."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from proffer.v1 import types_pb2

Ranges = tuple[tuple[int, int], ...]
"""Sorted, disjoint ranges, each with its first and last number."""

Value = int | Ranges | frozenset[str]
"""Thousandths of a unit, ranges, or a set of names."""

_STANDARD = ("cpus", "mem", "disk", "gpus", "ports")
_MILLI_MAX = 2**48
_SIZE = re.compile(r"\s*(\d+(?:\.\d+)?)\s*(?:([kmgt])(?:i?b|i)?)?\s*", re.IGNORECASE | re.ASCII)
_MEBIBYTES = {"k": 1 / 1024, "m": 1, "g": 1024, "t": 1024**2}
_NAME = r"[^\s()\[\]{};:/\\]+"
_PART = re.compile(rf"({_NAME})\s*(?:\(\s*([^\s()]+)\s*\))?\s*:\s*(.+)", re.DOTALL)


class Kind(NamedTuple):
    """Everything about a resource except its amount. Empty texts mean unreserved, and no volume."""

    name: str
    role: str = ""
    reservation_id: str = ""
    volume_id: str = ""
    revocable: bool = False

    def __str__(self) -> str:
        reservation = ", ".join(part for part in (self.role, self.reservation_id) if part)
        return "".join(
            [
                self.name,
                f"({reservation})" if reservation else "",
                "{REV}" if self.revocable else "",
                f"[{self.volume_id}]" if self.volume_id else "",
            ]
        )


class Resources:
    """An immutable collection of resources, such as ``Resources(cpus=2, mem="4GiB", licences=1)``.

    ``a + b`` adds, ``a - b`` subtracts, and ``b in a`` tells whether ``a`` has all of ``b``.
    """

    __slots__ = ("_values",)

    def __init__(
        self,
        *,
        cpus: float = 0,
        mem: float | str = 0,
        disk: float | str = 0,
        gpus: float = 0,
        ports: Iterable[int] = (),
        **custom: float,
    ) -> None:
        amounts = {"cpus": cpus, "mem": mebibytes(mem, "mem"), "disk": mebibytes(disk, "disk"), "gpus": gpus, **custom}
        items: list[tuple[Kind, Value]] = [(Kind(name), _milli(name, amount)) for name, amount in amounts.items()]
        if isinstance(ports, int | str):
            raise TypeError(f"ports: expected port numbers such as [8080], not {ports!r}")
        items.append((Kind("ports"), _ports((port, port) for port in ports)))
        self._values: dict[Kind, Value] = _sum(items)

    @classmethod
    def of(cls, items: Iterable[tuple[Kind, Value]]) -> Resources:
        """Adds up pairs like those of `items`."""
        resources = cls.__new__(cls)
        resources._values = _sum(items)
        return resources

    @classmethod
    def parse(cls, text: str) -> Resources:
        """Reads the text format, such as ``cpus:4;mem:8192;ports:[31000-32000];gpus(ml):2``."""
        return cls.of(_parse(part.strip()) for part in text.split(";") if part.strip())

    @classmethod
    def from_proto(cls, resources: Iterable[types_pb2.Resource]) -> Resources:
        return cls.of(_from_proto(resource) for resource in resources)

    def to_proto(self) -> list[types_pb2.Resource]:
        return [_to_proto(kind, value) for kind, value in self.items()]

    def items(self) -> list[tuple[Kind, Value]]:
        """Each kind of resource with its value, the standard ones first."""
        return sorted(self._values.items(), key=lambda item: (_rank(item[0].name), item[0]))

    def amount(self, name: str) -> float:
        """The total of a scalar resource, reserved or not. It is 0 if there is none."""
        return sum(value for value in self._named(name) if isinstance(value, int)) / 1000

    @property
    def cpus(self) -> float:
        return self.amount("cpus")

    @property
    def mem(self) -> float:
        """Memory in MiB."""
        return self.amount("mem")

    @property
    def disk(self) -> float:
        """Disk space in MiB."""
        return self.amount("disk")

    @property
    def gpus(self) -> float:
        return self.amount("gpus")

    @property
    def ports(self) -> list[int]:
        """All port numbers, in ascending order."""
        ranges = merge_ranges(pair for value in self._named("ports") if isinstance(value, tuple) for pair in value)
        return [port for first, last in ranges for port in range(first, last + 1)]

    def _named(self, name: str) -> Iterator[Value]:
        return (value for kind, value in self._values.items() if kind.name == name)

    def __add__(self, other: Resources) -> Resources:
        return Resources.of([*self._values.items(), *other._values.items()])

    def __sub__(self, other: Resources) -> Resources:
        if other not in self:
            raise ValueError(f"cannot subtract {other} from {self or 'nothing'}")
        return Resources.of((kind, without(value, other._values.get(kind))) for kind, value in self._values.items())

    def __contains__(self, other: Resources) -> bool:
        return not any(without(value, self._values.get(kind)) for kind, value in other._values.items())

    def __bool__(self) -> bool:
        return bool(self._values)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Resources) and self._values == other._values

    def __hash__(self) -> int:
        return hash(frozenset(self._values.items()))

    def __str__(self) -> str:
        return ";".join(f"{kind}:{format_value(value)}" for kind, value in self.items())

    def __repr__(self) -> str:
        return f"<Resources {self}>"


def mebibytes(size: float | str, name: str = "size") -> float:
    """Converts a size such as ``"2GiB"`` to MiB. A number is in MiB already. All units are powers of 1024."""
    if not isinstance(size, str):
        return size
    match = _SIZE.fullmatch(size)
    if not match:
        raise ValueError(f"{name}: {size!r} is not a size such as 512, '512MiB' or '2GiB'")
    return float(match[1]) * _MEBIBYTES[(match[2] or "m").lower()]


def without(value: Value, other: Value | None) -> Value:
    """The part of `value` that `other` does not cover."""
    if isinstance(value, int) and isinstance(other, int):
        return max(value - other, 0)
    if isinstance(value, frozenset) and isinstance(other, frozenset):
        return value - other
    if not (isinstance(value, tuple) and isinstance(other, tuple)):
        return value
    rest = []
    for first, last in value:
        start = first
        for begin, end in other:
            if begin <= last and end >= start:
                rest.append((start, begin - 1))
                start = end + 1
        rest.append((start, last))
    return tuple((first, last) for first, last in rest if first <= last)


def merge_ranges(ranges: Iterable[tuple[int, int]]) -> Ranges:
    merged: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if merged and first <= merged[-1][1] + 1:
            merged[-1] = (merged[-1][0], max(last, merged[-1][1]))
        else:
            merged.append((first, last))
    return tuple(merged)


def format_value(value: Value) -> str:
    if isinstance(value, int):
        return f"{value // 1000}.{value % 1000:03}".rstrip("0").rstrip(".")
    if isinstance(value, tuple):
        return "[" + ",".join(f"{first}-{last}" for first, last in value) + "]"
    return "{" + ",".join(sorted(value)) + "}"


def _rank(name: str) -> int:
    return _STANDARD.index(name) if name in _STANDARD else len(_STANDARD)


def _sum(items: Iterable[tuple[Kind, Value]]) -> dict[Kind, Value]:
    values: dict[Kind, Value] = {}
    for kind, value in items:
        if not value:
            continue
        old = values.get(kind)
        if old is None:
            values[kind] = value
        elif isinstance(old, int) and isinstance(value, int):
            values[kind] = old + value
        elif isinstance(old, tuple) and isinstance(value, tuple):
            values[kind] = merge_ranges(old + value)
        elif isinstance(old, frozenset) and isinstance(value, frozenset):
            values[kind] = old | value
        else:
            raise ValueError(f"{kind}: cannot add {format_value(value)} to {format_value(old)}")
    return values


def _milli(name: str, amount: float) -> int:
    try:
        valid = math.isfinite(amount) and 0 <= amount * 1000 <= _MILLI_MAX
    except TypeError:
        raise TypeError(f"{name}: expected a number, not {amount!r}") from None
    if not valid:
        raise ValueError(f"{name}: {amount} is not an amount")
    return int(amount * 1000 + 0.5)


def _ports(ranges: Iterable[tuple[int, int]]) -> Ranges:
    ranges = list(ranges)
    for port in (port for pair in ranges for port in pair):
        if not isinstance(port, int) or not 1 <= port <= 65535:
            raise ValueError(f"ports: {port!r} is not a number from 1 to 65535")
    return merge_ranges(ranges)


def _parse(part: str) -> tuple[Kind, Value]:
    match = _PART.fullmatch(part)
    if not match:
        raise ValueError(f"{part!r} is not of the form name:value or name(role):value")
    name, role, text = match.groups()
    value = _parse_value(name, text)
    if name == "ports":
        if not isinstance(value, tuple):
            raise ValueError(f"ports must be ranges such as [31000-32000], not {text!r}")
        value = _ports(value)
    elif name in _STANDARD and not isinstance(value, int):
        raise ValueError(f"{name} must be a number such as 0.5, not {text!r}")
    return Kind(name, "" if role in (None, "*") else role), value


def _parse_value(name: str, text: str) -> Value:
    items = [item.strip() for item in text[1:-1].split(",") if item.strip()]
    if re.fullmatch(r"\{[^{}]*\}", text):
        return frozenset(items)
    if re.fullmatch(r"\d+(\.\d*)?|\.\d+", text, re.ASCII):
        return _milli(name, float(text))
    if text[0] + text[-1] == "[]":
        matches = [re.fullmatch(r"(\d{1,19})(?:\s*-\s*(\d{1,19}))?", item, re.ASCII) for item in items]
        ranges = [(int(match[1]), int(match[2] or match[1])) for match in matches if match]
        if len(ranges) == len(items) and all(first <= last for first, last in ranges):
            return merge_ranges(ranges)
    raise ValueError(f"{name}: {text!r} is not a number such as 0.5, ranges such as [1-5,8-9] or a set such as {{a,b}}")


def _from_proto(resource: types_pb2.Resource) -> tuple[Kind, Value]:
    reservation = resource.reservation
    kind = Kind(resource.name, reservation.role, reservation.id, resource.volume_id, resource.revocable)
    if resource.HasField("ranges"):
        return kind, merge_ranges((part.begin, part.end) for part in resource.ranges.ranges)
    if resource.HasField("set"):
        return kind, frozenset(resource.set.items)
    return kind, resource.scalar_milli


def _to_proto(kind: Kind, value: Value) -> types_pb2.Resource:
    resource = types_pb2.Resource(name=kind.name, revocable=kind.revocable)
    if isinstance(value, int):
        resource.scalar_milli = value
    elif isinstance(value, tuple):
        resource.ranges.ranges.extend(types_pb2.Range(begin=first, end=last) for first, last in value)
    else:
        resource.set.items.extend(sorted(value))
    if kind.role:
        resource.reservation.role = kind.role
        resource.reservation.id = kind.reservation_id
    if kind.volume_id:
        resource.volume_id = kind.volume_id
    return resource
