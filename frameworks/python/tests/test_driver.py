"""The driver and its session, with inputs in orders that a real master cannot be made to produce."""

import asyncio
import sys

import pytest

from proffer import AsyncScheduler, Demand, RejectionKind, Scheduler, SchedulerStopped, Task, errors
from proffer.scheduler.core.messages import CallFailed, Received, Replied, StreamEnded
from proffer.scheduler.driver import Driver
from proffer.scheduler.settings import make_config
from proffer.v1 import scheduler_pb2


class Script:
    """Gives a scheduler its inputs, and collects its calls."""

    def __init__(self, scheduler, early=(), **settings):
        """`early` are the events before the subscription."""
        self.now, self.number, self.stream, self.calls, self.subscriptions = 0, 0, None, {}, []
        config = make_config("test", settings, identity=None, incarnation=1, scheduler_id="s")
        self.driver = Driver(scheduler, config, self, lambda: self.now, lambda: 0)
        self.driver.run_until_idle()
        for event in early:
            self.event(**event)
        self.event(subscribed={"framework_id": "f", "session_id": "1", "heartbeat_interval_ms": 15_000})

    def open(self, stream, leader, request):
        self.stream = stream
        self.subscriptions.append(request)

    def close(self, stream):
        self.stream = None

    def call(self, call, method, request):
        self.calls[call] = method, request

    def event(self, epoch=1, **event):
        self.number += 1
        self.driver.put(Received(self.stream, scheduler_pb2.Event(number=self.number, epoch=epoch, **event)))

    def offer(self):
        self.event(offers={"offers": [{"id": f"o{self.number}", "agent_id": "s1"}]})

    def update(self, task_id, state="TASK_RUNNING", sequence=1):
        self.event(updates={"statuses": [{"task_id": task_id, "state": state, "sequence": sequence}]})

    def answer_all(self):
        """Returns the calls."""
        answered = []
        self.driver.run_until_idle()
        while self.calls:
            number = min(self.calls)
            answered.append(self.calls.pop(number))
            self.driver.put(Replied(number, getattr(scheduler_pb2, f"{answered[-1][0]}Response")()))
            self.driver.run_until_idle()
        return answered

    def advance(self, seconds):
        self.driver.run_until_idle()
        self.now += seconds
        self.driver.run_until_idle()


class Collector(Scheduler):
    def __init__(self):
        self.offers, self.updates, self.rejections, self.breaks = [], [], {}, []

    def on_offers(self, offers):
        self.offers += offers

    def on_update(self, status):
        self.updates.append(status)

    def on_rejected(self, task_id, rejection):
        self.rejections[task_id] = rejection

    def on_disconnected(self, message):
        self.breaks.append(message)


def tasks(*ids):
    return [Task(task_id, "true", cpus=1) for task_id in ids]


def acknowledged(calls):
    return [one.task_id for method, request in calls if method == "Acknowledge" for one in request.acknowledgements]


@pytest.mark.parametrize("handler", ["on_update", "after_events"])
def test_a_failed_batch_is_not_acknowledged_but_earlier_ones_are(handler):
    class Failing(Collector):
        def on_update(self, status):
            super().on_update(status)
            if status.task_id in "cd":
                self.kill("x")
            self.check("on_update")

        def after_events(self):
            self.check("after_events")

        def check(self, name):
            if name == handler and self.updates[-1:] and self.updates[-1].task_id == "d":
                raise KeyError("full")

    scheduler = Failing()
    script = Script(scheduler)
    for batch in ["a", "b", "cd", "e"]:
        for task_id in batch:
            script.update(task_id)
        script.driver.run_until_idle()
    script.advance(0.01)
    calls = script.answer_all()
    assert acknowledged(calls) == ["a", "b"]
    assert {method for method, _ in calls} == {"Acknowledge"}
    assert [status.task_id for status in scheduler.updates] == list("abcd")
    assert script.driver.is_stopped and isinstance(script.driver.error, KeyError)
    with pytest.raises(SchedulerStopped):
        scheduler.revive()
    scheduler.stop()


def test_an_end_that_reconciliation_reported_first_is_only_acknowledged_if_it_was_handled():
    class Failing(Scheduler):
        def on_update(self, status):
            raise KeyError("full")

    scheduler = Failing()
    script = Script(scheduler)
    scheduler.reconcile("a")
    script.driver.run_until_idle()
    status = {"task_id": "a", "state": "TASK_FINISHED"}
    script.driver.put(Replied(script.calls.popitem()[0], scheduler_pb2.ReconcileResponse(answers=[{"status": status}])))
    script.update("a", "TASK_FINISHED")
    assert script.answer_all() == []


