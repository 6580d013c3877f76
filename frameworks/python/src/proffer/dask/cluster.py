"""`Cluster`, as Dask and its users see it."""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import copy
import os
import time
from collections.abc import Generator, Iterable, Mapping, Sequence
from concurrent.futures import Future, wait
from typing import Any

import dask
import distributed
from distributed.core import Status, rpc
from distributed.deploy.cluster import Cluster as DaskCluster
from distributed.security import Security

from proffer import connection
from proffer.arguments import seconds, text_map
from proffer.connection.addresses import is_loopback
from proffer.dask.certificate import new_security
from proffer.dask.framework import Framework, log
from proffer.dask.tasks import Tasks
from proffer.errors import ProfferError
from proffer.pool.errors import PoolError
from proffer.pool.project_copies import ProjectCopies
from proffer.pool.role import own_roles
from proffer.pool.settings import optional_text, whole_number
from proffer.project import Project
from proffer.resources import Resources
from proffer.types import DrainPolicy

POLL_SECONDS = 0.05
CONNECT_SECONDS = 3.0
REVIEW_SECONDS = 0.5
EXPLAIN_SECONDS = 2.0
WARN_SECONDS = 20.0
TEARDOWN_TIMEOUT = 10

# Unlike a pool, this program sees neither the calls nor the workers, so it cannot tell whether they are affected.
_COPIES = (
    "workers get copies of %s. Absolute paths into that folder do not lead to them, and files that tasks write there "
    "never arrive here"
)


