"""Shows a pool's progress in a terminal or a notebook."""

from __future__ import annotations

import contextlib
import os
import stat
import sys
import threading
import time
from collections.abc import Callable
from typing import Any, Protocol, TextIO

from proffer.pool.stats import PoolStats

DELAY = 1.0
"""Work that ends within so many seconds shows nothing."""

BAR_WIDTH = 20
ERASE_LINE = "\r\x1b[K"


class Progress:
    """Counts the calls since the pool was last idle. If `enabled` is None, only terminals and notebooks show them."""

    def __init__(self, enabled: bool | None, clock: Callable[[], float] = time.monotonic) -> None:
        self._display = _choose_display(enabled)
        self._clock = clock
        self._idle = PoolStats()
        self._idle_at = clock()
        self._shown_at: float | None = None

    def update(self, stats: PoolStats) -> None:
        if self._display is None:
            return
        now = self._clock()
        # A closed or full output must not stop the pool.
        with contextlib.suppress(OSError, ValueError):
            if stats.waiting or stats.running or stats.unread != 0:
                due = self._idle_at + DELAY if self._shown_at is None else self._shown_at + self._display.interval
                if now >= due:
                    self._shown_at = now
                    self._display.show(_describe(stats, self._idle, now - self._idle_at))
                return
            text = None if self._shown_at is None else _describe(stats, self._idle, now - self._idle_at)
            self._idle, self._idle_at, self._shown_at = stats, now, None
            if text is not None:
                self._display.finish(text)

    def write(self, text: str, stream: TextIO) -> None:
        """Writes whole lines above the progress line."""
        with contextlib.suppress(OSError, ValueError):
            encoding = getattr(stream, "encoding", None) or "utf-8"
            stream.write(text.encode(encoding, "replace").decode(encoding))
            stream.flush()

    def close(self) -> None:
        display, self._display = self._display, None
        if display is not None:
            with contextlib.suppress(OSError, ValueError):
                display.close()


def _describe(stats: PoolStats, before: PoolStats, seconds: float) -> str:
    failed, retried = stats.failed - before.failed, stats.retried - before.retried
    done = stats.succeeded - before.succeeded + failed
    if stats.unread is None:
        left, parts = 0, [f"{done:,} calls"]
    else:
        left = stats.waiting + stats.running + stats.unread
        filled = BAR_WIDTH * done // max(done + left, 1)
        parts = [f"[{'#' * filled:-<{BAR_WIDTH}}] {done:,}/{done + left:,} calls"]
    if failed:
        parts.append(f"{failed:,} failed")
    if retried:
        parts.append(f"{retried:,} retried")
    parts.append("1 worker" if stats.workers == 1 else f"{stats.workers} workers")
    if stats.starting:
        parts.append(f"{stats.starting} starting")
    parts.append(f"{_duration(seconds / done * left)} left" if done and left else _duration(seconds))
    return ", ".join(parts)


def _duration(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes}:{rest:02}" if minutes < 60 else f"{minutes // 60}:{minutes % 60:02}:{rest:02}"


class _Display(Protocol):
    interval: float
    """Seconds between updates."""

    def show(self, text: str) -> None: ...

    def finish(self, text: str) -> None:
        """The pool has become idle."""

    def close(self) -> None: ...


def _choose_display(enabled: bool | None) -> _Display | None:
    if enabled is False:
        return None
    ipython = sys.modules.get("IPython")
    if ipython is not None and hasattr(ipython.get_ipython(), "kernel"):
        return _Notebook(ipython.display)
    if not _is_terminal(sys.stderr):
        return _Log() if enabled else None
    # The line would overwrite the prompt of an interactive interpreter, or the output of the pipe's reader.
    return _Terminal() if enabled or not (hasattr(sys, "ps1") or _is_pipe(sys.stdout)) else None


def _is_terminal(stream: TextIO) -> bool:
    try:
        return stream.isatty() and os.environ.get("TERM") != "dumb"
    except (AttributeError, ValueError):
        return False


def _is_pipe(stream: TextIO) -> bool:
    try:
        return stat.S_ISFIFO(os.fstat(stream.fileno()).st_mode)
    except (AttributeError, OSError, ValueError):
        return False


class _Log:
    """Plain lines, for files and pipes."""

    interval = 10.0

    def show(self, text: str) -> None:
        print(text, file=sys.stderr, flush=True)

    def finish(self, text: str) -> None:
        self.show(text)

    def close(self) -> None:
        pass


class _Notebook:
    """One output of the cell, which is replaced."""

    interval = 0.5

    def __init__(self, module: Any) -> None:
        self._module = module
        self._output: Any = None

    def show(self, text: str) -> None:
        if self._output is None:
            self._output = self._module.display({"text/plain": text}, raw=True, display_id=True)
        else:
            self._output.update({"text/plain": text}, raw=True)

    def finish(self, text: str) -> None:
        self.show(text)
        self._output = None

    def close(self) -> None:
        pass


class _Terminal:
    """The terminal's last line. It wraps the program's streams, to erase the line before the program prints."""

    interval = 0.0

    def __init__(self) -> None:
        self._terminal = sys.stderr
        self._lock = threading.RLock()
        self._visible = False
        self._inside_line = False
        streams = {name: getattr(sys, name) for name in ("stdout", "stderr")}
        self._wrappers = {name: _Wrapper(stream, self) for name, stream in streams.items() if _is_terminal(stream)}
        for name, wrapper in self._wrappers.items():
            setattr(sys, name, wrapper)

    def show(self, text: str) -> None:
        # A line that wraps cannot be erased.
        columns = os.get_terminal_size(self._terminal.fileno()).columns or 80
        with self._lock:
            if not self._inside_line:
                self._visible = True
                self._terminal.write(f"\r{text[: columns - 1]}\x1b[K\r")
                self._terminal.flush()

    def finish(self, text: str) -> None:
        self._erase()

    def close(self) -> None:
        for name, wrapper in self._wrappers.items():
            if getattr(sys, name) is wrapper:
                setattr(sys, name, wrapper.wrapped)
        self._erase()

    def write_above(self, text: str, stream: TextIO) -> int:
        with self._lock:
            self._erase()
            if text:
                self._inside_line = not text.endswith("\n")
            return stream.write(text)

    def _erase(self) -> None:
        with self._lock:
            if self._visible:
                self._visible = False
                self._terminal.write(ERASE_LINE)
                self._terminal.flush()


class _Wrapper:
    def __init__(self, wrapped: TextIO, terminal: _Terminal) -> None:
        self.wrapped = wrapped
        self._terminal = terminal

    def write(self, text: str) -> int:
        return self._terminal.write_above(text, self.wrapped)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.wrapped, name)
