"""What a pool says while it has no worker. The test chooses the order of the master's answers."""

from concurrent.futures import Future
from types import SimpleNamespace

import pytest

from proffer import AgentInfo, Offer, Resources
from proffer.pool.events import Events
from proffer.pool.placement import EXPLAIN_INTERVAL, Placement

SETTINGS = SimpleNamespace(min_workers=1, cpus=1, mem=64, gpus=0, env={}, project=None, python=None, image=None)
FULL = SimpleNamespace(reasons=[SimpleNamespace(code="full", message="the cluster is full")])
OFFER = Offer("offer", "pool", "*", "agent", AgentInfo("host"), Resources(cpus=1, mem=64))


@pytest.mark.parametrize(("offers", "expected"), [([], ["waiting for a worker: the cluster is full"]), ([OFFER], [])])
def test_an_explanation_that_arrives_after_a_launch_is_dropped(offers, expected):
    answer, events, said = Future(), Events(), []
    scheduler = SimpleNamespace(explain=lambda _: answer, launch=lambda *_: None)
    placement = Placement(SETTINGS, scheduler, events, said.append, said.append)
    for now in (0, EXPLAIN_INTERVAL):
        placement.check_waiting(True, now)
    assert len(list(placement.launch(offers, 1, []))) == len(offers)
    answer.set_result(FULL)
    events.handle(0)
    assert said == expected
