"""Runs functions as steps of the job that runs this script, with executorlib."""

import os

from executorlib import SlurmJobExecutor


def square(number: int) -> tuple[int, str]:
    """Returns the square, and the number of the step."""
    return number * number, os.environ["SLURM_STEP_ID"]


with SlurmJobExecutor(max_workers=2, hostname_localhost=True) as executor:
    results = list(executor.map(square, [1, 2, 3]))
print([value for value, _ in results], "in", len({step for _, step in results}), "steps")
