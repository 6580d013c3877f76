"""Ports, waiting, and the servers and directories of tests."""

import contextlib
import os
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from typing import ClassVar

# The Rust tests claim blocks of ports in the same way: a block belongs to the process that listens on its first port.
BLOCK = 128
FIRST_PORTS = range(21_000, 31_000 - BLOCK, BLOCK)

# Under root, tasks have their own /tmp and /var/tmp, so the files that a test shares with them are elsewhere.
SHARED = "/srv" if os.geteuid() == 0 and tempfile.gettempdir() == "/tmp" else tempfile.gettempdir()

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
    deadline, pause = time.monotonic() + timeout, 0.02
    while not (value := check()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(pause)
        # Some checks start a process or a TLS connection.
        pause = min(pause * 1.5, 0.25)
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


class Workspace:
    """A temporary directory and the servers that log into it. failures.py watches the servers and removes it."""

    created: ClassVar = []

    def __init__(self):
        self.directory = Path(tempfile.mkdtemp(prefix="proffer-python-", dir=SHARED)).resolve()
        # Tasks of a secured cluster run as other users, and write here.
        self.directory.chmod(0o1777)
        self.processes = {}
        self._may_exit = set()
        Workspace.created.append(self)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def start(self, name, command):
        environment = {key: value for key, value in os.environ.items() if not key.startswith("PROFFER_")}
        environment["XDG_CONFIG_HOME"] = str(self.directory / "config")
        with open(self.directory / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(
                command, cwd=self.directory, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def allow_exit(self, name):
        """Returns a server's process. From now on, its exit does not fail the test."""
        self._may_exit.add(self.processes[name])
        return self.processes[name]

    def stop(self, name):
        self.allow_exit(name).terminate()
        self.processes[name].wait()

    def kill(self, name):
        self.allow_exit(name).kill()
        self.processes.pop(name).wait()

    def close(self):
        for name in list(self.processes):
            self.kill(name)
        kill_all_below(self.directory)

    def unexpected_exits(self):
        return "".join(
            f"{name} exited unexpectedly with status {process.returncode}. Its last words:\n{self._tail(name, 10)}"
            for name, process in self.processes.copy().items()
            if process.poll() is not None and process not in self._may_exit
        )

    def logs(self):
        return "".join(f"--- {log.name}\n{self._tail(log.stem, 30)}" for log in sorted(self.directory.glob("*.log")))

    def _tail(self, name, count):
        lines = (self.directory / f"{name}.log").read_text(errors="replace").splitlines()
        return "".join(f"{line[:1000]}\n" for line in lines[-count:])
