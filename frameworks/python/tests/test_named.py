"""Named frameworks: standbys, stored state and the end of reconciliation."""

import asyncio
import queue
import re
import subprocess
import sys
import threading
from dataclasses import dataclass
from pathlib import Path

import pytest

import proffer
from processes import until
from proffer import Resources, SchedulerStopped, Task, errors
from proffer.scheduler.core.messages import CallFailed, StreamEnded
from proffer.testing import WorldError
from test_driver import Collector, Script

TIMEOUT = 60


class Keeper(proffer.Scheduler):
    """Launches one task, and stores its state."""

    def __init__(self):
        self.seen = []

    def on_standby(self, framework_id):
        self.seen.append("standby")

    def on_subscribed(self, framework_id, resumed):
        self.seen.append(dict(self.state))

    def on_reconciled(self):
        self.seen.append("reconciled")

    def on_offers(self, offers):
        if "a" in self.state:
            return self.decline(offers)
        self.launch(offers[0], Task("a", ["sleep", "600"], cpus=0.1, mem=32))
        self.state["a"] = b"launched"

    def on_update(self, status):
        self.seen.append(str(status.state))
        self.state[status.task_id] = str(status.state).encode()


class AsyncIdle(proffer.AsyncScheduler):
    pass


def stored_state(world):
    """What the next scheduler gets."""
    return world.restart_scheduler(Keeper()).seen[0]


def test_a_standby_takes_over_with_the_state_and_the_tasks(world):
    world.add_agent("one")
    first = world.start(Keeper(), "keeper", named=True, connect_timeout=10)
    second = world.start_standby(Keeper())
    world.advance(200)
    assert (first.seen[0], second.seen) == ({}, ["standby"])
    assert world.standby() is second
    with pytest.raises(WorldError, match="already has a standby"):
        world.start_standby(Keeper())

    third = world.restart_scheduler(Keeper())
    assert second.seen == ["standby", {"a": b"RUNNING"}, "RUNNING", "reconciled"]
    assert (world.standby(), third.seen) == (third, ["standby"])
    world.new_leader()
    world.finish("a")
    world.advance(10)
    assert set(third.seen) == {"standby"}
    world.kill_scheduler()
    assert third.state == {"a": b"FINISHED"}
    assert third.framework_id == first.framework_id
    assert (world.standby(), world.started()) == (None, ["a"])


def test_a_silent_scheduler_is_fenced_and_its_write_is_lost(world):
    first = world.start(Keeper(), "keeper", named=True)
    second = world.start_standby(Keeper())
    world.delay_calls()
    world.add_agent("one")
    stored = first.state.stored()
    with pytest.raises(errors.Superseded):
        world.advance(20)
    assert isinstance(stored.exception(0), SchedulerStopped)
    assert second.seen[:2] == ["standby", {}]
    assert world.started() == ["a"]


def test_a_disconnected_scheduler_does_not_return_after_a_takeover(world):
    world.start(Keeper(), "keeper", named=True)
    second = world.start_standby(Keeper())
    world.disconnect_scheduler()
    assert world.standby().seen == ["standby", {}, "reconciled"]
    with pytest.raises(errors.Superseded):
        world.reconnect_scheduler()
    world.add_agent("one")
    assert second.state == {"a": b"RUNNING"}


def test_a_named_framework_outlasts_the_usual_failover_timeout(world):
    world.add_agent("one")
    world.start(Keeper(), "keeper", named=True)
    world.kill_scheduler()
    world.advance(4000)
    assert world.running() == ["a"]


