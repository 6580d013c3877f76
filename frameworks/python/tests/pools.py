"""Starts the pools of tests."""

import contextlib

import proffer


@contextlib.contextmanager
def start_pool(cluster, workers=1, **settings):
    with proffer.Pool(workers, mem=128, **cluster.arguments, **settings) as pool:
        try:
            yield pool
        except BaseException:
            # The calls of a failed test would wait forever.
            pool.__exit__(KeyboardInterrupt, KeyboardInterrupt(), None)
            raise
