"""Computes a sum on two workers that dask-jobqueue submits."""

import os

from dask.distributed import Client
from dask_jobqueue import SLURMCluster

scheduler = {"dashboard_address": "127.0.0.1:0", "dashboard": False}
with SLURMCluster(cores=1, memory="1GB", interface="lo", log_directory="logs", scheduler_options=scheduler) as cluster:
    cluster.scale(jobs=2)
    with Client(cluster) as client:
        client.wait_for_workers(2)
        total = client.submit(sum, client.map(lambda number: number * number, range(10))).result()
        jobs = set(client.run(lambda: int(os.environ["SLURM_JOB_ID"])).values())
        print(total, "on", len(jobs), "jobs")
