"""The program around a pool: its logging, forks, memory and absence."""

import subprocess
import sys
import time
import tracemalloc

import cloudpickle
import joblib
import numpy
import pytest

import proffer
from pools import start_pool
from processes import until
from proffer.pool.cloudpickle_hooks import require_hooks
from proffer.pool.imports import modules_of

FORKS = """
import os, threading, proffer
from proffer import Cluster, Operator  # These import gRPC before the pool does.
with proffer.Pool(1, mem=128) as pool:
    results = pool.map(abs, range(10**9))
    next(results)
    done = threading.Event()
    reader = threading.Thread(target=lambda: any(done.is_set() for _ in results))
    reader.start()
    ends = set()
    for _ in range(100):
        if not (child := os.fork()):
            try:
                Operator(Cluster()).agents()
            except proffer.errors.ConfigurationError as error:
                os._exit(7 * ("spawn" in str(error)))
            os._exit(1)
        ends.add(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    done.set()
    reader.join()
    results.close()
print(ends)
"""
LOGS = """
import logging, proffer
logging.basicConfig(level=logging.INFO, format="%(levelname)s in %(name)s: %(message)s")
logging.getLogger("noisy").setLevel(logging.ERROR)
def work():
    logging.getLogger("shop").info("shown")
    logging.getLogger("shop").debug("hidden")
    logging.getLogger("noisy").warning("hidden")
with proffer.Pool(max_workers=1, mem=128) as pool:
    pool.submit(work).result()
"""