def test_exit_in_a_handler_keeps_its_teardown():
    scheduler = Scheduler()
    script = Script(scheduler)
    scheduler.call_soon(lambda: (scheduler.teardown(), sys.exit(3)))
    assert [method for method, _ in script.answer_all()] == ["Teardown"]
    assert script.driver.error.code == 3


def test_mistakes_in_a_subclass_are_named():
    class Mixed(Scheduler):
        async def on_offers(self, offers):
            pass

    for scheduler, message in [(Mixed(), "must derive from AsyncScheduler"), (Scheduler(), "must define on_offers")]:
        script = Script(scheduler)
        script.offer()
        script.driver.run_until_idle()
        assert message in str(script.driver.error)


def test_a_second_stop_still_waits_for_the_last_calls():
    scheduler = Collector()
    script = Script(scheduler)
    script.update("a")
    scheduler.stop()
    scheduler.stop()
    script.advance(4)
    assert not script.driver.is_stopped
    script.advance(1)
    assert script.driver.is_stopped and script.driver.error is None


def test_an_unconfirmed_teardown_is_an_error():
    scheduler = Collector()
    script = Script(scheduler)
    scheduler.teardown()
    script.advance(15)
    assert "the teardown was not confirmed" in str(script.driver.error)


def test_timers_run_in_order_by_the_drivers_clock():
    scheduler, seen = Scheduler(), []
    scheduler.call_later(2, lambda: seen.append(("late", scheduler.now())))
    scheduler.call_later(1, seen.append, "cancelled").cancel()
    scheduler.call_soon(seen.append, "soon")
    script = Script(scheduler)
    assert (seen, script.driver.next_deadline()) == (["soon"], 2)
    script.advance(2)
    assert seen == ["soon", ("late", 2)]


def test_a_handler_that_awaits_an_answer_holds_back_its_other_calls():
    class Asking(AsyncScheduler):
        async def on_update(self, status):
            self.kill("x")
            await self.explain()

    async def cancel_the_handler():
        turn = asyncio.create_task(script.driver.turn_async())
        await asyncio.sleep(0)
        turn.cancel()
        await asyncio.wait([turn])
        await script.driver.run_until_idle_async()

    script = Script(Asking())
    script.update("a")
    asyncio.run(cancel_the_handler())
    assert [method for method, _ in script.answer_all()] == ["Explain"]
    assert script.driver.is_stopped


def test_events_that_arrive_while_a_handler_waits_belong_to_the_next_batch():
    class Asking(Collector):
        def on_update(self, status):
            super().on_update(status)
            self.kill(status.task_id)
            self.explain().result()

    def answer_after_an_update(timeout):
        if len(scheduler.updates) == 1:
            script.update("b")
        (number,) = (number for number, (method, _) in script.calls.items() if method == "Explain")
        del script.calls[number]
        script.driver.put(Replied(number, scheduler_pb2.ExplainResponse()))

    scheduler = Asking()
    script = Script(scheduler)
    script.wait = answer_after_an_update
    script.update("a")
    script.driver.turn()
    assert [status.task_id for status in scheduler.updates] == ["a"]
    assert [request.task_ids for method, request in script.calls.values() if method == "Kill"] == [["a"]]
    scheduler.on_update = lambda status: 1 / 0
    script.advance(1)
    assert acknowledged(script.answer_all()) == ["a"]


@pytest.mark.parametrize("ending", ["stop", "teardown", "interrupt"])
def test_a_handler_does_not_wait_for_absent_masters_when_the_scheduler_should_end(ending):
    class Asking(Scheduler):
        def on_disconnected(self, message):
            self.explain().result()

        def on_interrupt(self):
            self.teardown()

    scheduler = Asking()
    script = Script(scheduler)
    waits = [script.driver.interrupt if ending == "interrupt" else getattr(scheduler, ending)]
    script.wait = lambda timeout: waits.pop()()
    script.driver.put(StreamEnded(script.stream, errors.Unavailable("down")))
    script.advance(1)
    if ending != "stop":
        script.event(subscribed={"framework_id": "f", "session_id": "2", "heartbeat_interval_ms": 15_000})
        assert "Teardown" in [method for method, _ in script.answer_all()]
    assert script.driver.is_stopped and script.driver.error is None


def test_stop_ends_an_await_for_absent_masters():
    class Asking(AsyncScheduler):
        async def on_disconnected(self, message):
            await self.explain()

    async def stop_meanwhile():
        turn = asyncio.create_task(script.driver.run_until_idle_async())
        await asyncio.sleep(0)
        scheduler.stop()
        assert script.driver.serve_awaited() is None
        await turn

    scheduler = Asking()
    script = Script(scheduler)
    script.driver.put(StreamEnded(script.stream, errors.Unavailable("down")))
    asyncio.run(stop_meanwhile())
    assert script.driver.is_stopped and script.driver.error is None


