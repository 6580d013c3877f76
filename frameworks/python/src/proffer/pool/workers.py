"""The life of workers: it launches and stops their tasks, and handles their deaths."""

from __future__ import annotations

import threading
import time
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from proffer.pool.crash import ADVICE, Crash, describe, read_crash, start_error_of
from proffer.pool.errors import CallTimeout, PackageMismatch, PoolError, RequirementsError, WorkerLost, WorkerStartError
from proffer.pool.job import PoolJob, with_traceback
from proffer.pool.launch import task_id
from proffer.pool.placement import Placement
from proffer.pool.remote.inventory import Inventory
from proffer.pool.scheduler import PoolScheduler
from proffer.project.interpreter import python_command
from proffer.project.upload import Uploads
from proffer.types import AgentNotice, Offer, Reason, Rejection, RejectionKind, ReleaseRequest, TaskState, TaskStatus

if TYPE_CHECKING:
    from proffer.pool.dispatcher import Dispatcher

START_TRIES = 3

SILENCE_SECONDS_MAX = 60.0
"""A worker is replaced if its task runs, but the client cannot reach it for so long."""

WARN_SECONDS = 5.0

_FAILURES = (TaskState.FAILED, TaskState.FINISHED, TaskState.ERROR)
_EVICTIONS = (Reason.AGENT_DRAINING, Reason.CONTAINER_PREEMPTED)


@dataclass(eq=False)
class _Worker:
    number: int
    agent_id: str
    hostname: str
    tries_before: int
    has_run: bool = False
    is_ready: bool = False
    has_ended: bool = False
    active_at: float = field(default_factory=time.monotonic)
    unreachable: tuple[float, TaskStatus] | None = None
    silent: tuple[float, Exception] | None = None
    disconnected_at: float = 0.0
    inventory: Inventory | None = None
    """Its packages, if they differ from the client's."""
    accepted: set[frozenset[str]] = field(default_factory=set)
    """The sets of modules in which it does not differ."""

    def __str__(self) -> str:
        return f"{task_id(self.number)} on {self.hostname}"


