"""Executor and AsyncExecutor, started by real agents."""

import asyncio
import contextlib
import os
import queue
import shutil
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import pytest

import proffer
from processes import until
from proffer import Reason, TaskState
from proffer.errors import ConfigurationError
from proffer.executor.updates import Updates
from proffer.v1 import executor_pb2, types_pb2
from wheels import only_from

PROGRAM = Path(__file__).with_name("scripted_executor.py")
both_kinds = pytest.mark.parametrize("kind", ["plain", "async"])


class Client(proffer.Scheduler):
    """Launches tasks on one agent with the scripted executor, and collects what comes back."""

    def __init__(self, cluster, kind):
        self.agent_id = cluster.agent_ids[0]
        self.directory = Path(tempfile.mkdtemp(dir=cluster.directory))
        command = [sys.executable, str(PROGRAM), kind, str(self.directory)]
        self.executor = proffer.ExecutorInfo("scripted", command, cpus=0.1, mem=256)
        self.offers, self.messages, self.statuses = queue.SimpleQueue(), queue.SimpleQueue(), {}
        self.rejections = queue.SimpleQueue()

    def on_offers(self, offers):
        for offer in offers:
            self.offers.put(offer) if offer.agent_id == self.agent_id else self.decline(offer)

    def on_update(self, status):
        if status.source is not proffer.Source.MASTER:
            self.statuses.setdefault(status.task_id, []).append(status)

    def on_rejected(self, task_id, rejection):
        super().on_rejected(task_id, rejection)
        self.rejections.put(rejection)

    def on_message(self, agent_id, executor_id, data):
        self.messages.put(data)

    def begin(self, *tasks, group=False):
        # What an earlier test frees late comes in a small offer of its own.
        offers = []
        while sum(offer.resources.cpus for offer in offers) < 1:
            offers.append(self.offers.get(timeout=60))
        self.launch(offers, tasks, executor=self.executor, group=group, refuse=0)

    def tell(self, data):
        assert self.send_message(self.agent_id, "scripted", data).result(60)

    def reaches(self, task_id, state):
        def find():
            return next((status for status in self.statuses.get(task_id, []) if status.state is state), None)

        return until(f"{task_id} is {state}", find)

    def evidence(self):
        path = self.directory / "evidence"
        return path.read_text().splitlines() if path.exists() else []

    def noted(self, line):
        until(f"the executor notes {line!r}", lambda: line in self.evidence())


@contextlib.contextmanager
def subscribed(cluster, kind):
    client = Client(cluster, kind)
    with cluster.client() as connection:
        done = client.start("executors", connection)
        try:
            yield client
        finally:
            client.teardown()
            done.result(60)


def task(id, script, **settings):
    return proffer.Task(id, cpus=0.1, mem=8, data=script, **settings)


@both_kinds
def test_results_messages_kills_and_shutdown(open_cluster, kind):
    with subscribed(open_cluster, kind) as client:
        client.begin(
            task("result", b"finish", report_output=True),
            task("large", b"large"),
            task("own", b"wait", kill_grace=7, kill_drain=2),
            task("given", b"wait", kill_grace=7, kill_drain=2),
            task("last", b"wait", kill_drain=2),
        )
        result = client.reaches("result", TaskState.FINISHED)
        assert (result.data, result.exit_code, result.message) == (b"42", 0, "bad \\udcff")
        assert result.output == proffer.TaskOutput(b"out", b"err")
        assert "FINISHED update, which has 1048576 bytes" in client.reaches("large", TaskState.FAILED).message
        assert Path(client.reaches("last", TaskState.RUNNING).labels["sandbox"]).name == "last"

        message = b"abcd" * (128 * 1024)
        client.tell(message)
        assert client.messages.get(timeout=60) == message[::-1]

        client.kill("own")
        client.reaches("own", TaskState.KILLED)
        client.kill("given", grace=1, drain=0)
        client.reaches("given", TaskState.KILLED)
    client.noted("returned")
    evidence = client.evidence()
    assert evidence[0] == f"connected {client.agent_id} agent0"
    assert evidence[6:] == ["kill own 7.0 2.0", "kill given 1.0 0.0", "kill last 5.0 0.0", "shutdown", "returned"]


@both_kinds
def test_updates_made_while_the_agent_is_down_arrive_once_and_in_order(start_cluster, kind):
    cluster = start_cluster()
    # Their results do not fit into one call.
    gated = ["a", "b", "c"]
    with subscribed(cluster, kind) as client:
        client.begin(*(task(id, b"gate") for id in gated), task("stays", b"wait"))
        pid = client.reaches("stays", TaskState.RUNNING).labels["pid"]
        cluster.kill_agent(0)
        client.noted("disconnected, sent False")
        (client.directory / "gate").touch()
        for id in gated:
            client.noted(f"finished {id}")
        cluster.start_agent(0)
        for id in gated:
            assert client.reaches(id, TaskState.FINISHED).data.rstrip() == id.encode()
            steps = [(status.state.name, status.message) for status in client.statuses[id]]
            assert steps == [("RUNNING", ""), ("RUNNING", "at the gate"), ("FINISHED", "")]
        client.kill("stays")
        assert client.reaches("stays", TaskState.KILLED).source is proffer.Source.EXECUTOR
        assert Path(f"/proc/{pid}").exists()
    client.noted("returned")
    assert [line.split()[1] for line in client.evidence() if line.startswith("launch")] == [*gated, "stays"]
    assert sum(line.startswith("connected") for line in client.evidence()) == 2


