"""Runs `true` two at a time, through the SDK's queue and through xargs. measure.py reads the rates as JSON."""

import getpass
import json
import subprocess
import time

import proffer

TASKS = 5000


class Runner(proffer.Scheduler):
    def __init__(self) -> None:
        self.queue = proffer.TaskQueue(self)
        self.began = self.seconds = 0.0
        for number in range(TASKS):
            self.queue.push(proffer.Task(f"t{number}", ["true"], cpus=1))

    def on_offers(self, offers: list[proffer.Offer]) -> None:
        self.began = self.began or time.perf_counter()
        self.queue.on_offers(offers)

    def on_rejected(self, task_id: str, rejection: proffer.Rejection) -> None:
        if self.queue.on_rejected(task_id, rejection):
            raise RuntimeError(rejection)

    def on_update(self, status: proffer.TaskStatus) -> None:
        if self.queue.on_update(status) and status.state.is_terminal and status.state is not proffer.TaskState.FINISHED:
            raise RuntimeError(status)

    def after_events(self) -> None:
        self.queue.after_events()
        if not (self.queue or self.seconds):
            self.seconds = time.perf_counter() - self.began
            self.teardown()


if __name__ == "__main__":
    start = time.perf_counter()
    subprocess.run(["xargs", "-n1", "-P2", "true"], input="x\n" * TASKS, text=True, check=True)
    floor = TASKS / (time.perf_counter() - start)
    (runner := Runner()).run(user=getpass.getuser())
    print(json.dumps({"queue": TASKS / runner.seconds, "floor": floor}))
