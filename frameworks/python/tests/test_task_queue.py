"""The SDK's queue runs each task once, and lets short ones follow each other without offers."""

import random
import subprocess
import sys

import pytest

import proffer
from proffer.testing import World

NAMES = [f"t{number:03}" for number in range(120)]


class Runner(proffer.Scheduler):
    def __init__(self, names=NAMES, file=None):
        self.queue = proffer.TaskQueue(self, file)
        self.offers, self.ended = 0, []
        for name in names:
            self.queue.push(proffer.Task(name, "work", cpus=1, mem=64 if name == "t050" else 32))

    def on_offers(self, offers):
        self.offers += len(offers)
        self.queue.on_offers(offers)

    def on_update(self, status):
        if (status := self.queue.on_update(status)) and status.state.is_terminal:
            self.ended.append((status.task_id, status.state))

    def on_rejected(self, task_id, rejection):
        if task_id := self.queue.on_rejected(task_id, rejection):
            self.ended.append((task_id, rejection.kind))

    def after_events(self):
        self.queue.after_events()


def finish(world, most):
    for _ in range(most):
        for running in world.running()[:1]:
            world.finish(running)


def test_tasks_follow_each_other_and_those_behind_a_long_one_run_later():
    with World() as world:
        world.add_agent("a", "cpus:1;mem:1024")
        runner = world.start(Runner())
        finish(world, 20)
        world.advance(5)
        finish(world, len(NAMES))
        assert sorted(runner.ended) == [(name, proffer.TaskState.FINISHED) for name in NAMES]
        assert (len(runner.queue), len(world.started())) == (0, len(NAMES))
        assert runner.offers < len(NAMES) / 4
        assert any(name.endswith(".launch-2") for name in world.started())


def test_successors_leave_an_unreachable_agent_and_a_cancelled_task_is_forgotten():
    with World() as world:
        world.add_agent("a", "cpus:1;mem:1024")
        runner = world.start(Runner())
        finish(world, 20)
        cancelled = [*world.running(), NAMES[-1]]
        world.lose_agent("a")
        for name in cancelled:
            runner.queue.cancel(name)
        world.add_agent("b", "cpus:1;mem:1024")
        world.reconnect_agent("a")
        world.advance(5)
        finish(world, len(NAMES))
        assert sorted(runner.ended) == [(name, proffer.TaskState.FINISHED) for name in NAMES if name not in cancelled]
        assert not runner.queue


@pytest.mark.parametrize("has_file", [False, True])
def test_a_task_keeps_its_id_if_its_offer_is_gone(tmp_path, has_file):
    file = tmp_path / "queue" if has_file else None
    with World() as world:
        world.start(Runner(["t"], file), id_file=tmp_path / "id")
        world.delay_calls()
        world.add_agent("a", "cpus:1;mem:1024")
        world.expire_offers()
        world.deliver_calls()
        world.advance(10)
        assert world.running() == ["t"]
        world.kill_scheduler()
        runner = world.restart_scheduler(Runner([], file))
        world.advance(10)
        world.finish("t")
        assert (runner.ended, world.started()) == ([("t", proffer.TaskState.FINISHED)], ["t"])


def test_a_rejected_task_takes_a_new_id_if_a_reconciliation_has_ended_its_own():
    with World() as world:
        runner = world.start(Runner(["t"]))
        world.delay_calls()
        agent = world.add_agent("a", "cpus:1;mem:1024")
        world.drain_agent("a")
        world.deliver_calls()
        runner.reconcile({"t": agent})
        world.advance(10)
        world.reactivate_agent("a")
        world.advance(10)
        assert world.running() == ["t.launch-2"]


def test_a_timer_pushes_more_than_fits_one_launch():
    with World() as world:
        world.add_agent("a", "cpus:64;mem:65536")
        runner = world.start(Runner([]))
        for _ in range(64):
            runner.call_later(1, runner.queue.push, proffer.Task("t", "work", cpus=1, mem=32, data=bytes(64 << 10)))
        world.advance(60)
        assert (len(world.running()), len(runner.queue)) == (64, 64)


