"""The process ``proffer test-world``, which serves all worlds of this interpreter through a pipe."""

from __future__ import annotations

import atexit
import contextlib
import itertools
import json
import os
import shutil
import subprocess
import threading
from collections.abc import Mapping
from typing import Any

from proffer.errors import ProfferError


class WorldError(ProfferError):
    """A step is impossible, the scheduler is stuck, or the world cannot be served."""


class Server:
    def __init__(self, binary: str) -> None:
        self.world_numbers = itertools.count(1)
        self._binary = binary
        self._lock = threading.Lock()
        try:
            # In a session of its own, the process survives a Ctrl-C in a debugger. It ends with its input.
            self._process = subprocess.Popen(
                [binary, "test-world"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
            )
        except OSError as error:
            raise WorldError(f"cannot start {binary}: {error.strerror}") from error
        assert self._process.stdin and self._process.stdout
        self._input, self._output = self._process.stdin, self._process.stdout
        atexit.register(self.close)

    @property
    def is_running(self) -> bool:
        return self._process.poll() is None

    def ask(self, request: Mapping[str, object]) -> dict[str, Any]:
        line = json.dumps(request).encode() + b"\n"
        with self._lock:
            try:
                answer: dict[str, Any] = self._exchange(line)
            except BaseException:
                # After an interruption, the next request would get this one's answer.
                self.close()
                raise
        if "error" in answer:
            raise WorldError(answer["error"])
        return answer

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
        self._output.close()
        with contextlib.suppress(OSError):
            self._input.close()

    def _exchange(self, line: bytes) -> Any:
        try:
            self._input.write(line)
            self._input.flush()
            return json.loads(self._output.readline())
        except (OSError, ValueError):
            raise WorldError(f"'{self._binary} test-world' does not answer; it needs Proffer 0.3 or later") from None


_servers: dict[tuple[int, str], Server] = {}
_servers_lock = threading.Lock()


def shared_server(binary: str | os.PathLike[str] | None) -> Server:
    """Starts the server unless it runs. A forked interpreter gets its own."""
    path = binary or os.environ.get("PROFFER_TEST_BINARY") or shutil.which("proffer")
    if not path:
        raise WorldError("the command proffer was not found; add it to PATH, or set PROFFER_TEST_BINARY to its path")
    key = (os.getpid(), os.fspath(path))
    with _servers_lock:
        if key not in _servers or not _servers[key].is_running:
            _servers[key] = Server(os.fspath(path))
        return _servers[key]