class Cluster(DaskCluster):  # type: ignore[misc]
    """Starts Dask's scheduler and workers as tasks. Pass it to `distributed.Client`, or call `get_client`.

    This program must reach the ports of the agents, and the agents each other.

    Args:
        workers: The number of workers to begin with. `scale` and `adapt` change it.
        cpus, mem, gpus: The resources of one worker. `mem` is in MiB, or like ``"2GiB"``.
        threads: The threads of one worker. Default: its CPUs.
        scheduler_cpus, scheduler_mem: The resources of Dask's scheduler.
        project, requirements: As for `Pool`. The requirements also get this program's version of Dask.
        dashboard: Whether to serve Dask's pages, which have no authentication. Default: not on secured clusters.
        master, token, ca, role, user, name, python, image, env, failover_timeout: As for `Pool`.
        asynchronous, loop: As for Dask's own clusters.
    """

    def __init__(
        self,
        workers: int = 0,
        *,
        cpus: float = 1,
        mem: float | str = "2GiB",
        gpus: int = 0,
        threads: int | None = None,
        scheduler_cpus: float = 0.5,
        scheduler_mem: float | str = "1GiB",
        project: str | os.PathLike[str] | None = None,
        requirements: str | os.PathLike[str] | Iterable[str] | None = None,
        dashboard: bool | None = None,
        master: str | Sequence[str] | None = None,
        token: str | None = None,
        ca: str | os.PathLike[str] | None = None,
        role: str | None = None,
        user: str | None = None,
        name: str | None = None,
        python: str | os.PathLike[str] | None = None,
        image: str | None = None,
        env: Mapping[str, str] | None = None,
        failover_timeout: float = 60.0,
        asynchronous: bool = False,
        loop: Any = None,
    ) -> None:
        self._first_workers = whole_number("workers", workers, 0)
        same_dask = [f"{one.__name__}=={one.__version__}" for one in (dask, distributed)]
        own = Project(project, requirements, env=text_map("env", env), further=same_dask)
        self._copies = own.root and ProjectCopies(own.root, own.entries, log.warning, "the Dask cluster")
        if own.root:
            log.warning(_COPIES, own.root)
        self._cluster = connection.Cluster(master, token, ca)
        leader = self._cluster.leader()
        is_secured = leader.target.roots is not None
        self.security = new_security() if is_secured else Security()
        self._tasks = Tasks(
            scheduler_resources=_resources("scheduler_", scheduler_cpus, scheduler_mem, 0),
            worker_resources=_resources("", cpus, mem, gpus),
            threads=max(int(cpus), 1) if threads is None else whole_number("threads", threads, 1),
            python=optional_text("python", python),
            image=optional_text("image", image),
            env=text_map("env", env),
            project=own,
            security=self.security if is_secured else None,
            has_dashboard=not is_secured if dashboard is None else dashboard,
            is_local=is_loopback(leader.address),
        )
        self._roles = [named] if (named := optional_text("role", role)) else own_roles(self._cluster)
        self._user = optional_text("user", user)
        self._failover_timeout = seconds("failover_timeout", failover_timeout)
        self._subscription: Future[None] | None = None
        self._starting: asyncio.Future[None] | None = None
        self._reviews: list[asyncio.Future[None]] = []
        super().__init__(asynchronous=asynchronous, loop=loop, quiet=True, name=optional_text("name", name))
        if not self.called_from_running_loop:
            self._loop_runner.start()
            try:
                self.sync(self._started)
            except BaseException:
                self.close()
                raise

    @property
    def framework_id(self) -> str | None:
        return self._framework.scheduler.framework_id

    @property
    def dashboard_link(self) -> str:
        return str(super().dashboard_link) if self._tasks.has_dashboard else ""

    @property
    def plan(self) -> set[str]:
        return self._framework.plan

    requested = plan

    def scale(self, n: int) -> Any:
        """Sets the number of workers. Surplus workers hand over their data first, if another worker can take it."""
        return self._call(self._scale, whole_number("n", n, 0))

    def scale_down(self, workers: Iterable[str]) -> None:
        """`adapt` calls this, after it has retired the workers."""
        self._framework.remove_workers(workers)

    def close(self, timeout: float | None = None) -> Any:
        """Stops all tasks, and removes the framework."""
        closing = super().close(timeout)
        if not self.asynchronous:
            self._loop_runner.stop()
        return closing

    def __await__(self) -> Generator[Any, None, Cluster]:
        return self._started().__await__()

    def _call(self, function: Any, *arguments: object) -> Any:
        """In the event loop, Dask's users call `scale` with or without `await`."""
        return asyncio.ensure_future(function(*arguments)) if self.asynchronous else self.sync(function, *arguments)

    async def _started(self) -> Cluster:
        self._starting = self._starting or asyncio.ensure_future(self._start())
        try:
            await self._starting
        except BaseException:
            await self._close()
            raise
        return self

    async def _start(self) -> None:
        self.status = Status.starting
        framework = self._framework = Framework(self._cluster, self._tasks, self.loop.add_callback)
        self._subscription = framework.scheduler.start(
            f"dask {self.name}",
            self._cluster,
            roles=self._roles,
            user=self._user,
            failover_timeout=self._failover_timeout,
            drain_policy=DrainPolicy.MOVE_TASKS,
            skip_reservations=True,
        )
        self._subscription.add_done_callback(lambda done: self.loop.add_callback(self._on_unsubscribed, done))
        atexit.register(self._tear_down)
        self._reviews = [asyncio.ensure_future(self._explain())]
        await self._connect()
        framework.add_workers(self._first_workers)
        framework.on_scheduler_answered()
        await super()._start()
        self._reviews.append(asyncio.ensure_future(self._retire_on_request()))

    async def _connect(self) -> None:
        """Waits for Dask's scheduler. Its agent may first have to install the requirements."""
        warn_at = time.monotonic() + WARN_SECONDS
        while True:
            self._raise_error()
            if address := self._framework.address:
                comm = rpc(address, connection_args=self.security.get_connection_args("client"))
                with contextlib.suppress(OSError, asyncio.TimeoutError):
                    await asyncio.wait_for(comm.identity(), CONNECT_SECONDS)
                    self.scheduler_comm = comm
                    return
                await comm.close_rpc()
                if time.monotonic() > warn_at:
                    warn_at = float("inf")
                    log.warning("waiting for Dask's scheduler at %s. It is still starting, or out of reach", address)
            await asyncio.sleep(POLL_SECONDS)

    async def _close(self) -> None:
        if self.status in (Status.closing, Status.closed):
            return
        for task in filter(None, [self._starting, *self._reviews]):
            task.cancel()
        if self._subscription:
            self._framework.end()
        try:
            await super()._close()
        finally:
            await asyncio.to_thread(self._tear_down)

    def _tear_down(self) -> None:
        atexit.unregister(self._tear_down)
        if self._subscription and not self._subscription.done():
            with contextlib.suppress(ProfferError):
                self._framework.scheduler.teardown()
            if not wait([self._subscription], TEARDOWN_TIMEOUT).done:
                self._framework.scheduler.stop()
                log.warning("no master answers, so the tasks stop %g s after one leads again", self._failover_timeout)
        self._cluster.close()

    def _on_unsubscribed(self, subscription: Future[None]) -> None:
        self._framework.end(PoolError(f"the Dask cluster has stopped: {subscription.exception()}"))

    def _raise_error(self) -> None:
        if error := self._framework.error:
            raise copy.copy(error)

    def _update_worker_status(self, op: str, msg: Any) -> None:
        if op == "add":
            for worker in msg["workers"].values():
                self._framework.on_joined(worker["name"])
            # After `Client.restart`, users expect workers to have their edits, and may compute at once.
            if self._copies:
                self._copies.check_edits()
        # Dask's `wait_for_workers` replaces the list, which may then lack a worker before its removal is reported.
        if op != "remove" or msg in self.scheduler_info["workers"]:
            super()._update_worker_status(op, msg)

    async def _wait_for_workers(self, n_workers: int = 0, timeout: float | None = None) -> None:
        waiting = asyncio.ensure_future(super()._wait_for_workers(n_workers, timeout))
        try:
            while not (await asyncio.wait([waiting], timeout=REVIEW_SECONDS))[0]:
                self._raise_error()
            await waiting
        finally:
            waiting.cancel()

    async def _scale(self, count: int) -> None:
        framework = self._framework
        if framework.has_ended:
            self._raise_error()
            raise RuntimeError("the cluster is closed")
        framework.try_again()
        surplus = len(framework.plan) - count
        framework.add_workers(max(-surplus, 0))
        absent = [*reversed(framework.waiting), *sorted(framework.plan - self.observed - set(framework.waiting))]
        framework.remove_workers(absent[: max(surplus, 0)])
        if (surplus := len(framework.plan) - count) > 0:
            names = await self.scheduler_comm.workers_to_close(n=len(self.observed), attribute="name")
            chosen = [name for name in dict.fromkeys([*names, *framework.plan]) if name in framework.plan][:surplus]
            for name in chosen:
                framework.workers[name].is_leaving = True
            await self.scheduler_comm.retire_workers(names=chosen, close_workers=True)
            framework.remove_workers(chosen)

    async def _retire_on_request(self) -> None:
        """A worker whose data no other worker can take stays, until there is one or the master kills it."""
        while not self._framework.has_ended:
            await asyncio.sleep(REVIEW_SECONDS)
            if names := self._framework.to_retire():
                absent = set(names) - self.observed
                with contextlib.suppress(OSError):
                    retired = await self.scheduler_comm.retire_workers(names=names, close_workers=True)
                    for name in absent | {worker["name"] for worker in retired.values()}:
                        self._framework.replace_worker(name)

    async def _explain(self) -> None:
        while not self._framework.has_ended:
            await asyncio.sleep(EXPLAIN_SECONDS)
            self._framework.check_scheduler()
            if self._copies:
                await asyncio.to_thread(self._copies.check_edits)
            with contextlib.suppress(ProfferError):
                await self._framework.explain()


def _resources(prefix: str, cpus: float, mem: float | str, gpus: int) -> Resources:
    resources = Resources(cpus=cpus, mem=mem, gpus=gpus)
    for name in ("cpus", "mem"):
        if not resources.amount(name):
            raise ValueError(f"{prefix}{name}: must be more than 0")
    return resources