@pytest.mark.parametrize("kind", [proffer.Scheduler, AsyncIdle])
def test_a_failed_batch_writes_nothing(world, kind):
    scheduler = world.start(kind(), "keeper", named=True)
    scheduler.call_soon(scheduler.state.update, {"kept": b"1"})
    world.settle()
    scheduler.call_soon(scheduler.state.clear)
    scheduler.call_soon(scheduler.state.update, {"new": b"2"})
    scheduler.call_soon(lambda: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        world.settle()
    assert scheduler.state == stored_state(world) == {"kept": b"1"}


def test_stored_fails_after_a_failed_batch():
    class Failing(Collector):
        def on_update(self, status):
            self.state["a"] = b"1"
            raise OSError

    scheduler = Failing()
    script = named_script(scheduler)
    # The unanswered call keeps the scheduler from stopping at once.
    scheduler.revive()
    script.driver.run_until_idle()
    script.update("a")
    script.driver.run_until_idle()
    stored = scheduler.state.stored()
    assert [method for method, _ in script.answer_all()] == ["Revive"]
    assert isinstance(stored.exception(0), SchedulerStopped)


def named_script(scheduler):
    script = Script(scheduler, early=[{"stored_state": {}}], named=True)
    script.answer_all()
    return script


def test_a_refused_write_ends_the_scheduler_and_its_launch_stays(world):
    class Greedy(Keeper):
        def on_offers(self, offers):
            super().on_offers(offers)
            self.state.update({f"large-{number}": bytes(500_000) for number in range(7)})
            self.state.stored().result()

    world.start(Greedy(), "keeper", named=True)
    with pytest.raises(errors.Conflict, match=r"from 0 to 3500\d+ bytes"):
        world.add_agent("one")
    assert world.started() == []
    assert stored_state(world) == {}


def test_a_handler_that_waits_for_stored_sends_its_writes_first(world):
    def work():
        scheduler.state["early"] = b"1"
        scheduler.state.stored().result()
        scheduler.state["late"] = b"2"
        raise OSError

    scheduler = world.start(Keeper(), "keeper", named=True)
    scheduler.call_soon(work)
    with pytest.raises(OSError):
        world.settle()
    assert stored_state(world) == {"early": b"1"}


def test_an_async_handler_that_waits_for_stored_sends_its_writes_first(world):
    async def work():
        scheduler.state["early"] = b"1"
        await asyncio.gather(scheduler.state.stored(), scheduler.explain())
        scheduler.state["late"] = b"2"
        raise OSError

    scheduler = world.start(AsyncIdle(), "keeper", named=True)
    scheduler.call_soon(work)
    with pytest.raises(OSError):
        world.settle()
    assert stored_state(world) == {"early": b"1"}


def test_another_task_can_neither_write_nor_split_a_batch(world):
    class Busy(proffer.AsyncScheduler):
        async def on_subscribed(self, framework_id, resumed):
            self.has_written = asyncio.Event()
            self.other = asyncio.create_task(self.meddle())

        async def meddle(self):
            await self.has_written.wait()
            with pytest.raises(RuntimeError, match="only a handler"):
                self.state["other"] = b""
            with pytest.raises(SchedulerStopped):
                await self.state.stored()

        async def work(self):
            self.state["half"] = b""
            self.has_written.set()
            await asyncio.sleep(1)
            raise OSError

    scheduler = world.start(Busy(), "keeper", named=True)
    scheduler.call_soon(scheduler.work)
    with pytest.raises(OSError):
        world.advance(2)
    scheduler.other.result()
    assert stored_state(world) == {}


def test_the_state_is_a_mapping_that_refuses_invalid_entries_at_once(world):
    def work():
        state.update({"b": bytearray(b"12"), "\xe4": b"", "a": bytes(512 * 1024), "k" * 256: b""})
        for key, value in [("", b""), ("\xe4" * 129, b""), ("\udcff", b""), ("a", bytes(512 * 1024 + 1))]:
            with pytest.raises(ValueError):
                state[key] = value
        for key, value in [(1, b""), ("a", "text"), ("a", None), ("a", 5)]:
            with pytest.raises(TypeError):
                state[key] = value
        with pytest.raises(KeyError):
            del state["missing"]
        del state["a"], state["k" * 256]

    scheduler = world.start(Keeper(), "keeper", named=True)
    state = scheduler.state
    scheduler.call_soon(work)
    world.settle()
    assert (list(state), state.size) == (["b", "\xe4"], 35 + 34)
    with pytest.raises(RuntimeError, match="only a handler"):
        state["c"] = b""
    assert stored_state(world) == {"b": b"12", "\xe4": b""}


def test_other_schedulers_keep_their_own_attribute_state(world):
    @dataclass
    class Own(proffer.Scheduler):
        state: str
        count: int

    assert world.start(Own("mine", 1)).state == "mine"
    with pytest.raises(AttributeError, match="named=True"):
        len(world.start(proffer.Scheduler()).state)
    with pytest.raises(TypeError, match="named: expected True or False"):
        world.start(Keeper(), named="keeper")


def test_reconciled_waits_for_a_new_leaders_agents(world):
    world.add_agent("one")
    world.start(Keeper(), "keeper", named=True)
    world.kill_scheduler()
    world.disconnect_agent("one")
    world.new_leader()
    second = world.restart_scheduler(Keeper())
    world.advance(5)
    assert "reconciled" not in second.seen
    world.reconnect_agent("one")
    world.advance(2)
    world.break_stream()
    assert second.seen[1:3] == ["RUNNING", "reconciled"]
    assert second.seen.count("reconciled") == 1


def test_reconciled_reaches_any_scheduler_that_overrides_it(world):
    class Asking(AsyncIdle):
        def __init__(self):
            self.seen = []
            self.reconcile("never")

        async def on_update(self, status):
            self.seen.append(status.task_id)

        async def on_reconciled(self):
            self.seen.append("reconciled")

    scheduler = world.start(Asking())
    world.new_leader()
    assert scheduler.seen == ["never", "reconciled", "reconciled"]


def test_reconciled_reaches_a_function_that_is_assigned_to_the_instance():
    scheduler, seen = proffer.Scheduler(), []
    scheduler.on_reconciled = lambda: seen.append("reconciled")
    Script(scheduler).answer_all()
    assert seen == ["reconciled"]


def test_only_destroy_volume_removes_a_named_frameworks_volume(world):
    agent_id = world.add_agent("one")
    scheduler = world.start(Keeper(), "keeper", named=True, roles="db", suppressed=True)
    answers = [
        scheduler.reserve(agent_id, "r", "db", Resources(cpus=1), {"data": 10}),
        scheduler.unreserve(agent_id, "r"),
        scheduler.destroy_volume(agent_id, "data"),
        scheduler.unreserve(agent_id, "r"),
    ]
    world.settle()
    assert [answer.exception(0) is None for answer in answers] == [True, False, True, True]


def test_calls_only_travel_with_their_own_kind():
    scheduler = Collector()
    script = Script(scheduler)
    script.offer()
    script.offer()
    script.answer_all()
    scheduler.launch(scheduler.offers[0], Task("a", "true", cpus=1))
    scheduler.decline(scheduler.offers[1])
    scheduler.kill("old")
    scheduler.reserve("s1", "r", "db")
    scheduler.reserve("s1", "r", "db")
    scheduler.kill("older")
    script.driver.run_until_idle()
    assert [method for method, _ in script.calls.values()] == ["Accept", "Decline"]
    methods = [method for method, _ in script.answer_all() if method != "Reconcile"]
    assert methods == ["Accept", "Decline", "Kill", "Reserve", "Reserve", "Kill"]


def test_an_old_master_is_said_to_lack_the_capability():
    scheduler = Collector()
    script = named_script(scheduler)
    answer = scheduler.destroy_volume("s1", "data")
    script.driver.run_until_idle()
    script.driver.put(CallFailed(max(script.calls), errors.from_status("UNIMPLEMENTED", "")))
    script.driver.put(StreamEnded(script.stream, errors.from_status("UNIMPLEMENTED", "")))
    script.driver.run_until_idle()
    assert "lacks the capability for the call DestroyVolume" in str(answer.exception(0))
    assert "lacks the capability for named frameworks" in str(script.driver.error)
    assert script.driver.is_stopped


def test_a_standby_takes_over_on_a_real_cluster(open_cluster):
    class Second(proffer.AsyncScheduler):
        async def on_standby(self, framework_id):
            first.stop()

        async def on_reconciled(self):
            self.state["b"] = self.state["a"]
            await self.state.stored()
            self.teardown()

    first = Keeper()
    second = Second()
    with open_cluster.client() as client:
        outcome = first.start("real", client, named=True)
        until("the task runs", lambda: "RUNNING" in first.seen)
        first.state.stored().result(TIMEOUT)
        asyncio.run(asyncio.wait_for(second.run("real", client, named=True, suppressed=True), TIMEOUT))
    outcome.result(TIMEOUT)
    assert second.state == {"a": b"RUNNING", "b": b"RUNNING"}
    assert second.framework_id == first.framework_id


def test_another_thread_cannot_write_while_a_handler_runs(world):
    failures = queue.SimpleQueue()

    def write():
        try:
            scheduler.state["a"] = b""
        except RuntimeError as error:
            failures.put(error)

    def work():
        thread = threading.Thread(target=write)
        thread.start()
        thread.join()

    scheduler = world.start(Keeper(), "keeper", named=True)
    scheduler.call_soon(work)
    world.settle()
    assert "only a handler" in str(failures.get_nowait())


def test_the_manuals_example_counts_its_starts(open_cluster):
    manual = (Path(__file__).parents[3] / "docs/reference/frameworks/named.md").read_text()
    example = re.search(r"## Stored state in Python\n.*?```python\n(.*?)```", manual, re.DOTALL)[1]
    command = [sys.executable, "-c", example]
    output = subprocess.check_output(command, env=open_cluster.environment, text=True, timeout=TIMEOUT)
    open_cluster.run("teardown", "starts")
    assert output == "start 1\nstart 2\n"