@pytest.mark.parametrize("seed", range(4))
def test_each_task_runs_once_although_the_scheduler_crashes(tmp_path, seed):
    chance, ended, file = random.Random(seed), [], tmp_path / "queue"
    with World() as world:
        world.add_agent("a", "cpus:2;mem:1024")
        runner = world.start(Runner(file=file), id_file=tmp_path / "id")
        for _ in range(8):
            finish(world, chance.randrange(20))
            if chance.random() < 0.5:
                # The queue stores the launches on this new agent, but the master never gets them.
                world.delay_calls()
                world.add_agent(f"agent{chance.random()}", "cpus:1;mem:1024")
            ended += runner.ended
            world.kill_scheduler()
            finish(world, chance.randrange(3))
            world.advance(chance.choice([0, 5]))
            with file.open("a") as torn:
                torn.write("end\tt119\nlaunch\tt1")
            runner = world.restart_scheduler(Runner(chance.choice([NAMES, []]), file))
        world.advance(10)
        finish(world, len(NAMES))
        assert sorted(ended + runner.ended, key=str) == [(name, proffer.TaskState.FINISHED) for name in NAMES]
        assert sorted(name.split(".")[0] for name in world.started()) == NAMES
        assert not Runner(file=file).queue


def test_a_task_that_a_timer_pushes_is_stored_without_an_offer(tmp_path):
    with World() as world:
        runner = world.start(Runner([], tmp_path / "queue"))
        runner.call_later(1, runner.queue.push, proffer.Task("t", "work", cpus=1, mem=32))
        world.advance(2)
    assert len(Runner([], tmp_path / "queue").queue) == 1


@pytest.mark.parametrize("has_id_file", [False, True])
def test_a_queue_with_a_file_warns_if_the_framework_cannot_be_taken_over(tmp_path, caplog, has_id_file):
    with World() as world:
        world.add_agent("a", "cpus:1;mem:1024")
        world.start(Runner(["t"], tmp_path / "queue"), **({"id_file": tmp_path / "id"} if has_id_file else {}))
        finish(world, 1)
    assert sum("no id_file" in message for message in caplog.messages) == (not has_id_file)


def test_a_foreign_file_and_a_second_writer_are_refused(tmp_path):
    (tmp_path / "notes").write_text("not a queue")
    with pytest.raises(proffer.errors.ConfigurationError, match="not the file of a queue"):
        Runner(file=tmp_path / "notes")
    first, second = Runner(file=tmp_path / "queue"), Runner(file=tmp_path / "queue")
    first.after_events()
    with pytest.raises(proffer.errors.ConfigurationError, match="another scheduler"):
        second.after_events()


@pytest.mark.parametrize(("mem", "warnings"), [(1024, 0), (8192, 1)])
def test_a_task_that_fits_no_agent_is_reported(caplog, mem, warnings):
    with World() as world:
        world.add_agent("a", "cpus:2;mem:1024")
        runner = Runner(["first"])
        runner.queue.push(proffer.Task("large", "work", cpus=1, mem=mem))
        world.start(runner)
        world.advance(20)
    assert sum("task large holds up the queue" in message for message in caplog.messages) == warnings


def test_an_empty_queue_does_not_stop_the_offers_of_another():
    class Two(Runner):
        def __init__(self):
            super().__init__()
            self.empty = proffer.TaskQueue(self)

        def after_events(self):
            super().after_events()
            self.empty.after_events()

    with World() as world:
        world.start(Two())
        world.add_agent("a", "cpus:1;mem:1024")
        world.advance(1)
        assert world.running() == ["t000"]


def test_a_scheduler_with_tasks_of_its_own_keeps_its_offers():
    class WithServer(Runner):
        launches = 0

        def on_offers(self, offers):
            self.launches += 1
            self.launch(offers[0], [proffer.Task(f"server{self.launches}", "serve", cpus=1, mem=1024)])

    with World() as world:
        world.add_agent("a", "cpus:1;mem:1024")
        runner = world.start(WithServer(["waits"]))
        runner.call_soon(runner.queue.cancel, "waits")
        world.advance(1)
        world.finish("server1")
        world.advance(10)
        assert [name[:6] for name in world.running()] == ["server"]


