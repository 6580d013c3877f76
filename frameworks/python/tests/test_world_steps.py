"""Time, the ends of tasks, asyncio and impossible steps in `proffer.testing`, and the manual's examples."""

import asyncio
import re
import shutil
from pathlib import Path

import pytest

import proffer
from proffer import Reason, Task, TaskState
from proffer.testing import World, WorldError

REPOSITORY = Path(__file__).parents[3]


class Recorder(proffer.Scheduler):
    """Launches its tasks on the first offer, and records what it sees."""

    def __init__(self, *tasks, executor=None):
        self.tasks, self.executor = tasks, executor
        self.offers, self.updates = [], []

    def on_offers(self, offers):
        self.offers += offers
        self.launch(offers[0], self.tasks, executor=self.executor)
        self.tasks = ()
        self.suppress()

    def on_update(self, status):
        self.updates.append(status)

    def on_message(self, agent_id, executor_id, data):
        assert self.send_message(agent_id, executor_id, data.upper()).result()


def small(task_id, **settings):
    return Task(task_id, "work", cpus=1, mem=64, **settings)


def start(world, *tasks, **arguments):
    world.add_agent("a")
    return world.start(Recorder(*tasks, **arguments))


def examples(language, page="testing.md"):
    return re.findall(f"```{language}\n(.*?)```", (REPOSITORY / "docs/frameworks" / page).read_text(), re.DOTALL)


def test_the_manuals_python_examples_pass(tmp_path, monkeypatch):
    (scheduler,) = examples("python", "many-tasks.md")
    (tmp_path / "render.py").write_text(scheduler)
    monkeypatch.syspath_prepend(tmp_path)
    names = {}
    exec("\n".join(examples("python")), names)
    tests = [value for name, value in names.items() if name.startswith("test_")]
    assert len(tests) == 4
    for test in tests:
        with World() as world:
            test(world)


def test_the_manuals_rust_example_is_a_test_of_the_sdk():
    assert examples("rust") == [(REPOSITORY / "frameworks/sdk/tests/testing/manual.rs").read_text()]


def test_no_offer_arrives_between_suppress_and_revive(world):
    scheduler = world.start(Recorder(small("t")))
    world.delay_calls()
    world.add_agent("a")
    world.add_agent("b")
    world.deliver_calls()
    assert [offer.hostname for offer in scheduler.offers] == ["a"]
    scheduler.revive()
    world.settle()
    assert "b" in [offer.hostname for offer in scheduler.offers]


def test_timers_follow_the_simulated_time(world):
    scheduler, times = start(world), []

    def repeat():
        times.append(scheduler.now())
        scheduler.call_later(0.1, repeat)

    scheduler.call_later(0.1, repeat)
    world.advance(0.3)
    assert times == [0.1, 0.2, 0.3]


def test_the_test_decides_how_tasks_end(world):
    updates = start(world, small("ok", report_output=True), small("code"), small("signal"), small("memory")).updates
    assert world.running() == ["code", "memory", "ok", "signal"]
    assert world.task("ok").info.resources.cpus == 1

    world.end_task("ok", stdout="42", stderr=b"\xff")
    assert (updates[-1].state, updates[-1].output.stdout, updates[-1].output.stderr) == (
        TaskState.FINISHED,
        b"42",
        b"\xff",
    )
    world.end_task("code", exit_code=3)
    assert (updates[-1].state, updates[-1].exit_code) == (TaskState.FAILED, 3)
    world.end_task("signal", signal=11)
    assert updates[-1].signal == 11
    world.end_task("memory", out_of_memory=True)
    assert updates[-1].reason is Reason.CONTAINER_LIMITATION_MEMORY


def test_health_and_a_slow_kill(world):
    scheduler = start(world, small("t", health_check=proffer.HealthCheck(command="check", interval=1), kill_grace=3))
    world.advance(20)
    assert scheduler.updates[-1].healthy
    world.set_healthy("t", False)
    world.advance(1)
    assert scheduler.updates[-1].healthy is False

    world.ignore_sigterm("t")
    scheduler.kill("t")
    world.advance(2)
    assert scheduler.updates[-1].state is TaskState.KILLING
    world.advance(1)
    assert (scheduler.updates[-1].state, scheduler.updates[-1].signal) == (TaskState.KILLED, 9)


