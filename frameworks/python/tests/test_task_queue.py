"""The SDK's queue runs each task once, and lets short ones follow each other without offers."""

import proffer
from proffer.testing import World

NAMES = [f"t{number:03}" for number in range(120)]


class Runner(proffer.Scheduler):
    def __init__(self, names=NAMES):
        self.queue = proffer.TaskQueue(self)
        self.offers, self.ended = 0, []
        for name in names:
            self.queue.push(proffer.Task(name, "work", cpus=1, mem=64 if name == "t050" else 32))

    def on_offers(self, offers):
        self.offers += len(offers)
        self.queue.on_offers(offers)

    def on_update(self, status):
        if (status := self.queue.on_update(status)) and status.state.is_terminal:
            self.ended.append((status.task_id, status.state))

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


def test_a_timer_pushes_more_than_fits_one_launch():
    with World() as world:
        world.add_agent("a", "cpus:64;mem:65536")
        runner = world.start(Runner([]))
        for _ in range(64):
            runner.call_later(1, runner.queue.push, proffer.Task("t", "work", cpus=1, mem=32, data=bytes(64 << 10)))
        world.advance(60)
        assert (len(world.running()), len(runner.queue)) == (64, 64)
