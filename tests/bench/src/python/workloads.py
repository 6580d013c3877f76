"""One run of all workloads on one system. measure.py starts it, and reads the seconds as JSON.

The clock starts after the imports. Pool's cluster is already running; Dask and Ray start their own.
"""

import concurrent.futures
import functools
import getpass
import json
import os
import re
import socket
import statistics
import sys
import tempfile
import time
from pathlib import Path

WORKERS = 2
CHUNK = 100


def echo(value):
    return value


def process_id(_):
    time.sleep(0.01)
    return os.getpid()


def compute(value):
    """Uses 10 ms of CPU time, so the time that a system needs for itself comes on top."""
    end = time.thread_time() + 0.01
    while time.thread_time() < end:
        pass
    return value


def zeros(size):
    return bytes(size)


def apply_to_chunk(function, chunk):
    return [function(value) for value in chunk]


class Processes:
    def start(self):
        self.executor = concurrent.futures.ProcessPoolExecutor(WORKERS)

    def call(self, function, value):
        return self.executor.submit(function, value).result()

    def map(self, function, values):
        return list(self.executor.map(function, values))

    def submit_each(self, function, values):
        return [future.result() for future in [self.executor.submit(function, value) for value in values]]

    def map_in_chunks(self, function, values):
        return list(self.executor.map(function, values, chunksize=CHUNK))

    def stop(self):
        self.executor.shutdown()


class Pool(Processes):
    def __init__(self):
        from proffer import Pool

        self.create = Pool

    def start(self):
        # The default user, nobody, may be unable to run this interpreter.
        self.executor = self.create(workers=WORKERS, cpus=1, mem="1GiB", user=getpass.getuser())

    # Pool batches calls by itself.
    map_in_chunks = Processes.map


class Dask:
    def __init__(self):
        import distributed

        self.create = distributed.Client

    def start(self):
        self.client = self.create(n_workers=WORKERS, threads_per_worker=1, dashboard_address=None)

    def call(self, function, value):
        return self.client.submit(function, value, pure=False).result()

    def map(self, function, values):
        return self.client.gather(self.client.map(function, values, pure=False))

    submit_each = map

    def map_in_chunks(self, function, values):
        return flatten(self.map(functools.partial(apply_to_chunk, function), chunks(values)))

    def stop(self):
        self.client.shutdown()


class Ray:
    def __init__(self):
        os.environ["RAY_USAGE_STATS_ENABLED"] = "0"
        import ray

        self.ray = ray
        self.remote = functools.cache(ray.remote)

    def start(self):
        # A socket's path has at most 107 bytes, so Ray needs a directory with a short name.
        self.directory = tempfile.TemporaryDirectory(dir="/tmp", ignore_cleanup_errors=True)
        self.ray.init(num_cpus=WORKERS, include_dashboard=False, _temp_dir=self.directory.name)

    def call(self, function, value):
        return self.ray.get(self.remote(function).remote(value))

    def map(self, function, values):
        remote = self.remote(function)
        return self.ray.get([remote.remote(value) for value in values])

    submit_each = map

    def map_in_chunks(self, function, values):
        remote = self.remote(apply_to_chunk)
        return flatten(self.ray.get([remote.remote(function, chunk) for chunk in chunks(values)]))

    def stop(self):
        self.ray.shutdown()
        self.directory.cleanup()


def chunks(values):
    return [values[start : start + CHUNK] for start in range(0, len(values), CHUNK)]


def flatten(lists):
    return [value for values in lists for value in values]


def seconds(expected, function, *arguments):
    start = time.perf_counter()
    result = function(*arguments)
    elapsed = time.perf_counter() - start
    if result != expected:
        sys.exit(f"{function.__qualname__} returned a wrong result")
    return elapsed


def times(system):
    def first_result():
        system.start()
        return system.call(echo, 1)

    start = seconds(1, first_result)
    workers = set()
    while len(workers) < WORKERS:
        workers.update(system.map(process_id, range(10)))
    many, some = list(range(10_000)), list(range(2_000))
    rows = {
        "start": start,
        "round_trip": statistics.median(seconds(value, system.call, echo, value) for value in range(100)),
        "map_empty": seconds(many, system.map, echo, many),
        "map_chunks": seconds(many, system.map_in_chunks, echo, many),
        "map_10_ms": seconds(some, system.map, compute, some),
        "submit_empty": seconds(many, system.submit_each, echo, many),
        "submit_10_ms": seconds(some, system.submit_each, compute, some),
        "result_100_mb": seconds(zeros(10**8), system.call, zeros, 10**8),
    }
    system.stop()
    return rows


def peak_memory():
    """The client's peak memory in MiB, after a short `map` and after one over a million inputs."""
    pool = Pool()
    pool.start()
    peaks = {}
    for count in (100_000, 1_000_000):
        if sum(pool.executor.map(echo, range(count))) != sum(range(count)):
            sys.exit("map returned a wrong result")
        peaks[count] = int(re.search(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[1]) / 1024
    pool.stop()
    return peaks


def require_only_loopback():
    # A new namespace may also have tunnel devices, but they are down and have no routes.
    routes = Path("/proc/net/route").read_text().splitlines()[1:]
    if routes or socket.gethostname() != "localhost":
        sys.exit("this must run in a network namespace that has only loopback: start it through measure.py")


if __name__ == "__main__":
    require_only_loopback()
    systems = {"pool": Pool, "processes": Processes, "dask": Dask, "ray": Ray}
    print(json.dumps(peak_memory() if sys.argv[1] == "memory" else times(systems[sys.argv[1]]())))
