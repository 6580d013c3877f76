"""Demands, kept places and release requests, beside a competitor."""

import pytest

from proffer import Demand, KeptRoom, ReleaseRequest, Resources, Scheduler, Task, pack
from proffer.testing import WorldError


class Queue(Scheduler):
    def __init__(self, *tasks, sets_demands=True):
        self.waiting, self.sets_demands = list(tasks), sets_demands
        self.offers, self.requests = [], []

    def on_offers(self, offers):
        acceptances, self.waiting = pack(offers, self.waiting)
        self.offers += [offer for one in acceptances if one.tasks for offer in one.offers]
        self.accept(acceptances)

    def on_release(self, requests):
        self.requests.append(requests)

    def after_events(self):
        if self.sets_demands:
            self.set_demands(Demand(one.id, one.resources, time_limit=one.max_completion_time) for one in self.waiting)


def task(task_id, cpus, **settings):
    return Task(task_id, "true", cpus=cpus, mem=64, **settings)


@pytest.mark.parametrize("sets_demands", [False, True])
def test_a_large_task_starts_only_with_its_demand(world, sets_demands):
    world.add_agent("a", "cpus:4;mem:1024")
    world.add_competitor("cpus:1;mem:64", 10)
    queue = world.start(Queue(task("large", 4), sets_demands=sets_demands))
    world.new_leader()
    world.advance(30)
    assert world.started() == ["large"] * sets_demands
    assert [offer.kept for offer in queue.offers] == [(KeptRoom(Resources(cpus=4, mem=64), "large"),)] * sets_demands


@pytest.mark.parametrize(("keep_place", "running"), [(None, []), (60, ["second"])])
def test_a_replacement_gets_the_kept_place(world, keep_place, running):
    world.add_agent("a", "cpus:4;mem:1024")
    queue = world.start(Queue(task("first", 4, keep_place=keep_place)))
    world.add_competitor("cpus:1;mem:64", 600)
    world.advance(5)
    queue.waiting.append(task("second", 4))
    world.fail("first")
    world.advance(1)
    assert world.running() == running


def test_a_task_names_its_demand():
    assert task("large", 4, demand_id="training").to_proto().demand_id == "training"


def test_a_short_task_uses_room_that_is_kept_for_the_competitor(world):
    world.add_agent("a", "cpus:4;mem:1024")
    queue = world.start(Queue(task("long", 3, max_completion_time=100)))
    world.add_competitor("cpus:4;mem:64", 10)
    world.advance(5)
    queue.waiting += [task("endless", 1), task("short", 1, max_completion_time=10)]
    queue.after_events()
    world.advance(5)
    assert world.running() == ["long", "short"]
    assert 10 <= queue.offers[-1].time_limit < 95


def test_the_tasks_above_the_fair_share_are_requested_again_by_a_new_leader(world):
    world.add_agent("a", "cpus:2;mem:1024")
    queue = world.start(Queue(task("x", 1), task("y", 1)))
    queue.release_on_request()
    world.add_competitor("cpus:1;mem:64", 10)
    world.advance(5)
    world.new_leader()
    world.advance(5)
    assert [len(requests) for requests in queue.requests] == [1, 0, 1]
    assert queue.requests[-1][0] in (ReleaseRequest("x"), ReleaseRequest("y"))


@pytest.mark.parametrize(("resources", "duration"), [("", 10), ("cpus:1", 0), ("gpus:0.5", 10)])
def test_a_competitor_needs_valid_tasks(world, resources, duration):
    with pytest.raises(WorldError, match="invalid"):
        world.add_competitor(resources, duration)


def test_a_demand_has_only_amounts():
    assert repr(Demand("a", "cpus:1;cpus(web):2;ports:[80-80]", 5)) == "<Demand a: 5 of cpus:3>"


@pytest.mark.parametrize(
    ("demands", "message"),
    [
        (lambda: Demand("a\nb", "cpus:1"), "demand id: must be one line"),
        (lambda: Demand("a", "ports:[80-80]"), "resources: missing"),
        (lambda: Demand("a", "cpus:1", -1), "count: expected a whole number"),
        (lambda: Demand("a", "cpus:1", 100_001, all_at_once=True), "count: must be at most"),
        (lambda: Demand("a", "cpus:1", per_agent=0), "per_agent: expected a whole number"),
        (lambda: [Demand("a", "cpus:1")] * 2, "'a' appears twice"),
        (lambda: [Demand(str(number), "cpus:1") for number in range(257)], "has 257 entries"),
        (lambda: Demand("a", "cpus:1", agents=[f"{number:0200}" for number in range(2000)]), "bytes, but at most"),
    ],
)
def test_demands_that_the_master_would_refuse_raise_at_once(demands, message):
    with pytest.raises(ValueError, match=message):
        Scheduler().set_demands(demands())