def run(cluster, script):
    done = subprocess.run([sys.executable, "-c", script], env=cluster.environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    # On a busy machine, the pool says what it waits for.
    return done.stdout, [line for line in done.stderr.splitlines() if not line.startswith("proffer: waiting for")]


def test_a_fork_beside_a_busy_pool_neither_aborts_nor_hangs(open_cluster):
    assert run(open_cluster, FORKS) == ("{7}\n", [])


def test_workers_log_what_the_client_would(open_cluster):
    _, lines = run(open_cluster, LOGS)
    assert [line for line in lines if " in proffer." not in line] == ["INFO in shop: shown"]


def test_records_of_workers_reach_the_clients_own_handlers(open_cluster, tmp_path):
    script = f"""
import logging, proffer
logging.basicConfig(filename={str(tmp_path / "log")!r}, format="%(name)s %(order)s: %(message)s")
def work():
    logging.warning("%d%%", 5, extra={{"order": 1}})
    try:
        1 / 0
    except Exception:
        logging.getLogger("shop").exception("failed", extra={{"order": 2}})
with proffer.Pool(max_workers=1, mem=128) as pool:
    pool.submit(work).result()
"""
    assert run(open_cluster, script) == ("", [])
    lines = (tmp_path / "log").read_text().splitlines()
    assert [*lines[:2], lines[-1]] == ["root 1: 5%", "shop 2: failed", "ZeroDivisionError: division by zero"]


@pytest.mark.parametrize(
    "setup", ["basicConfig(filename='app.log')", "getLogger('shop').addHandler(logging.FileHandler('app.log'))"]
)
def test_records_reach_the_file_that_a_module_opens_at_its_import(open_cluster, tmp_path, setup):
    (tmp_path / "shop.py").write_text(f"import logging\nlogging.{setup}\nwork = logging.getLogger('shop').warning")
    script = f"""
import os, sys, proffer
os.chdir({str(tmp_path)!r}); sys.path.append(os.getcwd())
import shop
with proffer.Pool(max_workers=1, mem=128) as pool:
    pool.submit(shop.work, "sold out").result()
"""
    run(open_cluster, script)
    assert (tmp_path / "app.log").read_text().count("sold out") == 1


def run_with_module(cluster, folder, source, calls, before=""):
    (folder / "report.py").write_text(source)
    start = f"import sys, proffer\nsys.path.append({str(folder)!r})\nimport report\nfrom report import *\n{before}\n"
    return run(cluster, f"{start}with proffer.Pool(max_workers=1, mem=128) as pool:\n    {calls}")[1]


@pytest.mark.parametrize("clear", ["os.makedirs(OUT, exist_ok=True); open(OUT + '/rows', 'w')", "shutil.rmtree(OUT)"])
def test_a_repeated_import_destroys_nothing_on_a_shared_disk(open_cluster, tmp_path, clear):
    shared = open_cluster.directory / tmp_path.name
    shared.mkdir()
    source = f"import os, shutil\nOUT = {str(shared)!r}\n{clear}\nos.makedirs(OUT, exist_ok=True)"
    write = "os.chmod(OUT, 0o777); open(OUT + '/rows', 'w').write('row'); os.chmod(OUT + '/rows', 0o666)"
    (message,) = run_with_module(open_cluster, tmp_path, source, "pool.submit(abs, 1).result()", before=write)
    assert "cannot import your module report" in message and f"would overwrite or remove {shared}" in message
    assert (shared / "rows").read_text() == "row"


def test_a_record_is_written_once_to_a_log_on_a_shared_disk(open_cluster, tmp_path):
    log = open_cluster.directory / tmp_path.name
    log.touch()
    log.chmod(0o666)
    source = f"import logging\nlogging.basicConfig(filename={str(log)!r})\nwork = logging.getLogger('shop').warning"
    assert run_with_module(open_cluster, tmp_path, source, "pool.submit(report.work, 'sold out').result()") == []
    assert log.read_text().count("sold out") == 1


def test_a_cloudpickle_without_the_hooked_functions_is_refused(monkeypatch):
    require_hooks.cache_clear()
    monkeypatch.setattr(cloudpickle.cloudpickle._class_setstate, "__qualname__", "_renamed")
    monkeypatch.setattr(cloudpickle.cloudpickle, "_renamed", cloudpickle.cloudpickle._class_setstate, raising=False)
    with pytest.raises(proffer.PoolError, match="lacks _class_setstate"):
        proffer.Pool(1)


def test_the_failover_timeout_is_a_setting(open_cluster):
    with start_pool(open_cluster, (0, 1), failover_timeout=3600) as pool, open_cluster.client() as cluster:
        (own,) = [one for one in proffer.Operator(cluster).frameworks() if one.id == pool.framework_id]
    assert own.info.failover_timeout_ms == 3_600_000
    with pytest.raises(TypeError, match="cannot be combined"):
        proffer.Pool(2, max_workers=2)


def wait_for_the_last(number, mark):
    if number == 19_999:
        mark.touch()
    while number == 0 and not mark.exists():
        time.sleep(0.01)
    return number


def test_a_slow_call_does_not_stall_a_map(open_cluster, evidence):
    with start_pool(open_cluster, 2) as pool:
        until("both workers take calls", lambda: pool.stats().workers == 2)
        results = pool.map(lambda number: wait_for_the_last(number, evidence / "last"), range(20_000), timeout=60)
        assert list(results) == list(range(20_000))


def spoil(data, index):
    value = data[index]
    data[:] = -1
    return value


@pytest.mark.slow
def test_joblib_keeps_one_copy_of_a_large_argument(open_cluster):
    data = numpy.arange(1 << 19)
    with start_pool(open_cluster, mem=512) as pool, joblib.parallel_config(backend=pool.joblib(), n_jobs=32):
        tracemalloc.start()
        try:
            results = joblib.Parallel(batch_size=1)(joblib.delayed(spoil)(data, index) for index in range(64))
            peak = tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()
    assert results == list(range(64))
    assert peak < 8 * data.nbytes


def test_joblib_keeps_equal_arguments_apart(open_cluster):
    with start_pool(open_cluster, mem=512) as pool, joblib.parallel_config(backend=pool.joblib(), n_jobs=2):
        first, second = numpy.zeros(1 << 15), numpy.zeros(1 << 15)
        is_same = joblib.delayed(lambda one, other: one is other)
        assert joblib.Parallel()([is_same(first, second), is_same(first, first)]) == [False, True]


def test_only_imports_that_always_run_are_required():
    def function(wants_plot):
        import json  # noqa: F401

        try:
            import numba  # noqa: F401
        except ImportError:
            if wants_plot:
                import matplotlib  # noqa: F401

    assert list(modules_of(function)) == [__name__, "json"]
