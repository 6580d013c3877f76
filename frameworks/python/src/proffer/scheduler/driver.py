"""Connects a session, a scheduler's handlers and a transport. The driver starts no thread and opens no socket."""

from __future__ import annotations

import dataclasses
import heapq
import inspect
import itertools
import logging
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from google.protobuf.message import Message

from proffer.scheduler.core import messages
from proffer.scheduler.core.messages import SECOND, Config, Identity, NetworkInput, SchedulerStopped, WaitEnded
from proffer.scheduler.core.session import Session
from proffer.scheduler.packing import REFUSE_DEFAULT
from proffer.scheduler.pending_calls import Answer, Confirmation, Timer
from proffer.scheduler.state import State
from proffer.types import Offer
from proffer.v1 import scheduler_pb2

if TYPE_CHECKING:
    from proffer.scheduler.base import BaseScheduler

# Inputs that are handled together. Larger batches make fewer and larger calls.
_BATCH_MAX = 256
# Beyond this, the transport stops reading events, and the master sees a slow reader.
_INPUTS_MAX = 1024

# The batch that the present code belongs to. Tasks that a handler starts inherit it, as in asyncio.gather.
_BATCH: ContextVar[object] = ContextVar("proffer_batch", default=None)


class Transport(Protocol):
    """The way to the masters. It reports events and answers to `Driver.put`."""

    def open(self, stream: int, leader: str | None, request: scheduler_pb2.SubscribeRequest, /) -> None: ...

    def close(self, stream: int, /) -> None: ...

    def call(self, call: int, method: str, request: Message, /) -> None: ...

    def wait(self, timeout: float | None, /) -> None:
        """Returns when there is a new input, or after `timeout` seconds."""


class IdStore(Protocol):
    def write(self, identity: Identity, /) -> None: ...

    def remove(self) -> None: ...


