"""Launches workers on offers, and says why there are none."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import Future

from proffer.pool.errors import PoolError, Unschedulable
from proffer.pool.events import Events
from proffer.pool.launch import worker_task
from proffer.pool.settings import Settings
from proffer.scheduler import Demand, Packing, Scheduler
from proffer.types import Explanation, Offer

EXPLAIN_INTERVAL = 2.0

AGENTS_MAX = 180
"""Each agent needs a stream, and a connection carries 200."""

AVOID_SECONDS_MAX = 30.0
AVOID_SECONDS_LASTING = 600.0


class Placement:
    def __init__(
        self,
        settings: Settings,
        scheduler: Scheduler,
        events: Events,
        say: Callable[[str], None],
        fail: Callable[[PoolError], None],
    ) -> None:
        self._settings = settings
        self._scheduler = scheduler
        self._events = events
        self._say = say
        self._fail = fail
        self._resources = worker_task(settings, 0).resources
        self._launched = 0
        self._wants_offers = settings.min_workers > 0
        self._avoided: dict[str, tuple[int, float]] = {}
        self._only_agents: Collection[str] = ()
        """The used agents, if the pool can use no more."""
        self._demanded: tuple[int, Collection[str], list[str]] = 0, (), []
        self._explain_at: float | None = None
        self._explained: list[str] = []

    def want_workers(self, count: int) -> None:
        """Asks the master for the room of so many more workers."""
        self._want_offers(count > 0)
        avoided = [agent for agent, (_, until) in self._avoided.items() if time.monotonic() < until]
        demanded = max(count, 0), self._only_agents, avoided
        if demanded != self._demanded:
            self._demanded = demanded
            self._scheduler.set_demands(
                Demand("pool", self._resources, max(count, 0), agents=self._only_agents, excluded_agents=avoided)
            )

    def _want_offers(self, wanted: bool) -> None:
        if wanted and not self._wants_offers:
            self._scheduler.revive()
        elif self._wants_offers and not wanted:
            self._scheduler.suppress()
        self._wants_offers = wanted

    def launch(self, offers: list[Offer], count: int, used_agents: Collection[str]) -> Iterator[tuple[int, Offer]]:
        """Yields the number and the offer of each new worker."""
        by_agent: dict[str, list[Offer]] = {}
        for offer in offers:
            by_agent.setdefault(offer.agent_id, []).append(offer)
        used = set(used_agents)
        with_gpus = {offer.agent_id for offer in offers if offer.resources.gpus}
        ranks = {agent: (self._avoided.get(agent, (0, 0)), agent in with_gpus, agent not in used) for agent in by_agent}
        for agent in sorted(by_agent, key=lambda agent: ranks[agent]):
            own, tasks = by_agent[agent], []
            avoid_for = self._avoided.get(agent, (0, 0.0))[1] - time.monotonic()
            packing = Packing(*own)
            is_usable = avoid_for <= 0 and (agent in used or len(used) < AGENTS_MAX)
            while is_usable and count > 0 and (task := packing.fit(worker_task(self._settings, self._launched + 1))):
                tasks.append(task)
                self._launched += 1
                count -= 1
                yield self._launched, own[0]
            if tasks:
                used.add(agent)
                # An explanation that is on its way is outdated now.
                self._explain_at = None
                self._scheduler.launch(own, tasks)
            else:
                self._scheduler.decline(own, refuse=avoid_for if avoid_for > 0 else 5.0)
        self._only_agents = used if len(used) >= AGENTS_MAX else ()

    def avoid(self, agent: str, *, is_lasting: bool = False) -> None:
        """A worker could not start on this agent, so others get the next try."""
        failures, until = self._avoided.get(agent, (0, 0.0))
        if is_lasting:
            self._avoided[agent] = failures + 1, time.monotonic() + AVOID_SECONDS_LASTING
        elif time.monotonic() >= until:
            self._avoided[agent] = failures + 1, time.monotonic() + min(0.1 * 3 ** min(failures, 9), AVOID_SECONDS_MAX)

    def clear_failures(self, agent: str | None = None) -> None:
        """Forgets the failures of one agent, or of all."""
        if agent is None and self._avoided and self._wants_offers:
            # The master still hides the avoided agents.
            self._scheduler.revive()
        self._avoided = {other: entry for other, entry in self._avoided.items() if agent not in (None, other)}

    def check_waiting(self, has_no_worker: bool, now: float) -> None:
        if not (has_no_worker and self._wants_offers):
            self._explain_at, self._explained = None, []
        elif self._explain_at is None:
            self._explain_at = now + EXPLAIN_INTERVAL
        elif now >= self._explain_at:
            self._explain_at = float("inf")
            answer = self._scheduler.explain(self._resources)
            answer.add_done_callback(lambda done: self._events.post(self._on_explanation, done))

    def _on_explanation(self, answer: Future[Explanation]) -> None:
        if self._explain_at is None:
            return
        self._explain_at = time.monotonic() + EXPLAIN_INTERVAL
        if answer.cancelled() or answer.exception() is not None:
            return
        reasons = answer.result().reasons
        codes, text = [reason.code for reason in reasons], "; ".join(reason.message for reason in reasons)
        if "impossible" in codes and not self._settings.wait_for_resources:
            advice = "Ask for less, or pass wait_for_resources=True to wait for a larger agent"
            self._fail(Unschedulable(f"a worker {text}. {advice}"))
        elif codes != self._explained:
            self._explained = codes
            self._say(f"waiting for a worker: {text}")
