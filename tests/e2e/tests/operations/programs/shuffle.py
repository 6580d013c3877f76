"""Squares each number of the input with a shuffle of Dask, on data that stays on the workers."""

import sys

import dask.array

from proffer.dask import Cluster

sizes = {"cpus": 0.1, "mem": "512MiB", "scheduler_cpus": 0.1}
with Cluster(1, requirements=["numpy"], **sizes) as cluster, cluster.get_client():
    rows = dask.array.ones((40, 40), chunks=(10, 40), dtype=int).map_blocks(abs).persist()
    for number in map(int, sys.stdin):
        # Later workers start on other agents too, and meet their drains.
        cluster.scale(1 + number // 4 % 3)
        print((rows * number**2).rechunk((40, 10), method="p2p").compute().sum() // 1600, flush=True)
