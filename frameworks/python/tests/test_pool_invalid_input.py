"""Each call gets one outcome, and an error names its cause."""

import hashlib
import os
import random
import signal
import subprocess
import sys
import threading

import pytest

import proffer
from pool_calls import has_ended, runs
from processes import until

PYPY = "/usr/bin/pypy3"


@pytest.fixture(scope="module")
def pool(secured_cluster):
    with proffer.Pool(1, mem=256, retries=0, **secured_cluster.arguments) as pool:
        yield pool


def unpicklable_calls():
    lock = threading.Lock()

    class Unloadable:
        def __reduce__(self):
            return int, ("no number",)

    def uses_lock():
        return lock.locked()

    def raises_lock():
        raise ValueError(threading.Lock())

    return {
        "function": ((uses_lock,), r"uses_lock, which uses the variable lock \(lock\), cannot be pickled"),
        "argument": ((max, 1, lock), r"argument 2 \(lock\) of max cannot be pickled"),
        "result": ((lambda: threading.Lock(),), "returned a lock that cannot be pickled"),
        "exception": ((raises_lock,), "raised an exception that cannot be pickled: ValueError"),
        "argument on the worker": ((id, Unloadable()), "argument that cannot be unpickled on the worker.*no number"),
        "result in the client": ((Unloadable,), "the client cannot unpickle.*no number"),
    }


@pytest.mark.parametrize("what", unpicklable_calls())
def test_only_the_call_that_cannot_be_pickled_fails(pool, what):
    call, message = unpicklable_calls()[what]
    before, bad, after = pool.submit(os.getpid), pool.submit(*call), pool.submit(os.getpid)
    with pytest.raises(proffer.SerializationError, match=message):
        bad.result()
    assert before.result() == after.result()


@pytest.mark.parametrize("what", ["input", "result", "result in the client"])
def test_map_yields_all_results_before_one_that_cannot_be_pickled(pool, what):
    [unloadable], _ = unpicklable_calls()["result in the client"]
    inputs = [threading.Lock() if (number, what) == (25, "input") else number for number in range(50)]

    def work(number):
        return number if number != 25 else threading.Lock() if what == "result" else unloadable()

    results = []
    with pytest.raises(proffer.SerializationError):
        for result in pool.map(work, inputs, chunksize=10):
            results.append(result)
    assert results == list(range(25))


def test_a_call_that_exits_does_not_end_its_worker(pool):
    error = pool.submit(sys.exit, 3).exception()
    assert (type(error), error.code) == (SystemExit, 3)


def test_an_exception_in_a_callback_does_not_stop_the_pool(pool, caplog):
    futures = [pool.submit(abs, -number) for number in range(3)]
    futures[0].add_done_callback(lambda _: 1 / 0)
    assert [future.result() for future in futures] == [0, 1, 2]
    assert "ZeroDivisionError" in caplog.text


def test_a_result_can_exceed_the_size_limits_of_messages(pool):
    def noise():
        return random.Random(1).randbytes(1_000_003) * 70

    assert hashlib.sha1(pool.submit(noise).result()).digest() == hashlib.sha1(noise()).digest()


@pytest.mark.requires("root")
def test_a_result_of_3_gb_that_exceeds_the_workers_memory_names_the_cause(pool):
    big, behind = pool.submit(lambda: b"x" * 3_000_000_000), pool.submit(abs, -1)
    with pytest.raises(proffer.WorkerLost, match="ran out of memory"):
        big.result()
    assert behind.result() == 1


def test_a_crash_of_the_interpreter_shows_where_it_happened(pool):
    def crashes_here():
        signal.raise_signal(signal.SIGSEGV)

    with pytest.raises(proffer.WorkerLost, match=r"(?s)Segmentation fault.*in crashes_here"):
        pool.submit(crashes_here).result()


