"""Pool's normal use, on a secured cluster."""

import concurrent.futures
import ctypes
import gc
import importlib
import itertools
import os
import random
import subprocess
import sys
import textwrap
import time
import uuid

import cloudpickle
import pytest

import proffer
from processes import until

# Workers could import this module, but importing pytest would slow down each of them.
cloudpickle.register_pickle_by_value(sys.modules[__name__])


def start(cluster, workers, **settings):
    return proffer.Pool(workers, cpus=0.1, mem=256, **cluster.arguments, **settings)


@pytest.fixture(scope="module")
def pool(secured_cluster):
    with start(secured_cluster, 2, env={"GREETING": "hello"}) as pool:
        until("both workers are ready", lambda: pool.stats().workers == 2)
        yield pool


@pytest.fixture
def gate(secured_cluster):
    """A path that calls wait for."""
    path = secured_cluster.directory / uuid.uuid4().hex
    yield path
    path.touch()


def wait_for(path):
    while path and not os.path.exists(path):
        time.sleep(0.005)
    return os.environ["PROFFER_TASK_ID"]


def test_calls_run_in_tasks_without_grpcio(pool, open_cluster):
    offset = 5
    assert pool.submit(lambda fn, *, self: fn + self + offset, 1, self=2).result() == 8
    variables = pool.submit(lambda: dict(os.environ)).result()
    assert variables["PROFFER_FRAMEWORK_ID"] == pool.framework_id
    assert (variables["GREETING"], variables["OMP_NUM_THREADS"]) == ("hello", "1")
    # The helpers of these tests import grpcio, and workers would import them too.
    with start(open_cluster, 1, modules=False) as plain:
        assert not plain.submit(lambda: "grpc" in sys.modules).result()


def test_many_futures_get_their_own_results(pool):
    futures = [pool.submit(pow, number, 2) for number in range(1000)]
    assert [future.result() for future in futures] == [number**2 for number in range(1000)]


def test_an_exception_keeps_its_type_and_has_the_remote_traceback(pool):
    class Refused(Exception):
        def __init__(self, code, text):
            super().__init__(f"{code}: {text}")
            self.code = code

    def refuse():
        raise Refused(7, "no")

    error = pool.submit(refuse).exception()
    assert (type(error), str(error), error.code) == (Refused, "7: no", 7)
    assert "in refuse" in str(error.__cause__)


def test_a_changed_function_is_sent_again(pool):
    def scale(number, factor=2):
        return number * factor

    assert pool.submit(scale, 1).result() == 2
    scale.__defaults__ = (3,)
    assert pool.submit(scale, 1).result() == 3


def test_map_keeps_the_order(pool):
    assert list(pool.map(abs, range(-20_000, 0))) == list(range(20_000, 0, -1))
    assert list(pool.map(pow, [2, 3, 4], itertools.count(1), chunksize=2)) == [2, 9, 64]
    assert list(pool.map(abs, [])) == []


