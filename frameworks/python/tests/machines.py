"""Gives an agent its own /tmp and home directory, and hides other agents' directories, as on a separate machine."""

import functools
import os
import shlex
import subprocess
import sys
from pathlib import Path

from processes import SHARED

UNSHARE = ["unshare", "--mount", "--propagation", "slave"]


@functools.cache
def can_mount():
    return subprocess.run([*UNSHARE, "true"], capture_output=True).returncode == 0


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
