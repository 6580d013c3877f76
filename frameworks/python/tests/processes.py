"""Ports, waiting, and ending the processes of a test's cluster."""

import contextlib
import os
import signal
import socket
import time
from pathlib import Path

# The Rust tests claim blocks of ports in the same way: a block belongs to the process that listens on its first port.
BLOCK = 128
FIRST_PORTS = range(21_000, 31_000 - BLOCK, BLOCK)

_claims = []


def _listen(port):
    with contextlib.suppress(OSError):
        return socket.create_server(("127.0.0.1", port))


def _own_ports():
    for number in range(len(FIRST_PORTS)):
        first = FIRST_PORTS[(os.getpid() + number) % len(FIRST_PORTS)]
        if claim := _listen(first):
            _claims.append(claim)
            yield from range(first + 1, first + BLOCK)


_ports = _own_ports()


def free_port():
    """A port that no other test uses. One from the kernel could be taken while a server starts or restarts."""
    for port in _ports:
        if probe := _listen(port):
            probe.close()
            return port
    raise AssertionError("no block of ports is free")


def until(what, check, timeout=60):
    """Calls `check` until it returns a true value, and returns that value."""
    deadline = time.monotonic() + timeout
    while not (value := check()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.02)
    return value


def _works_below(process, directory):
    try:
        if (process / "cwd").readlink().is_relative_to(directory):
            return True
        return f"\0PROFFER_SANDBOX={directory}/".encode() in b"\0" + (process / "environ").read_bytes()
    except OSError:
        return False


def kill_all_below(directory):
    """Kills the executors and tasks that work below a directory of the test. They outlive their agent."""

    def is_done():
        found = [int(path.name) for path in Path("/proc").glob("[0-9]*") if _works_below(path, directory)]
        found = [pid for pid in found if pid != os.getpid()]
        # All stop first, so that no executor reports the end of a task or starts another process.
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for pid in found:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)
        return not found

    until(f"no process works below {directory}", is_done)
