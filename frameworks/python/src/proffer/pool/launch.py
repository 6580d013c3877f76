"""The commands of workers and bridges, and the code that workers get."""

from __future__ import annotations

import functools
import os
import secrets
from pathlib import Path

from proffer.pool.modules import archive, source_of
from proffer.pool.settings import Settings
from proffer.project.interpreter import VERSION, python_command
from proffer.project.project import CACHE, prepare_arguments
from proffer.resources import Resources
from proffer.task import Task
from proffer.task_settings import Directory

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
    arguments = ["-c", _remote_files()["boot.py"].decode(), VERSION, str(worker), str(resources.mem)]
    env = {"OMP_NUM_THREADS": str(max(int(settings.cpus), 1)), "PYTHONHASHSEED": _HASH_SEED, **settings.env}
    directories = [Directory(".pool-sockets", source="sockets")]
    if settings.project:
        arguments = prepare_arguments("python", *arguments)
        env |= settings.project.variables(version=VERSION, image=settings.image)
        directories.append(CACHE)
    return Task(
        task_id(worker),
        [*python_command(settings.python, settings.image), *arguments],
        resources=resources,
        env=env,
        login=True,
        directories=directories,
        container=settings.image,
        kill_grace=1,
    )


def bridge_command(settings: Settings) -> list[str]:
    return [*python_command(settings.python, settings.image), "-S", "-c", _remote_files()["bridge.py"].decode()]


@functools.cache
def worker_code() -> bytes:
    """Both ends need the same version of cloudpickle."""
    own = {f"_proffer_worker/{name}": source for name, source in _remote_files().items() if name != "bridge.py"}
    return archive(own | source_of("cloudpickle"))


@functools.cache
def _remote_files() -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in Path(__file__).with_name("remote").glob("*.py")}
