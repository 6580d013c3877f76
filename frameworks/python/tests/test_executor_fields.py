"""The manual's table of who acts on the fields of a custom executor's task, on a cluster and in the test world."""

import re
from pathlib import Path

import proffer
from proffer import Directory, HealthCheck, Task, TaskState
from proffer.v1 import types_pb2
from test_executor import subscribed

MANUAL = Path(__file__).parents[3] / "docs/reference/frameworks/executors.md"
CHECK = HealthCheck(command="false", interval=0.1, grace_period=0, consecutive_failures=1)


def waiting(id, **settings):
    return Task(id, "sleep 600", cpus=0.1, mem=32, data=b"wait", **settings)


def for_the_executor():
    return [waiting("checked", health_check=CHECK), waiting("limited", max_completion_time=0.1)]


def for_nobody():
    """Tasks by the field for which they are rejected."""
    absolute = waiting("absolute", directories=[Directory("/data", source="common")])
    return {"successor_of": waiting("successor", successor_of="checked"), "command.directories[0].path": absolute}


def rejected_fields(rejections):
    return [re.sub(r".*tasks\[\d+]\.", "", rejection.field) for rejection in rejections]


def test_the_table_names_every_field():
    table = MANUAL.read_text().split("| Field of the task | Who acts on it |")[1].split("\n\n")[0]
    first_cells = " ".join(line.split("|")[1] for line in table.strip().splitlines())
    assert set(re.findall(r"`(\w+)", first_cells)) == set(types_pb2.TaskInfo.DESCRIPTOR.fields_by_name)


def test_on_a_cluster(open_cluster):
    with subscribed(open_cluster, "plain") as client:
        client.begin(*for_the_executor(), *for_nobody().values())
        assert rejected_fields(client.rejections.get(timeout=60) for _ in for_nobody()) == list(for_nobody())
        for task in for_the_executor():
            assert Path(client.reaches(task.id, TaskState.RUNNING).labels["sandbox"]).is_dir()
        # The built-in executor enforces a longer limit meanwhile.
        client.executor = None
        client.begin(waiting("clock", max_completion_time=1))
        client.reaches("clock", TaskState.FAILED)
        for task in for_the_executor():
            assert client.statuses[task.id][-1].state is TaskState.RUNNING
            client.kill(task.id)
            client.reaches(task.id, TaskState.KILLED)


class Launcher(proffer.Scheduler):
    def __init__(self):
        self.rejections, self.tasks = [], [*for_the_executor(), *for_nobody().values()]

    def on_offers(self, offers):
        executor = proffer.ExecutorInfo("mine", ["mine"], cpus=0.1, mem=32)
        if self.tasks:
            self.launch(offers[0], self.tasks, executor=executor)
        self.tasks = []

    def on_rejected(self, task_id, rejection):
        self.rejections.append(rejection)


def test_in_the_world(world):
    world.add_agent("a")
    launcher = world.start(Launcher())
    assert rejected_fields(launcher.rejections) == list(for_nobody())
    world.set_healthy("checked", False)
    world.advance(60)
    assert sorted(world.running()) == ["checked", "limited"]
    world.ignore_sigterm("checked")
    launcher.kill(["checked", "limited"])
    world.advance(31)
    assert world.running() == []