def test_map_yields_the_results_before_an_error(pool):
    def inputs():
        yield from range(500)
        raise KeyError("input")

    for results, error in [
        (pool.map(lambda number: number + 0 // (500 - number), range(1000)), ZeroDivisionError),
        (pool.map(abs, inputs()), KeyError),
    ]:
        assert list(itertools.islice(results, 500)) == list(range(500))
        with pytest.raises(error):
            next(results)


def test_map_reads_its_input_lazily(pool):
    counter = itertools.count()
    results = pool.map(abs, counter, buffersize=10)
    assert list(itertools.islice(results, 100)) == list(range(100))
    results.close()
    assert next(counter) <= 110


def test_map_yields_results_while_its_input_blocks(pool, gate):
    with pytest.warns(RuntimeWarning, match="too slow"):
        results = pool.map(abs, (number for number in range(3) if number < 2 or not wait_for_here(gate)))
    assert [next(results), next(results)] == [0, 1]
    gate.touch()
    assert list(results) == [2]


def wait_for_here(path):
    until("the gate opens", path.exists)


def test_a_slow_call_holds_up_neither_the_results_before_it_nor_the_calls_behind_it(pool, gate):
    def work(number):
        if number == 5000:
            wait_for(gate)
        return number

    before = pool.stats().succeeded
    results = pool.map(work, range(5100))
    assert list(itertools.islice(results, 5000)) == list(range(5000))
    until("all other calls have ended", lambda: pool.stats().succeeded - before == 5099)
    gate.touch()
    assert list(results) == list(range(5000, 5100))


def test_a_call_that_keeps_the_interpreters_lock_holds_up_no_earlier_result(secured_cluster, gate):
    def work(number):
        if number == 200:
            ctypes.PyDLL(None).system(f"until [ -e {gate} ]; do sleep 0.05; done".encode())
        return number

    # A second worker could give earlier calls back, which would then wait behind this one.
    with start(secured_cluster, 1) as pool:
        futures = [pool.submit(work, number) for number in range(210)]
        try:
            assert [future.result(timeout=60) for future in futures[:200]] == list(range(200))
        finally:
            gate.touch()
        assert [future.result() for future in futures[200:]] == list(range(200, 210))


def test_large_values_pass_in_both_directions(pool):
    data = random.Random(1).randbytes(6 << 20)
    assert pool.submit(lambda data: bytearray(data[::-1]), data).result() == data[::-1]


def test_a_shared_value_arrives_once_per_worker_and_is_freed(pool):
    class Model:
        def __del__(self):
            os.environ["FREED"] = "1"

    def count(nested):
        model = nested["model"]
        model.uses = getattr(model, "uses", 0) + 1
        return model.uses

    shared = pool.share(Model())
    uses = [pool.submit(count, {"model": shared}).result() for _ in range(5)]
    assert uses.count(1) <= 2
    del shared
    gc.collect()
    until("the worker frees it", lambda: pool.submit(os.getenv, "FREED").result())
    del os.environ["FREED"]


def test_prints_arrive_before_the_result(pool, capsys):
    def talk():
        print("from Python")
        subprocess.run(["sh", "-c", "printf 'from a child' >&2"])

    pool.submit(talk).result()
    assert capsys.readouterr() == ("from Python\n", "from a child\n")


def test_a_waiting_call_can_be_cancelled(pool, gate):
    running = [pool.submit(lambda: wait_for(gate)) for _ in range(2)]
    waiting = pool.submit(abs, 1)
    assert waiting.cancel()
    assert concurrent.futures.wait([waiting]).done
    gate.touch()
    assert len({future.result() for future in running}) == 2


def test_a_timeout_kills_the_worker_and_names_the_place(pool):
    def stuck():
        time.sleep(1000)

    # The timer starts just before the call, and a busy machine may delay the worker in between.
    error = pool.options(timeout=1).submit(stuck).exception()
    assert isinstance(error, proffer.CallTimeout) and isinstance(error, TimeoutError)
    assert "in stuck" in str(error.__cause__)
    assert pool.submit(abs, -1).result() == 1


def test_only_the_call_that_kills_its_worker_loses_attempts(secured_cluster, gate):
    def work(number):
        if number == 700:
            with open(gate, "a") as attempts:
                attempts.write("x")
            print("last words", file=sys.stderr)
            os._exit(3)
        return number

    with start(secured_cluster, 2, retries=1) as pool:
        results = pool.map(work, range(1000))
        assert list(itertools.islice(results, 700)) == list(range(700))
        with pytest.raises(proffer.WorkerLost, match=r"(?s)in 2 attempts.*3.*last words"):
            next(results)
        assert (gate.read_text(), pool.stats().retried) == ("xx", 1)


def test_the_pool_grows_and_shrinks_with_its_backlog(secured_cluster, gate):
    with start(secured_cluster, (0, 3), idle_timeout=0.2) as pool:
        # The pool expects the next calls to be just as short.
        pool.submit(wait_for, None).result()
        futures = [pool.submit(wait_for, gate) for _ in range(5)]
        until("three calls run", lambda: (pool.stats().workers, pool.stats().running) == (3, 3))
        gate.touch()
        assert len({future.result() for future in futures}) == 3
        until("the workers have stopped", lambda: pool.stats().workers == 0)
        assert pool.submit(abs, -1).result() == 1


def test_workers_are_initialized_and_replaced_and_shutdown_finishes_a_map(secured_cluster):
    def initialize(value):
        os.environ["VALUE"] = value

    settings = {"initializer": initialize, "initargs": ["set"], "max_calls_per_worker": 10}
    with start(secured_cluster, 1, **settings) as pool:
        results = pool.map(lambda _: (os.environ["PROFFER_TASK_ID"], os.environ["VALUE"]), range(20))
    assert list(results) == [("worker-1", "set")] * 10 + [("worker-2", "set")] * 10
    with pytest.raises(RuntimeError, match="after shutdown"):
        pool.submit(abs, 1)


def test_local_modules_are_shipped_also_after_a_reload(pool, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/__init__.py").write_text("from proffer import Pool")
    (tmp_path / "shop/prices.py").write_text("def price(): return 1")
    prices = importlib.import_module("shop.prices")
    assert pool.submit(prices.price).result() == 1
    (tmp_path / "shop/prices.py").write_text("def price(): return 2")
    assert pool.submit(importlib.reload(prices).price).result() == 2


def test_workers_run_the_imported_code_of_an_edited_module_or_the_pool_warns(pool, tmp_path, monkeypatch, caplog):
    monkeypatch.syspath_prepend(tmp_path)

    def import_and_edit(name, has_cache):
        monkeypatch.setattr(sys, "dont_write_bytecode", not has_cache)
        (tmp_path / f"{name}.py").write_text("def rate(): return 1")
        importlib.invalidate_caches()
        module = importlib.import_module(name)
        (tmp_path / f"{name}.py").write_text("def rate(): return 22")
        return module

    until("no worker is starting", lambda: pool.stats().workers == 2)
    rates = import_and_edit("rates", has_cache=True)
    assert pool.submit(rates.rate).result() == 1
    assert "has changed" not in caplog.text
    pool.submit(import_and_edit("uncached", has_cache=False).rate).result()
    assert "uncached.py has changed since its import" in caplog.text
    assert pool.submit(importlib.reload(rates).rate).result() == 22


def test_workers_follow_autoreload_while_it_is_on(secured_cluster, tmp_path):
    script = """
        import os, pathlib
        from IPython.core.interactiveshell import InteractiveShell
        def cell(code):
            InteractiveShell.instance().run_cell(code).raise_error()
        def edit(number):
            pathlib.Path("features.py").write_text(f"def score(): return helper()\\ndef helper(): return {number}")
            os.utime("features.py", (number, number))
        edit(1)
        cell("%load_ext autoreload")
        cell("import proffer, features; pool = proffer.Pool(1, cpus=0.1, mem=256)")
        for number, mode in [(1, "all"), (2, "all"), (3, "all"), (4, "off")]:
            cell(f"%autoreload {mode}")
            edit(number)
            cell("print(features.score(), pool.submit(features.score).result())")
    """
    command = [sys.executable, "-c", textwrap.dedent(script)]
    environment = {**secured_cluster.environment, "IPYTHONDIR": str(tmp_path)}
    assert subprocess.check_output(command, cwd=tmp_path, env=environment, text=True) == "1 1\n2 2\n3 3\n3 3\n"


def test_a_script_sees_its_initializers_globals_and_waits_for_its_calls(secured_cluster):
    script = """
        import itertools, threading, proffer
        model = None
        def load():
            global model
            model = "loaded"
        pool = proffer.Pool(1, cpus=0.1, mem=256, initializer=load)
        pool.submit(lambda: print(model))
        def submit_until_refused():
            try:
                for number in itertools.count():
                    pool.submit(abs, number).result()
            except RuntimeError:
                pass
        threading.Thread(target=submit_until_refused).start()
    """
    command = [sys.executable, "-c", textwrap.dedent(script)]
    assert subprocess.check_output(command, env=secured_cluster.environment, text=True) == "loaded\n"


def test_a_worker_that_leaks_is_replaced_before_it_runs_out_of_memory(secured_cluster):
    def leak(_):
        vars(sys).setdefault("leaked", []).append(b"x" * (40 << 20))
        return os.environ["PROFFER_TASK_ID"]

    with start(secured_cluster, 1, retries=0) as pool:
        assert len(set(pool.map(leak, range(8), chunksize=1))) > 1


def test_a_flood_of_prints_is_cut_but_kept_in_the_tasks_output(pool, capsys, secured_cluster):
    def flood():
        sys.stdout.write("line\n" * 200_000 + "the end\n")
        return os.environ["PROFFER_TASK_ID"]

    task = pool.submit(flood).result()
    shown = capsys.readouterr()
    assert 0 < len(shown.out) < 500_000
    assert f"{task} prints too much" in shown.err
    until("the output is kept", lambda: "the end" in secured_cluster.run("logs", f"{pool.framework_id}/{task}"))


def test_map_keeps_few_large_results_for_a_slow_reader(secured_cluster):
    counter = itertools.count()
    # A second worker would rightly run further ahead whenever the first call is slow.
    with start(secured_cluster, 1) as pool:
        results = pool.map(lambda _: bytes(4 << 20), counter)
        next(results)
        until("the pool is idle", lambda: pool.stats().waiting == pool.stats().running == 0)
        results.close()
    assert next(counter) <= 10


@pytest.mark.requires("root")
def test_an_argument_that_exceeds_the_workers_memory_names_the_cause(secured_cluster):
    with proffer.Pool(1, cpus=0.1, mem=40, retries=0, **secured_cluster.arguments) as pool:
        error = pool.submit(len, bytes(50 << 20)).exception()
    assert isinstance(error, proffer.WorkerLost) and "ran out of memory" in str(error)


def test_a_function_may_reuse_the_object_that_it_returns(pool):
    row = []

    def fill(number):
        row[:] = [number]
        return row

    assert list(pool.map(fill, range(100), chunksize=50)) == [[number] for number in range(100)]