def test_the_test_plays_a_custom_executor(world):
    scheduler = start(world, small("t"), executor=proffer.ExecutorInfo("own", "./executor", cpus=1, mem=64))
    world.send_from_executor("t", "ping")
    assert world.executor_messages() == [("own", b"PING")]
    world.end_task("t", data="result")
    assert scheduler.updates[-1].data == b"result"


def test_offers_describe_the_agent(world):
    agent_id = world.add_agent("a", proffer.Resources(cpus=2, gpus=1), attributes={"rack": "r1"}, zone="east")
    [offer] = world.start(Recorder()).offers
    assert (offer.agent_id, offer.resources.gpus, offer.agent.zone) == (agent_id, 1, "east")
    assert offer.agent.attributes["rack"] == "r1"


def test_the_same_steps_give_the_same_events():
    def events():
        with World() as world:
            scheduler = start(world, small("t"), small("u"))
            world.new_leader()
            world.lose_agent("a")
            world.reboot_agent("a")
            return scheduler.offers, scheduler.updates

    assert events() == events()


class Slow(proffer.AsyncScheduler):
    """Thinks about each offer, and counts the seconds in the background."""

    def __init__(self, delay):
        self.delay, self.seconds, self.rejections = delay, [], []

    async def on_subscribed(self, framework_id, resumed):
        self.counter = asyncio.create_task(self.count())

    async def count(self):
        while True:
            await asyncio.sleep(1)
            self.seconds.append(self.now())

    async def on_offers(self, offers):
        self.explanation = await self.explain()
        await asyncio.sleep(self.delay)
        self.launch(offers[0], await asyncio.to_thread(small, "t"))
        self.suppress()

    async def on_rejected(self, task_id, rejection):
        self.rejections.append(rejection.kind)


def test_asyncio_follows_the_simulated_time(world):
    world.add_agent("a")
    scheduler = world.start(Slow(delay=2.3))
    assert scheduler.explanation.summary
    world.advance(2.2)
    assert world.running() == []
    world.advance(0.1)
    assert (world.running(), scheduler.seconds) == (["t"], [1, 2])
    world.kill_scheduler()
    assert scheduler.counter.cancelled()


def test_the_offer_of_a_slow_handler_expires(world):
    world.add_agent("a")
    scheduler = world.start(Slow(delay=31))
    world.advance(31)
    assert (world.started(), scheduler.rejections) == ([], [proffer.RejectionKind.OFFER_GONE])


def test_a_handlers_exception_fails_the_step_and_the_update_comes_again(world):
    world.add_agent("a")
    first = world.start(Recorder(small("t")), id_file="unused")
    first.on_update = lambda status: 1 / 0
    with pytest.raises(ZeroDivisionError):
        world.finish("t")
    assert world.restart_scheduler(Recorder()).updates[0].state is TaskState.FINISHED


def test_a_stuck_scheduler_fails_the_step(world):
    scheduler = start(world)
    world.delay_calls()
    with pytest.raises(WorldError, match="waits for an answer"):
        scheduler.explain().result()

    def repeat():
        scheduler.call_soon(repeat)

    repeat()
    with pytest.raises(WorldError, match="endless loop"):
        world.settle()


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (lambda world: world.finish("u"), 'task "u" is not running; running tasks: t'),
        (lambda world: world.task("u"), 'task "u" was never started'),
        (lambda world: world.lose_agent("b"), 'there is no agent "b"; agents: a'),
        (lambda world: world.add_agent("a"), 'there already is an agent "a"'),
        (lambda world: world.add_agent("b", "cpus"), "invalid resources"),
        (lambda world: world.advance(-1), "duration: -1 is not a duration"),
        (lambda world: world.end_task("t", exit_code=1, signal=9), "only one of"),
        (lambda world: world.start(Recorder), "expected an instance"),
        (lambda world: world.start(Recorder(), role="web"), "unknown setting role"),
    ],
)
def test_an_impossible_step_changes_nothing(world, step, message):
    scheduler = start(world, small("t"))
    with pytest.raises((WorldError, ValueError, TypeError), match=message):
        step(world)
    world.finish("t")
    assert scheduler.updates[-1].state is TaskState.FINISHED


def test_a_missing_or_old_binary_is_named(monkeypatch, tmp_path):
    with pytest.raises(WorldError, match=r"needs Proffer 0\.3"), World(shutil.which("false")) as world:
        world.add_agent("a")
    with pytest.raises(WorldError, match=r"cannot start .*missing: No such file"):
        World(tmp_path / "missing")
    monkeypatch.delenv("PROFFER_TEST_BINARY")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(WorldError, match="add it to PATH"):
        World()
