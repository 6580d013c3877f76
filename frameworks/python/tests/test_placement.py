"""Placement strategies."""

import collections
import random

import pytest

from proffer import AgentInfo, Candidate, Offer, Resources, Strategy, Task, pack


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
