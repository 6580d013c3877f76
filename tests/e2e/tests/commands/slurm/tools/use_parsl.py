"""Runs functions on a block of two nodes that Parsl submits."""

import parsl
from parsl.executors import HighThroughputExecutor
from parsl.launchers import SrunLauncher
from parsl.providers import SlurmProvider


@parsl.python_app
def square(number: int) -> tuple[int, str]:
    """Returns the square, and the number of the job's nodes."""
    import os

    return number * number, os.environ["SLURM_JOB_NUM_NODES"]


provider = SlurmProvider(nodes_per_block=2, max_blocks=1, exclusive=False, launcher=SrunLauncher(), cmd_timeout=120)
executor = HighThroughputExecutor(address="127.0.0.1", max_workers_per_node=1, provider=provider)
with parsl.load(parsl.Config(executors=[executor], usage_tracking=0)):
    results = [future.result() for future in [square(number) for number in range(10)]]
    [status] = provider.status(list(provider.resources))
    print(sum(value for value, _ in results), "on", results[0][1], "nodes", status.state.name)
