"""Measures what projects need: a pool whose requirements are installed already, and a join on a Dask cluster.

measure.py starts it once for each figure, and reads the result as JSON.
"""

import getpass
import json
import re
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

PACKAGE_TESTS = Path(__file__).resolve().parents[4] / "frameworks/python/tests"

WORKERS = 2

# Two tables with eight columns of 8 bytes, which makes 1 GB.
ROWS = 7_812_500
PARTITIONS = 16


def pool_start(**settings: Any) -> float:
    from proffer import Pool

    start = time.perf_counter()
    with Pool(workers=1, user=getpass.getuser(), **settings) as pool:
        pool.submit(pow, 2, 2).result()
        return time.perf_counter() - start


def second_pool() -> dict[str, float]:
    """Each pool resolves its requirements again. The benchmark's network has only loopback, so it serves the index."""
    sys.path.append(str(PACKAGE_TESTS))
    from wheels import serve, write_wheel

    with tempfile.TemporaryDirectory() as indexes, serve(indexes) as address:
        write_wheel(Path(indexes, "public", "prices"), "prices", "1.0")
        requirements = [f"--index-url http://{address}/public", "prices"]
        pool_start(requirements=requirements)
        return {"plain_pool": pool_start(), "second_pool": pool_start(requirements=requirements)}


def part(number: int, prefix: str) -> Any:
    import numpy
    import pandas

    keys = (
        numpy.arange(number, ROWS, PARTITIONS)
        if prefix == "a"
        else numpy.array_split(numpy.arange(ROWS), PARTITIONS)[number]
    )
    return pandas.DataFrame({"key": keys} | {f"{prefix}{column}": keys * 0.5 for column in range(7)})


def peak_mebibytes() -> float:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[0]) / 1024


def join(system: str) -> dict[str, float]:
    import dask.dataframe
    import distributed

    from proffer.dask import Cluster

    if system == "local":
        cluster = distributed.LocalCluster(
            n_workers=WORKERS, threads_per_worker=1, memory_limit="3GiB", dashboard_address=None
        )
    else:
        cluster = Cluster(WORKERS, cpus=0.9, mem="3GiB", scheduler_cpus=0.2, user=getpass.getuser())
    with cluster, cluster.get_client() as client:
        client.wait_for_workers(WORKERS)
        left, right = (dask.dataframe.from_map(part, range(PARTITIONS), prefix=name).persist() for name in "ab")
        distributed.wait([left, right])
        before, start = peak_mebibytes(), time.perf_counter()
        sums = left.merge(right, on="key").sum().compute()
        seconds = time.perf_counter() - start
        if sums["key"] != ROWS * (ROWS - 1) // 2 or sums["a6"] != sums["b6"]:
            sys.exit("the join returned a wrong result")
    return {f"join_{system}": seconds, f"client_growth_{system}": peak_mebibytes() - before}


if __name__ == "__main__":
    print(json.dumps(second_pool() if sys.argv[1] == "pools" else join(sys.argv[1])))
