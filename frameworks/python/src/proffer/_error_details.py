"""Decodes the google.rpc details of a gRPC status. The package grpcio-status would require a recent protobuf."""

from dataclasses import dataclass, field

_VARINT, _BYTES = 0, 2
_FIXED_SIZES = {1: 8, 5: 4}


@dataclass
class Details:
    """ErrorInfo's reason and metadata. BadRequest's first field is in the metadata, under "field"."""

    reason: str = ""
    metadata: dict[str, str] = field(default_factory=dict)


def decode_details(status: bytes) -> Details:
    """Reads a google.rpc.Status. A damaged one has no details."""
    details = Details()
    try:
        for packed in _values(status, 3):
            kind, message = _text(packed, 1).rpartition("/")[2], b"".join(_values(packed, 2))
            if kind == "google.rpc.ErrorInfo" and _text(message, 2) == "proffer":
                details.reason = _text(message, 1)
                details.metadata.update((_text(entry, 1), _text(entry, 2)) for entry in _values(message, 3))
            elif kind == "google.rpc.BadRequest":
                for violation in _values(message, 1):
                    details.metadata.setdefault("field", _text(violation, 1))
    except (IndexError, KeyError, ValueError):
        return Details()
    return details


def _text(message: bytes, number: int) -> str:
    return b"".join(_values(message, number)[-1:]).decode()


def _values(message: bytes, number: int) -> list[bytes]:
    """The values of a field that holds strings, bytes or messages."""
    values, position = [], 0
    while position < len(message):
        key, position = _varint(message, position)
        if key & 7 == _VARINT:
            _, position = _varint(message, position)
        elif key & 7 == _BYTES:
            size, position = _varint(message, position)
            if key >> 3 == number:
                values.append(message[position : position + size])
            position += size
        else:
            position += _FIXED_SIZES[key & 7]
    if position > len(message):
        raise ValueError("the message is cut off")
    return values


def _varint(message: bytes, position: int) -> tuple[int, int]:
    value = 0
    for shift in range(0, 70, 7):
        value |= (message[position] & 0x7F) << shift
        position += 1
        if message[position - 1] < 0x80:
            return value, position
    raise ValueError("a number is too long")
