"""The sample frameworks, run as programs."""

import contextlib
import itertools
import math
import random
import re
import runpy
import shutil
import signal
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import Future
from functools import partial
from pathlib import Path

import pytest

import proffer
from processes import free_port, until

SAMPLES = Path(__file__).parent.parent / "samples"


@contextlib.contextmanager
def sample(cluster, name, *arguments):
    """Runs a sample, and kills it with SIGKILL at the end of the block."""
    command = [sys.executable, SAMPLES / f"{name}.py", *arguments]
    with subprocess.Popen(
        command, env=cluster.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def run(cluster, name, *arguments, code=0):
    with sample(cluster, name, *arguments) as process:
        output = process.stdout.read()
        assert process.wait() == code, output
        return output


@pytest.fixture
def work_queue(monkeypatch):
    """The names of the sample."""
    monkeypatch.setenv("WORK_QUEUE_SECRET", "shared")
    return runpy.run_path(str(SAMPLES / "work_queue.py"))


class Jobs:
    """A client of a work queue. Each job appends its name to a file when it starts."""

    def __init__(self, work_queue, cluster, client):
        self.directory = Path(tempfile.mkdtemp(dir=cluster.directory))
        self.directory.chmod(0o777)
        self.operator = proffer.Operator(client)
        self.send = partial(work_queue["submit"], self.operator, "work-queue")

    def submit(self, name, rest=""):
        """Repeats the request until a scheduler answers, and returns the job's state."""

        def attempt():
            with contextlib.suppress(OSError):
                return self.send(name, f"cd {self.directory}; echo {name} >>evidence; {rest}")

        return until(f"the queue has {name}", attempt)

    def wait_for(self, state, names):
        for name in names:
            until(f"{name} is {state}", lambda name=name: self.submit(name) == state)

    def framework(self):
        return next(one for one in self.operator.frameworks() if one.named and not one.removed)

    def evidence(self):
        path = self.directory / "evidence"
        return sorted(path.read_text().split()) if path.exists() else []


def test_the_work_queue_follows_its_backlog_and_its_standby_continues(start_cluster, work_queue, monkeypatch):
    cluster = start_cluster(agents=2, resources="cpus:2;mem:512")
    gate = "until [ -e gate ]; do sleep 0.25; done"
    assert "runs no queue" in run(cluster, "work_queue", "submit", "a", "true", code=1)
    with sample(cluster, "work_queue", "serve") as first, cluster.client() as client:
        jobs = Jobs(work_queue, cluster, client)
        jobs.submit("a", gate)
        until("one job runs", lambda: jobs.evidence() == ["a"])
        until("the queue wants no offers", lambda: jobs.framework().suppressed_roles)
        for name in "bcdef":
            jobs.submit(name, gate)
        until("both agents are full", lambda: jobs.evidence() == list("abcd"))
        assert run(cluster, "work_queue", "submit", "e", "true") == "waiting\n"
        assert "user:bob runs no queue" in run(cluster, "work_queue", "submit", "--owner", "bob", "e", "true", code=1)

        with sample(cluster, "work_queue", "serve") as second:
            assert "waiting as a standby" in second.stdout.readline()
            first.kill()
            jobs.submit("g", "exit 3")
            (jobs.directory / "gate").touch()
            jobs.wait_for("done", "abcdef")
            jobs.wait_for("failed", "g")
            assert jobs.evidence() == list("abcdefg")

            for name, script in [("empty", ""), ("nul", "\0"), ("no name", "true"), ("\xe4", "true")]:
                with pytest.raises(OSError, match="must have"):
                    jobs.send(name, script)
            monkeypatch.setenv("WORK_QUEUE_SECRET", "other")
            with pytest.raises(OSError, match="the secret is wrong"):
                jobs.send("h", "true")


def add_job(queue, name, script="true"):
    reply = Future()
    queue.call_soon(queue.add, name, script, reply)
    return reply


def test_a_stored_launch_that_was_never_sent_is_repeated_although_an_agent_is_dead(world, work_queue):
    class Dying(work_queue["WorkQueue"]):
        def launch(self, offer, tasks):
            self.stop()

    needed = proffer.Resources(cpus=1, mem=32)
    world.add_agent("dead")
    world.lose_agent("dead")
    world.new_leader()
    first = world.start(Dying(needed), "queue", named=True)
    add_job(first, "job")
    world.add_agent("good")
    assert first.jobs["job"].state == "running" and not world.started()
    world.restart_scheduler(work_queue["WorkQueue"](needed))
    world.advance(10)
    assert len(world.running()) == 1
    assert world.running() != [first.jobs["job"].task_id]


def test_neither_results_nor_a_backlog_overflow_the_state(world, work_queue):
    queue = world.start(work_queue["WorkQueue"](proffer.Resources(cpus=1, mem=32)), named=True)
    queue.after_events.__globals__["RESULTS_MAX"] = 3
    replies = [add_job(queue, f"job-{number:02}", "#" * 60_000) for number in range(20)]
    world.settle()
    assert [str(reply.exception()) for reply in replies[17:]] == ["None", "the queue is full", "the queue is full"]
    world.add_agent("a", "cpus:1;mem:64")
    while running := world.running():
        world.finish(running[0])
    assert list(queue.state) == ["job-15", "job-16", "job-17"]
    assert queue.state.size < 1000


@pytest.mark.requires("root")
def test_the_app_file_runs_the_work_queue_with_a_standby(start_cluster, work_queue):
    port = free_port()
    cluster = start_cluster(agents=1, secure=True, resources=f"cpus:2;mem:512;ports:[{port}-{port}]")
    port = free_port()
    cluster.resources = f"cpus:2;mem:512;ports:[{port}-{port}]"
    cluster.start_agent(1)
    cluster.start_marathon()
    cluster.run("secret", "set", "/shop/token", stdin=cluster.token)
    cluster.run("secret", "set", "/shop/work-queue", stdin="shared")
    shutil.copy(SAMPLES / "work_queue.py", cluster.directory)
    app = (SAMPLES / "work_queue.yaml").read_text().replace("/home/shop", str(cluster.directory))
    cluster.run("apply", "-f", "-", stdin=app.replace("python3", sys.executable))
    with cluster.client() as client:
        jobs = Jobs(work_queue, cluster, client)
        jobs.wait_for("done", "a")
        until("the standby waits", lambda: jobs.framework().standby_hostnames)


# It starts thousands of processes, so its duration grows with the load of the machine.
@pytest.mark.timeout(900)
@pytest.mark.slow
def test_forty_kills_of_the_scheduler_lose_and_repeat_none_of_1000_tasks(secured_cluster, work_queue):
    generator = random.Random(1)
    names = [f"job-{number:04}" for number in range(1000)]
    with secured_cluster.client() as client:
        jobs = Jobs(work_queue, secured_cluster, client)
        for first in range(0, 1000, 25):
            with sample(secured_cluster, "work_queue", "serve", "--cpus", "0.5") as scheduler:
                for name in names[first : first + 25]:
                    jobs.submit(name, f"sleep {generator.choice([0, 0, 0.05, 0.5])}")
                # Each job makes three lines. A line comes before its write, launch or acknowledgement is sent.
                lines = list(itertools.islice(scheduler.stdout, generator.randint(26, 75)))
            assert scheduler.returncode == -signal.SIGKILL, lines
        with sample(secured_cluster, "work_queue", "serve", "--cpus", "0.5"):
            jobs.wait_for("done", names)
        jobs.operator.teardown(jobs.framework().id)
    assert jobs.evidence() == names


def test_word_count_adds_up_the_counts_of_its_executors(start_cluster, tmp_path):
    cluster = start_cluster(agents=2, secure=True, resources="cpus:0.5;mem:512")
    words = random.Random(1).choices(["offer", "Agent", "größe", "task"], weights=[4, 3, 2, 1], k=100_000)
    (tmp_path / "one").write_text(" ".join(words[:70_000]), "utf-8")
    (tmp_path / "two").write_text(",\r\n".join(words[70_000:]), "utf-8")
    output = run(cluster, "word_count", tmp_path / "one", tmp_path / "two", "--top", "3")
    assert output.splitlines() == [f"{count} {word.lower()}" for word, count in Counter(words).most_common(3)]
    with cluster.client() as client:
        assert {task.agent_id for task in proffer.Operator(client).tasks()} == set(cluster.agent_ids)


@pytest.mark.requires("root", "python3")
def test_the_gang_starts_only_when_all_members_fit_and_estimates_pi(start_cluster):
    port = free_port()
    cluster = start_cluster(agents=2, resources=f"cpus:4;mem:512;ports:[{port}-{port}]")
    with sample(cluster, "monte_carlo", "--agents", "3", "--tolerance", "0.002") as gang, cluster.client() as client:
        assert "waiting: 2 of 3 agents have room\n" in gang.stdout
        assert proffer.Operator(client).tasks() == []
        cluster.start_agent(2)
        output = gang.stdout.read()
        assert gang.wait() == 0, output
        assert len({task.agent_id for task in proffer.Operator(client).tasks()}) == 3
    estimate, error, points = re.search(r"pi = (\S+) \+- (\S+) from (\d+) points", output).groups()
    assert int(points) == 900_000, "three rounds of three members"
    assert abs(float(estimate) - math.pi) < 3 * float(error) <= 0.006