@both_kinds
def test_an_exception_in_a_handler_fails_the_tasks_and_is_raised(open_cluster, kind):
    with subscribed(open_cluster, kind) as client:
        client.begin(task("running", b"wait"))
        client.reaches("running", TaskState.RUNNING)
        client.begin(task("a-before", b"finish"), task("b-raises", b"raise"), task("c-after", b"wait"))
        client.reaches("a-before", TaskState.FINISHED)
        for id in ("running", "b-raises", "c-after"):
            status = client.reaches(id, TaskState.FAILED)
            assert status.message == "a handler of the executor raised ValueError: no such model"
            assert status.reason is Reason.EXECUTOR_TERMINATED
        client.noted("raised ValueError: no such model")


@both_kinds
def test_exit_in_a_handler_keeps_its_updates(open_cluster, kind):
    with subscribed(open_cluster, kind) as client:
        client.begin(task("running", b"wait"))
        client.reaches("running", TaskState.RUNNING)
        client.begin(task("exits", b"exit"))
        assert "raised SystemExit" in client.reaches("running", TaskState.FAILED).message
        client.reaches("exits", TaskState.FINISHED)
        assert "returned" not in client.evidence()


def test_an_async_handler_in_a_plain_executor_is_an_error(open_cluster):
    with subscribed(open_cluster, "mixed") as client:
        client.begin(task("a", b"wait"))
        assert "derive the class from AsyncExecutor" in client.reaches("a", TaskState.FAILED).message


def test_stop_waits_for_running_tasks(open_cluster):
    with subscribed(open_cluster, "plain") as client:
        client.begin(task("a", b"gate"), task("b", b"gate"), group=True)
        client.reaches("b", TaskState.RUNNING)
        client.tell(b"stop")
        assert client.messages.get(timeout=60) == b"pots"
        (client.directory / "gate").touch()
        client.reaches("a", TaskState.FINISHED)
        client.reaches("b", TaskState.FINISHED)
        client.noted("returned")
        assert "launch a group=True" in client.evidence()


def test_a_scheduler_replaces_its_idle_executor_and_shuts_it_down(open_cluster):
    with subscribed(open_cluster, "plain") as client:
        client.begin(task("old", b"wait"))
        old = client.reaches("old", TaskState.RUNNING).labels["pid"]
        command = [sys.executable, str(PROGRAM), "async", str(client.directory)]
        client.executor = proffer.ExecutorInfo("scripted", command, cpus=0.1, mem=256)
        client.begin(task("early", b"wait"))
        assert client.rejections.get(timeout=60).kind is proffer.RejectionKind.CONFLICT
        client.kill("old")
        client.reaches("old", TaskState.KILLED)

        client.begin(task("new", b"wait"))
        new = client.reaches("new", TaskState.RUNNING).labels["pid"]
        assert new != old and not Path("/proc", old).exists()
        assert client.shutdown_executor(client.agent_id, "scripted").result(60)
        client.reaches("new", TaskState.KILLED)
        until("the executor has ended", lambda: not Path("/proc", new).exists())


def test_tasks_get_their_sandbox_and_a_volume_that_outlives_them(start_cluster):
    cluster = start_cluster(resources="cpus:2;mem:1024;disk:100")
    client = Client(cluster, "plain")
    outcome = client.start("stateful", cluster.master, roles="shop")
    client.offers.get(timeout=60)
    client.reserve(client.agent_id, "node", "shop", volumes={"db": 10}).result(60)

    def launch(name, path):
        while True:
            offer = client.offers.get(timeout=60)
            if volume := proffer.Resources.of(item for item in offer.resources.items() if item[0].volume_id):
                break
            client.decline(offer, 0.1)
        mounts = [proffer.Directory(path, volume_id="db")]
        appending = proffer.Task(name, data=b"append", cpus=0.1, resources=volume, directories=mounts)
        client.launch(offer, appending, executor=client.executor, refuse=0)

    launch("absolute", "/data")
    assert client.rejections.get(timeout=60).field.endswith("command.directories[0].path")
    for name, rows in [("a", b"a"), ("b", b"ab")]:
        launch(name, "data")
        assert client.reaches(name, TaskState.FINISHED).data == rows
    client.teardown()
    outcome.result(60)


