"""A work queue that scales with its backlog. Every file in DIRECTORY/waiting is a shell script that runs as one task.

The queue takes as much of the cluster as its jobs need, and nothing while it is empty. Give every job its own name.
Write it under a name that starts with a dot, and then rename it.

You can kill the scheduler at any time and start it again: no job is lost, and none runs twice.
"""

import argparse
import fcntl
import os
import secrets
import sys
from pathlib import Path

import proffer
from proffer import RejectionKind, TaskState

POLL_INTERVAL = 0.2
# The task never started, or its machine is gone. An UNREACHABLE task may still run, so it is not retried.
RETRIED = {TaskState.UNKNOWN, TaskState.DROPPED, TaskState.GONE, TaskState.GONE_BY_OPERATOR}
EVICTIONS = {proffer.Reason.CONTAINER_PREEMPTED, proffer.Reason.AGENT_DRAINING}


def agent_of(task_id: str) -> str:
    """A task's id is JOB.RANDOM@AGENT, so one rename stores a launch with its agent."""
    return Path(task_id).suffix.partition("@")[2]


class Queue:
    """The queue on disk. Each job is a file, and its directory is its state."""

    def __init__(self, root: Path) -> None:
        self.root = root
        for state in ("waiting", "running", "done", "failed"):
            (root / state).mkdir(parents=True, exist_ok=True)
        try:
            fcntl.flock(os.open(root, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise OSError(f"another scheduler uses the queue {root}") from None

    def jobs(self, state: str) -> list[str]:
        return sorted(name for name in os.listdir(self.root / state) if not name.startswith("."))

    def move(self, job: Path, state: str, name: str, message: str = "") -> None:
        """The change is atomic, and is on disk when this returns."""
        job.rename(self.root / state / name)
        directory = os.open(self.root / state, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)
        print(f"{job.name!r} {state}", message, flush=True)


class WorkQueue(proffer.Scheduler):
    def __init__(self, queue: Queue, needed: proffer.Resources, until_empty: bool) -> None:
        self.queue = queue
        self.needed = needed
        self.until_empty = until_empty
        self.has_started = False
        self.wants_offers = True

    def on_subscribed(self, framework_id: str, resumed: bool) -> None:
        if not self.has_started:
            self.has_started = True
            # The previous scheduler may have died between storing a launch and sending it. The answer is then GONE.
            # Without the task's agent, the master could not answer while any other agent is missing.
            self.reconcile({task_id: agent_of(task_id) for task_id in self.queue.jobs("running")})
            self.poll()

    def on_offers(self, offers: list[proffer.Offer]) -> None:
        backlog = self.queue.jobs("waiting")[::-1]
        for offer in offers:
            packing, tasks = proffer.Packing(offer), []
            while backlog and (resources := packing.take(self.needed)):
                while backlog:
                    if task := self.store_launch(backlog.pop(), offer.agent_id, resources):
                        tasks.append(task)
                        break
            if tasks:
                self.launch(offer, tasks)
            else:
                self.decline(offer)
        self.want_offers(bool(backlog))

    def on_update(self, status: proffer.TaskStatus) -> None:
        was_evicted = status.state is TaskState.KILLED and status.reason in EVICTIONS
        if status.state in RETRIED or was_evicted:
            self.store_end(status.task_id, "waiting", status.message)
        elif status.state is TaskState.UNREACHABLE:
            print(f"{status.task_id!r} may still run", status.message, flush=True)
        elif status.state.is_terminal:
            self.store_end(status.task_id, "done" if status.state is TaskState.FINISHED else "failed", status.message)

    def on_rejected(self, task_id: str, rejection: proffer.Rejection) -> None:
        is_final = rejection.kind in (RejectionKind.INVALID, RejectionKind.UNAUTHORIZED)
        self.store_end(task_id, "failed" if is_final else "waiting", str(rejection))

    def store_launch(self, name: str, agent_id: str, resources: proffer.Resources) -> proffer.Task | None:
        """Stores the launch before it is sent. A job that is not a valid script fails instead."""
        job = self.queue.root / "waiting" / name
        try:
            # Every attempt needs a new task id.
            task_id = f"{name}.{secrets.token_hex(4)}@{agent_id}"
            task = proffer.Task(task_id, job.read_text("utf-8"), resources=resources)
        except (OSError, ValueError) as error:
            if os.path.lexists(job):
                self.queue.move(job, "failed", name, ascii(str(error)))
            return None
        self.queue.move(job, "running", task.id)
        return task

    def store_end(self, task_id: str, state: str, message: str) -> None:
        """Stores the end before it is acknowledged. After a restart, the same update may therefore arrive again."""
        job = self.queue.root / "running" / task_id
        if job.exists():
            self.queue.move(job, state, job.stem, message)

    def poll(self) -> None:
        has_backlog = bool(self.queue.jobs("waiting"))
        if self.until_empty and not has_backlog and not self.queue.jobs("running"):
            self.teardown()
        else:
            self.want_offers(has_backlog)
            self.call_later(POLL_INTERVAL, self.poll)

    def want_offers(self, wanted: bool) -> None:
        if wanted and not self.wants_offers:
            self.revive()
        elif self.wants_offers and not wanted:
            self.suppress()
        self.wants_offers = wanted


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--cpus", type=float, default=1, help="CPUs per job. Default: 1")
    parser.add_argument("--mem", type=int, default=128, help="Memory per job in MiB. Default: 128")
    parser.add_argument("--until-empty", action="store_true", help="Exit when all jobs have ended")
    arguments = parser.parse_args()
    if not (arguments.cpus >= 0.001 and arguments.mem > 0):
        parser.error("--cpus and --mem must be positive")
    try:
        needed = proffer.Resources(cpus=arguments.cpus, mem=arguments.mem)
        scheduler = WorkQueue(Queue(arguments.directory), needed, arguments.until_empty)
        scheduler.run("work-queue", id_file=arguments.directory / "framework-id")
    except (OSError, ValueError, proffer.ProfferError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
