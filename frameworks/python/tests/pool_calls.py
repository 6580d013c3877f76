"""Functions that tests run on a pool. The pool ships this module, so it imports only the standard library."""

import os
import time
from pathlib import Path


def record(directory, name):
    """Notes that a call has started, and where."""
    with open(os.open(Path(directory, name), os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o666), "w") as file:
        file.write(f"{os.environ['PROFFER_AGENT_ID']} {os.getpid()}\n")


def runs(directory, name):
    """The agent and the process id of each recorded start."""
    path = Path(directory, name)
    lines = path.read_text().splitlines() if path.exists() else []
    return [(agent, int(pid)) for agent, pid in map(str.split, lines)]


def wait_for(directory, name):
    while not Path(directory, name).exists():
        time.sleep(0.01)


def hold(directory, name):
    """Runs until the test creates the file `go`, and returns the id of its agent."""
    record(directory, name)
    wait_for(directory, "go")
    record(directory, f"{name}.ended")
    return os.environ["PROFFER_AGENT_ID"]


def has_ended(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].startswith("Z")
    except OSError:
        return True