def test_a_stored_task_takes_the_description_that_is_pushed_after_a_restart(tmp_path):
    for mem, running in [(8192, []), (32, ["t"])]:
        runner = Runner([], tmp_path / "queue")
        runner.queue.push(proffer.Task("t", "work", cpus=1, mem=mem))
        with World() as world:
            world.add_agent("a", "cpus:1;mem:1024")
            world.start(runner)
            assert world.running() == running


def test_another_process_cannot_open_the_file_of_a_queue(tmp_path):
    runner = Runner(file=tmp_path / "queue")
    runner.after_events()
    script = "import proffer, sys; from proffer.scheduler.queue_file import QueueFile; QueueFile(sys.argv[1]).read()"
    second = subprocess.run([sys.executable, "-c", script, tmp_path / "queue"], capture_output=True, text=True)
    assert "another scheduler uses it" in second.stderr


def test_the_room_of_a_stopped_database_is_left_free():
    class Reserving(Runner):
        def on_offers(self, offers):
            if self.offers == 0 and not self.ended:
                self.ended.append(self.reserve(offers[0].agent_id, "db", "shop", proffer.Resources(cpus=1), {"v": 10}))
                return
            super().on_offers(offers)

    with World() as world:
        world.add_agent("a", "cpus:2;mem:1024;disk:100")
        world.start(Reserving(), roles=["shop"])
        world.advance(10)
        assert world.running() == ["t000"]


def test_a_task_that_only_fits_into_the_room_of_a_volume_is_reported(caplog):
    class Reserving(Runner):
        def on_offers(self, offers):
            if not self.ended:
                self.ended.append(self.reserve(offers[0].agent_id, "db", "shop", proffer.Resources(cpus=1), {"v": 10}))
                return
            super().on_offers(offers)

    with World() as world:
        world.add_agent("a", "cpus:1.5;mem:1024;disk:100")
        world.start(Reserving(), roles=["shop"])
        world.advance(10)
        assert "only fits into room that is kept for a volume" in caplog.text


def test_a_queue_with_a_file_repeats_nothing_of_an_agent_that_was_cut_off(tmp_path):
    with World() as world:
        world.add_agent("a", "cpus:1;mem:1024")
        runner = world.start(Runner(file=tmp_path / "queue"), id_file=tmp_path / "id")
        finish(world, 20)
        world.lose_agent("a")
        world.reconnect_agent("a")
        world.advance(5)
        finish(world, len(NAMES))
        assert (sorted(world.started()), len(runner.queue)) == (NAMES, 0)


class Mixed(Runner):
    """Runs a service beside its queue."""

    def __init__(self, request, *queued):
        super().__init__(names=[])
        self.request, self.services = request, [proffer.Task("service", "work", cpus=2, mem=64)]
        for name in queued:
            self.queue.push(proffer.Task(name, "work", cpus=2, mem=64))

    def on_subscribed(self, *_):
        if self.request == "revive":
            self.revive()

    def on_offers(self, offers):
        for offer in offers:
            if self.services and self.services[0].resources in offer.resources:
                self.launch(offer, self.services.pop())
            else:
                self.queue.on_offers([offer])

    def after_events(self):
        demands = [proffer.Demand("service", service.resources, 1) for service in self.services]
        if self.request == "demand before":
            self.set_demands(demands)
        self.queue.after_events()
        if self.request == "demand after":
            self.set_demands(demands)


@pytest.mark.parametrize("asks", ["revive", "demand before", "demand after"])
def test_an_empty_queue_leaves_the_offers_on_for_a_service_whose_agent_comes_later(world, asks):
    world.start(Mixed(asks))
    world.add_agent("a", "cpus:2;mem:1024")
    assert world.running() == ["service"]


@pytest.mark.parametrize("asks", ["demand before", "demand after"])
def test_the_demands_of_a_scheduler_and_of_its_queue_both_count(world, asks):
    for name in "abcde":
        world.add_agent(name, "cpus:2;mem:1024")
    world.add_competitor("cpus:1;mem:64", 10)
    world.start(Mixed(asks, "queued"))
    world.advance(60)
    assert sorted(world.running()) == ["queued", "service"]