class Driver:
    """Runs one session. `put`, `wake` and `interrupt` work from any thread, the rest only from one."""

    def __init__(
        self,
        scheduler: BaseScheduler,
        config: Config,
        transport: Transport,
        clock: Callable[[], float],
        jitter: Callable[[], float],
        store: IdStore | None = None,
        wake: Callable[[], None] = lambda: None,
    ) -> None:
        """`clock` returns seconds, and `jitter` a number from 0 to 1. The driver calls `wake` when it has new work."""
        self.wake = wake
        self.thread: int | None = None
        self.error: BaseException | None = None
        """Why the scheduler stopped, unless it asked for that."""
        self.is_stopped = False
        self.is_interrupted = False
        self._scheduler = scheduler
        if _overrides_on_reconciled(scheduler):
            config = dataclasses.replace(config, reports_reconciled=True)
        self._session = Session(config)
        self._is_named = config.subscribe.by_name
        self._batch: object = None
        self._transport = transport
        self._clock = clock
        self._jitter = jitter
        self._store = store
        self._inputs: deque[NetworkInput] = deque()
        self._work: deque[Callable[[], object]] = deque()
        self._timers: list[tuple[int, int, Timer]] = []
        self._timer_numbers = itertools.count()
        self._answers: set[Answer[Any]] = set()
        self._awaited: set[Answer[Any]] = set()
        self._stream: int | None = None
        self._has_started = self._has_delivered = self._has_failed = False
        self._is_handling = self._is_async = self._must_interrupt = False
        self._pending = scheduler._proffer_pending
        self._pending.open(self, clock)

    @property
    def identity(self) -> Identity | None:
        return self._session.identity

    @property
    def stores_id(self) -> bool:
        return self._is_named or self._store is not None

    @property
    def has_room(self) -> bool:
        return len(self._inputs) < _INPUTS_MAX

    @property
    def has_work(self) -> bool:
        if self.is_stopped:
            return False
        if self._inputs or self._work or self._pending or self._must_interrupt or not self._has_started:
            return True
        deadline = self._deadline()
        return self._session.is_stopped or (deadline is not None and deadline <= self._now())

    def is_in_handler(self) -> bool:
        """Whether the caller is a running handler. Other threads and other asyncio tasks are not."""
        return self._is_handling and self.thread == threading.get_ident() and _BATCH.get() is self._batch

    def put(self, message: NetworkInput) -> None:
        self._inputs.append(message)
        self.wake()

    def interrupt(self) -> None:
        """Calls `on_interrupt` soon. This is safe in a signal handler."""
        self.is_interrupted = self._must_interrupt = True
        self.wake()

    def next_deadline(self) -> float | None:
        """The time of the next timer, by the clock."""
        deadline = self._deadline()
        return None if deadline is None else deadline / SECOND

    def time_to_deadline(self) -> float | None:
        return self._time_to(self._deadline())

    def run_until_idle(self) -> None:
        """Handles inputs, timers and calls until none is left."""
        while self.has_work:
            self.turn()

    async def run_until_idle_async(self) -> None:
        while self.has_work:
            await self.turn_async()

    def turn(self) -> None:
        """Handles one batch of inputs."""
        for handler in self._handlers():
            try:
                if inspect.iscoroutine(result := handler()):
                    result.close()
                    raise TypeError(f"{result.__qualname__} is async, so its class must derive from AsyncScheduler")
            except (Exception, SystemExit) as error:
                self._fail(error)

    async def turn_async(self) -> None:
        self._is_async = True
        for handler in self._handlers():
            try:
                if inspect.iscoroutine(result := handler()):
                    await result
            except (Exception, SystemExit) as error:
                self._fail(error)
            except BaseException:
                # The handler was cancelled, so its updates count as not handled.
                self._fail(None)
                raise

    def wait_for(self, answer: Answer[Any], timeout: float | None) -> None:
        """Keeps the session going while a handler blocks. Other handlers run afterwards."""
        end = None if timeout is None else self._now() + round(timeout * SECOND)
        self._send_writes_for(answer)
        self._exchange(answer)
        while not answer.done() and (end is None or self._now() < end):
            if not self._inputs:
                if self._is_async:
                    raise RuntimeError("waiting for this answer would block the event loop; use await")
                self._transport.wait(self._time_to(self._session.next_deadline(), end))
            self._exchange(answer)

    def on_awaited(self, answer: Answer[Any]) -> None:
        self._awaited.add(answer)
        self._send_writes_for(answer)
        self._exchange()
        while self._inputs and not answer.done():
            self._exchange()
        self.wake()

    def serve_awaited(self) -> float | None:
        """Keeps the session going while a handler awaits an answer. Returns the seconds until it is needed again."""
        if self._awaited:
            self._exchange()
        return (0 if self._inputs else self._time_to(self._session.next_deadline())) if self._awaited else None

    def close(self) -> None:
        """Stops at once, without sending anything more."""
        if self.is_stopped:
            return
        self.is_stopped = True
        if self._stream is not None:
            self._transport.close(self._stream)
        self._pending.close()
        for answer in list(self._answers):
            answer.resolve(SchedulerStopped("the scheduler stopped before the answer arrived"))

    def _handlers(self) -> Iterator[Callable[[], object]]:
        """Yields the handlers of one batch. Their calls and acknowledgements leave after the last one."""
        self.thread = threading.get_ident()
        self._take_inputs()
        self._take_timers()
        has_events = bool(self._work)
        if self._must_interrupt:
            self._must_interrupt = False
            self._work.append(partial(self._call_handler, "on_interrupt"))
        if has_events:
            self._work.append(partial(self._call_handler, "after_events"))
        # Events that arrive while a handler waits for an answer go into the next batch, so that this one ends.
        batch, self._work, self._has_delivered = self._work, deque(), False
        count = self._session.unhandled_count
        self._batch = object()
        _BATCH.set(self._batch)
        self._is_handling = True
        for handler in batch:
            yield handler
            if self._has_failed:
                break
            if self._is_named:
                self._handle(messages.StillHandling())
        self._is_handling = False
        if self._has_failed and self._must_interrupt:
            # on_interrupt may still tear the framework down.
            return
        if self._session.is_stopped and not self._work:
            self.close()
            return
        self._send_writes()
        self._take_calls()
        handled = messages.Handled(count if self._has_delivered else None)
        self._handle(messages.HandlerFailed() if self._has_failed else handled)

    def _call_handler(self, name: str, *arguments: object) -> object:
        return getattr(self._scheduler, name)(*arguments)

    def _handler(self, name: str) -> Callable[..., object]:
        return self._on_offers if name == "on_offers" else partial(self._call_handler, name)

    def _on_offers(self, offers: list[Offer]) -> object:
        """Declines the offers that were on their way when the scheduler suppressed their role, and delivers the others.

        Otherwise a scheduler that launches a task and then suppresses offers could launch that task again.
        """
        suppressed = self._session.suppressed_roles(self._pending.calls())
        if late := [offer.id for offer in offers if offer.role in suppressed]:
            self._pending.put(messages.Decline(late, round(REFUSE_DEFAULT * 1000)))
        wanted = [offer for offer in offers if offer.role not in suppressed]
        return self._call_handler("on_offers", wanted) if wanted else None

    def _fail(self, error: BaseException | None) -> None:
        """No handler runs from now on, and the calls and writes of this batch are not sent."""
        # A handler that waited for an answer must not hide why the session has ended.
        has_cause = self.error is not None and (self._has_failed or isinstance(error, SchedulerStopped))
        if error is not None and not isinstance(error, WaitEnded) and not has_cause:
            self.error = error
        if self._pending.state is not None:
            self._pending.state._undo_changes()
        self._has_failed, self._has_delivered = True, False
        self._work.clear()
        self._timers.clear()
        discarded = self._pending.discard_calls()
        if isinstance(error, SystemExit | WaitEnded) and messages.Teardown() in discarded:
            self._handle(messages.Teardown())

    def _exchange(self, *blocking: Answer[Any]) -> None:
        self._take_calls(*blocking)
        self._take_inputs()
        if self._is_handling and not self._session.is_subscribed and (self._must_interrupt or self._pending.has_ending):
            waiting, self._awaited = [*blocking, *self._awaited], set()
            for answer in waiting:
                answer.resolve(WaitEnded("the scheduler was asked to end, and no master is connected"))

    def _send_writes_for(self, answer: Answer[Any]) -> None:
        """Only a handler's own wait for `stored` may split the write of its batch."""
        if isinstance(answer, Confirmation) and self.is_in_handler():
            self._send_writes()

    def _send_writes(self) -> None:
        if self._pending.state is not None and (changes := self._pending.state._take_changes()):
            self._handle(messages.WriteState(changes))

    def _take_calls(self, *blocking: Answer[Any]) -> None:
        for call in self._take_questions(*blocking) if self._is_handling else self._pending.take_calls():
            if isinstance(call, messages.Ask):
                self._ask(call)
            else:
                self._handle(call)

    def _take_questions(self, *blocking: Answer[Any]) -> list[messages.UserCall]:
        """The calls that may leave while a batch runs."""
        if self._pending.state is None or not self._pending.state._has_changes:
            return self._pending.take_questions()
        # Only awaited calls overtake the changes. Those of other tasks count too, since the handler may await them.
        awaited = {answer for answer in (*blocking, *self._awaited) if not isinstance(answer, Confirmation)}
        return self._pending.take_questions(awaited)

    def _ask(self, question: messages.Ask) -> None:
        if self._has_failed and question.method == "KeepAlive":
            question.answer.resolve(
                SchedulerStopped("a handler has failed, so the changes of its batch are not stored")
            )
            return
        self._answers.add(question.answer)
        self._handle(question)

    def _take_inputs(self) -> None:
        if not self._has_started:
            self._has_started = True
            # The next scheduler needs a higher incarnation than this one, even if this one dies at once.
            if self.identity:
                self._store_identity(self.identity)
            if self._has_failed:
                self.close()
        for _ in range(_BATCH_MAX):
            if not self._inputs:
                break
            self._handle(self._inputs.popleft())
        self._handle(messages.Tick())

    def _take_timers(self) -> None:
        now = self._now()
        for timer in self._pending.take_timers():
            if not self._has_failed:
                heapq.heappush(self._timers, (now + round(timer.delay * SECOND), next(self._timer_numbers), timer))
        while self._timers and self._timers[0][0] <= now:
            self._work.append(heapq.heappop(self._timers)[2])

    def _handle(self, message: messages.Input) -> None:
        if self.is_stopped:
            return
        answered = []
        for effect in self._session.handle(self._now(), round(self._jitter() * 1000), message):
            match effect:
                case messages.Deliver(handler, arguments) if not self._has_failed:
                    self._has_delivered = True
                    self._work.append(partial(self._handler(handler), *arguments))
                case messages.SendCall(call, method, request):
                    self._transport.call(call, method, request)
                case messages.OpenStream(stream, leader, subscription):
                    self._stream = stream
                    self._transport.open(stream, leader, subscription)
                case messages.CloseStream(stream):
                    self._stream = None
                    self._transport.close(stream)
                case messages.Answered():
                    answered.append(effect)
                case messages.StoreIdentity(identity):
                    self._store_identity(identity)
                case messages.StateReceived(entries):
                    self._pending.state = State(self._pending, entries)
                case messages.Warn(warning):
                    logging.getLogger("proffer.scheduler").warning(warning)
                case messages.Stopped(error):
                    self.error = self.error or error
        # The callbacks of an answer may wait for another one, so they must not run between two effects.
        for effect in answered:
            self._answers.discard(effect.answer)
            self._awaited.discard(effect.answer)
            effect.answer.resolve(effect.result)

    def _store_identity(self, identity: Identity | None) -> None:
        if identity:
            object.__setattr__(self._scheduler, "framework_id", identity.framework_id)
        try:
            if self._store and identity:
                self._store.write(identity)
            elif self._store:
                self._store.remove()
        except Exception as error:
            self._fail(error)

    def _now(self) -> int:
        return round(self._clock() * SECOND)

    def _deadline(self) -> int | None:
        if self.is_stopped:
            return None
        while self._timers and self._timers[0][2].function is None:
            heapq.heappop(self._timers)
        return _earliest(self._session.next_deadline(), self._timers[0][0] if self._timers else None)

    def _time_to(self, *deadlines: int | None) -> float | None:
        deadline = _earliest(*deadlines)
        return None if deadline is None else min(max(deadline - self._now(), 0) / SECOND, threading.TIMEOUT_MAX)


def _overrides_on_reconciled(scheduler: BaseScheduler) -> bool:
    """One definition is the default. For other schedulers, the session asks nothing extra and starts no extra batch."""
    return sum("on_reconciled" in vars(owner) for owner in (scheduler, *type(scheduler).__mro__)) > 1


def _earliest(*deadlines: int | None) -> int | None:
    return min((deadline for deadline in deadlines if deadline is not None), default=None)
