"""A pool gives room back to other frameworks and to drains."""

import os

import pytest

import proffer
from pool_calls import has_ended, hold, record, runs, wait_for
from pools import start_pool
from processes import until


@pytest.fixture
def cluster(start_cluster):
    return start_cluster(resources="cpus:2;mem:1024")


def await_requests(pool, kind):
    """Nothing outside the pool shows that it has heard the master."""
    workers = pool._dispatcher._workers
    until("the pool is asked for room", lambda: getattr(workers, kind) and not workers._must_review_room)


def test_a_newcomer_gets_its_share_after_one_call_and_gives_it_back(cluster):
    evidence = cluster.directory

    def call(number):
        record(evidence, "busy")
        wait_for(evidence, "first" if number < 2 else "rest")

    with start_pool(cluster, 2, retries=0) as busy:
        backlog = [busy.submit(call, number) for number in range(6)]
        until("the cluster is full", lambda: len(runs(evidence, "busy")) == 2)
        with start_pool(cluster, 2) as newcomer:
            await_requests(busy, "_released_tasks")
            (evidence / "first").touch()
            assert newcomer.submit(abs, -1).result() == 1
            assert (busy.stats().workers, newcomer.stats().workers) == (1, 1)
        until("the pool has grown again", lambda: busy.stats().workers == 2)
        (evidence / "rest").touch()
        assert [future.exception() for future in backlog] == [None] * 6
    assert len(runs(evidence, "busy")) == 6


def test_an_idle_worker_stops_instead_of_a_released_one_with_a_long_call(cluster):
    evidence = cluster.directory

    def call():
        record(evidence, "busy")
        wait_for(evidence, os.environ["PROFFER_TASK_ID"])

    with start_pool(cluster, 2, retries=0) as busy:
        calls = [busy.submit(call) for _ in range(2)]
        until("the cluster is full", lambda: len(runs(evidence, "busy")) == 2)
        with start_pool(cluster) as newcomer:
            await_requests(busy, "_released_tasks")
            [released] = busy._dispatcher._workers._released_tasks
            [other] = {f"worker-{number}" for number in busy._dispatcher._workers._workers} - {released}
            (evidence / other).touch()
            until("the newcomer has a worker", lambda: newcomer.stats().workers)
        (evidence / released).touch()
        assert [future.exception() for future in calls] == [None] * 2


def test_a_drain_that_lets_jobs_finish_waits_only_for_the_running_call(cluster):
    evidence = cluster.directory
    with start_pool(cluster, retries=0) as pool:
        running, waiting = pool.submit(hold, evidence, "running"), pool.submit(hold, evidence, "waiting")
        [(_, pid)] = until("the call runs", lambda: runs(evidence, "running"))
        cluster.run("agent", "drain", "agent0", "--let-jobs-finish")
        await_requests(pool, "_draining_agents")
        (evidence / "go").touch()
        assert running.exception() is None
        until("the worker has stopped", lambda: has_ended(pid))
        assert runs(evidence, "waiting") == []
        cluster.run("agent", "reactivate", "agent0")
        assert waiting.exception() is None


def drain(cluster):
    cluster.run("agent", "drain", "agent0", "--wait")
    cluster.run("agent", "reactivate", "agent0")


def reclaim(cluster):
    cluster.run("role", "set", "jobs", "--reclaimable", "1s")
    cluster.run("role", "set", "services", "--guarantee", "cpus:2")
    with start_pool(cluster, cpus=2, role="services") as pool:
        pool.submit(abs, -1).result()


@pytest.mark.parametrize("evict", [drain, reclaim])
def test_an_eviction_costs_no_attempt_and_repeats_no_call_without_retries(cluster, evict):
    evidence = cluster.directory
    with start_pool(cluster, 2, role="jobs") as pool:
        repeated, once = pool.submit(hold, evidence, "repeated"), pool.options(retries=0).submit(hold, evidence, "once")
        until("both calls run", lambda: runs(evidence, "repeated") and runs(evidence, "once"))
        evict(cluster)
        (evidence / "go").touch()
        assert (repeated.exception(), type(once.exception())) == (None, proffer.WorkerLost)
        assert (len(runs(evidence, "repeated")), len(runs(evidence, "once")), pool.stats().retried) == (2, 1, 0)
