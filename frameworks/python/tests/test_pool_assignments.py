"""The bookkeeping of Pool, with simulated workers."""

import random
from collections import Counter

import pytest

from proffer.pool.assignments import Assignments, Job
from proffer.pool.estimate import BATCH_CALLS_MAX, Estimate
from proffer.pool.remote.protocol import NO_CALL


def estimate(seconds, calls=200, size=10):
    measured = Estimate()
    measured.record_results(calls, calls * seconds, calls * size)
    return measured


def assignments_with(workers, count, seconds=None, retries=2, **settings):
    assignments, job = Assignments(**settings), Job(Estimate() if seconds is None else estimate(seconds), retries)
    for worker in range(workers):
        assignments.add_worker(worker)
    assignments.allow(job, count)
    return assignments, job


def ranges(assignments):
    return [(batch.worker, batch.calls.start, batch.calls.stop) for batch in assignments.assign()]


def test_an_unknown_function_starts_with_one_call_per_worker():
    assert ranges(assignments_with(2, 100)[0]) == [(0, 0, 1), (1, 1, 2)]


def test_each_worker_gets_two_batches_of_20_ms():
    assert ranges(assignments_with(2, 1000, seconds=0.001)[0]) == [(0, 0, 20), (1, 20, 40), (0, 40, 60), (1, 60, 80)]


def test_no_call_waits_behind_a_long_one():
    assert ranges(assignments_with(2, 100, seconds=5)[0]) == [(0, 0, 1), (1, 1, 2)]


def test_batches_are_limited_by_bytes_and_by_what_was_measured():
    assert estimate(1e-7).batch_size() == BATCH_CALLS_MAX
    assert [estimate(0.01, calls).batch_size() for calls in (10, 200, 10_000)] == [2, 4, 9]
    assert estimate(1e-7, calls=2).batch_size() == 16
    assert estimate(1e-7, size=100 << 20).batch_size() == 1
    assert estimate(1e-7, size=100 << 20).read_ahead(workers=2) == 8


def test_a_map_does_not_delay_a_later_call():
    assignments, _ = assignments_with(2, 100)
    later = Job(Estimate(), 0)
    assignments.allow(later, 1)
    assert [batch.calls.job for batch in assignments.assign()][1] is later


def test_only_the_running_call_loses_an_attempt_and_then_runs_alone():
    assignments, _ = assignments_with(1, 40, seconds=0.001)
    first, _ = assignments.assign()
    assert assignments.lose_worker(0, (first.number, 7)) is None
    assignments.add_worker(1)
    (alone,) = assignments.assign()
    assert (alone.calls.start, alone.calls.stop, alone.calls.lost) == (7, 8, 1)
    assignments.finish(1, alone.number, 1)
    assert {batch.calls.lost for batch in assignments.assign()} == {0}


def test_a_batch_is_split_if_its_running_call_is_unknown():
    assignments, _ = assignments_with(1, 3, seconds=0.001)
    list(assignments.assign())
    assert assignments.lose_worker(0, None) is None
    assignments.add_worker(1)
    assert ranges(assignments) == [(1, 0, 1), (1, 1, 2), (1, 2, 3)]
    assert (assignments.lose_worker(1, None), assignments.retried) == (None, 1)


def test_a_call_without_retries_shares_its_worker_with_no_other():
    assignments, _ = assignments_with(1, 3, seconds=0.001, retries=0)
    assert ranges(assignments) == [(0, 0, 1)]
    assert assignments.lose_worker(0, None).start == 0


