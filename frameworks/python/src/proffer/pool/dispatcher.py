"""The pool's thread. It gives calls to workers, and their outcomes to callers."""

from __future__ import annotations

import contextlib
import copy
import sys
import threading
import time
from concurrent.futures import FIRST_COMPLETED, CancelledError, Future, wait
from typing import Any

from proffer.connection import Cluster
from proffer.errors import ProfferError
from proffer.pool.assignments import Assignments, Batch
from proffer.pool.dask import Shuffles
from proffer.pool.errors import PoolError, SerializationError
from proffer.pool.estimate import is_too_large
from proffer.pool.events import Events
from proffer.pool.job import Call, Outcome, PoolJob, load_exception, with_traceback
from proffer.pool.large_result import LargeResult
from proffer.pool.launch import bridge_command, worker_code
from proffer.pool.map import Map
from proffer.pool.module_variables import ModuleVariables
from proffer.pool.modules import Modules
from proffer.pool.packages import Packages
from proffer.pool.progress import Progress
from proffer.pool.project_copies import ProjectCopies
from proffer.pool.remote import log_records
from proffer.pool.remote.chunks import Chunks
from proffer.pool.remote.protocol import Header
from proffer.pool.role import own_roles
from proffer.pool.sender import Sender
from proffer.pool.sent_globals import missing_global
from proffer.pool.settings import Settings
from proffer.pool.stats import PoolStats
from proffer.pool.transport import Transport
from proffer.pool.workers import Workers
from proffer.project.folder import summarize_names
from proffer.types import DrainPolicy

TICK = 0.1

TEARDOWN_TIMEOUT = 10


