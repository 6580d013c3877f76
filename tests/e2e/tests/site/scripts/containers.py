"""A scheduler that squares each number of its input in a Docker task, and prints the result."""

import functools
import os
import subprocess
import sys

import proffer


class Squares(proffer.Scheduler):
    def __init__(self):
        self.queue = proffer.TaskQueue(self)

    def push(self, number):
        command = f"test -e /.dockerenv && echo $(({number} * {number}))"
        self.queue.push(proffer.Task(f"square-{os.getpid()}-{number}", command, container="busybox", cpus=0.1, mem=32))
        self.after_events()

    def on_offers(self, offers):
        self.queue.on_offers(offers)

    def on_rejected(self, task_id, rejection):
        if self.queue.on_rejected(task_id, rejection):
            raise RuntimeError(rejection)

    def on_update(self, status):
        launched, status = status.task_id, self.queue.on_update(status)
        if status and status.state is proffer.TaskState.FINISHED:
            subprocess.run(["proffer", "logs", launched], check=True)
        elif status and status.state.is_terminal:
            raise RuntimeError(status)

    def after_events(self):
        self.queue.after_events()


scheduler = Squares()
# The tasks are short, so a drain can wait for them.
outcome = scheduler.start("squares", drain_policy=proffer.DrainPolicy.MOVE_TASKS)
outcome.add_done_callback(lambda ended: print(repr(ended.exception()), flush=True))
for line in sys.stdin:
    scheduler.call_soon(functools.partial(scheduler.push, int(line)))
scheduler.teardown()
outcome.result()