def test_the_example_of_the_manual(secured_cluster, tmp_path, evidence):
    page = (Path(__file__).parents[3] / "docs/reference/frameworks/executors.md").read_text("utf-8")
    source = page.split("## An executor in Python")[1].split("```python")[1].split("```")[0]
    with subscribed(secured_cluster, "async") as client:
        (tmp_path / "timer.py").write_text(source)
        # The tests' own wheels stand in for the index.
        wheels = shutil.copytree(os.environ["PIP_FIND_LINKS"], evidence / "wheels")
        settings = {"project": tmp_path, "requirements": only_from(wheels), "cpus": 0.1, "mem": 256}
        client.executor = proffer.ExecutorInfo("timer", ["python", "timer.py"], **settings)
        client.begin(task("short", b"0.01"), task("long", b"3600"))
        client.reaches("short", TaskState.FINISHED)
        client.kill("long")
        client.reaches("long", TaskState.KILLED)


def test_an_unknown_executor_gets_the_agents_refusal(open_cluster, tmp_path):
    # These characters have a meaning in grpcio's addresses.
    socket = tmp_path / "a b%41?#"
    socket.symlink_to(open_cluster.directory / "agent0/agent.sock")
    variables = dict.fromkeys(["PROFFER_FRAMEWORK_ID", "PROFFER_EXECUTOR_ID", "PROFFER_EXECUTOR_TOKEN"], "unknown")
    environment = {**open_cluster.environment, **variables, "PROFFER_AGENT_SOCKET": socket, "PROFFER_SANDBOX": tmp_path}
    done = subprocess.run(
        [sys.executable, PROGRAM, "plain", tmp_path], env=environment, capture_output=True, timeout=60
    )
    assert done.returncode == 1
    assert b"NotFound: the agent does not know this executor" in done.stderr


@pytest.mark.parametrize("ending", ["stop", "cancel"])
def test_an_executor_can_end_while_its_agent_is_down(monkeypatch, tmp_path, ending):
    for name in ("AGENT_SOCKET", "FRAMEWORK_ID", "EXECUTOR_ID", "EXECUTOR_TOKEN", "SANDBOX"):
        monkeypatch.setenv(f"PROFFER_{name}", str(tmp_path / "missing"))

    class AsyncIdle(proffer.AsyncExecutor):
        on_launch = on_kill = None

    async def main():
        executor = AsyncIdle()
        running = asyncio.create_task(executor.run())
        await asyncio.sleep(0)
        executor.stop() if ending == "stop" else running.cancel()
        await asyncio.wait([running])
        assert running.result() is None if ending == "stop" else running.cancelled()

    asyncio.run(main())
    assert "proffer-executor" not in [thread.name for thread in threading.enumerate()]


class Idle(proffer.Executor):
    def on_launch(self, launches, group):
        pass

    def on_kill(self, task_id, grace, drain):
        pass


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (lambda executor: executor.run(), ConfigurationError, "PROFFER_AGENT_SOCKET is not set"),
        (lambda executor: executor.stop(), RuntimeError, "not running"),
        (lambda executor: executor.update("a", TaskState.GONE), ValueError, "cannot report .*GONE"),
        (lambda executor: executor.update("a", "RUNNING"), ValueError, "use TaskState"),
        (lambda executor: executor.update("a", TaskState.RUNNING, data="x"), TypeError, "must be bytes"),
        (lambda executor: executor.update("a", TaskState.RUNNING, labels={"": "x"}), ValueError, "label's name"),
        (lambda executor: executor.send_message(bytes(512 * 1024 + 1)), ValueError, "at most 524288"),
    ],
)
def test_invalid_calls_name_their_cause(call, error, text):
    with pytest.raises(error, match=text):
        call(Idle())


def test_a_subscription_repeats_only_unacknowledged_updates_and_lists_the_tasks_of_later_calls():
    updates = Updates()
    for id in "abc":
        assert updates.begin(types_pb2.TaskInfo(id=id))
        updates.add(types_pb2.TaskStatus(task_id=id, state=types_pb2.TASK_RUNNING))
        updates.acknowledge(id, 1)
    assert not updates.begin(types_pb2.TaskInfo(id="a"))
    for id in "ab":
        updates.add(types_pb2.TaskStatus(task_id=id, state=types_pb2.TASK_FINISHED, data=bytes(400_000)))
    first, second = updates.subscription(executor_pb2.ExecutorSubscribe())
    assert [(update.status.task_id, update.number) for update in first.subscribe.unacknowledged] == [("a", 2)]
    assert [(update.status.task_id, update.number) for update in second.updates.updates] == [("b", 2)]
    assert sorted(first.subscribe.task_ids) == ["b", "c"]
    with pytest.raises(ValueError, match="has run, so it cannot be DROPPED"):
        updates.add(types_pb2.TaskStatus(task_id="c", state=types_pb2.TASK_DROPPED))
