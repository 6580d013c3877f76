"""The tasks of a Dask cluster: their commands, resources and addresses."""

from __future__ import annotations

import ipaddress
import random
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from distributed.security import Security

from proffer.connection.addresses import host_and_port, is_loopback
from proffer.project import Project
from proffer.project.interpreter import VERSION, python_command
from proffer.project.project import CACHE, prepare_arguments
from proffer.resources import Resources
from proffer.scheduler import Packing
from proffer.task import Task
from proffer.task_settings import Uri
from proffer.types import Offer

_TLS_FLAGS = {"--tls-ca-file": "tls_ca_file", "--tls-cert": "tls_worker_cert", "--tls-key": "tls_worker_key"}

# Dask's web servers have no authentication, and show tasks, logs and stacks.
_WITHOUT_PAGES = {f"DASK_DISTRIBUTED__{role}__HTTP__ROUTES": "[]" for role in ("SCHEDULER", "WORKER")}

_EVERY_ADDRESS = "0.0.0.0"

_WORKER_SOURCE = Path(__file__).with_name("worker.py").read_text("utf-8")

_CONNECT_SECONDS = 60
"""A worker ends if it does not reach Dask's scheduler for so long."""


@dataclass(frozen=True)
class Tasks:
    scheduler_resources: Resources
    worker_resources: Resources
    threads: int
    python: str | None
    image: str | None
    env: Mapping[str, str]
    project: Project
    security: Security | None
    has_dashboard: bool
    is_local: bool
    """Whether the masters are on this machine's loopback address."""

    def scheduler(self, name: str, offer: Offer, packing: Packing) -> tuple[Task, str] | None:
        """Returns the task and the address of Dask's scheduler, if it fits."""
        if (taken := _take(packing, self.scheduler_resources)) is None:
            return None
        resources, (port, page_port) = taken
        listen, contact = self._hosts(offer)
        pages = f"{listen if self.has_dashboard else '127.0.0.1'}:{page_port}"
        flags = ["--host", self._address(listen, port), "--dashboard-address", pages]
        flags += [] if self.has_dashboard else ["--no-dashboard"]
        program = ["-m", "distributed.cli.dask_scheduler", *flags]
        return self._task(name, program, resources), self._address(contact, port)

    def worker(self, name: str, offer: Offer, packing: Packing, scheduler: str) -> Task | None:
        if (taken := _take(packing, self.worker_resources)) is None:
            return None
        resources, (port, nanny_port) = taken
        listen, contact = self._hosts(offer)
        settings = {
            "--name": name,
            "--nthreads": self.threads,
            "--memory-limit": int(self.worker_resources.mem * 2**20),
            "--listen-address": self._address(listen, port),
            "--nanny-port": nanny_port,
            "--dashboard-address": "127.0.0.1:0",
            "--death-timeout": _CONNECT_SECONDS,
            "--local-directory": "$PROFFER_SANDBOX/spill",
        }
        flags = [scheduler, "--no-dashboard", *(f"{flag}={value}" for flag, value in settings.items())]
        return self._task(name, ["-c", _WORKER_SOURCE, contact, str(port), *flags], resources)

    def _task(self, name: str, program: list[str], resources: Resources) -> Task:
        secrets = _TLS_FLAGS if self.security else {}
        uris = [Uri(secret=getattr(self.security, one).encode(), output_file=one) for one in secrets.values()]
        # `prepare.py` replaces the variable, because a project changes the working directory.
        flags = [f"{flag}=$PROFFER_SANDBOX/{file}" for flag, file in secrets.items()]
        arguments = prepare_arguments("python", *program, *flags)
        env = {**({} if self.has_dashboard else _WITHOUT_PAGES), **self.env}
        return Task(
            name,
            [*python_command(self.python, self.image), *arguments],
            resources=resources,
            env=env | self.project.variables(version=VERSION, image=self.image),
            login=True,
            uris=uris,
            directories=[CACHE],
            container=self.image,
            kill_grace=2,
        )

    def _address(self, host: str, port: int) -> str:
        return f"{'tls' if self.security else 'tcp'}://{f'[{host}]' if ':' in host else host}:{port}"

    def _hosts(self, offer: Offer) -> tuple[str, str]:
        """The host on which a task listens, and the one at which others reach it."""
        own = host_and_port(offer.agent.address)[0] if offer.agent.address else _EVERY_ADDRESS
        if ipaddress.ip_address(own).is_unspecified or (is_loopback(offer.agent.address) and not self.is_local):
            return _EVERY_ADDRESS, offer.hostname
        return own, own


def _take(packing: Packing, needed: Resources) -> tuple[Resources, list[int]] | None:
    """Takes resources and two ports. They are random, because another program may hold a port of the agent's range."""
    ranges = [
        one
        for kind, value in packing.left.items()
        if kind.name == "ports" and isinstance(value, tuple)
        for one in value
    ]
    free = [port for first, last in ranges for port in range(first, last + 1)]
    if len(free) < 2 or packing.time_limit < float("inf"):
        return None
    ports = random.SystemRandom().sample(free, 2)
    taken = packing.take(needed + Resources(ports=ports))
    return None if taken is None else (taken, ports)
