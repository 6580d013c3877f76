"""Gives an agent a host name, its own /tmp and its own home directory, and hides other agents' directories."""

import ctypes
import functools
import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

from processes import SHARED

UNSHARE = ["unshare", "--mount", "--propagation", "slave"]
CLONE_NEWNS = 0x20000

# The agents that a cluster can have. Each hides the directories of all others, also of those that start later.
AGENTS = [f"agent{index}" for index in range(4)]


@functools.cache
def can_mount():
    return subprocess.run([*UNSHARE, "true"], capture_output=True).returncode == 0


def add_host_names():
    """Gives this process and its children an /etc/hosts with the agents. Without root, their names stay unknown."""
    hosts, lines = Path("/etc/hosts").read_text(), "".join(f"127.0.0.1 {name}\n" for name in AGENTS)
    if lines in hosts or ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        return
    subprocess.run(["mount", "--make-rslave", "/"], check=True)
    with tempfile.NamedTemporaryFile("w") as file:
        print(hosts, lines, sep="\n", file=file, flush=True)
        os.chmod(file.name, 0o644)
        subprocess.run(["mount", "--bind", file.name, "/etc/hosts"], check=True)


def on_own_disk(disk, command, of_others=()):
    """Wraps a command. Its program, Python and the checkout stay visible. Without root, everything stays shared."""
    if not can_mount():
        return command
    installed = [Path(command[0]).parent, sys.prefix, sys.base_prefix, Path(__file__).parents[1], SHARED]
    lines = []
    for name, hidden in [("home", Path.home()), ("tmp", Path("/tmp"))]:
        own = disk / name
        own.mkdir(parents=True, exist_ok=True)
        own.chmod(hidden.stat().st_mode)
        for path in sorted({Path(os.path.realpath(path)) for path in installed}):
            if path.is_relative_to(hidden):
                inside = own / path.relative_to(hidden)
                lines += [["mkdir", "-p", inside], ["mount", "--bind", path, inside]]
        lines.append(["mount", "--rbind", own, hidden])
    for directory in of_others:
        directory.mkdir(exist_ok=True)
        lines.append(["mount", "-t", "tmpfs", "-o", "ro", "tmpfs", directory])
    script = "".join(f"{shlex.join(map(str, line))}\n" for line in lines)
    return [*UNSHARE, "sh", "-ec", f'{script}exec "$@"', "sh", *command]
