"""A scheduler's copy of its framework's stored state."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, MutableMapping

from proffer.scheduler.core.messages import Ask
from proffer.scheduler.pending_calls import Answer, Confirmation, PendingCalls
from proffer.v1 import scheduler_pb2

_KEY_BYTES_MAX = 256
_VALUE_BYTES_MAX = 512 * 1024
_ENTRY_BYTES = 32


class State(MutableMapping[str, bytes]):
    """The keys and values that the master stores for a named framework, in the order of the keys.

    Reads are local, and show your changes at once. Only handlers may make changes. Those of one batch are stored
    together, before any call or acknowledgement of that batch leaves. If a handler raises, they are dropped. If the
    master refuses them, nothing of the batch leaves, and `run` raises the refusal.

    Only a handler that waits for `stored` splits its batch's write. If it waits for another `Answer`, that call leaves
    before the changes.

    A key has 1 to 256 bytes in UTF-8, and a value at most 512 KiB. All together may have `SIZE_MAX`.
    """

    SIZE_MAX = 3 * 1024 * 1024
    """The limit of `size`."""

    def __init__(self, pending: PendingCalls, entries: Mapping[str, bytes]) -> None:
        self._pending = pending
        self._entries = dict(entries)
        self._size = sum(_size(key, value) for key, value in entries.items())
        self._before: dict[str, bytes | None] = {}
        """The earlier values of the keys whose changes the session has not got yet."""

    @property
    def size(self) -> int:
        """The bytes of all entries. Each counts with its key, its value and 32 bytes."""
        return self._size

    def stored(self) -> Answer[None]:
        """Is answered when all changes so far are stored. Wait for it before you confirm a client's request.

        Any thread may call this. The answer raises `SchedulerStopped` if the changes may be lost.

        For other threads and asyncio tasks, it comes after a running batch that has changes. So before a handler with
        changes waits for such a task, it must wait for `stored` itself.
        """
        answer = Confirmation(self._pending, lambda _: None)
        self._pending.put(Ask(answer, "KeepAlive", scheduler_pb2.KeepAliveRequest()))
        return answer

    def __getitem__(self, key: str) -> bytes:
        return self._entries[key]

    def __iter__(self) -> Iterator[str]:
        return iter(sorted(self._entries))

    def __len__(self) -> int:
        return len(self._entries)

    def __repr__(self) -> str:
        """Values may be secret, so this shows none."""
        return f"<State with {len(self)} keys and {self.size} bytes>"

    def __setitem__(self, key: str, value: bytes) -> None:
        _check_key(key)
        self._change(key, _valid_value(key, value))

    def __delitem__(self, key: str) -> None:
        if key not in self._entries:
            raise KeyError(key)
        self._change(key, None)

    def clear(self) -> None:
        # The inherited method would sort the keys again for each one.
        for key in self:
            del self[key]

    @property
    def _has_changes(self) -> bool:
        return bool(self._before)

    def _take_changes(self) -> dict[str, bytes | None]:
        before, self._before = self._before, {}
        return {key: self._entries.get(key) for key, value in before.items() if self._entries.get(key) != value}

    def _undo_changes(self) -> None:
        for key, value in self._before.items():
            self._set(key, value)
        self._before = {}

    def _change(self, key: str, value: bytes | None) -> None:
        driver = self._pending.driver
        if driver is None or not driver.is_in_handler():
            raise RuntimeError("only a handler can change the stored state; use call_soon")
        self._before.setdefault(key, self._entries.get(key))
        self._set(key, value)

    def _set(self, key: str, value: bytes | None) -> None:
        self._size += _size(key, value) - _size(key, self._entries.get(key))
        if value is None:
            self._entries.pop(key, None)
        else:
            self._entries[key] = value


def _size(key: str, value: bytes | None) -> int:
    return 0 if value is None else len(key.encode()) + len(value) + _ENTRY_BYTES


def _check_key(key: str) -> None:
    if not isinstance(key, str):
        raise TypeError(f"state: a key must be a str, not {type(key).__name__}")
    size = len(key.encode())
    if not 1 <= size <= _KEY_BYTES_MAX:
        raise ValueError(f"state: the key has {size} bytes, but a key must have 1 to {_KEY_BYTES_MAX}")


def _valid_value(key: str, value: bytes) -> bytes:
    if not isinstance(value, bytes | bytearray | memoryview):
        raise TypeError(f"state: the value of {key!r} must be bytes, not {type(value).__name__}")
    data = bytes(value)
    if len(data) > _VALUE_BYTES_MAX:
        raise ValueError(f"state: the value of {key!r} has {len(data)} bytes, but may have at most {_VALUE_BYTES_MAX}")
    return data