@pytest.mark.parametrize(
    ("fault", "message"),
    [("gap", "event 3 is missing"), ("epoch", "the newer epoch 1 has already begun"), ("state", "an invalid event")],
)
def test_a_wrong_event_makes_the_stream_resume(fault, message):
    scheduler = Collector()
    script = Script(scheduler)
    script.update("a")
    script.number += fault == "gap"
    script.event(
        int(fault != "epoch"), updates={"statuses": [{"task_id": "b", "state": 99 if fault == "state" else 3}]}
    )
    script.advance(1)
    assert message in scheduler.breaks[0]
    assert script.subscriptions[1].resume.after_event == 2
    assert [status.task_id for status in scheduler.updates] == ["a"]


def test_a_repeated_update_is_acknowledged_again_but_not_delivered():
    scheduler = Collector()
    script = Script(scheduler)
    for _ in range(2):
        script.update("a")
        script.advance(1)
    assert acknowledged(script.answer_all()) == ["a", "a"]
    assert len(scheduler.updates) == 1


def test_long_lists_are_split_and_a_barrier_waits_for_them():
    scheduler = Collector()
    script = Script(scheduler)
    scheduler.kill(f"t{number}" for number in range(4500))
    scheduler.suppress()
    script.driver.run_until_idle()
    assert [len(request.task_ids) for _, request in script.calls.values()] == [2000, 2000, 500]
    assert script.answer_all()[-1][0] == "Suppress"


def test_reconciliation_continues_after_a_full_answer():
    scheduler = Collector()
    script = Script(scheduler)
    scheduler.reconcile()
    script.driver.run_until_idle()
    page = scheduler_pb2.ReconcileResponse(answers=[{"status": {"task_id": "m", "state": "TASK_RUNNING"}}], more=True)
    script.driver.put(Replied(script.calls.popitem()[0], page))
    assert [request.after_task_id for _, request in script.answer_all()] == ["m"]


def test_limits_reject_launches():
    scheduler = Collector()
    script = Script(scheduler, tasks_max=2)
    for _ in range(3):
        script.offer()
    script.driver.run_until_idle()
    scheduler.launch(scheduler.offers[0], Task("large", data=bytes(4 << 20), cpus=1))
    scheduler.launch(scheduler.offers[1], tasks("a", "b"))
    scheduler.launch(scheduler.offers[2], tasks("c"))
    script.driver.run_until_idle()
    assert "one Accept may have at most" in scheduler.rejections.pop("large").message
    assert {task: rejection.kind for task, rejection in scheduler.rejections.items()} == {"c": RejectionKind.CONFLICT}


def test_the_other_tasks_are_sent_again_if_a_master_refuses_an_accept_because_of_one():
    scheduler = Collector()
    script = Script(scheduler)
    script.offer()
    script.driver.run_until_idle()
    scheduler.launch(scheduler.offers, tasks("a", "b", "c"))
    script.driver.run_until_idle()
    field = {"field": "accepts[0].operations[0].launch.tasks[1].command"}
    script.driver.put(CallFailed(script.calls.popitem()[0], errors.InvalidArgument("wrong", metadata=field)))
    again = script.answer_all()[0][1]
    assert list(scheduler.rejections) == ["b"]
    assert (again.request_id, [task.id for task in again.accepts[0].operations[0].launch.tasks]) == ("s-2", ["a", "c"])


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"role": "a"}, "unknown setting role; the settings are"),
        ({"roles": ["a b"]}, "roles: 'a b' is not a role"),
        ({"suppressed": ["a"]}, "suppressed: the framework does not have the role a"),
        ({"failover_timeout": "1h"}, "failover_timeout: expected seconds"),
        ({"max_offers": 0}, "max_offers: expected a whole number of at least 1"),
        ({"drain_policy": "move"}, "drain_policy: expected a DrainPolicy"),
        ({"id_file": "id", "framework_id": "f"}, "either id_file or framework_id"),
    ],
)
def test_an_invalid_setting_is_named(settings, message):
    with pytest.raises((TypeError, ValueError), match=message):
        Scheduler().run("test", "127.0.0.1:0", **settings)


def test_an_old_master_gets_no_demands_and_the_scheduler_is_told():
    scheduler, told = Collector(), []
    scheduler.on_demands_unsupported = lambda: told.append(True)
    script = Script(scheduler)
    scheduler.set_demands(Demand("work", "cpus:1", replaces="a"))
    scheduler.set_demands(Demand("work", "cpus:1", 2))
    scheduler.kill("a")
    script.advance(1)
    assert ([method for method, _ in script.answer_all()], told) == (["Kill"], [True])
