"""Dask, joblib and scikit-learn on a pool."""

import os
import subprocess
import sys
from pathlib import Path

import dask
import joblib
import pytest
from joblib import Parallel, delayed

import proffer
from pool_calls import has_ended, hold, runs
from processes import until


@pytest.fixture(scope="module")
def pool(secured_cluster):
    with proffer.Pool(2, cpus=1, mem=512, **secured_cluster.arguments) as pool:
        yield pool


# A function of this module would make the workers import it, and so pytest.
def on_worker():
    return lambda value: (value, "PROFFER_TASK_ID" in os.environ)


def test_dask_computes_a_graph_on_the_workers(pool):
    leaves = [dask.delayed(on_worker())(number) for number in range(20)]
    total = dask.delayed(lambda pairs: sum(value for value, is_on_worker in pairs if is_on_worker))(leaves)
    assert total.compute(scheduler=pool) == 190
    with dask.config.set(scheduler=pool), pytest.raises(ZeroDivisionError):
        (total / 0).compute()


def test_joblib_keeps_the_order_and_uses_the_workers_by_default(pool):
    with joblib.parallel_config(backend=pool.joblib()):
        assert joblib.effective_n_jobs(-1) == 2
        assert Parallel()(delayed(on_worker())(n) for n in range(500)) == [(n, True) for n in range(500)]
        assert list(Parallel(return_as="generator")(delayed(abs)(-n) for n in range(9))) == list(range(9))
        with pytest.raises(ValueError, match="n_jobs"):
            Parallel(n_jobs=0)([])


def test_the_input_of_joblib_can_use_the_pool(pool):
    calls = (delayed(abs)(pool.submit(int, -n).result()) for n in range(20))
    assert Parallel(backend=pool.joblib())(calls) == list(range(20))


def test_joblib_does_not_run_calls_in_the_client_if_the_pool_has_one_worker(secured_cluster):
    with proffer.Pool(1, mem=256, **secured_cluster.arguments) as pool:
        backend = pool.joblib()
        assert Parallel(backend=backend)([delayed(on_worker())(1)]) == [(1, True)]
    with pytest.raises(RuntimeError, match="shut"):
        Parallel(backend=backend)([delayed(abs)(1)])


def test_an_error_in_joblib_stops_its_other_calls(pool, evidence):
    def fail():
        until("the other call runs", lambda: runs(evidence, "held"))
        raise ArithmeticError("no fit")

    def calls():
        yield delayed(hold)(evidence, "held")
        yield delayed(fail)()

    until("both workers take calls", lambda: pool.stats().workers == 2)
    with Parallel(backend=pool.joblib()) as parallel:
        with pytest.raises(ArithmeticError, match="no fit"):
            parallel(calls())
        [(_, pid)] = runs(evidence, "held")
        until("the other worker is killed", lambda: has_ended(pid))
        assert parallel([delayed(abs)(-1)]) == [1]


def test_an_error_in_joblib_spares_another_parallel_with_the_same_backend(pool, evidence):
    until("both workers take calls", lambda: pool.stats().workers == 2)
    with joblib.parallel_config(backend=pool.joblib()):
        other = Parallel(return_as="generator")([delayed(hold)(evidence, "held")])
        until("the other call runs", lambda: runs(evidence, "held"))
        with pytest.raises(ZeroDivisionError):
            Parallel()([delayed(divmod)(1, 0)])
        (evidence / "go").touch()
        assert list(other) == [agent for agent, _ in runs(evidence, "held")]


@pytest.mark.slow
def test_the_grid_search_sample_finds_the_best_parameters(secured_cluster):
    command = [sys.executable, Path(__file__).parents[1] / "samples/grid_search.py", "--workers", "2"]
    done = subprocess.run(command, env=secured_cluster.environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    best, accuracy = done.stdout.splitlines()
    assert best.endswith("'gamma': 0.001}")
    assert float(accuracy.split()[-1]) > 0.98
