"""An executor that does what its tasks' data say. The arguments are its kind and a directory for evidence."""

import asyncio
import os
import sys
import threading
import time
from pathlib import Path

import proffer
from proffer import TaskState

DIRECTORY = Path(sys.argv[2])


def note(line):
    with open(DIRECTORY / "evidence", "a") as evidence:
        evidence.write(f"{line}\n")


class Plain(proffer.Executor):
    def on_connected(self, agent_id, hostname):
        note(f"connected {agent_id} {hostname}")

    def on_disconnected(self):
        note(f"disconnected, sent {self.send_message(b'lost')}")

    def on_launch(self, launches, group):
        for launch in launches:
            task = launch.task
            note(f"launch {task.id} group={group}")
            self.update(task.id, TaskState.RUNNING, labels={"pid": str(os.getpid()), "sandbox": str(launch.sandbox)})
            match task.data.rstrip():
                case b"finish":
                    output = proffer.TaskOutput(b"out", b"err")
                    self.update(task.id, TaskState.FINISHED, "bad \udcff", data=b"42", exit_code=0, output=output)
                    assert not self.update(task.id, TaskState.FAILED)
                case b"append":
                    (launch.sandbox / "own").write_text(task.id)
                    with open(launch.sandbox / "data/rows", "a") as rows:
                        rows.write(task.id)
                    self.update(task.id, TaskState.FINISHED, data=(launch.sandbox / "data/rows").read_bytes())
                case b"large":
                    self.update(task.id, TaskState.FINISHED, data=bytes(1 << 20))
                case b"raise":
                    raise ValueError("no such model")
                case b"exit":
                    self.update(task.id, TaskState.FINISHED, data=bytes(400_000))
                    sys.exit(0)
                case b"gate":
                    threading.Thread(target=self.finish_at_gate, args=[task.id], daemon=True).start()

    def finish_at_gate(self, task_id):
        while not (DIRECTORY / "gate").exists():
            time.sleep(0.02)
        self.update(task_id, TaskState.RUNNING, "at the gate")
        self.update(task_id, TaskState.FINISHED, data=task_id.encode().ljust(400_000))
        note(f"finished {task_id}")

    def on_kill(self, task_id, grace, drain):
        note(f"kill {task_id} {grace} {drain}")
        self.update(task_id, TaskState.KILLED)

    def on_message(self, data):
        if data == b"stop":
            self.stop()
        self.send_message(data[::-1])

    def on_shutdown(self):
        note("shutdown")


def as_coroutine(handler):
    async def handle(*arguments):
        await asyncio.sleep(0)
        handler(*arguments)

    return handle


HANDLERS = {name: as_coroutine(value) for name, value in vars(Plain).items() if name.startswith("on_")}
Async = type("Async", (proffer.AsyncExecutor,), {**HANDLERS, "finish_at_gate": Plain.finish_at_gate})
Mixed = type("Mixed", (Plain,), {"on_launch": HANDLERS["on_launch"]})

try:
    asyncio.run(Async().run()) if sys.argv[1] == "async" else {"plain": Plain, "mixed": Mixed}[sys.argv[1]]().run()
except Exception as error:
    note(f"raised {type(error).__name__}: {error}")
    raise
note("returned")
