"""What happens to calls when workers, agents, masters and the client fail."""

import os
import signal
import subprocess
import sys

import pytest

import proffer
from clusters import SHORT_SESSION
from pool_calls import has_ended, hold, record, runs, wait_for
from pools import start_pool
from processes import until
from proffer.v1.operator_pb2 import AGENT_STATE_CONNECTED


def test_an_exception_arrives_with_its_remote_traceback_and_is_not_retried(open_cluster, evidence):
    def look_up(key):
        record(evidence, "call")
        return {}[key]

    with start_pool(open_cluster) as pool:
        error = pool.submit(look_up, "colour").exception()
    assert (type(error), error.args) == (KeyError, ("colour",))
    assert "in look_up" in str(error.__cause__)
    assert len(runs(evidence, "call")) == 1


def test_a_timeout_of_map_kills_its_worker_and_cancels_the_rest(open_cluster, evidence):
    with start_pool(open_cluster) as pool:
        pid = pool.submit(os.getpid).result()
        results = pool.map(hold, [evidence] * 3, ["first", "second", "third"], timeout=0.2)
        until("the first call runs", lambda: runs(evidence, "first"))
        with pytest.raises(TimeoutError):
            next(results)
        until("the worker is killed", lambda: has_ended(pid))
        assert pool.submit(abs, -1).result() == 1
    assert [len(runs(evidence, name)) for name in ("first", "second", "third")] == [1, 0, 0]


def test_a_timeout_of_a_call_stops_code_that_ignores_signals(open_cluster, evidence):
    def stuck():
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        record(evidence, "stuck")
        # This never returns to the interpreter, so no other thread runs.
        sum(range(10**18))

    with start_pool(open_cluster) as pool:
        stopped, behind = pool.options(timeout=1).submit(stuck), pool.options(retries=0).submit(abs, -1)
        assert isinstance(stopped.exception(), proffer.CallTimeout)
        assert behind.result() == 1
        [(_, pid)] = runs(evidence, "stuck")
        until("the worker is killed", lambda: has_ended(pid))


def test_the_workers_of_a_killed_client_are_kept_for_only_a_minute(open_cluster):
    program = "import os, proffer; print(proffer.Pool(1, mem=128).framework_id, flush=True); os.kill(os.getpid(), 9)"
    client = subprocess.run([sys.executable, "-c", program], env=open_cluster.environment, stdout=subprocess.PIPE)
    with open_cluster.client() as cluster:
        operator = proffer.Operator(cluster)
        [framework] = [one for one in operator.frameworks() if one.id == client.stdout.decode().strip()]
        operator.teardown(framework.id)
    assert framework.info.failover_timeout_ms == 60_000


def test_a_result_waits_on_its_worker_while_master_and_agent_restart(start_cluster):
    cluster = start_cluster()
    evidence = cluster.directory
    with start_pool(cluster, retries=0) as pool:
        future = pool.submit(hold, evidence, "call")
        until("the call runs", lambda: runs(evidence, "call"))
        cluster.kill_master(0)
        cluster.kill_agent(0)
        (evidence / "go").touch()
        until("the call has ended", lambda: runs(evidence, "call.ended"))
        # The new leader does not know the worker's task until the agent is back.
        cluster.start_master(0)
        until("the pool is subscribed", lambda: is_subscribed(cluster, pool))
        cluster.start_agent(0)
        assert future.result() == cluster.agent_ids[0]
        [(_, pid)] = runs(evidence, "call")
        assert pool.submit(os.getpid).result() == pid


def is_subscribed(cluster, pool):
    with cluster.client() as client:
        return any(one.id == pool.framework_id and one.connected for one in proffer.Operator(client).frameworks())


def connected_agents(cluster):
    with cluster.client() as client:
        return [one.state for one in proffer.Operator(client).agents()].count(AGENT_STATE_CONNECTED)


def test_a_call_on_an_unreachable_agent_runs_elsewhere_and_has_one_outcome(start_cluster):
    cluster = start_cluster(agents=2, master_flags=["--ping-interval", "1s", "--ping-misses", "5"])
    evidence, outcomes = cluster.directory, []
    with start_pool(cluster, unreachable_timeout=0.1) as pool:
        future = pool.submit(hold, evidence, "call")
        future.add_done_callback(outcomes.append)
        [(first, pid)] = until("the call runs", lambda: runs(evidence, "call"))
        silent = cluster.processes[f"agent{cluster.agent_ids.index(first)}"]
        silent.send_signal(signal.SIGSTOP)
        until("the call runs again", lambda: len(runs(evidence, "call")) > 1)
        (evidence / "go").touch()
        until("both runs have ended", lambda: len(runs(evidence, "call.ended")) > 1)
        assert future.result() != first
        silent.send_signal(signal.SIGCONT)
        until("the pool has stopped the old worker", lambda: has_ended(pid))
        assert (outcomes, pool.stats().succeeded) == ([future], 1)


@pytest.mark.slow
def test_map_finishes_across_a_leader_failover_and_a_lost_agent(start_cluster):
    flags = ["--ping-interval", "1s", "--ping-misses", "10"]
    cluster = start_cluster(masters=3, agents=2, secure=True, master_flags=flags, zk_session=SHORT_SESSION)
    evidence = cluster.directory

    def square(number):
        # Each failure finds calls in progress on both agents.
        for start, failure in ((1000, "failover"), (2000, "loss")):
            if number >= start and not (evidence / f"{failure}.done").exists():
                record(evidence, failure)
                wait_for(evidence, f"{failure}.done")
        return number * number

    def both_agents_wait_for(failure):
        until("both workers wait", lambda: {agent for agent, _ in runs(evidence, failure)} == set(cluster.agent_ids))

    # Each agent has room for one worker.
    with start_pool(cluster, 2, cpus=5, unreachable_timeout=0.1) as pool:
        until("both workers take calls", lambda: pool.stats().workers == 2)
        results = pool.map(square, range(3000), chunksize=10, buffersize=3000)
        both_agents_wait_for("failover")
        old_leader = cluster.kill_leader()
        (evidence / "failover.done").touch()
        until("results arrive through the new leader", lambda: pool.stats().succeeded > 1000)
        until("both agents are back", lambda: connected_agents(cluster) == 2)
        both_agents_wait_for("loss")
        assert set(runs(evidence, "loss")) == set(runs(evidence, "failover")), "the workers survive the failover"
        cluster.lose_agent(0)
        (evidence / "loss.done").touch()
        assert list(results) == [number * number for number in range(3000)]
        assert (pool.stats().succeeded, pool.stats().failed) == (3000, 0)
    assert cluster.leader() != old_leader
