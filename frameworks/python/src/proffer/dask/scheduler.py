"""The framework's scheduler, which passes its events to the event loop of a Dask cluster."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from proffer.scheduler import Scheduler
from proffer.types import AgentNotice, Offer, Rejection, ReleaseRequest, TaskStatus

if TYPE_CHECKING:
    from proffer.dask.framework import Framework


class LoopScheduler(Scheduler):
    def __init__(self, post: Callable[..., None], framework: Framework) -> None:
        self._post = post
        self._framework = framework
        self.release_on_request()

    def on_offers(self, offers: list[Offer]) -> None:
        self._post(self._framework.on_offers, offers)

    def on_update(self, status: TaskStatus) -> None:
        self._post(self._framework.on_update, status)

    def on_rejected(self, task_id: str, rejection: Rejection) -> None:
        self._post(self._framework.on_rejected, task_id, rejection)

    def on_release(self, requests: list[ReleaseRequest]) -> None:
        self._post(self._framework.on_release, requests)

    def on_agent_notices(self, notices: list[AgentNotice], snapshot: bool) -> None:
        self._post(self._framework.on_agent_notices, notices, snapshot)
