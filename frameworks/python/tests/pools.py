"""Starts the pools of tests."""

import contextlib

import proffer
from processes import until


@contextlib.contextmanager
def start_pool(cluster, workers=1, mem=128, **settings):
    with proffer.Pool(workers, mem=mem, **cluster.arguments, **settings) as pool:
        try:
            yield pool
        except BaseException:
            # The calls of a failed test would wait forever.
            pool.__exit__(KeyboardInterrupt, KeyboardInterrupt(), None)
            raise


@contextlib.contextmanager
def start_pool_on_both_agents(cluster, **settings):
    """Each worker needs more than half of an agent's CPUs."""
    with start_pool(cluster, 2, cpus=4.5, env={"OMP_NUM_THREADS": "1"}, **settings) as pool:
        until("both workers take calls", lambda: pool.stats().workers == 2)
        yield pool
