"""A work queue that scales with its backlog. Each job is a shell script that runs as one task.

    work_queue.py serve               runs a scheduler. A second one waits as a standby
    work_queue.py submit JOB SCRIPT   adds a job unless its name is known, and prints its state

Both need the same secret in WORK_QUEUE_SECRET. It signs the requests, but does not encrypt them.

The jobs are in the framework's stored state. You can kill a scheduler at any time: no job is lost, and none runs twice.
"""

import argparse
import hmac
import http.server
import json
import os
import re
import secrets
import sys
import threading
import urllib.error
import urllib.parse
import urllib.request
from concurrent import futures
from dataclasses import asdict, dataclass

import proffer
from proffer import RejectionKind, TaskState

TIMEOUT = 20
SCRIPT_BYTES_MAX = 64 * 1024
# The rest is for what launches add to the jobs.
BACKLOG_BYTES_MAX = proffer.State.SIZE_MAX // 3
# The latest results are kept, so that a client can repeat a request whose answer was lost.
RESULTS_MAX = 1000
# The task never started, or its machine is gone. An UNREACHABLE task may still run, so it is not retried.
RETRIED = {TaskState.UNKNOWN, TaskState.DROPPED, TaskState.GONE, TaskState.GONE_BY_OPERATOR}
EVICTIONS = {proffer.Reason.CONTAINER_PREEMPTED, proffer.Reason.AGENT_DRAINING}


@dataclass
class Job:
    state: str
    """One of waiting, running, done and failed."""
    script: str = ""
    task_id: str = ""
    agent_id: str = ""
    changed: int = 0
    """Orders the jobs by their last change."""


class WorkQueue(proffer.Scheduler):
    def __init__(self, needed: proffer.Resources) -> None:
        self.needed = needed
        self.jobs: dict[str, Job] = {}
        self.changes = 0
        self.is_active = False
        self.wants_offers = True

    def on_subscribed(self, framework_id: str, resumed: bool) -> None:
        if self.is_active:
            return
        self.is_active = True
        for name, value in self.state.items():
            self.jobs[name] = Job(**json.loads(value))
            self.changes = max(self.changes, self.jobs[name].changed)
        # The previous scheduler may have died between storing a launch and sending it. The answer is then GONE.
        # Without the task's agent, the master could not answer while any other agent is missing.
        self.reconcile({job.task_id: job.agent_id for job in self.jobs.values() if job.state == "running"})

    def on_offers(self, offers: list[proffer.Offer]) -> None:
        backlog = self.names("waiting")
        for offer in offers:
            packing = proffer.Packing(offer)
            tasks = []
            while backlog and (resources := packing.take(self.needed)):
                name = backlog.pop(0)
                # Every attempt needs a new task id.
                job = Job("running", self.jobs[name].script, f"{name}.{secrets.token_hex(4)}", offer.agent_id)
                self.store(name, job)
                tasks.append(proffer.Task(job.task_id, job.script, resources=resources))
            self.launch(offer, tasks)

    def on_update(self, status: proffer.TaskStatus) -> None:
        was_evicted = status.state is TaskState.KILLED and status.reason in EVICTIONS
        if status.state in RETRIED or was_evicted:
            self.end(status.task_id, "waiting")
        elif status.state.is_terminal:
            self.end(status.task_id, "done" if status.state is TaskState.FINISHED else "failed")

    def on_rejected(self, task_id: str, rejection: proffer.Rejection) -> None:
        print(task_id, rejection, flush=True)
        is_final = rejection.kind in (RejectionKind.INVALID, RejectionKind.UNAUTHORIZED)
        self.end(task_id, "failed" if is_final else "waiting")

    def after_events(self) -> None:
        for name in self.names("done", "failed")[:-RESULTS_MAX]:
            del self.jobs[name]
            del self.state[name]
        has_backlog = bool(self.names("waiting"))
        if self.is_active and has_backlog != self.wants_offers:
            self.wants_offers = has_backlog
            if has_backlog:
                self.revive()
            else:
                self.suppress()

    def add(self, name: str, script: str, reply: "futures.Future[str]") -> None:
        if not self.is_active:
            reply.set_exception(OSError("this scheduler is a standby"))
        elif name not in self.jobs and self.state.size > BACKLOG_BYTES_MAX:
            reply.set_exception(OSError("the queue is full"))
        else:
            if name not in self.jobs:
                self.store(name, Job("waiting", script))
            reply.set_result(self.jobs[name].state)

    def end(self, task_id: str, state: str) -> None:
        """After a takeover, the same update may arrive again."""
        name = task_id.partition(".")[0]
        job = self.jobs.get(name)
        if job and job.task_id == task_id:
            self.store(name, Job(state, job.script if state == "waiting" else ""))

    def store(self, name: str, job: Job) -> None:
        """The master has the change before the launches and acknowledgements of this batch leave."""
        self.changes += 1
        job.changed = self.changes
        self.jobs[name] = job
        self.state[name] = json.dumps(asdict(job)).encode()
        print(name, job.state, flush=True)

    def names(self, *states: str) -> list[str]:
        found = [name for name, job in self.jobs.items() if job.state in states]
        return sorted(found, key=lambda name: self.jobs[name].changed)


