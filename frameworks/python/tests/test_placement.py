"""Placement strategies."""

import collections
import dataclasses
import random

import pytest

from proffer import AgentInfo, Candidate, ExecutorInfo, Offer, Packing, Resources, Strategy, Task, pack


def place(strategy, free, cpus):
    """The agent of each task. The agents a, b and c have so much of 4 CPUs free."""
    agent = AgentInfo("host", resources=Resources(cpus=4))
    offers = [Offer(name, "f", "*", name, agent, Resources(cpus=left)) for name, left in zip("abc", free, strict=True)]
    tasks = [Task(str(number), "true", cpus=needed) for number, needed in enumerate(cpus)]
    acceptances, _ = pack(offers, tasks, strategy=strategy)
    agents = {task.id: one.offers[0].agent_id for one in acceptances for task in one.tasks}
    return "".join(agents.get(task.id, "-") for task in tasks)


def test_pack_follows_the_strategy():
    assert place("spread", [2, 4, 3], [1] * 6) == "bcabca"
    assert place(Strategy.BINPACK, [3, 4, 2], [1] * 6) == "ccaaab"
    assert place(" BinPack", [3, 4, 2], [4, 4, 1, 3]) == "b-ca"
    assert sorted(place("random", [1, 2, 1], [1] * 5)) == list("-abbc")
    with pytest.raises(ValueError, match="strategy: must be spread, binpack or random, but is 'tight'"):
        place("tight", [1, 1, 1], [])


def offer(name, resources, **details):
    return Offer(name, "f", "*", name, AgentInfo(name), Resources.parse(resources), **details)


def packed(offers, tasks, **settings):
    return [[task.id for task in one.tasks] for one in pack(offers, tasks, **settings)[0]]


def test_a_running_executor_needs_no_room():
    offers = [offer("a", "cpus:2", executors=("other",)), offer("b", "cpus:2", executors=("model",))]
    tasks = [Task(name, "true", cpus=1) for name in "wxyz"]
    assert packed(offers, tasks, executor=ExecutorInfo("model", "true", cpus=1)) == [["w"], ["x", "y"]]


def test_an_executor_gets_the_reserved_resources_that_were_kept_for_it():
    reserved = dataclasses.replace(offer("a", "cpus(shop):2"), role="shop")
    [acceptance], _ = pack([reserved], [Task("t", "true", cpus=1)], ExecutorInfo("model", "true", cpus=1))
    assert Resources.from_proto(acceptance.launches[0].executor.to_proto().resources) == Resources.parse("cpus(shop):1")


@pytest.mark.parametrize("strategy", [None, *Strategy])
def test_agents_with_gpus_come_last(strategy):
    tasks = [Task(name, "true", cpus=1) for name in "xyz"]
    assert packed([offer("a", "cpus:2;gpus:1"), offer("b", "cpus:2")], tasks, strategy=strategy) == [["z"], ["x", "y"]]


@pytest.mark.parametrize("strategy", [None, "binpack"])
def test_an_offer_with_a_time_limit_gets_only_tasks_that_end_in_time(strategy):
    times = {"endless": None, "long": 61, "first": 1, "short": 60}
    tasks = [Task(name, "true", cpus=1, max_completion_time=time) for name, time in times.items()]
    tasks.append(Task("next", "true", cpus=1, max_completion_time=1, successor_of="first"))
    offers = [offer("a", "cpus:4", time_limit=60), offer("a", "cpus:9")]
    assert packed(offers, tasks, strategy=strategy) == [["short"], ["endless", "long", "first", "next"]]
    assert [task.id for task in tasks if Packing(*offers).fit(task)] == ["first", "short"]


def test_the_scarcer_resource_decides_how_full_an_agent_is():
    def candidate(total, free):
        return Candidate(AgentInfo("host", resources=Resources.parse(total)), Resources.parse(free))

    candidates = {
        "whole": candidate("cpus:2;mem:100", "cpus:2;mem:100"),
        "half": candidate("cpus:8;mem:800", "cpus:4;mem:800"),
        "little memory": candidate("cpus:8;mem:800", "cpus:7;mem:200"),
    }
    assert Strategy.BINPACK.choose(candidates) == "little memory"
    assert Strategy.SPREAD.choose(candidates) == "whole"
    assert Strategy.RANDOM.choose({}) is None


def test_random_choices_are_uniform_and_independent():
    random.seed(1)
    agents = place("random", [2, 3, 4], [0.001] * 1800)
    pairs = collections.Counter(agents[at : at + 2] for at in range(len(agents) - 1))
    assert len(pairs) == 9
    assert all(140 < count < 260 for count in pairs.values()), pairs
