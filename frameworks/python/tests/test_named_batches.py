"""What may leave while a named framework's batch runs, and what happens to its write at the end."""

import asyncio

import pytest

import proffer
from proffer import Demand, errors
from proffer.scheduler.core.messages import Replied, StreamEnded
from proffer.v1 import scheduler_pb2, types_pb2
from test_driver import Script
from test_named import AsyncIdle, Keeper, named_script, stored_state


def methods(calls):
    return [method for method, _ in calls]


def subscribe_again(script, session_id, **fields):
    """Lets the pause after a broken stream pass, and begins a new session."""
    script.advance(1)
    script.event(subscribed={"framework_id": "f", "session_id": session_id, "heartbeat_interval_ms": 15_000, **fields})


def break_stream(script):
    script.driver.put(StreamEnded(script.stream, errors.Unavailable("broken")))


def test_waiting_for_another_answer_lets_only_that_call_overtake_the_write():
    def work():
        scheduler.state["early"] = b"1"
        scheduler.state.stored()
        scheduler.reserve("s1", "r", "db")
        scheduler.explain().result()
        scheduler.state["late"] = b"2"

    def answer(timeout):
        for number in list(script.calls):
            early.append(script.calls.pop(number))
            script.driver.put(Replied(number, getattr(scheduler_pb2, f"{early[-1][0]}Response")()))

    scheduler, early = proffer.Scheduler(), []
    script = named_script(scheduler)
    script.wait = answer
    scheduler.call_soon(work)
    late = script.answer_all()
    assert (methods(early), methods(late)) == (["Explain"], ["WriteState", "KeepAlive", "Reserve"])
    assert [entry.key for entry in late[0][1].changes] == ["early", "late"]


def test_an_async_handler_that_fails_after_another_answer_stores_nothing(world):
    async def work():
        scheduler.state["half"] = b""
        await scheduler.explain()
        raise OSError

    scheduler = world.start(AsyncIdle(), "keeper", named=True)
    scheduler.call_soon(work)
    with pytest.raises(OSError):
        world.settle()
    assert stored_state(world) == {}


class WithOlderTask(proffer.AsyncScheduler):
    """`older` awaits the answer to `ask` once `may_ask` is set."""

    def __init__(self, ask):
        self.ask = ask

    async def on_subscribed(self, framework_id, resumed):
        self.may_ask = asyncio.Event()
        self.older = asyncio.create_task(self.ask_later())

    async def ask_later(self):
        await self.may_ask.wait()
        await self.ask()


def test_a_handler_with_changes_can_await_an_older_task_that_awaits_an_answer(world):
    async def work():
        scheduler.state["half"] = b""
        scheduler.may_ask.set()
        await scheduler.older
        raise OSError

    scheduler = world.start(WithOlderTask(lambda: scheduler.explain()), "keeper", named=True)
    scheduler.call_soon(work)
    with pytest.raises(OSError):
        world.settle()
    assert stored_state(world) == {}


def test_a_handler_that_stores_its_changes_can_await_an_older_task_that_awaits_stored(world):
    async def work():
        scheduler.state["a"] = b""
        scheduler.may_ask.set()
        await scheduler.state.stored()
        await scheduler.older
        scheduler.state["b"] = b""

    scheduler = world.start(WithOlderTask(lambda: scheduler.state.stored()), "keeper", named=True)
    scheduler.call_soon(work)
    world.settle()
    assert list(stored_state(world)) == ["a", "b"]


def test_a_long_batch_shows_that_it_is_alive_and_lets_nothing_else_leave():
    def work():
        seen.append(methods(script.calls.values()))
        scheduler.state[str(script.now)] = b""
        scheduler.kill("a")
        scheduler.explain()
        script.now += 3

    scheduler, seen = proffer.Scheduler(), []
    script = named_script(scheduler)
    script.update("a")
    for _ in range(5):
        scheduler.call_soon(work)
    script.driver.run_until_idle()
    assert seen == [[], [], ["KeepAlive"], ["KeepAlive"], ["KeepAlive", "KeepAlive"]]


@pytest.mark.parametrize(("durations", "is_replaced"), [([4.9, 9.9, 9.9, 9.9], False), ([20], True)])
def test_only_a_single_slow_async_handler_causes_a_takeover(world, durations, is_replaced):
    scheduler = world.start(AsyncIdle(), "keeper", named=True)
    standby = world.start_standby(Keeper())
    for duration in durations:
        scheduler.call_soon(asyncio.sleep, duration)
    if is_replaced:
        with pytest.raises(errors.Superseded):
            world.advance(40)
    else:
        world.advance(40)
    assert ("reconciled" in standby.seen) == is_replaced


def stopping_script():
    """Its scheduler has a write under way, and has been asked to stop."""
    scheduler = proffer.Scheduler()
    script = named_script(scheduler)
    scheduler.call_soon(scheduler.state.update, {"a": b""})
    scheduler.call_soon(scheduler.stop)
    script.driver.run_until_idle()
    return script


@pytest.mark.parametrize("is_connected", [True, False])
def test_a_scheduler_that_stops_learns_if_its_last_write_is_unconfirmed(is_connected):
    script = stopping_script()
    if not is_connected:
        break_stream(script)
    script.advance(4.9)
    assert not script.driver.is_stopped
    script.advance(0.1)
    assert script.driver.is_stopped
    assert isinstance(script.driver.error, errors.Unavailable)
    assert "may be lost" in str(script.driver.error)


def test_a_scheduler_that_stops_reconnects_for_its_last_write():
    script = stopping_script()
    script.calls.clear()
    break_stream(script)
    subscribe_again(script, "2")
    assert "WriteState" in methods(script.answer_all())
    assert (script.driver.is_stopped, script.driver.error) == (True, None)


def test_a_new_session_gets_the_latest_demands_and_not_the_unanswered_ones():
    scheduler = proffer.Scheduler()
    script = Script(scheduler)
    for count in [1, 2]:
        scheduler.set_demands(Demand("d", "cpus:1", count))
        script.calls.clear()
        script.driver.run_until_idle()
        break_stream(script)
        subscribe_again(script, f"new-{count}", capabilities=[types_pb2.CAPABILITY_DEMANDS])
        script.driver.run_until_idle()
    assert [(method, request.demands[0].count) for method, request in script.answer_all()] == [("SetDemands", 2)]