class World:
    """Does to the assignments what the pool's thread does, in random order."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.limit = self.random.choice([None, None, 1, 7])
        self.assignments = Assignments(self.limit)
        self.sizes, self.poisoned = {}, set()
        self.outcomes, self.crashes, self.completed = {}, Counter(), Counter()
        self.workers, self.launched = {}, 0
        self.has_blind_losses = seed % 2 == 0

    def add_job(self):
        seconds = self.random.choice([None, 1e-6, 0.001, 0.01, 1])
        chunksize = self.random.choice([None, None, 5])
        job = Job(Estimate() if seconds is None else estimate(seconds), self.random.randrange(3), chunksize)
        self.sizes[job] = self.random.choice([1, 1, 10, 60])
        self.poisoned |= {(job, call) for call in range(self.sizes[job]) if self.random.random() < 0.03}

    def allow(self):
        job = self.random.choice(list(self.sizes))
        self.assignments.allow(job, self.random.randint(0, self.sizes[job]))

    def cancel(self):
        before = self.assignments.waiting
        assert self.assignments.cancel(self.random.choice(list(self.sizes))) == before - self.assignments.waiting

    def add_worker(self):
        self.launched += 1
        self.workers[self.launched] = []
        self.assignments.add_worker(self.launched)

    def assign(self):
        for batch in self.assignments.assign():
            assert batch.calls.start < batch.calls.stop <= batch.calls.job.allowed
            assert not batch.calls.job.is_cancelled
            queue = self.workers[batch.worker]
            assert not any(other.calls.runs_alone for other in queue)
            assert not batch.calls.runs_alone or (not queue and batch.calls.stop - batch.calls.start == 1)
            queue.append(batch)

    def record(self, job, call, outcome):
        assert (job, call) not in self.outcomes
        self.outcomes[job, call] = outcome

    def run(self, worker):
        if not self.workers[worker]:
            return
        batch = self.workers[worker][0]
        job, start = batch.calls.job, batch.calls.start
        calls = range(start, self.random.randint(start + 1, batch.calls.stop))
        for call in calls:
            if (job, call) in self.poisoned:
                self.crashes[job, call] += 1
                return self.lose(worker, (batch.number, call - batch.first))
        assert self.assignments.finish(worker, batch.number, len(calls)) == (job, start)
        for call in calls:
            self.record(job, call, "value")
        self.completed[worker] += len(calls)
        assert self.limit is None or self.completed[worker] <= self.limit
        self.workers[worker] = [one for one in self.workers[worker] if one.calls.start < one.calls.stop]
        if self.assignments.is_used_up(worker):
            self.stop(worker)

    def lose(self, worker, position):
        del self.workers[worker]
        if failed := self.assignments.lose_worker(worker, position):
            assert (failed.stop - failed.start, failed.lost) == (1, failed.job.retries + 1)
            self.record(failed.job, failed.start, "lost")

    def lose_blindly(self, worker):
        known = [(batch.number, NO_CALL) for batch in self.workers[worker]]
        self.lose(worker, self.random.choice([None, *known]) if self.has_blind_losses else (0, NO_CALL))

    def stop(self, worker):
        del self.workers[worker]
        self.assignments.remove_worker(worker)

    def recall(self, worker):
        if self.workers[worker]:
            batch = self.workers[worker][0]
            self.assignments.recall(worker, batch.number, self.random.randint(0, batch.calls.stop - batch.first))
            self.workers[worker] = [batch] * (batch.calls.start < batch.calls.stop)

    def split(self, worker):
        if self.workers[worker]:
            self.assignments.split(worker, self.workers[worker].pop().number)

    def step(self):
        if self.workers and self.random.random() < 0.5:
            action = self.random.choice([self.run] * 8 + [self.lose_blindly, self.stop, self.recall, self.split])
            action(self.random.choice(list(self.workers)))
        else:
            actions = [self.assign, self.allow, self.add_worker, self.add_job, self.cancel]
            self.random.choices(actions, [20, 10, 6, 3, 1])[0]()
        batches = [batch for queue in self.workers.values() for batch in queue]
        assert self.assignments.running == sum(batch.calls.stop - batch.calls.start for batch in batches)

    def converge(self):
        for job, size in self.sizes.items():
            self.assignments.allow(job, size)
        for _ in range(10_000):
            if not self.workers:
                self.add_worker()
            self.assign()
            for worker in list(self.workers):
                self.run(worker)
            if self.assignments.waiting == self.assignments.running == 0:
                return
        pytest.fail("the calls do not end")


def test_every_call_gets_exactly_one_outcome():
    for seed in range(200):
        world = World(seed)
        world.add_job()
        for _ in range(150):
            world.step()
        world.converge()
        for job, size in world.sizes.items():
            for call in ((job, call) for call in range(size) if not job.is_cancelled):
                is_poisoned = call in world.poisoned
                assert world.crashes[call] <= job.retries + 1, seed
                assert world.outcomes[call] == "lost" or not is_poisoned, seed
                if not world.has_blind_losses:
                    assert world.outcomes[call] == ("lost" if is_poisoned else "value"), seed
                    assert world.crashes[call] == (job.retries + 1) * is_poisoned, seed