@pytest.mark.requires(PYPY)
def test_another_version_of_python_is_named(secured_cluster):
    print_version = "import sys; print('%d.%d' % sys.version_info[:2], end='')"
    other, own = (
        subprocess.check_output([python, "-c", print_version], text=True) for python in (PYPY, sys.executable)
    )
    with proffer.Pool(1, mem=256, python=PYPY, **secured_cluster.arguments) as pool:
        error = pool.submit(lambda: 1).exception()
    assert isinstance(error, proffer.VersionMismatch)
    assert f"is pypy {other}, but the client runs cpython {own}" in str(error)


@pytest.mark.requires("root")
def test_an_interpreter_that_the_user_cannot_run_is_named(secured_cluster, tmp_path):
    python = tmp_path / "python"
    python.symlink_to(sys.executable)
    tmp_path.chmod(0o700)
    with proffer.Pool(1, mem=128, python=python, **secured_cluster.arguments) as pool:
        error = pool.submit(abs, 1).exception()
    assert isinstance(error, proffer.WorkerStartError)
    assert f"the user user-admin cannot run {python}" in str(error)


def test_workers_that_cannot_start_are_tried_three_times(open_cluster, evidence):
    python = evidence / "python"
    python.write_text(f"#!/bin/sh\necho try >> {evidence}/tries\necho 'libpython is missing' >&2\nexit 1\n")
    python.chmod(0o755)
    with proffer.Pool((0, 1), mem=128, python=python, **open_cluster.arguments) as pool:
        with pytest.raises(proffer.WorkerStartError, match="libpython is missing"):
            pool.submit(abs, -1).result()
        assert (evidence / "tries").read_text().split() == ["try"] * 3
        python.write_text(f'#!/bin/sh\nexec {sys.executable} "$@"\n')
        assert pool.submit(abs, -1).result() == 1


def test_a_request_that_fits_nowhere_fails_unless_the_pool_may_wait(start_cluster, capsys):
    cluster = start_cluster(resources="cpus:1;mem:256")
    with (
        proffer.Pool(1, mem="1GiB", **cluster.arguments) as failing,
        proffer.Pool(1, mem="1GiB", wait_for_resources=True, **cluster.arguments) as waiting,
    ):
        refused, later = [failing.submit(abs, -1) for _ in range(3)], waiting.submit(abs, -1)
        for future in refused:
            with pytest.raises(proffer.Unschedulable, match=r"mem.*256"):
                future.result()
        failing.shutdown()
        until("the pool says why it waits", lambda: "waiting for a worker" in capsys.readouterr().err)
        cluster.resources = "cpus:1;mem:1024"
        cluster.start_agent(1)
        assert later.result() == 1


INTERRUPTED = """
import os, signal, sys, proffer
sys.path.append(sys.argv[1])
from pool_calls import hold

# A shell starts background jobs, such as a test run, with SIGINT ignored.
signal.signal(signal.SIGINT, signal.default_int_handler)
with proffer.Pool(1, mem=128) as pool:
    print(pool.framework_id, flush=True)
    try:
        list(pool.map(hold, [sys.argv[2]] * 2, ["map", "waiting"]))
    except KeyboardInterrupt:
        print(pool.submit(abs, -1).result(), flush=True)
    futures = [pool.submit(hold, sys.argv[2], name) for name in ("submit", "waiting")]
    for future in futures:
        future.add_done_callback(lambda _: print("done", flush=True))
    futures[0].result()
"""


def test_ctrl_c_stops_a_map_and_then_the_whole_pool(open_cluster, evidence):
    command = [sys.executable, "-c", INTERRUPTED, os.path.dirname(__file__), evidence]
    with subprocess.Popen(command, env=open_cluster.environment, stdout=subprocess.PIPE, text=True) as client:
        try:
            for name in ("map", "submit"):
                [(_, pid)] = until(f"{name} runs", lambda name=name: runs(evidence, name))
                client.send_signal(signal.SIGINT)
                until("its worker is killed", lambda pid=pid: has_ended(pid))
            framework_id, *lines = client.communicate()[0].split()
        finally:
            client.kill()
    assert (client.returncode, lines) == (-signal.SIGINT, ["1", "done", "done"])
    assert runs(evidence, "waiting") == []
    with open_cluster.client() as cluster:
        assert framework_id in [one.id for one in proffer.Operator(cluster).frameworks() if one.removed]
