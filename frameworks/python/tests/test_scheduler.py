"""Schedulers on real clusters."""

import asyncio
import queue
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

import proffer
from clusters import SHORT_SESSION
from processes import free_port, until
from proffer import Resources, Task, TaskState, errors

MANUAL = Path(__file__).parents[3] / "docs"
TIMEOUT = 60


class Runner(proffer.Scheduler):
    """Launches tasks, and passes what it sees to the test's thread."""

    def __init__(self, *tasks):
        self.waiting = list(tasks)
        self.seen = queue.Queue()

    def on_subscribed(self, framework_id, resumed):
        self.seen.put("subscribed")

    def on_offers(self, offers):
        acceptances, self.waiting = proffer.pack(offers, self.waiting)
        self.accept(acceptances)
        if not self.waiting:
            self.suppress()

    def on_update(self, status):
        self.status = status
        self.seen.put(f"{status.task_id} {status.state}")

    def on_rejected(self, task_id, rejection):
        self.seen.put(f"{task_id} rejected: {rejection}")

    def add(self, task):
        self.call_soon(lambda: (self.waiting.append(task), self.revive()))

    def expect(self, pattern):
        while not re.search(pattern, self.seen.get(timeout=TIMEOUT)):
            pass


def small(task_id, command="sleep 600", **settings):
    return Task(task_id, command, cpus=0.1, mem=32, **settings)


def framework(cluster, framework_id):
    with cluster.client() as client:
        return next((one for one in proffer.Operator(client).frameworks() if one.id == framework_id), None)


@pytest.mark.parametrize(
    ("page", "section", "outputs"),
    [
        ("frameworks/python.md", "Run one task", ["hello FINISHED"]),
        ("reference/frameworks/task-queue.md", "Many tasks", [r"(square-\d+ FINISHED .*\n){20}"]),
        ("reference/frameworks/python.md", "Threads and asyncio", ["1000", "FINISHED .*on agent"]),
    ],
)
def test_the_manuals_examples_run(secured_cluster, page, section, outputs):
    text = (MANUAL / page).read_text().split(f"# {section}\n")[1].split("\n## ")[0]
    for example, output in zip(re.findall(r"```python\n(.*?)```", text, re.DOTALL), outputs, strict=True):
        command = [sys.executable, "-c", example]
        done = subprocess.run(command, env=secured_cluster.environment, capture_output=True, text=True, timeout=TIMEOUT)
        assert done.returncode == 0, done.stderr
        assert re.search(output, done.stdout)


def test_the_next_scheduler_gets_the_update_whose_handler_failed(open_cluster, tmp_path):
    class Failing(Runner):
        def on_update(self, status):
            if status.state.is_terminal:
                raise OSError("the disk is full")

    settings = {"master": open_cluster.client(), "id_file": tmp_path / "id"}
    first, second, third = Failing(small("a", "exit 3")), Runner(), Runner()
    with pytest.raises(OSError, match="the disk is full"):
        first.run(**settings)
    superseded = second.start(**settings)
    second.expect("a FAILED")
    assert (second.status.exit_code, second.framework_id) == (3, first.framework_id)

    removed = third.start(**settings)
    third.expect("subscribed")
    assert isinstance(superseded.exception(TIMEOUT), errors.Superseded)
    with open_cluster.client() as client:
        proffer.Operator(client).teardown(third.framework_id)
    assert isinstance(removed.exception(TIMEOUT), errors.FrameworkRemoved)
    assert not (tmp_path / "id").exists()


def test_the_master_accepts_all_kinds_of_settings_and_names_wrong_ones(open_cluster, evidence):
    (evidence / "input").write_text("fetched ")
    task = small(
        "a",
        "cat input secret; touch shared/file; exec sleep 600",
        uris=[str(evidence / "input"), proffer.Uri(secret=b"hidden", output_file="secret")],
        directories=[proffer.Directory("shared", source="data")],
        health_check=proffer.HealthCheck(command="test -e shared/file", interval=0.05),
        discovery=proffer.Discovery("web", [proffer.DiscoveryPort(80, "http")]),
        report_output=True,
    )
    scheduler = Runner(small("wrong", uris=["ftp://nowhere/file"]), task)
    outcome = scheduler.start(master=open_cluster.client())
    scheduler.expect(r"wrong rejected: .*uris\[0\].value: .* must begin with http")
    until("the task is healthy", lambda: hasattr(scheduler, "status") and scheduler.status.healthy)
    scheduler.kill("a", grace=0)
    scheduler.expect("a KILLED")
    assert scheduler.status.output.stdout == b"fetched hidden"
    scheduler.teardown()
    outcome.result(TIMEOUT)


def test_handlers_and_other_threads_get_answers(open_cluster):
    class Asking(Runner):
        def on_subscribed(self, framework_id, resumed):
            self.seen.put(self.explain(Resources(cpus=1000)).result().reasons[0].code)

    scheduler, agent_id = Asking(), open_cluster.agent_ids[0]
    outcome = scheduler.start(master=open_cluster.client(), roles="asking", suppressed=True)
    scheduler.expect("impossible")
    with pytest.raises(errors.Conflict):
        scheduler.reserve(agent_id, "large", "asking", Resources(cpus=1000)).result(TIMEOUT)
    assert scheduler.send_message(agent_id, "none", b"hello").result(TIMEOUT) is True
    scheduler.update_framework(labels={"team": "a"})
    until("the labels change", lambda: framework(open_cluster, scheduler.framework_id).info.labels)
    assert framework(open_cluster, scheduler.framework_id).suppressed_roles == ["asking"]
    scheduler.teardown()
    outcome.result(TIMEOUT)