class Workers:
    def __init__(self, dispatcher: Dispatcher) -> None:
        self.scheduler = PoolScheduler(dispatcher.events, self)
        self.ready = 0
        self._dispatcher = dispatcher
        self._settings = dispatcher.settings
        self._assignments = dispatcher.assignments
        self._placement = Placement(self._settings, self.scheduler, dispatcher.events, dispatcher.say, self._give_up)
        python = python_command(self._settings.python, self._settings.image)
        self.uploads = Uploads(
            dispatcher.cluster,
            self._settings.project,
            python,
            lambda task, why: dispatcher.events.post(self._on_upload_failure, task, why),
        )
        self._workers: dict[int, _Worker] = {}
        self._leaving: set[int] = set()
        """Workers that no longer count, but may still have calls."""
        self._released_tasks: set[str] = set()
        self._answered_tasks: set[str] = set()
        """Released tasks instead of which an idle worker has stopped."""
        self._draining_agents: set[str] = set()
        self._must_review_room = False
        self._failed_tries = 0
        self._start_error: PoolError | None = None
        self._refused: Inventory = {}, set()
        """The packages of the latest worker that differed."""
        self._refusals = 0
        self._said: set[str] = set()
        self._has_given_up = False
        self._unsubscribed: tuple[float, str] | None = None

    @property
    def starting(self) -> int:
        return max(len(self._workers) - len(self._leaving) - self.ready, 0)

    def scale(self) -> None:
        if self._must_review_room:
            self._give_room_back()
        if self._failed_tries >= START_TRIES and self._start_error and not self._workers:
            self._give_up(self._start_error)
        self._placement.want_workers(self._missing())

    def tick(self, now: float) -> None:
        self._placement.check_waiting(not self._workers, now)
        if self._unsubscribed and now > self._unsubscribed[0]:
            self._dispatcher.say(f"waiting for a leading master: {self._unsubscribed[1]}")
            self._unsubscribed = float("inf"), ""
        # The oldest worker of an agent has the bridge, so it stops last.
        for worker in reversed(list(self._workers.values())):
            if worker.has_ended:
                continue
            if worker.unreachable and now >= worker.unreachable[0]:
                self._lose(worker, Crash(describe(worker.unreachable[1])))
            elif worker.silent and self._may_be_installing(worker, now):
                worker.silent = None
            elif worker.silent and now >= worker.silent[0] and not self._unsubscribed and not worker.unreachable:
                self._on_failure(worker, Crash(f"cannot be reached: {worker.silent[1]}"))
            elif not worker.is_ready and now >= worker.active_at + WARN_SECONDS:
                self._mention_installation()
            elif worker.is_ready and now >= worker.active_at + self._settings.idle_timeout and self._is_spare(worker):
                self.stop(worker.number)
        if self._released_tasks and not (self._assignments.waiting or self._must_review_room):
            self._stop_idle_instead()

    def check(self, number: int) -> None:
        """Stops a worker that is used up, or that runs an interrupted call."""
        worker = self._workers.get(number)
        if worker is not None and worker.is_ready and not worker.has_ended:
            worker.active_at = time.monotonic()
            job = self._assignments.oldest_job(number)
            if self._assignments.is_used_up(number) if job is None else job.is_interrupted:
                self.stop(number)

    def check_all(self) -> None:
        for number in list(self._workers):
            self.check(number)

    def stop(self, number: int) -> None:
        """Kills a worker. Its calls lose no attempt."""
        worker = self._workers[number]
        if worker.is_ready:
            self._assignments.remove_worker(number)
        self._remove(worker)

    def replace_all(self) -> None:
        """Replaces the workers that may have imported a module before it changed."""
        for worker in list(self._workers.values()):
            if worker.is_ready:
                self._retire(worker)
                self.check(worker.number)
            elif worker.has_run and not worker.has_ended:
                self.stop(worker.number)

    def on_subscribed(self, framework_id: str) -> None:
        if self._dispatcher.transport.framework_id:
            # The streams may lead to an old leader that has gone silent.
            self._dispatcher.cluster.close()
        self._dispatcher.transport.framework_id = framework_id
        self._unsubscribed = None
        for worker in self._workers.values():
            worker.silent = None

    def on_unsubscribed(self, message: str) -> None:
        self._unsubscribed = self._unsubscribed or (time.monotonic() + WARN_SECONDS, message)

    def on_offers(self, offers: list[Offer]) -> None:
        agents = {worker.agent_id for worker in self._workers.values()}
        for number, offer in self._placement.launch(offers, self._missing(), agents):
            self._workers[number] = _Worker(number, offer.agent_id, offer.hostname, self._failed_tries)
        # The launch hides the rest of the offers for a while. Suppressing and reviving ends that.
        self._placement.want_workers(self._missing())

    def on_release(self, requests: list[ReleaseRequest]) -> None:
        self._released_tasks = {request.task_id for request in requests}
        self._answered_tasks &= self._released_tasks
        self._must_review_room = True

    def on_agent_notices(self, notices: list[AgentNotice], snapshot: bool) -> None:
        unchanged = set() if snapshot else self._draining_agents - {notice.agent_id for notice in notices}
        self._draining_agents = unchanged | {notice.agent_id for notice in notices if notice.drain}
        self._must_review_room = True

    def on_rejected(self, task: str, rejection: Rejection) -> None:
        if (worker := self._find(task)) is None:
            return
        if rejection.kind in (RejectionKind.INVALID, RejectionKind.UNAUTHORIZED):
            self._on_failure(worker, Crash(f"was rejected: {rejection}"))
        else:
            self._remove(worker)

    def on_update(self, status: TaskStatus) -> None:
        worker, has_ended = self._find(status.task_id), status.state.is_terminal or status.state is TaskState.UNKNOWN
        if worker is None:
            # It was given up while its agent was away.
            if status.state in (TaskState.STAGING, TaskState.STARTING, TaskState.RUNNING):
                self.scheduler.kill(status.task_id)
        elif worker.has_ended:
            return
        elif has_ended:
            self._on_ended(worker, status)
        elif status.state is TaskState.UNREACHABLE:
            worker.unreachable = worker.unreachable or (time.monotonic() + self._settings.unreachable_timeout, status)
            self._retire(worker)
            if worker.is_ready:
                self.check(worker.number)
            else:
                self._remove(worker)
        elif status.state is TaskState.KILLING:
            self._retire(worker)
        elif status.state is TaskState.RUNNING:
            worker.unreachable = None
            if not worker.has_run:
                self._dispatcher.refresh_modules()
                worker.has_run = True
                self._dispatcher.transport.add(worker.number, worker.agent_id)
                self._dispatcher.sender.add(worker.number)
                self.uploads.add(self._dispatcher.transport.framework_id, worker.agent_id, status.task_id)

    def on_inventory(self, number: int, inventory: Inventory) -> None:
        worker = self._workers[number]
        if self._dispatcher.packages.may_differ(inventory):
            worker.inventory = inventory
            needed = self._settings.initializer.modules.union(*{job.modules() for job in self._dispatcher.jobs})
            if crash := self._difference(worker, needed):
                self._on_failure(worker, crash, PackageMismatch)
                self._fail_unmet_calls(PackageMismatch(f"{worker} {crash}{ADVICE.get(PackageMismatch, '')}"))

    def has_packages_for(self, number: int, job: PoolJob) -> bool:
        """If not, the worker stops after its present calls."""
        worker = self._workers[number]
        if worker.inventory is None or (crash := self._difference(worker, job.modules())) is None:
            return True
        self._retire(worker)
        self._placement.avoid(worker.agent_id)
        self._say_once(worker, crash, PackageMismatch)
        self._dispatcher.events.post(self.check, number)
        return False

    def on_ready(self, number: int) -> None:
        worker = self._workers[number]
        if not worker.has_ended:
            worker.is_ready, worker.active_at = True, time.monotonic()
            self.ready += 1
            self._failed_tries, self._start_error = 0, None
            self._placement.clear_failures(worker.agent_id)
            self._assignments.add_worker(number)
            self._must_review_room |= task_id(number) in self._released_tasks

    def on_initializer_failed(self, number: int, traceback: str) -> None:
        self._on_failure(self._workers[number], Crash(f"failed in the initializer:\n{traceback.partition(chr(10))[2]}"))

    def on_reached(self, number: int) -> None:
        self._workers[number].silent = None

    def on_connected(self, number: int) -> None:
        if self._workers[number].is_ready:
            self._assignments.pause(number, False)

    def on_disconnected(self, number: int, error: Exception, is_final: bool) -> None:
        worker = self._workers[number]
        deadline = worker.silent[0] if worker.silent else time.monotonic() + SILENCE_SECONDS_MAX
        worker.silent, worker.disconnected_at = (0.0 if is_final else deadline, error), time.monotonic()
        if worker.is_ready:
            self._assignments.pause(number, True)

    def _may_be_installing(self, worker: _Worker, now: float) -> bool:
        """A worker cannot answer while it installs. If its stream has stopped failing, assume that it does so."""
        installs = self._settings.project is not None and self._settings.project.requirements is not None
        return installs and not worker.is_ready and now >= worker.disconnected_at + SILENCE_SECONDS_MAX / 2

    def _give_room_back(self) -> None:
        """Lets released and drained workers stop after their calls. They count until then, as the cause may pass.

        A released worker that is starting gets one batch first. Otherwise, two pools could pass room back and forth
        without running a call.
        """
        self._must_review_room = False
        for worker in list(self._workers.values()):
            if worker.has_ended or worker.number in self._leaving:
                continue
            is_drained = worker.agent_id in self._draining_agents
            if worker.is_ready:
                self._assignments.retire(worker.number, is_drained or task_id(worker.number) in self._released_tasks)
            if self._assignments.is_used_up(worker.number) if worker.is_ready else is_drained:
                self.stop(worker.number)

    def _stop_idle_instead(self) -> None:
        """The master cannot see which workers have calls. An idle one on the same agent frees the same room at once."""
        idle: dict[str, list[int]] = {}
        for worker in self._workers.values():
            if worker.is_ready and self._assignments.oldest_job(worker.number) is None:
                idle.setdefault(worker.agent_id, []).append(worker.number)
        for task in self._released_tasks - self._answered_tasks:
            if (released := self._find(task)) and (others := idle.get(released.agent_id)):
                self._answered_tasks.add(task)
                self.stop(others.pop())

    def _on_ended(self, worker: _Worker, status: TaskStatus) -> None:
        job = self._assignments.oldest_job(worker.number) if worker.is_ready else None
        worker.has_ended = True
        self._retire(worker)
        if job is None and (worker.is_ready or status.state not in _FAILURES):
            return self.stop(worker.number)
        # An eviction costs no attempt, but a call without retries must never run twice.
        if job is not None and job.retries and status.reason in _EVICTIONS:
            return self.stop(worker.number)
        if status.state not in (*_FAILURES, TaskState.KILLED):
            return self._lose(worker, Crash(describe(status)))
        cluster, framework_id = self._dispatcher.cluster, self._dispatcher.transport.framework_id
        kind = start_error_of(status)

        def read() -> None:
            crash = read_crash(cluster, framework_id, worker.agent_id, status)
            self._dispatcher.events.post(self._on_failure, worker, crash, kind)

        threading.Thread(target=read, name="proffer-pool-crash", daemon=True).start()

    def _on_failure(self, worker: _Worker, crash: Crash, kind: type[PoolError] = WorkerStartError) -> None:
        if worker.number not in self._workers:
            return
        if worker.is_ready:
            return self._lose(worker, crash)
        self._remove(worker)
        # Another try would only repeat a failed installation.
        tries = START_TRIES if kind is RequirementsError else 1
        self._placement.avoid(worker.agent_id, is_lasting=kind is RequirementsError)
        if self.ready and (self._start_error is None or kind is not WorkerStartError):
            self._say_once(worker, crash, kind)
        summary = "the requirements cannot be installed" if tries > 1 else f"no worker started in {START_TRIES} tries"
        self._start_error = kind(f"{summary}. {worker} {crash}{ADVICE.get(kind, '')}")
        if not self.ready:
            # Workers that were launched together count as one try.
            self._failed_tries = max(self._failed_tries, worker.tries_before + tries)

    def _say_once(self, worker: _Worker, crash: Crash, kind: type[PoolError]) -> None:
        if (key := f"{worker.agent_id} {crash}") not in self._said:
            self._said.add(key)
            verb = "takes no calls" if kind is PackageMismatch else "could not start"
            self._dispatcher.say(f"a worker {verb}: {worker} {crash}{ADVICE.get(kind, '')}")

    def _mention_installation(self) -> None:
        if self._settings.project and self._settings.project.requirements and "installing" not in self._said:
            self._said.add("installing")
            self._dispatcher.say("agents are installing the requirements. Later pools will reuse them")

    def _on_upload_failure(self, task: str, message: str) -> None:
        if worker := self._find(task):
            self._on_failure(worker, Crash(message))

    def _difference(self, worker: _Worker, modules: frozenset[str]) -> Crash | None:
        if worker.inventory is None or modules in worker.accepted:
            return None
        if differences := self._dispatcher.packages.differences(worker.inventory, modules):
            self._refused = worker.inventory
            return Crash(f"differs from the client: it {', and '.join(differences)}")
        worker.accepted.add(modules)
        return None

    def _fail_unmet_calls(self, error: PackageMismatch) -> None:
        """Calls that no worker can run must not keep further workers from the other calls."""
        if not self.ready or self.starting:
            return
        self._refusals += 1
        if self._refusals >= START_TRIES:
            self._refusals, jobs = 0, self._dispatcher.jobs
            ready = [one for one in self._workers.values() if one.is_ready and one.number not in self._leaving]
            unmet = {
                modules
                for modules in {job.modules() for job in jobs}
                if self._dispatcher.packages.differences(self._refused, modules)
                and all(self._difference(one, modules) for one in ready)
            }
            self._dispatcher.fail([job for job in jobs if job.modules() in unmet], error)

    def _lose(self, worker: _Worker, crash: Crash) -> None:
        call = self._assignments.lose_worker(worker.number, crash.position, retry=crash.timeout_stack is None)
        self._remove(worker)
        if call is None:
            return
        job = call.job
        error: BaseException
        if crash.timeout_stack is None:
            attempts = "1 attempt" if call.lost == 1 else f"{call.lost} attempts"
            error = WorkerLost(f"{job.name} lost its worker in {attempts}. {worker} {crash}")
        else:
            error = CallTimeout(f"{job.name} exceeded its timeout of {job.timeout:g} s, so {worker} was stopped")
            with_traceback(error, f"The call was here (most recent call last):\n{crash.timeout_stack}")
        self._dispatcher.deliver(job, call.start, 1, error)

    def _retire(self, worker: _Worker) -> None:
        """A replacement may start while the worker finishes its calls."""
        if worker.is_ready and worker.number not in self._leaving:
            self._assignments.retire(worker.number)
            self._leaving.add(worker.number)
            self.ready -= 1

    def _remove(self, worker: _Worker) -> None:
        del self._workers[worker.number]
        if worker.number in self._leaving:
            self._leaving.remove(worker.number)
        elif worker.is_ready:
            self.ready -= 1
        self._dispatcher.transport.remove(worker.number)
        self._dispatcher.sender.remove(worker.number)
        self.uploads.remove(worker.agent_id, task_id(worker.number))
        if not worker.has_ended:
            self.scheduler.kill(task_id(worker.number))

    def _give_up(self, error: PoolError) -> None:
        """Fails all calls. The next call tries again."""
        self._has_given_up, self._failed_tries, self._start_error = True, 0, None
        self._placement.clear_failures()
        jobs, packages = self._dispatcher.jobs, self._dispatcher.packages
        if isinstance(error, PackageMismatch):
            # The other calls can run on such workers.
            always = self._settings.initializer.modules
            unmet = {
                one for one in {job.modules() for job in jobs} if packages.differences(self._refused, one | always)
            }
            jobs = [job for job in jobs if job.modules() in unmet]
        self._dispatcher.fail(jobs, error)

    def _missing(self) -> int:
        """How many workers to launch. It is negative if there are too many."""
        backlog = self._assignments.waiting + self._assignments.running
        self._has_given_up = self._has_given_up and not backlog
        if self._has_given_up or self._failed_tries >= START_TRIES:
            return 0
        wanted = min(max(backlog, self._settings.min_workers), self._settings.max_workers)
        return wanted - len(self._workers) + len(self._leaving)

    def _is_spare(self, worker: _Worker) -> bool:
        return self._missing() < 0 and self._assignments.oldest_job(worker.number) is None

    def _find(self, task: str) -> _Worker | None:
        return self._workers.get(int(task.rpartition("-")[2]))
