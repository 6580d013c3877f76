"""The file with a framework's id. It has the Rust SDK's format, the message proffer.storage.v1.FrameworkIdentity."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import DecodeError
from google.protobuf.unknown_fields import UnknownFieldSet

from proffer.arguments import valid_id
from proffer.errors import ConfigurationError
from proffer.scheduler.core.messages import Identity

_FORMAT = 1


class IdFile:
    """Keeps a framework's identity for its next scheduler. All failures raise `ConfigurationError`."""

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self._path = Path(path).absolute()
        self._written_id: str | None = None

    def read(self) -> Identity | None:
        """Returns None if there is no file yet, but it can be written."""
        with self._naming_the_file():
            if not self._path.exists():
                # A framework whose id cannot be stored must not register.
                self._new_path().touch()
                self._new_path().unlink()
                return None
            content = self._path.read_bytes()
        try:
            return _decode(content)
        except (DecodeError, ValueError) as error:
            raise ConfigurationError(f"{self._path} is not a Proffer id file: {error}") from None

    def write(self, identity: Identity) -> None:
        """Replaces the file. Readers see the old or the new content, also after a crash of the machine."""
        self._written_id = identity.framework_id
        header = _encode(identity.cluster_id.encode(), _FORMAT, _FORMAT)
        with self._naming_the_file():
            with self._new_path().open("wb") as file:
                file.write(_encode(header, identity.framework_id.encode(), identity.incarnation))
                file.flush()
                os.fsync(file.fileno())
            self._new_path().replace(self._path)
            directory = os.open(self._path.parent, os.O_RDONLY)
            try:
                os.fsync(directory)
            finally:
                os.close(directory)

    def remove(self) -> None:
        """A scheduler that was suspended for long may find the file of a later framework, which must stay."""
        if self._written_id and (found := self.read()) and found.framework_id != self._written_id:
            return
        with self._naming_the_file():
            self._path.unlink(missing_ok=True)

    def _new_path(self) -> Path:
        return self._path.with_name(f"{self._path.name}.new-{os.getpid()}")

    @contextmanager
    def _naming_the_file(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise ConfigurationError(f"cannot use the id file {self._path}: {error.strerror}") from error


def _decode(content: bytes) -> Identity:
    header, framework_id, incarnation = _fields(content)
    if not isinstance(header, bytes):
        raise ValueError("it has no header")
    cluster_id, written_format, minimum_reader = _fields(header)
    if isinstance(minimum_reader, int) and minimum_reader > _FORMAT:
        raise ValueError(f"it has format {written_format!r}, but this version only reads formats up to {_FORMAT}")
    if not (isinstance(framework_id, bytes) and isinstance(cluster_id, bytes) and isinstance(incarnation, int)):
        raise ValueError("it has no ids")
    framework, cluster = framework_id.decode(), cluster_id.decode()
    return Identity(valid_id("the framework's id", framework), valid_id("the cluster's id", cluster), incarnation)


def _fields(message: bytes) -> list[object]:
    """The values of the fields 1 to 3. A missing one is 0."""
    unknown = UnknownFieldSet(Empty.FromString(message))
    values = {unknown[index].field_number: unknown[index].data for index in range(len(unknown))}
    return [values.get(number, 0) for number in (1, 2, 3)]


def _encode(*values: bytes | int) -> bytes:
    """A message whose fields are numbered from 1."""
    return b"".join(
        bytes([number << 3]) + _varint(value)
        if isinstance(value, int)
        else bytes([number << 3 | 2]) + _varint(len(value)) + value
        for number, value in enumerate(values, 1)
    )


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)
