"""Runs a job on two nodes and an array with submitit."""

import submitit


def place() -> tuple[int, int]:
    """Returns this task's rank and the number of the job's hosts."""
    environment = submitit.JobEnvironment()
    return environment.global_rank, len(environment.hostnames)


executor = submitit.AutoExecutor(folder="logs")
assert executor.cluster == "slurm"
executor.update_parameters(timeout_min=10, mem_gb=1, nodes=2, slurm_array_parallelism=2)
job = executor.submit(place)
executor.update_parameters(nodes=1)
squares = [one.result() for one in executor.map_array(pow, [1, 2, 3], [2, 2, 2])]
while job.get_info(mode="force")["State"] in ("PENDING", "RUNNING"):
    pass
print(job.results(), squares, job.state)
