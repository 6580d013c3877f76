"""The commands of workers and bridges, and the code that workers get."""

from __future__ import annotations

import functools
import os
import secrets
import sys
from pathlib import Path

from proffer.pool.modules import archive, source_of
from proffer.pool.settings import Settings
from proffer.resources import Resources
from proffer.task import Task
from proffer.task_settings import Directory

# Arguments: three interpreters, of which the first usable one runs the rest.
_FIND_PYTHON = """
for python in "$1" "$2" "$3"; do
    if path=$(command -v "$python") && [ -x "$path" ]; then shift 3; exec "$path" "$@"; fi
done
echo "the user $(id -un) cannot run" $1 ${2:+"or $2"} ${3:+"or $3"} >&2
exit 127
"""

# As after a fork, all workers hash a text alike. Programs partition their data by such hashes.
_OWN_SEED = os.environ.get("PYTHONHASHSEED", "")
_HASH_SEED = _OWN_SEED if _OWN_SEED.isdigit() else str(secrets.randbits(32))


def task_id(worker: int) -> str:
    return f"worker-{worker}"


def worker_task(settings: Settings, worker: int) -> Task:
    resources = Resources(cpus=settings.cpus, mem=settings.mem, gpus=settings.gpus)
    for name in ("cpus", "mem"):
        if not resources.amount(name):
            raise ValueError(f"{name}: must be more than 0")
    version = f"{sys.implementation.name} {sys.version_info.major}.{sys.version_info.minor}"
    return Task(
        task_id(worker),
        [*_python(settings), "-c", _remote_files()["boot.py"].decode(), version, str(worker), str(resources.mem)],
        resources=resources,
        env={"OMP_NUM_THREADS": str(max(int(settings.cpus), 1)), "PYTHONHASHSEED": _HASH_SEED, **settings.env},
        directories=[Directory(".pool-sockets", source="sockets")],
        container=settings.image,
        kill_grace=1,
    )


def bridge_command(settings: Settings) -> list[str]:
    return [*_python(settings), "-S", "-c", _remote_files()["bridge.py"].decode()]


@functools.cache
def worker_code() -> bytes:
    """Both ends need the same version of cloudpickle."""
    own = {f"_proffer_worker/{name}": source for name, source in _remote_files().items() if name != "bridge.py"}
    return archive(own | source_of("cloudpickle"))


def _python(settings: Settings) -> list[str]:
    if settings.python and settings.image:
        # The image may have no shell.
        return [settings.python]
    common = [f"python{sys.version_info.major}.{sys.version_info.minor}", "python3"]
    choices = (
        [settings.python, "", ""] if settings.python else [*common, ""] if settings.image else [sys.executable, *common]
    )
    return ["/bin/sh", "-c", _FIND_PYTHON, "sh", *choices]


@functools.cache
def _remote_files() -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in Path(__file__).with_name("remote").glob("*.py")}
