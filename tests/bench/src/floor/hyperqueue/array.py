"""array.py ELEMENTS SLOTS: runs an array of `true` with the server and worker in HyperQueue's Python package."""

import importlib.machinery
import importlib.util
import os
import sys
import time

SERVER = os.path.abspath("server")


class Unfinished(Exception):
    pass


def start_cluster(slots):
    """Starts server and worker in a process that ends with the caller's pid namespace.

    The worker forks for each task, which is slow in a large process. So this one loads only the compiled module.
    """
    reader, writer = os.pipe()
    if os.fork() == 0:
        finder = importlib.machinery.PathFinder
        spec = finder.find_spec("hyperqueue", finder.find_spec("hyperqueue").submodule_search_locations)
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        cluster = module.cluster_start(SERVER)
        cluster.add_worker(slots)
        os.close(writer)
        time.sleep(3600)
        os._exit(1)
    os.close(writer)
    os.read(reader, 1)


def describe(client, elements):
    job = hyperqueue.Job()
    for _ in range(elements):
        job.program(["true"])
    return job._build(client)


def interrupt_unless_finished(jobs):
    if not all(job["completed"] for job in jobs.values()):
        raise Unfinished


def run(client, description):
    job = client.connection.submit_job(description)
    # The package's own wait looks only once per second, which would count against HyperQueue.
    while True:
        try:
            if client.connection.wait_for_jobs([job], interrupt_unless_finished):
                sys.exit("a task failed")
            return
        except Unfinished:
            time.sleep(0.02)


elements, slots = map(int, sys.argv[1:])
start_cluster(slots)
hyperqueue = importlib.import_module("hyperqueue")
client = hyperqueue.Client(SERVER)
run(client, describe(client, slots))
description = describe(client, elements)
print("started", flush=True)
run(client, description)
print("finished", flush=True)
