"""Launches the tasks of a Dask cluster, and replaces those that end. All methods run in the cluster's event loop."""

from __future__ import annotations

import asyncio
import itertools
import logging
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from proffer.connection import Cluster
from proffer.dask.scheduler import LoopScheduler
from proffer.dask.tasks import Tasks
from proffer.pool.crash import ADVICE, describe, read_crash, start_error_of
from proffer.pool.errors import PoolError, Unschedulable, WorkerLost, WorkerStartError
from proffer.project.interpreter import python_command
from proffer.project.upload import Uploads
from proffer.scheduler import Demand, Packing
from proffer.task import Task
from proffer.types import AgentNotice, Offer, Rejection, RejectionKind, ReleaseRequest, TaskState, TaskStatus

log = logging.getLogger("proffer.dask")

START_TRIES = 3
UNREACHABLE_SECONDS = 30.0


@dataclass
class Launched:
    agent_id: str
    hostname: str
    tries_before: int
    has_run: bool = False
    has_joined: bool = False
    is_leaving: bool = False
    """It no longer counts, but may still have data to hand over."""


class Framework:
    """A worker's name in Dask is the id of its task."""

    def __init__(self, cluster: Cluster, tasks: Tasks, post: Callable[..., None]) -> None:
        self.scheduler = LoopScheduler(post, self)
        self.address: str | None = None
        """That of Dask's scheduler, once its task runs."""
        self.error: PoolError | None = None
        """Why no further worker is launched."""
        self.has_ended = False
        self.waiting: list[str] = []
        self.workers: dict[str, Launched] = {}
        self._cluster = cluster
        self._tasks = tasks
        python = python_command(tasks.python, tasks.image)
        self._uploads = Uploads(cluster, tasks.project, python, lambda *failure: post(self._on_refusal, *failure))
        self._numbers = itertools.count(1)
        self._dask: tuple[str, Launched, str] | None = None
        """The task of Dask's scheduler, and its address."""
        self._unreachable_since: float | None = None
        """When the agent of Dask's scheduler was lost."""
        self._failed_tries = 0
        self._failed_agents: set[str] = set()
        self._released: set[str] = set()
        self._draining: set[str] = set()
        self._wants_offers = True
        self._explained: list[str] = []
        self._readers: set[asyncio.Future[None]] = set()

    @property
    def plan(self) -> set[str]:
        return {*self.waiting, *(name for name, worker in self.workers.items() if not worker.is_leaving)}

    def add_workers(self, count: int) -> None:
        self.waiting += [f"worker-{next(self._numbers)}" for _ in range(count)]
        self._ask_for_room()

    def try_again(self) -> None:
        if self.error and not self.has_ended:
            self.error, self._failed_tries = None, 0
            self._failed_agents.clear()

    def remove_workers(self, names: Iterable[str]) -> None:
        removed = set(names)
        self.waiting = [name for name in self.waiting if name not in removed]
        for name in removed & self.workers.keys():
            self._uploads.remove(self.workers.pop(name).agent_id, name)
            if not self.has_ended:
                self.scheduler.kill(name)
        self._ask_for_room()

    def replace_worker(self, name: str) -> None:
        if name in self.workers:
            self.add_workers(0 if self.workers[name].is_leaving else 1)
            self.remove_workers([name])

    def on_joined(self, name: str) -> None:
        if worker := self.workers.get(name):
            worker.has_joined, self._failed_tries = True, 0
            self._failed_agents.discard(worker.agent_id)

    def to_retire(self) -> list[str]:
        """The workers whose agent drains, or whose room the master asks for."""
        names = {name for name, one in self.workers.items() if one.agent_id in self._draining or one.is_leaving}
        if self._dask and self._dask[0] in self._released and self._released.isdisjoint(self.workers):
            # Dask's scheduler cannot move, so a worker beside it makes the room.
            names.update([name for name, one in self.workers.items() if one.agent_id == self._dask[1].agent_id][:1])
        return sorted(names | self._released & self.workers.keys())

    def end(self, error: PoolError | None = None) -> None:
        if not self.has_ended:
            self.has_ended, self.error = True, error
            self._uploads.close()
            if error:
                log.error("%s", error)

    async def explain(self) -> None:
        """Says why nothing runs, and fails if no agent is large enough."""
        is_scheduler = self._dask is None
        if self.error or not (is_scheduler or (self.address and self.waiting and not self.workers)):
            return
        resources = self._tasks.scheduler_resources if is_scheduler else self._tasks.worker_resources
        reasons = (await self.scheduler.explain(resources)).reasons
        codes, text = [reason.code for reason in reasons], "; ".join(reason.message for reason in reasons)
        subject = "Dask's scheduler" if is_scheduler else "a worker"
        if "impossible" in codes:
            self._give_up(Unschedulable(f"{subject} {text}"))
        elif codes != self._explained:
            self._explained = codes
            log.warning("waiting for %s: %s", subject, text)

    def on_offers(self, offers: list[Offer]) -> None:
        by_agent: dict[str, list[Offer]] = {}
        for offer in [] if self.has_ended else offers:
            by_agent.setdefault(offer.agent_id, []).append(offer)
        for own in sorted(
            by_agent.values(), key=lambda own: (own[0].agent_id in self._failed_agents, own[0].resources.gpus)
        ):
            if tasks := self._fit(own[0], Packing(*own)):
                self.scheduler.launch(own, tasks)
            else:
                self.scheduler.decline(own)
        self._ask_for_room()

    def on_update(self, status: TaskStatus) -> None:
        name = status.task_id
        if self.has_ended:
            return
        if (task := self._find(name)) is None:
            # It was given up while its agent was away.
            if status.state in (TaskState.STAGING, TaskState.STARTING, TaskState.RUNNING):
                self.scheduler.kill(name)
        elif status.state is TaskState.RUNNING and not task.has_run:
            task.has_run = True
            self._uploads.add(self.scheduler.framework_id or "", task.agent_id, name)
            self.address = self._dask[2] if self._dask else None
        elif status.state.is_terminal or status.state is TaskState.UNKNOWN:
            self._on_ended(name, task, status)
        elif status.state is TaskState.UNREACHABLE and (name in self.workers or not task.has_joined):
            self._launch_again(name)
        elif name not in self.workers:
            self._unreachable_since = time.monotonic() if status.state is TaskState.UNREACHABLE else None

    def check_scheduler(self) -> None:
        """The master waits for days before it gives up an agent."""
        if self._dask and self._unreachable_since and time.monotonic() > self._unreachable_since + UNREACHABLE_SECONDS:
            self.end(WorkerLost(f"Dask's scheduler is on {self._dask[1].hostname}, which does not answer"))

    def on_rejected(self, name: str, rejection: Rejection) -> None:
        if rejection.kind in (RejectionKind.INVALID, RejectionKind.UNAUTHORIZED):
            self._on_refusal(name, f"was rejected: {rejection}")
        else:
            self._launch_again(name)

    def on_release(self, requests: list[ReleaseRequest]) -> None:
        self._released = {request.task_id for request in requests}

    def on_agent_notices(self, notices: list[AgentNotice], snapshot: bool) -> None:
        unchanged = set() if snapshot else self._draining - {notice.agent_id for notice in notices}
        before, self._draining = self._draining, unchanged | {notice.agent_id for notice in notices if notice.drain}
        if self._dask and self._dask[1].agent_id in self._draining - before:
            log.warning("%s drains, so Dask's scheduler ends at the drain's deadline", self._dask[1].hostname)
        for worker in self.workers.values():
            if worker.agent_id in self._draining and not worker.is_leaving:
                # The replacement starts first, so that it can take the data.
                worker.is_leaving = True
                self.add_workers(1)

    def on_scheduler_answered(self) -> None:
        assert self._dask is not None
        self._dask[1].has_joined, self._failed_tries = True, 0
        self._ask_for_room()

    def _fit(self, offer: Offer, packing: Packing) -> list[Task]:
        tasks: list[Task] = []
        needs_scheduler = self._dask is None and not self.error
        if needs_scheduler and (found := self._tasks.scheduler(f"scheduler-{next(self._numbers)}", offer, packing)):
            self._dask = found[0].id, Launched(offer.agent_id, offer.hostname, self._failed_tries), found[1]
            tasks.append(found[0])
        while self._can_launch_workers() and (
            task := self._tasks.worker(self.waiting[0], offer, packing, self.address or "")
        ):
            self.workers[self.waiting.pop(0)] = Launched(offer.agent_id, offer.hostname, self._failed_tries)
            tasks.append(task)
        return tasks

    def _can_launch_workers(self) -> bool:
        return bool(self.waiting and not self.error and self._dask and self._dask[1].has_joined)

    def _ask_for_room(self) -> None:
        if self.has_ended:
            return
        scheduler = Demand("scheduler", self._tasks.scheduler_resources, int(self._dask is None and not self.error))
        count = len(self.waiting) if self._can_launch_workers() else 0
        self.scheduler.set_demands([scheduler, Demand("workers", self._tasks.worker_resources, count)])
        wants_offers = bool(count) or (self._dask is None and not self.error)
        if wants_offers != self._wants_offers:
            self._wants_offers = wants_offers
            (self.scheduler.revive if wants_offers else self.scheduler.suppress)()

    def _find(self, name: str) -> Launched | None:
        return self._dask[1] if self._dask and self._dask[0] == name else self.workers.get(name)

    def _launch_again(self, name: str) -> None:
        if self._dask and self._dask[0] == name:
            self._uploads.remove(self._dask[1].agent_id, name)
            self._dask = self.address = None
            self._ask_for_room()
        self.replace_worker(name)

    def _on_ended(self, name: str, task: Launched, status: TaskStatus) -> None:
        if task.has_joined and name not in self.workers:
            self.end(WorkerLost(f"Dask's scheduler on {task.hostname} {describe(status)}"))
        elif task.has_joined or status.state not in (TaskState.FAILED, TaskState.FINISHED, TaskState.ERROR):
            self._launch_again(name)
        else:
            self._readers.add(reader := asyncio.ensure_future(self._on_start_failure(name, task, status)))
            reader.add_done_callback(self._readers.discard)

    async def _on_start_failure(self, name: str, task: Launched, status: TaskStatus) -> None:
        framework_id, kind = self.scheduler.framework_id or "", start_error_of(status)
        crash = await asyncio.to_thread(read_crash, self._cluster, framework_id, task.agent_id, status)
        error = kind(f"{name} on {task.hostname} {crash}{ADVICE.get(kind, '')}")
        self._failed_agents.add(task.agent_id)
        # Tasks that were launched together count as one try.
        self._failed_tries = max(self._failed_tries, task.tries_before + 1)
        if kind is not WorkerStartError or self._failed_tries >= START_TRIES:
            self._give_up(error)
        self._launch_again(name)

    def _on_refusal(self, name: str, message: str) -> None:
        if task := self._find(name):
            self._give_up(WorkerStartError(f"{name} on {task.hostname} {message}"))
            self._launch_again(name)

    def _give_up(self, error: PoolError) -> None:
        if self.error is None and self._dask and self._dask[1].has_joined:
            log.error("no further worker is started until the next call of scale: %s", error)
        self.error = self.error or error
        self._ask_for_room()
