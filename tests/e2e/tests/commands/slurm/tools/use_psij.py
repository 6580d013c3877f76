"""Runs a job on two nodes and a failing job with PSI/J, and cancels a third."""

from pathlib import Path

from psij import Job, JobExecutor, JobSpec, JobState, ResourceSpecV1
from psij.executors.batch.slurm import SlurmExecutorConfig

config = SlurmExecutorConfig(queue_polling_interval=1, initial_queue_polling_delay=0)
executor = JobExecutor.get_instance("slurm", config=config)
output, resources = Path("ranks.txt").absolute(), ResourceSpecV1(node_count=2, processes_per_node=1)
ranks = Job(JobSpec("printenv", ["SLURM_PROCID"], stdout_path=output, resources=resources, launcher="srun"))
failing, endless = Job(JobSpec("sh", ["-c", "exit 3"])), Job(JobSpec("sleep", ["1000"]))
for job in ranks, failing, endless:
    executor.submit(job)
endless.wait(target_states=JobState.ACTIVE)
endless.cancel()
print(*(job.wait().state for job in (ranks, failing, endless)), failing.status.exit_code)
print(sorted(output.read_text().split()))
