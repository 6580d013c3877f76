"""Forwards what a worker and its child processes print.

Standard output and error go to files, not pipes. So printing never blocks, not even in an extension that holds the GIL,
and the last words of a crash are kept.
"""

from __future__ import annotations

import contextlib
import io
import os
import sys
import threading
import time

from .link import Link
from .protocol import PAYLOAD_BYTES_MAX, STDERR, STDOUT

BYTES_PER_SECOND = 64 << 10
BURST_BYTES = PAYLOAD_BYTES_MAX
READ_BYTES = 64 << 10
FILE_BYTES_MAX = 16 << 20


class _Capture:
    def __init__(self, descriptor: int, kind: int, path: str) -> None:
        self.kind = kind
        self.unsent = b""
        self._original = os.dup(descriptor)
        self._file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o644)
        self._offset = 0
        os.dup2(self._file, descriptor)

    def read(self, limit: int) -> int:
        """Copies new output to the task's own, and up to `limit` bytes to `unsent`. Returns how many bytes are new."""
        size = os.lseek(self._file, 0, os.SEEK_END)
        # `> /dev/stdout` truncates the file.
        start = self._offset if self._offset <= size else 0
        for offset in range(start, size, READ_BYTES):
            data = os.pread(self._file, min(READ_BYTES, size - offset), offset)
            self.unsent += data[: max(limit - (offset - start), 0)]
            with contextlib.suppress(OSError):
                os.write(self._original, data)
        self._offset = size
        if size > FILE_BYTES_MAX:
            skipped = os.lseek(self._file, 0, os.SEEK_END) - size
            os.ftruncate(self._file, 0)
            self._offset = 0
            size += skipped
        return size - start


class Output:
    def __init__(self, link: Link, directory: str) -> None:
        self._link = link
        self._lock = threading.Lock()
        self._captures = [_Capture(1, STDOUT, f"{directory}/stdout"), _Capture(2, STDERR, f"{directory}/stderr")]
        self._allowance = float(BURST_BYTES)
        self._refilled_at = time.monotonic()
        self._dropped = 0
        self._reported_at = 0.0
        self._streams = [stream for stream in (sys.stdout, sys.stderr) if isinstance(stream, io.TextIOWrapper)]
        for stream in self._streams:
            stream.reconfigure(encoding="utf-8", errors="backslashreplace", line_buffering=True)

    def finish(self) -> None:
        """Forwards all output so far, including an unfinished line."""
        for stream in self._streams:
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
        self.forward(is_final=True)

    def forward(self, *, is_final: bool = False) -> None:
        with self._lock:
            now = time.monotonic()
            self._allowance = min(self._allowance + (now - self._refilled_at) * BYTES_PER_SECOND, BURST_BYTES)
            self._refilled_at = now
            for capture in self._captures:
                limit = min(int(self._allowance), BURST_BYTES - len(capture.unsent))
                count = capture.read(limit)
                self._allowance -= min(count, limit)
                self._dropped += max(count - limit, 0)
                if capture.unsent:
                    self._send(capture, is_final or count > limit)
            if self._dropped and now - self._reported_at >= 1:
                task = os.environ["PROFFER_TASK_ID"]
                note = f"proffer: {task} prints too much; {self._dropped:,} bytes are only in its task's output\n"
                if self._link.send_output(STDERR, note.encode()):
                    self._dropped, self._reported_at = 0, now

    def _send(self, capture: _Capture, ends_line: bool) -> None:
        end = len(capture.unsent) if ends_line else capture.unsent.rfind(b"\n") + 1
        if end and self._link.send_output(capture.kind, capture.unsent[:end].removesuffix(b"\n") + b"\n"):
            capture.unsent = capture.unsent[end:]
