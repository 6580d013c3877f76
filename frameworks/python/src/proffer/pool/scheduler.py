"""The pool's scheduler, which passes its events to the pool's thread."""

from __future__ import annotations

from concurrent.futures import Future
from typing import TYPE_CHECKING

from proffer.pool.events import Events
from proffer.scheduler import Scheduler
from proffer.types import AgentNotice, Offer, Rejection, ReleaseRequest, TaskStatus

if TYPE_CHECKING:
    from proffer.pool.workers import Workers


class PoolScheduler(Scheduler):
    def __init__(self, events: Events, workers: Workers) -> None:
        self.first_subscription: Future[str] = Future()
        self._pool_events = events
        self._pool_workers = workers
        self.release_on_request()

    def on_subscribed(self, framework_id: str, resumed: bool) -> None:
        self._pool_events.post(self._pool_workers.on_subscribed, framework_id)
        if not self.first_subscription.done():
            self.first_subscription.set_result(framework_id)

    def on_disconnected(self, message: str) -> None:
        self._pool_events.post(self._pool_workers.on_unsubscribed, message)

    def on_offers(self, offers: list[Offer]) -> None:
        self._pool_events.post(self._pool_workers.on_offers, offers)

    def on_update(self, status: TaskStatus) -> None:
        self._pool_events.post(self._pool_workers.on_update, status)

    def on_release(self, requests: list[ReleaseRequest]) -> None:
        self._pool_events.post(self._pool_workers.on_release, requests)

    def on_agent_notices(self, notices: list[AgentNotice], snapshot: bool) -> None:
        self._pool_events.post(self._pool_workers.on_agent_notices, notices, snapshot)

    def on_rejected(self, task_id: str, rejection: Rejection) -> None:
        self._pool_events.post(self._pool_workers.on_rejected, task_id, rejection)