def sign(path: str, script: bytes) -> str:
    return hmac.new(os.environb[b"WORK_QUEUE_SECRET"], path.encode() + b"\n" + script, "sha256").hexdigest()


def listen(queue: WorkQueue, host: str, port: int) -> str:
    """Serves PUT /JOB on other threads, and returns the URL."""

    class Request(http.server.BaseHTTPRequestHandler):
        timeout = TIMEOUT

        def do_PUT(self) -> None:
            try:
                code, text = 200, self.add_job()
            except ValueError as error:
                code, text = 400, str(error)
            except (OSError, futures.TimeoutError, proffer.ProfferError) as error:
                code, text = 503, f"try again: {str(error) or 'no answer in time'}"
            self.send_response(code)
            self.end_headers()
            self.wfile.write(text.encode())

        def add_job(self) -> str:
            size = int(self.headers.get("Content-Length", 0))
            if not 0 < size <= SCRIPT_BYTES_MAX:
                raise ValueError(f"a script must have 1 to {SCRIPT_BYTES_MAX} bytes")
            script = self.rfile.read(size)
            if not hmac.compare_digest(self.headers.get("Signature", "").encode(), sign(self.path, script).encode()):
                raise ValueError("the secret is wrong")
            if not re.fullmatch(r"/[A-Za-z0-9][\w-]{0,99}", self.path, re.ASCII) or b"\0" in script:
                raise ValueError("a name must have 1 to 100 letters, digits, - or _, and a script no NUL")
            reply: futures.Future[str] = futures.Future()
            queue.call_soon(queue.add, self.path[1:], script.decode(), reply)
            state = reply.result(TIMEOUT)
            queue.state.stored().result(TIMEOUT)
            return state

        def log_message(self, *_: object) -> None:
            """The scheduler prints each change of a job."""

    server = http.server.ThreadingHTTPServer((host, port), Request)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://{host}:{server.server_port}"


def submit(operator: proffer.Operator, queue: str, name: str, script: str, owner: str = "") -> str:
    """Returns the job's state. After an error, it is safe to call this again."""
    # Each user has their own names, so another user's queue may have this name too.
    principal = f"user:{owner}" if owner else operator.who_am_i().principal
    running = [one for one in operator.frameworks() if one.named and one.connected]
    found = [one for one in running if one.principal == principal and one.info.name == queue]
    if not found:
        raise OSError(f"{principal} runs no queue with the name {queue}")
    # The framework's description is that of its active scheduler.
    path = "/" + urllib.parse.quote(name, safe="")
    headers = {"Signature": sign(path, script.encode())}
    request = urllib.request.Request(found[0].info.webui_url + path, script.encode(), headers, method="PUT")
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=3 * TIMEOUT) as answer:
            return answer.read().decode()
    except urllib.error.HTTPError as error:
        raise OSError(error.read().decode()) from None


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--name", default="work-queue", help="The queue's name. Default: work-queue")
    commands = parser.add_subparsers(dest="command", required=True)
    server = commands.add_parser("serve")
    server.add_argument("--role", default="*", help="The role of the jobs. Default: *")
    server.add_argument("--cpus", type=float, default=1, help="CPUs per job. Default: 1")
    server.add_argument("--mem", type=int, default=128, help="Memory per job in MiB. Default: 128")
    server.add_argument("--host", default="127.0.0.1", help="The address for clients. Default: 127.0.0.1")
    server.add_argument("--port", type=int, default=0, help="The port for clients. Default: any free one")
    client = commands.add_parser("submit")
    client.add_argument("--owner", default="", help="The user who runs the queue. Default: you")
    client.add_argument("job")
    client.add_argument("script")
    arguments = parser.parse_args()
    if not os.environ.get("WORK_QUEUE_SECRET"):
        parser.error("set WORK_QUEUE_SECRET")
    if arguments.command == "serve" and not (arguments.cpus >= 0.001 and arguments.mem > 0):
        parser.error("--cpus and --mem must be positive")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    try:
        if arguments.command == "submit":
            print(submit(proffer.Operator(), arguments.name, arguments.job, arguments.script, arguments.owner))
        else:
            queue = WorkQueue(proffer.Resources(cpus=arguments.cpus, mem=arguments.mem))
            url = listen(queue, arguments.host, arguments.port)
            queue.run(arguments.name, named=True, roles=arguments.role, webui_url=url)
    except (OSError, ValueError, proffer.ProfferError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