def test_a_scheduler_that_cannot_subscribe_says_why(secured_cluster, caplog):
    nobody = f"127.0.0.1:{free_port()}"
    scheduler = Runner()
    answer = scheduler.explain()
    with pytest.raises(errors.NoLeader, match="no subscription within the connect timeout"):
        scheduler.run(master=nobody, connect_timeout=0.2)
    assert isinstance(answer.exception(0), proffer.SchedulerStopped)

    outcome = scheduler.start(master=nobody)
    until("the reason is logged", lambda: nobody in caplog.text)
    scheduler.stop()
    outcome.result(TIMEOUT)

    wrong = secured_cluster.token[:-4] + "0000"
    with pytest.raises(errors.Unauthenticated):
        Runner().run(master=proffer.Cluster(secured_cluster.master, token=wrong))


INTERRUPTED = """
import asyncio, proffer

class Plain(proffer.Scheduler):
    def on_subscribed(self, framework_id, resumed):
        print(framework_id, flush=True)

class Async(proffer.AsyncScheduler):
    async def on_subscribed(self, framework_id, resumed):
        print(framework_id, flush=True)
        await asyncio.Event().wait()

    async def on_interrupt(self):
        self.teardown()

try:
    {}
except KeyboardInterrupt:
    print("interrupted")
"""


@pytest.mark.parametrize(
    ("line", "stays"),
    [("Plain().run(suppressed=True)", True), ("asyncio.run(Async().run(suppressed=True))", False)],
)
def test_ctrl_c_calls_on_interrupt(open_cluster, line, stays):
    # A shell starts background jobs, such as a test run, with SIGINT ignored.
    program = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)" + INTERRUPTED.format(line)
    command = [sys.executable, "-c", program]
    with subprocess.Popen(command, env=open_cluster.environment, stdout=subprocess.PIPE, text=True) as process:
        framework_id = process.stdout.readline().strip()
        process.send_signal(signal.SIGINT)
        assert process.stdout.read() == "interrupted\n"
    record = framework(open_cluster, framework_id)
    assert (record is not None and not record.removed) == stays
    if stays:
        open_cluster.run("teardown", framework_id)


INTERRUPTED_TWICE = """
import signal, sys, traceback, proffer

ending, grpc_function, event, lock_function = sys.argv[1:]

def interrupt_inside_grpc(frame, seen, _):
    if (frame.f_back.f_code.co_name, seen, frame.f_code.co_name) == (grpc_function, event, lock_function):
        sys.setprofile(None)
        print("second", flush=True)
        signal.raise_signal(signal.SIGINT)

class Twice(proffer.Scheduler):
    def on_subscribed(self, framework_id, resumed):
        signal.raise_signal(signal.SIGINT)

    def on_interrupt(self):
        getattr(self, ending)()
        sys.setprofile(interrupt_inside_grpc)

signal.signal(signal.SIGINT, signal.default_int_handler)
try:
    Twice().run(suppressed=True, failover_timeout=0)
except KeyboardInterrupt:
    print("interrupted")
    traceback.print_exc()
"""


@pytest.mark.parametrize(
    "moment", ["stop _close c_return wait", "teardown create call __exit__"], ids=["closing", "calling"]
)
def test_a_second_ctrl_c_waits_until_grpc_has_returned(open_cluster, moment):
    command = [sys.executable, "-c", INTERRUPTED_TWICE, *moment.split()]
    done = subprocess.run(command, env=open_cluster.environment, capture_output=True, text=True, timeout=TIMEOUT)
    assert (done.returncode, done.stdout) == (0, "second\ninterrupted\n"), done.stderr
    # Whether an interrupted grpcio hangs depends on its threads, so the exception must not pass through it at all.
    assert "grpc/_channel.py" not in done.stderr


def test_other_coroutines_use_an_async_scheduler(open_cluster):
    class Waiting(proffer.AsyncScheduler):
        async def on_offers(self, offers):
            self.suppress()
            self.launch(offers[0], small("a", "true"))
            self.decline(offers[1:])

        async def on_update(self, status):
            if status.state is TaskState.FINISHED:
                with pytest.raises(RuntimeError, match="use await"):
                    until("an answer is late", lambda: self.explain().result() is None)
                self.finished.set_result(await asyncio.gather(self.explain(), self.explain("a")))

    async def main():
        scheduler = Waiting()
        scheduler.finished = asyncio.get_running_loop().create_future()
        running = asyncio.create_task(scheduler.run(master=open_cluster.client()))
        assert all(answer.summary for answer in await scheduler.finished)
        assert (await scheduler.explain(Resources(cpus=1000))).reasons[0].code == "impossible"
        scheduler.teardown()
        await running

    asyncio.run(main())


@pytest.mark.slow
def test_a_scheduler_follows_a_frozen_leaders_successor(start_cluster):
    cluster = start_cluster(masters=3, secure=True, zk_session=SHORT_SESSION)
    scheduler = Runner(small("a"))
    outcome = scheduler.start(master=proffer.Cluster(cluster.master, token=cluster.token))
    scheduler.expect("a RUNNING")
    cluster.processes[f"master{cluster.leader()}"].send_signal(signal.SIGSTOP)
    scheduler.kill("a")
    scheduler.expect("subscribed")
    scheduler.expect("a KILLED")
    scheduler.add(small("b", "true"))
    scheduler.expect("b FINISHED")
    scheduler.teardown()
    outcome.result(TIMEOUT)
