"""Each fault of `proffer.testing` lets a correct scheduler pass, and reveals a bug of a faulty one."""

import pytest

import proffer
from proffer import DrainPolicy, Task, TaskState
from proffer.errors import FrameworkRemoved
from proffer.testing import World

AGENT = "cpus:1;mem:64"
SETTINGS = {"id_file": "/nonexistent/queue.id", "drain_policy": DrainPolicy.MOVE_TASKS}


class Queue(proffer.Scheduler):
    """Runs each job on an agent of its own. The task ids are the job's name and the number of the launch."""

    def __init__(self, jobs, bug=None, active=()):
        self.waiting, self.bug, self.active = list(jobs), bug, dict(active)
        self.launches, self.done = 0, []

    def retry(self, task_id):
        if task_id in self.active:
            self.waiting.append(self.active.pop(task_id)[0])
            self.revive()

    def on_subscribed(self, framework_id, resumed):
        if self.bug == "relaunches when subscribed":
            self.waiting += [job for job, _ in self.active.values()]

    def on_offers(self, offers):
        for offer in offers:
            if not self.waiting:
                self.decline(offer)
                continue
            job = self.waiting.pop(0)
            self.launches += 1
            self.active[f"{job}{self.launches}"] = (job, offer.agent_id)
            self.launch(offer, Task(f"{job}{self.launches}", "work", cpus=1, mem=64))

    def on_update(self, status):
        if status.state is TaskState.FINISHED:
            self.done.append(self.active.pop(status.task_id)[0])
        elif status.state is TaskState.RUNNING:
            if status.task_id not in self.active and self.bug != "keeps replaced tasks":
                self.kill(status.task_id)
        elif status.state is TaskState.UNREACHABLE:
            if self.bug != "ignores unreachable":
                self.retry(status.task_id)
        elif status.state.is_terminal and self.bug != "ignores failures":
            self.retry(status.task_id)

    def on_rejected(self, task_id, rejection):
        if self.bug != "ignores rejections":
            self.retry(task_id)

    def on_agent_notices(self, notices, snapshot):
        draining = {notice.agent_id for notice in notices if notice.drain and self.bug != "ignores drains"}
        for task_id in [task_id for task_id, (_, agent) in self.active.items() if agent in draining]:
            self.retry(task_id)
            self.kill(task_id)


def start(world, bug=None, settings=SETTINGS):
    """The task x1 runs on agent a, and agent b is free."""
    world.add_agent("a", AGENT)
    queue = world.start(Queue("x", bug), **settings)
    world.add_agent("b", AGENT)
    assert world.running() == ["x1"]
    return queue


def lose_and_reconnect(world):
    world.lose_agent("a")
    world.reconnect_agent("a")


FAULTS = {
    "failure": (lambda world: world.fail("x1"), ["x2"], "ignores failures", []),
    "reboot": (lambda world: world.reboot_agent("a"), ["x2"], "ignores failures", []),
    "removed agent": (lambda world: world.remove_agent("a"), ["x2"], "ignores failures", []),
    "lost agent": (lambda world: world.lose_agent("a"), ["x1", "x2"], "ignores unreachable", ["x1"]),
    "returning agent": (lose_and_reconnect, ["x2"], "keeps replaced tasks", ["x1", "x2"]),
    "new leader": (World.new_leader, ["x1"], "relaunches when subscribed", ["x1", "x2"]),
    "broken stream": (World.break_stream, ["x1"], "relaunches when subscribed", ["x1", "x2"]),
    "drain": (lambda world: world.drain_agent("a", 60), ["x2"], "ignores drains", ["x1"]),
}


@pytest.mark.parametrize("has_bug", [False, True])
@pytest.mark.parametrize("name", FAULTS)
def test_a_fault_reveals_a_bug(world, name, has_bug):
    fault, correct, bug, faulty = FAULTS[name]
    start(world, bug if has_bug else None)
    fault(world)
    assert world.running() == (faulty if has_bug else correct)


@pytest.mark.parametrize(("bug", "running"), [(None, ["x2"]), ("ignores rejections", [])])
@pytest.mark.parametrize("fault", [World.expire_offers, World.new_leader, World.break_stream])
def test_a_fault_overtakes_a_launch(world, fault, bug, running):
    world.start(Queue("x", bug), **SETTINGS)
    world.delay_calls()
    world.add_agent("a", AGENT)
    assert (world.outstanding_offers(), world.started()) == (1, [])
    fault(world)
    world.deliver_calls()
    world.advance(10)
    assert world.running() == running


def test_a_drain_kills_tasks_at_its_deadline(world):
    start(world, "ignores drains")
    world.drain_agent("a", deadline=60)
    world.advance(59)
    assert world.running() == ["x1"]
    world.advance(1)
    assert world.running() == ["x2"]

    world.remove_agent("b")
    assert world.running() == []
    world.reactivate_agent("a")
    assert world.running() == ["x3"]


def test_an_end_arrives_once_after_any_interruption(world):
    queue = start(world)
    world.disconnect_scheduler()
    world.disconnect_agent("a")
    world.finish("x1")
    world.new_leader()
    world.reconnect_agent("a")
    assert queue.done == []
    world.reconnect_scheduler()
    assert (queue.done, world.started()) == (["x"], ["x1"])


@pytest.mark.parametrize(("settings", "done"), [(SETTINGS, ["x"]), ({}, [])])
def test_a_restarted_scheduler_only_gets_its_tasks_back_if_it_stores_its_id(world, settings, done):
    first = start(world, settings=settings)
    world.kill_scheduler()
    world.finish("x1")
    assert world.restart_scheduler(Queue("", active=first.active)).done == done


def test_a_scheduler_that_returns_after_its_failover_timeout_is_refused(world):
    start(world, settings={**SETTINGS, "failover_timeout": 10})
    world.disconnect_scheduler()
    world.advance(10)
    assert world.running() == []
    with pytest.raises(FrameworkRemoved):
        world.reconnect_scheduler()
    assert not world.has_scheduler()

    world.restart_scheduler(Queue("y"))
    assert world.running() == ["y1"]