class Dispatcher:
    """Other threads only post events, and read `stats`, `error` and `ended`."""

    def __init__(self, settings: Settings, cluster: Cluster) -> None:
        self.settings = settings
        self.cluster = cluster
        self.events = Events()
        self.assignments: Assignments[PoolJob] = Assignments(settings.max_calls_per_worker)
        self.transport = Transport(cluster, self.events, bridge_command(settings), self)
        self._modules = Modules(settings.named_modules, settings.ships_imported_modules)
        self._variables = ModuleVariables(self._modules.imports, self.say)
        self._warned: set[str] = set()
        self.copies: ProjectCopies | None = None
        if (project := settings.project) and project.root:
            self.copies = ProjectCopies(
                project.root, project.entries, self.warn_once, ships_modules=settings.ships_imported_modules
            )
        self.sender = Sender(self.transport, self.events, self._modules, settings.initializer, self.copies)
        self.shuffles = Shuffles()
        # Users who name an interpreter or an image have chosen its versions.
        self.packages = Packages(self._modules, compares_versions=not (settings.python or settings.image))
        self._workers = Workers(self)
        self.error: PoolError | None = None
        """Why the pool can no longer work."""
        self.ended = threading.Event()
        self.submit_lock = threading.RLock()
        self.refuses_jobs = False
        self.thread = threading.Thread(target=self._run, name="proffer-pool", daemon=True)
        self._calls: dict[Future[Any], Call] = {}
        self._maps: set[Map] = set()
        self._succeeded = self._failed = 0
        self._is_closing = self._is_aborted = False

    def start(self) -> str:
        """Registers the framework, and returns its id."""
        scheduler, settings = self._workers.scheduler, self.settings
        self.cluster.leader()
        self._subscription = scheduler.start(
            settings.name,
            self.cluster,
            roles=[settings.role] if settings.role else own_roles(self.cluster),
            user=settings.user,
            failover_timeout=settings.failover_timeout,
            drain_policy=DrainPolicy.FINISH_JOBS,
            skip_reservations=True,
            suppressed=settings.min_workers == 0,
        )
        try:
            worker_code()
            self._modules.refresh()
            started: list[Future[Any]] = [scheduler.first_subscription, self._subscription]
            wait(started, return_when=FIRST_COMPLETED)
            if not scheduler.first_subscription.done():
                self._subscription.result()
            self._progress = Progress(settings.progress)
        except BaseException:
            scheduler.stop()
            raise
        self._subscription.add_done_callback(lambda done: self.events.post(self._on_scheduler_end, done))
        self.thread.start()
        return scheduler.first_subscription.result()

    def refuse_jobs(self) -> None:
        """Any thread calls this before it posts `close`, so that no job is posted after that."""
        with self.submit_lock:
            self.refuses_jobs = True

    @property
    def expected_workers(self) -> int:
        return max(self._workers.ready, self.settings.min_workers)

    def stats(self) -> PoolStats:
        unread = [job.unread for job in self._maps.copy()]
        return PoolStats(
            waiting=self.assignments.waiting,
            running=0 if self.ended.is_set() else self.assignments.running,
            succeeded=self._succeeded,
            failed=self._failed,
            unread=None if None in unread else sum(filter(None, unread)),
            retried=self.assignments.retried,
            workers=0 if self.ended.is_set() else self._workers.ready,
            starting=0 if self.ended.is_set() else self._workers.starting,
        )

    def add(self, job: Call | Map) -> None:
        self._variables.note_call()
        if self.error is not None:
            job.abort(copy.copy(self.error))
        elif isinstance(job, Call):
            self._calls[job.future] = job
            self.assignments.allow(job, 1)
        else:
            self._maps.add(job)
            job.advance()

    def remove(self, job: PoolJob) -> bool:
        """Returns whether the job was unfinished."""
        if isinstance(job, Call):
            return self._calls.pop(job.future, None) is not None
        is_unfinished = job in self._maps
        self._maps -= {job}
        return is_unfinished

    def cancel(self, job: PoolJob, kills: bool, error: BaseException | None = None) -> None:
        if self.remove(job):
            self._failed += self.assignments.cancel(job)
            job.abort(error or CancelledError())
        if kills and job.is_cancelled and job.assigned:
            job.is_interrupted = True
            self._workers.check_all()

    def on_future_done(self, future: Future[Any]) -> None:
        """Runs in the thread that cancels a future."""
        if future.cancelled():
            self.events.post(self.cancel_future, future, False)

    def cancel_future(self, future: Future[Any], kills: bool) -> None:
        if call := self._calls.get(future):
            self.cancel(call, kills)

    @property
    def jobs(self) -> list[PoolJob]:
        return [*self._calls.values(), *self._maps]

    def fail(self, jobs: list[PoolJob], error: PoolError) -> None:
        for job in jobs:
            own = copy.copy(error)
            own.__cause__ = error.__cause__
            self.cancel(job, False, own)

    def deliver(self, job: PoolJob, start: int, count: int, outcome: Outcome) -> None:
        if isinstance(outcome, BaseException) or job.is_cancelled:
            self._failed += count
        else:
            self._succeeded += count
        if not job.is_cancelled and job.complete(start, count, outcome):
            self.remove(job)

    def close(self, cancels_waiting: bool, reads_inputs: bool) -> None:
        """Ends the thread when all calls have ended."""
        self._is_closing = True
        for job in list(self._maps):
            if cancels_waiting:
                self.cancel(job, False)
            else:
                job.finish(reads_input=reads_inputs)
        if cancels_waiting:
            for future in list(self._calls):
                future.cancel()

    def abort(self) -> None:
        """Ends the thread at once."""
        self.close(True, False)
        self._is_aborted = True
        for call in list(self._calls.values()):
            self.cancel(call, False)

    def say(self, message: str) -> None:
        self.on_output(f"proffer: {message}\n", True)

    def warn_once(self, message: str, topic: str = "") -> None:
        """Any thread may call this. Of the messages with one topic, only the first appears."""
        if (topic or message) not in self._warned:
            self._warned.add(topic or message)
            self.events.post(self.say, message)

    def refresh_modules(self) -> None:
        if self._modules.refresh(lambda file: bool(self.copies and self.copies.is_outdated(file))):
            self._variables.forget()
            self._workers.replace_all()

    def on_output(self, text: str, is_error: bool) -> None:
        if stream := sys.stderr if is_error else sys.stdout:
            self._progress.write(text, stream)

    def on_reached(self, worker: int) -> None:
        self._workers.on_reached(worker)

    def on_connected(self, worker: int) -> None:
        self._workers.on_connected(worker)

    def on_disconnected(self, worker: int, error: Exception, is_final: bool) -> None:
        self._workers.on_disconnected(worker, error, is_final)

    def on_message(self, worker: int, header: Header, body: Chunks | LargeResult) -> None:
        match header:
            case ("values", batch, count, seconds):
                job, start = self.assignments.finish(worker, batch, count)
                job.estimate.record_results(count, seconds, body.size)
                self.deliver(job, start, count, body)
            case ("exception", batch, count, seconds, summary, traceback) if isinstance(body, Chunks):
                job, start = self.assignments.finish(worker, batch, count)
                job.estimate.record_results(count, seconds, body.size + len(traceback))
                error = load_exception(job.name, body, summary, traceback)
                self._explain(job, error)
                self.deliver(job, start, count, error)
            case ("failure", batch, count, _, message, traceback):
                job, start = self.assignments.finish(worker, batch, count)
                self.deliver(job, start, count, with_traceback(SerializationError(f"{job.name} {message}"), traceback))
            case ("split", batch):
                self.assignments.split(worker, batch)
            case ("recall", batch, started):
                self.sender.count_recall(worker)
                self.assignments.recall(worker, batch, started)
            case ("written", names):
                place = "copy of the project" if self.copies else "directory"
                advice = "These changes never arrive here, so return the data or use shared storage"
                message = f"calls have written into a worker's {place}: {summarize_names(names)}. {advice}"
                self.warn_once(message, topic="written")
            case ("changed",):
                self.warn_once(
                    "a call of map has changed an argument of its partial, or the object of its method. Later calls "
                    "on the same worker see that change. Unless it is only a cache or a counter, copy the value in "
                    "your function before you change it, or use submit"
                )
            case ("imported", count, variables, failures):
                self._variables.on_report(count, variables, failures)
            case ("log", fields, reached):
                # The user's handlers and filters must not stop the pool.
                with contextlib.suppress(Exception):
                    log_records.handle(fields, reached)
            case ("leaking",):
                self._workers.stop(worker)
            case ("inventory", versions, modules) if self.settings.compares_packages:
                self._workers.on_inventory(worker, (versions, modules))
            case ("ready",):
                self._workers.on_ready(worker)
                for unfinished in list(self._maps):
                    unfinished.advance()
            case ("failed", traceback):
                self._workers.on_initializer_failed(worker, traceback)
        self._workers.check(worker)

    def _explain(self, job: PoolJob, error: BaseException) -> None:
        if (name := missing_global(error)) and (topic := f"global {name}") not in self._warned:
            self._warned.add(topic)
            self.say(
                f"{job.name} did not get your script's variable {name}, because a call only brings the globals that "
                "its code names, and not those in a text for eval or query. Pass the value as an argument"
            )

    def _run(self) -> None:
        try:
            try:
                self._work()
            except BaseException as error:
                # If the scheduler has ended, its own error is the cause.
                self._break(self._subscription.exception() or error if self._subscription.done() else error)
            finally:
                self._release()
            while not self._is_closing:
                with contextlib.suppress(Exception):
                    self.events.handle(3600)
        finally:
            self.ended.set()

    def _work(self) -> None:
        tick_at = 0.0
        while not (
            self._is_aborted or (self._is_closing and not (self._calls or self._maps or self.assignments.running))
        ):
            self.events.handle(TICK)
            if (now := time.monotonic()) >= tick_at:
                tick_at = now + TICK / 2
                self._workers.tick(now)
                self.transport.reconnect()
                self._progress.update(self.stats())
            if self.assignments.waiting:
                self.refresh_modules()
                for batch in self.assignments.assign():
                    self._send(batch)
            self._variables.check()
            self.transport.flush()
            self._workers.scale()
        self._variables.check(is_last=True)

    def _send(self, batch: Batch[PoolJob]) -> None:
        job, start, count = batch.calls.job, batch.calls.start, batch.calls.stop - batch.calls.start
        error: BaseException = CancelledError()
        try:
            if arguments := job.arguments(start, start + count):
                if is_too_large(count, sum(map(len, arguments.pieces))):
                    return self.assignments.split(batch.worker, batch.number)
                if not self._workers.has_packages_for(batch.worker, job):
                    return self.assignments.split(batch.worker, batch.number)
                return self.sender.send(batch, arguments)
        except SerializationError as failure:
            if count > 1:
                return self.assignments.split(batch.worker, batch.number)
            error = failure
        self.assignments.finish(batch.worker, batch.number, 1)
        self.deliver(job, start, 1, error)
        self.events.post(self._workers.check, batch.worker)

    def _on_scheduler_end(self, subscription: Future[None]) -> None:
        raise subscription.exception() or PoolError("its scheduler has stopped")

    def _break(self, cause: BaseException) -> None:
        self.error = PoolError(f"the pool has stopped working: {type(cause).__name__}: {cause}")
        self.error.__cause__ = cause
        self.fail(self.jobs, self.error)

    def _release(self) -> None:
        self.transport.close()
        self._workers.uploads.close()
        self.shuffles.close()
        with contextlib.suppress(ProfferError):
            self._workers.scheduler.teardown()
        if not wait([self._subscription], TEARDOWN_TIMEOUT).done:
            self._workers.scheduler.stop()
            delay = self.settings.failover_timeout
            self.say(f"no master answers, so the workers stop {delay:g} s after a master leads again")
        self.cluster.close()
        self._progress.update(self.stats())
        self._progress.close()
