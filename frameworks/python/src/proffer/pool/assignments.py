"""Which call is where. This module has no I/O and no clock.

A job is one `submit` or one `map`, and its calls are numbered from 0. The module only handles ranges of these numbers,
so its cost does not depend on the size of batches.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Generic, TypeVar

from proffer.pool.estimate import BATCH_SECONDS, Estimate
from proffer.pool.remote.protocol import NO_CALL, SLOW

LONG = 1000.0
"""The cost of a batch behind which nothing may wait."""

COST_MIN = BATCH_SECONDS / 128


class Job:
    def __init__(self, estimate: Estimate, retries: int, chunksize: int | None = None) -> None:
        self.estimate = estimate
        self.retries = retries
        self.chunksize = chunksize
        self.assigned = 0
        """The calls below this number have been given to a worker at least once."""
        self.allowed = 0
        """The calls below this number may run."""
        self.is_queued = False
        self.is_cancelled = False

    @property
    def is_single_call(self) -> bool:
        return self.allowed == 1


J = TypeVar("J", bound=Job)


@dataclass(slots=True)
class Range(Generic[J]):
    """Calls without an outcome. Only a single call has lost attempts."""

    job: J
    start: int
    stop: int
    lost: int = 0
    is_split: bool = False
    """Whether each call needs its own batch, to find the one that fails."""

    @property
    def runs_alone(self) -> bool:
        """Other calls of a lost worker run again for free, which a call without retries must not."""
        return self.lost > 0 or self.job.retries == 0

    def part(self, start: int, stop: int) -> Range[J]:
        return Range(self.job, start, stop, self.lost, self.is_split)


@dataclass(slots=True)
class Batch(Generic[J]):
    number: int
    worker: int
    first: int
    calls: Range[J]
    cost: float


@dataclass(slots=True)
class _Worker(Generic[J]):
    number: int
    calls_left: int | None
    batches: dict[int, Batch[J]] = field(default_factory=dict)
    cost: float = 0.0
    is_paused: bool = False
    is_retiring: bool = False

    def has_room(self, batch_seconds: float) -> bool:
        if self.is_paused or self.is_retiring or self.calls_left == 0:
            return False
        return self.cost < (SLOW if len(self.batches) == 1 else 2 * batch_seconds)


class Assignments(Generic[J]):
    def __init__(self, calls_per_worker: int | None = None) -> None:
        self.waiting = 0
        self.running = 0
        self.retried = 0
        self._calls_per_worker = calls_per_worker
        self._jobs: deque[J] = deque()
        self._returned: deque[Range[J]] = deque()
        self._workers: dict[int, _Worker[J]] = {}
        self._batches = 0

    def allow(self, job: J, stop: int) -> None:
        """Lets a job's calls below `stop` run. The number may also fall."""
        if job.is_cancelled:
            return
        stop = max(stop, job.assigned)
        self.waiting += stop - job.allowed
        job.allowed = stop
        if stop > job.assigned and not job.is_queued:
            job.is_queued = True
            self._jobs.append(job)

    def cancel(self, job: J) -> int:
        """Drops a job's waiting calls, and returns their number. Its running calls are not tried again."""
        before = self.waiting
        self.allow(job, 0)
        job.is_cancelled = True
        if job.assigned:
            self.waiting -= sum(calls.stop - calls.start for calls in self._returned if calls.job is job)
            self._returned = deque(calls for calls in self._returned if calls.job is not job)
        return before - self.waiting

    def add_worker(self, worker: int) -> None:
        self._workers[worker] = _Worker(worker, self._calls_per_worker)

    def pause(self, worker: int, is_paused: bool) -> None:
        self._workers[worker].is_paused = is_paused

    def retire(self, worker: int, is_retiring: bool = True) -> None:
        """Gives a worker no further calls, or takes that back."""
        self._workers[worker].is_retiring = is_retiring

    def oldest_job(self, worker: int) -> J | None:
        """The job that a worker is running, as far as its messages tell."""
        return next((batch.calls.job for batch in self._workers[worker].batches.values()), None)

    def is_used_up(self, worker: int) -> bool:
        state = self._workers[worker]
        return not state.batches and (state.is_retiring or state.calls_left == 0)

    def assign(self) -> Iterator[Batch[J]]:
        """Gives waiting calls to the workers with the least work. The caller may finish a batch before the next."""
        while self.waiting:
            following = self._next_calls()
            seconds = following.job.estimate.batch_seconds() if following.job.is_single_call else BATCH_SECONDS
            with_room = [one for one in self._workers.values() if one.has_room(seconds)]
            worker = min(with_room, key=lambda one: one.cost, default=None)
            if worker is None or (worker.batches and following.runs_alone):
                return
            calls = self._take_returned(worker) if self._returned else self._take_new(worker)
            count, estimate = calls.stop - calls.start, calls.job.estimate
            cost = max(count * estimate.seconds, COST_MIN) if estimate.calls and not calls.runs_alone else LONG
            self._batches += 1
            batch = worker.batches[self._batches] = Batch(self._batches, worker.number, calls.start, calls, cost)
            worker.cost += cost
            self.waiting -= count
            self._count_running(worker, count)
            yield batch

    def finish(self, worker: int, number: int, count: int) -> tuple[J, int]:
        """The next calls of a batch have their outcomes. Returns their job, and the first one's number."""
        state = self._workers[worker]
        batch = state.batches[number]
        batch.calls.start += count
        self.running -= count
        if batch.calls.start == batch.calls.stop:
            self._remove(state, batch)
        return batch.calls.job, batch.calls.start - count

    def split(self, worker: int, number: int) -> None:
        """Takes a batch back, to send its calls one by one."""
        state = self._workers[worker]
        state.batches[number].calls.is_split = True
        self._take_back(state, state.batches[number], 0)

    def recall(self, worker: int, number: int, started: int) -> None:
        """Takes back all calls of a worker except the first `started` of one batch."""
        state = self._workers[worker]
        for batch in reversed(list(state.batches.values())):
            self._take_back(state, batch, started if batch.number == number else 0)
        if kept := state.batches.get(number):
            state.cost = kept.cost = LONG

    def remove_worker(self, worker: int) -> None:
        """Removes a worker without counting an attempt."""
        self.recall(worker, 0, 0)
        del self._workers[worker]

    def lose_worker(self, worker: int, position: tuple[int, int] | None, *, retry: bool = True) -> Range[J] | None:
        """Removes a worker that ended at this batch and index. Returns the call that has no attempt left, if any."""
        state = self._workers[worker]
        number, index = position or (next(iter(state.batches), 0), NO_CALL)
        batch = state.batches.get(number)
        running = None if batch is None else self._take_running(state, batch, index)
        self.remove_worker(worker)
        if running is None:
            return None
        running.lost += 1
        if running.lost > running.job.retries or not retry:
            return running
        self.retried += 1
        self._return(running)
        return None

    def _take_running(self, worker: _Worker[J], batch: Batch[J], index: int) -> Range[J] | None:
        calls = batch.calls
        if index == NO_CALL and calls.stop - calls.start > 1:
            calls.is_split = True
            return None
        call = calls.start if index == NO_CALL else batch.first + index
        if calls.job.is_cancelled or not calls.start <= call < calls.stop:
            return None
        self._take_back(worker, batch, call + 1 - batch.first)
        calls.stop = call
        self.running -= 1
        return calls.part(call, call + 1)

    def _take_back(self, worker: _Worker[J], batch: Batch[J], kept: int) -> None:
        calls = batch.calls
        stop = max(batch.first + kept, calls.start)
        self._count_running(worker, stop - calls.stop)
        self._return(calls.part(stop, calls.stop))
        calls.stop = stop
        if calls.start == stop:
            self._remove(worker, batch)

    def _return(self, calls: Range[J]) -> None:
        if calls.start < calls.stop and not calls.job.is_cancelled:
            self._returned.appendleft(calls)
            self.waiting += calls.stop - calls.start

    def _remove(self, worker: _Worker[J], batch: Batch[J]) -> None:
        del worker.batches[batch.number]
        worker.cost = worker.cost - batch.cost if worker.batches else 0.0

    def _count_running(self, worker: _Worker[J], count: int) -> None:
        self.running += count
        if worker.calls_left is not None:
            worker.calls_left -= count

    def _next_calls(self) -> Range[J]:
        if self._returned:
            return self._returned[0]
        job = self._next_job()
        return Range(job, job.assigned, job.allowed)

    def _next_job(self) -> J:
        while (job := self._jobs[0]).assigned == job.allowed:
            self._jobs.popleft().is_queued = False
        return job

    def _take_returned(self, worker: _Worker[J]) -> Range[J]:
        calls = self._returned[0]
        start = calls.start
        calls.start += 1 if calls.is_split else self._batch_size(worker, calls.job, calls.stop - start)
        if calls.start == calls.stop:
            self._returned.popleft()
        return calls.part(start, calls.start)

    def _take_new(self, worker: _Worker[J]) -> Range[J]:
        """Jobs take turns."""
        job = self._next_job()
        self._jobs.popleft()
        start = job.assigned
        job.assigned += self._batch_size(worker, job, job.allowed - start)
        job.is_queued = job.assigned < job.allowed
        if job.is_queued:
            self._jobs.append(job)
        return Range(job, start, job.assigned)

    def _batch_size(self, worker: _Worker[J], job: J, available: int) -> int:
        if available == 1 or job.retries == 0:
            return 1
        share = -(-available // len(self._workers))
        return min(job.chunksize or min(job.estimate.batch_size(), share), available, worker.calls_left or available)
