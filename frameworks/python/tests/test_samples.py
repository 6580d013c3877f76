"""The sample frameworks, run as programs."""

import contextlib
import itertools
import math
import os
import random
import re
import runpy
import signal
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

import pytest

import proffer
from processes import free_port, until
from proffer.testing import World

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


class Jobs:
    """A work queue's directory. Each job appends its name to a file when it starts."""

    def __init__(self, cluster):
        self.directory = Path(tempfile.mkdtemp(dir=cluster.directory))
        self.directory.chmod(0o777)
        self.queue = self.directory / "queue"
        (self.queue / "waiting").mkdir(parents=True)

    def script(self, name, rest=""):
        return f"cd {self.directory}; echo {name} >>evidence; {rest}"

    def submit(self, name, script):
        (self.queue / "waiting/.new").write_text(script)
        (self.queue / "waiting/.new").rename(self.queue / "waiting" / name)

    def names(self, state):
        return sorted(os.listdir(self.queue / state))

    def evidence(self):
        path = self.directory / "evidence"
        return sorted(path.read_text().split()) if path.exists() else []


def test_the_work_queue_follows_its_backlog_and_continues_after_a_kill(start_cluster):
    cluster = start_cluster(agents=2, resources="cpus:2;mem:512")
    jobs, gate = Jobs(cluster), "until [ -e gate ]; do sleep 0.25; done"
    with sample(cluster, "work_queue", jobs.queue), cluster.client() as client:
        jobs.submit("a", jobs.script("a", gate))
        until("one job runs", lambda: jobs.evidence() == ["a"])
        until("the queue wants no offers", lambda: proffer.Operator(client).frameworks()[0].suppressed_roles)
        for name in "bcdef":
            jobs.submit(name, jobs.script(name, gate))
        until("both agents are full", lambda: jobs.evidence() == list("abcd"))
        assert jobs.names("waiting") == ["e", "f"]
        assert "another scheduler uses the queue" in run(cluster, "work_queue", jobs.queue, code=1)

    # A scheduler leaves this behind if it dies between storing a launch and sending it.
    (jobs.queue / "running/g.0000abcd").write_text(jobs.script("g"))
    invalid = {"empty": "", "exits": "exit 3", "long": "#" * 200_000, "not\\an id": "true", "\udcff": "true"}
    for name, script in invalid.items():
        jobs.submit(name, script)
    (jobs.directory / "gate").touch()
    run(cluster, "work_queue", jobs.queue, "--until-empty")
    assert jobs.evidence() == jobs.names("done") == list("abcdefg")
    assert jobs.names("failed") == sorted(invalid)


def test_a_dead_agent_delays_only_launches_that_were_stored_without_their_agent(binary, tmp_path, caplog):
    module = runpy.run_path(str(SAMPLES / "work_queue.py"))
    queue = module["Queue"](tmp_path)
    first, second = (module["WorkQueue"](queue, proffer.Resources(cpus=1, mem=32), False) for _ in range(2))
    with World(binary) as world:
        world.add_agent("dead")
        world.lose_agent("dead")
        world.new_leader()
        world.advance(900)
        (tmp_path / "waiting/job").write_text("true")
        world.start(first, id_file=tmp_path / "id")
        world.delay_calls()
        world.add_agent("good")
        world.kill_scheduler()
        world.deliver_calls()
        assert queue.jobs("running") and not world.started()
        (tmp_path / "running/old.0000abcd").write_text("true")
        world.restart_scheduler(second)
        world.advance(50)
        assert len(world.running()) == 1 and "still waiting" not in caplog.text
        world.advance(30)
        assert caplog.text.count("still waiting for the state of task old.0000abcd") == 1


# It starts thousands of processes, so its duration grows with the load of the machine.
@pytest.mark.timeout(900)
@pytest.mark.slow
def test_forty_kills_of_the_scheduler_lose_and_repeat_none_of_1000_tasks(secured_cluster):
    jobs, generator = Jobs(secured_cluster), random.Random(1)
    names = [f"job-{number:04}" for number in range(1000)]
    for first in range(0, 1000, 25):
        # Jobs keep arriving, so every scheduler has work left when it is killed, however slow this test is.
        for name in names[first : first + 25]:
            jobs.submit(name, jobs.script(name, f"sleep {generator.choice([0, 0, 0.05, 0.5])}"))
        steps = generator.randint(1, min(100, 2 * len(jobs.names("waiting"))))
        with sample(secured_cluster, "work_queue", jobs.queue, "--cpus", "0.5") as scheduler:
            # It prints a line after storing a step. The launch or the acknowledgement has then not been sent yet.
            lines = list(itertools.islice(scheduler.stdout, steps))
        assert scheduler.returncode == -signal.SIGKILL, lines
    run(secured_cluster, "work_queue", jobs.queue, "--cpus", "0.5", "--until-empty")
    assert jobs.evidence() == names
    assert jobs.names("done") == names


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
