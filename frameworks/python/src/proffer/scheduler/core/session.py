"""Turns inputs into effects."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from proffer import errors
from proffer.scheduler.core import messages
from proffer.scheduler.core.accept import Launcher
from proffer.scheduler.core.calls import Call, Calls
from proffer.scheduler.core.demands import Demands
from proffer.scheduler.core.link import Link
from proffer.scheduler.core.messages import SECOND, Answered, Config, Effect, Identity, Input, SchedulerStopped, Step
from proffer.scheduler.core.reconcile import Reconciler
from proffer.scheduler.core.reconciled import AwaitedAnswers
from proffer.scheduler.core.replies import Replies, is_transient, is_unimplemented, lacks_capability
from proffer.scheduler.core.stored_state import StoredState
from proffer.scheduler.core.tasks import Tasks
from proffer.scheduler.core.updates import Updates
from proffer.types import AgentNotice, Offer, ReleaseRequest, TaskStatus
from proffer.v1 import scheduler_pb2, types_pb2

# How long a stopping scheduler waits for the answers to its last calls.
_STOP_TIMEOUT = 5 * SECOND
_TEARDOWN_TIMEOUT = 15 * SECOND
# Launches, declines, kills and acknowledgements are merged, so they count little.
_WAITING_MAX = 10_000
# Earlier masters don't say that another scheduler has the same incarnation. They only replace the stream.
_REPLACEMENTS_MAX = 3
# A standby takes over from a scheduler that has made no call for three times as long.
_KEEP_ALIVE_INTERVAL = 5 * SECOND


class Session:
    """Subscribes and reconnects, so that the scheduler sees each event once and in order."""

    def __init__(self, config: Config) -> None:
        self.is_stopped = False
        self._config = config
        self._subscribe = scheduler_pb2.SubscribeRequest()
        self._subscribe.CopyFrom(config.subscribe)
        self._step = Step()
        self._link = Link(self._step, self._subscription)
        self._tasks = Tasks()
        self._calls = Calls(self._step, config.subscribe.scheduler_id)
        self._state = StoredState(self._step, self._calls)
        self._updates = Updates(self._step, self._tasks, self._calls, self._state, config.explicit_acknowledgements)
        self._awaited = AwaitedAnswers(self._step, config.reports_reconciled)
        self._reconciler = Reconciler(self._step, self._tasks, self._calls, self._updates, self._awaited)
        self._launcher = Launcher(self._step, self._tasks, self._calls, self._reconciler, config.tasks_max)
        self._demands = Demands(self._step, self._link, self._calls)
        self._replies = Replies(
            self._step,
            self._link,
            self._calls,
            self._state,
            self._updates,
            self._reconciler,
            self._launcher,
            self._on_session_error,
            self._stop,
        )
        self._started: int | None = None
        self._epoch = 0
        self._session_id = ""
        self._last_event = 0
        self._is_resumable = False
        self._stop_deadline: int | None = None
        self._tears_down = False
        self._has_failed = False

    @property
    def identity(self) -> Identity | None:
        request = self._subscribe
        return Identity(request.framework.id, request.cluster_id, request.incarnation) if request.framework.id else None

    @property
    def is_subscribed(self) -> bool:
        return self._link.is_open

    @property
    def unhandled_count(self) -> int:
        return len(self._updates.unhandled)

    def suppressed_roles(self, pending: Iterable[messages.UserCall]) -> set[str]:
        """The roles that are suppressed after the calls that the scheduler has made, but the session has not got."""
        subscribe = scheduler_pb2.SubscribeRequest()
        subscribe.CopyFrom(self._subscribe)
        for call in pending:
            if isinstance(call, messages.Revive | messages.Suppress | messages.UpdateFramework):
                _change_subscription(subscribe, call)
        return set(subscribe.suppressed_roles)

    def handle(self, now: int, jitter_permille: int, message: Input) -> list[Effect]:
        """Handles an input, and returns the effects to perform in order."""
        self._step.now, self._step.jitter_permille = now, jitter_permille
        if self.is_stopped:
            if isinstance(message, messages.Ask):
                self._answer_stopped(message.answer)
        elif isinstance(message, messages.UserCall):
            # Whatever else the scheduler asks for until Handled travels in the same calls.
            self._on_user_call(message)
        elif isinstance(message, messages.StillHandling):
            self._keep_alive_if_due()
        else:
            self._on_input(message)
            self._send_calls()
            self._stop_if_done()
        effects, self._step.effects = self._step.effects, []
        return effects

    def next_deadline(self) -> int | None:
        """The latest time for the next Tick."""
        if self.is_stopped:
            return None
        deadlines = [self._link.deadline(), self._stop_deadline, self._connect_deadline()]
        if self._link.is_open and self._calls.held_until is not None:
            deadlines.append(self._calls.held_until)
        elif self._link.is_open:
            deadlines += [self._reconciler.due(), self._updates.due(self._subscribe.credit.updates)]
            deadlines += [self._keep_alive_due(), self._awaited.poll_due]
            deadlines.append(self._demands.due() if self._stop_deadline is None else None)
        return min((deadline for deadline in deadlines if deadline is not None), default=None)

    def _on_input(self, message: Input) -> None:
        match message:
            case messages.Received(stream, event) if stream == self._link.stream:
                self._on_event(event)
            case messages.StreamEnded(stream, error) if stream == self._link.stream:
                self._on_stream_ended(error)
            case messages.StreamDelayed(stream, reason) if stream == self._link.stream and not self._link.is_open:
                self._link.report(reason)
            case messages.Replied(number, response) if number in self._calls.in_flight:
                self._replies.on_reply(self._calls.in_flight.pop(number), response)
            case messages.CallFailed(number, error) if number in self._calls.in_flight:
                self._replies.on_failure(self._calls.in_flight.pop(number), error, self._session_id)
            case messages.Tick():
                self._on_tick()
            case messages.Handled(count):
                self._updates.on_handled(count)
                if count is None and self._session_id:
                    self._awaited.report_if_done()
            case messages.HandlerFailed():
                self._has_failed = True
                if not self._tears_down:
                    self._on_user_call(messages.Stop())

    def _on_tick(self) -> None:
        deadline = self._connect_deadline()
        if self._started is None:
            self._started = self._step.now
            self._link.connect()
        elif deadline is not None and deadline <= self._step.now:
            reason = self._link.last_error or "the master has not answered the subscription"
            self._stop(errors.NoLeader(f"no subscription within the connect timeout: {reason}", "UNAVAILABLE"))
        else:
            self._link.on_tick()

    def _connect_deadline(self) -> int | None:
        if self._link.has_reached_master or self._started is None or self._config.connect_timeout is None:
            return None
        return self._started + self._config.connect_timeout

    def _keep_alive_due(self) -> int | None:
        return self._calls.last_sent + _KEEP_ALIVE_INTERVAL if self._subscribe.by_name else None

    def _subscription(self) -> scheduler_pb2.SubscribeRequest:
        """The request of a new stream."""
        self._state.forget_parts()
        resume = scheduler_pb2.Resume(session_id=self._session_id, after_event=self._last_event)
        request = scheduler_pb2.SubscribeRequest(
            resume=resume if self._is_resumable else None, state_version=self._state.version
        )
        request.MergeFrom(self._subscribe)
        return request

    def _on_event(self, event: scheduler_pb2.Event) -> None:
        if event.epoch < self._epoch:
            self._link.lose(f"the master has epoch {event.epoch}, but the newer epoch {self._epoch} has already begun")
            return
        self._link.on_activity()
        kind = event.WhichOneof("event")
        if kind == "subscribed":
            self._on_subscribed(event)
        elif kind == "closed":
            self._on_closed(event.closed)
        elif not self._link.is_open:
            self._on_early_event(event)
        elif event.number > self._last_event + (kind != "heartbeat"):
            self._link.lose(f"event {self._last_event + 1} is missing")
        elif kind == "heartbeat":
            self._link.on_heartbeat()
        elif event.number > self._last_event:
            try:
                self._on_numbered(event)
                self._last_event = event.number
            except ValueError as error:
                self._link.lose(f"the master sent an invalid event: {error}")

    def _on_early_event(self, event: scheduler_pb2.Event) -> None:
        match event.WhichOneof("event"):
            case "standby":
                # After a restore, the id lets this scheduler find the framework's tasks even if its name is lost.
                self._subscribe.framework.id = event.standby.framework_id
                self._link.on_standby(event.standby.framework_id, event.standby.heartbeat_interval_ms)
            case "stored_state":
                self._state.on_part(event.stored_state)
            case _:
                self._link.lose("the master's first event was not the subscription")

    def _on_numbered(self, event: scheduler_pb2.Event) -> None:
        match event.WhichOneof("event"):
            case "offers":
                self._launcher.on_offers([Offer.from_proto(offer) for offer in event.offers.offers])
            case "rescinded":
                self._launcher.on_rescinded(event.rescinded.offer_ids)
            case "updates":
                for status in [TaskStatus.from_proto(status) for status in event.updates.statuses]:
                    self._updates.on_update(status)
            case "message":
                self._step.deliver("on_message", event.message.agent_id, event.message.executor_id, event.message.data)
            case "failure":
                failure = event.failure
                self._step.deliver("on_failure", failure.agent_id, failure.executor_id or None, failure.message)
            case "release":
                self._demands.on_release([ReleaseRequest.from_proto(request) for request in event.release.requests])
            case "agent_notices":
                notices = [AgentNotice.from_proto(notice) for notice in event.agent_notices.notices]
                self._step.deliver("on_agent_notices", notices, event.agent_notices.snapshot)

    def _on_subscribed(self, event: scheduler_pb2.Event) -> None:
        subscribed, identity = event.subscribed, self.identity
        self._epoch = event.epoch
        self._link.on_subscribed(subscribed.heartbeat_interval_ms)
        self._subscribe.framework.id, self._subscribe.cluster_id = subscribed.framework_id, subscribed.cluster_id
        if self.identity != identity:
            self._step.effects.append(messages.StoreIdentity(self.identity))
        self._state.on_subscribed()
        self._step.deliver("on_subscribed", subscribed.framework_id, subscribed.resumed)
        is_resumed = subscribed.resumed and subscribed.session_id == self._session_id
        self._demands.on_subscribed(types_pb2.CAPABILITY_DEMANDS in subscribed.capabilities, is_resumed)
        if is_resumed:
            return
        is_adopted = not self._session_id and (identity is not None or self._subscribe.by_name)
        self._session_id, self._last_event, self._is_resumable = subscribed.session_id, event.number, True
        self._begin_session(is_adopted)

    def _begin_session(self, is_adopted: bool) -> None:
        """`is_adopted`: the framework may have tasks that this scheduler has never heard of."""
        self._awaited.on_new_session()
        self._launcher.on_new_session(self._epoch)
        self._replies.repeat_old_calls()
        if self._stop_deadline is None and (demands := self._demands.take_first_call()):
            self._calls.waiting.appendleft(demands)
        if is_adopted:
            self._reconciler.ask_all(is_wanted=False)
        for task_id in self._tasks.to_be_reconciled():
            self._awaited.await_task(task_id)
            self._reconciler.ask(task_id)
        # The leader may have changed before the agents heard of the kills.
        for task_id, policy in self._tasks.to_be_killed():
            self._calls.kill([task_id], policy)

    def _on_closed(self, closed: scheduler_pb2.Closed) -> None:
        match closed.reason:
            case scheduler_pb2.CLOSE_REASON_SUPERSEDED:
                self._stop(errors.Superseded(closed.message, "ABORTED"))
            case scheduler_pb2.CLOSE_REASON_REMOVED:
                self._on_session_error(errors.FrameworkRemoved(closed.message, "NOT_FOUND"))
            case scheduler_pb2.CLOSE_REASON_TOO_SLOW:
                self._is_resumable = False
                self._link.lose(closed.message)
            case scheduler_pb2.CLOSE_REASON_LEADERSHIP_LOST:
                self._link.follow(None)
            case _:
                self._link.replacements += closed.reason == scheduler_pb2.CLOSE_REASON_RECONNECTED
                if self._link.replacements < _REPLACEMENTS_MAX:
                    self._link.lose(closed.message)
                else:
                    message = "another scheduler of this framework has the same incarnation; raise it at each start"
                    self._stop(errors.Superseded(message, "ABORTED"))

    def _on_stream_ended(self, error: Exception) -> None:
        if self._subscribe.by_name and is_unimplemented(error):
            self._stop(lacks_capability("named frameworks"))
        else:
            self._on_session_error(error)

    def _on_session_error(self, error: Exception) -> None:
        if isinstance(error, errors.NotLeader):
            self._link.follow(error.leader)
        elif isinstance(error, errors.StaleSession | errors.ResourceExhausted):
            self._is_resumable = False
            self._link.lose(str(error))
        elif isinstance(error, errors.FrameworkRemoved):
            self._stop(None if self._tears_down else error, is_removed=True)
        elif is_transient(error):
            self._link.lose(str(error))
        else:
            self._stop(error)

    def _on_user_call(self, message: messages.UserCall) -> None:
        match message:
            case messages.WriteState(changes):
                self._state.write(changes)
            case messages.Accept(acceptances, True):
                self._launcher.accept_all_or_nothing(acceptances)
            case messages.Accept(acceptances):
                for acceptance in acceptances:
                    self._launcher.accept(acceptance)
            case messages.Decline(offer_ids, refuse_ms):
                self._launcher.decline(offer_ids, refuse_ms)
            case messages.SetDemands(demands):
                if call := self._demands.replace(demands):
                    self._enqueue(call)
            case messages.ReleaseOnRequest():
                self._demands.release_on_request()
            case messages.Kill(task_ids, policy):
                if now := [task_id for task_id in task_ids if self._tasks.want_killed(task_id, policy)]:
                    self._calls.kill(now, policy)
            case messages.Acknowledge(task_id, sequence):
                self._updates.acknowledge(task_id, sequence)
            case messages.Reconcile(agents):
                if not agents:
                    self._reconciler.ask_all(is_wanted=True)
                for task_id, agent_id in agents.items():
                    self._awaited.await_task(task_id)
                    self._reconciler.ask(task_id, agent_id, is_wanted=True)
            case messages.Ask(answer, method, request):
                self._enqueue(Call(method, request, tag=answer, is_question=True))
            case messages.Teardown():
                self._tears_down, self._stop_deadline = True, self._step.now + _TEARDOWN_TIMEOUT
                self._calls.waiting.append(Call("Teardown", scheduler_pb2.TeardownRequest()))
            case messages.Stop():
                if self._tears_down:
                    self._tears_down, self._stop_deadline = False, self._step.now
                elif self._stop_deadline is None:
                    self._stop_deadline = self._step.now + _STOP_TIMEOUT
            case _:
                self._enqueue(_change_subscription(self._subscribe, message))

    def _enqueue(self, call: Call) -> None:
        if len(self._calls.waiting) < _WAITING_MAX:
            self._calls.waiting.append(call)
        else:
            error = errors.ResourceExhausted(f"{_WAITING_MAX} calls are already waiting for the master")
            self._replies.on_refused(call, error)

    def _send_calls(self) -> None:
        held_until = self._calls.held_until
        if not self._link.is_open or (held_until is not None and held_until > self._step.now):
            return
        self._calls.held_until = None
        self._send(self._state.take_call())
        if self._stop_deadline is None and (demands := self._demands.take_call()):
            self._calls.waiting.append(demands)
        while call := self._calls.take_next(self._state.version):
            if call.method != "SetDemands" or self._demands.are_supported:
                self._send(call)
        while call := self._updates.take_call(self._subscribe.credit.updates):
            self._send(call)
        self._reconciler.poll_if_due()
        while call := self._reconciler.take_call():
            self._send(call)
        self._keep_alive_if_due()

    def _keep_alive_if_due(self) -> None:
        if self._link.is_open and (due := self._keep_alive_due()) is not None and due <= self._step.now:
            self._send(Call("KeepAlive", scheduler_pb2.KeepAliveRequest()))

    def _send(self, call: Call | None) -> None:
        if call is not None:
            self._calls.send(call, self._session_id, self._epoch)

    def _stop_if_done(self) -> None:
        if self._stop_deadline is None or self.is_stopped:
            return
        is_late = self._stop_deadline <= self._step.now
        if self._tears_down:
            if is_late:
                reason = self._link.last_error or "the master did not answer"
                self._stop(errors.Unavailable(f"the teardown was not confirmed: {reason}", "UNAVAILABLE"))
            return
        if self._state.awaited_version is not None:
            if is_late:
                message = "no master confirmed the last changes of the stored state, so they may be lost"
                self._stop(errors.Unavailable(message, "UNAVAILABLE"))
            return
        is_handling = self._updates.unhandled and not self._has_failed
        is_busy = self._calls.waiting or self._calls.in_flight or self._updates.ready or is_handling
        if is_late or not is_busy or not self._link.is_open:
            self._stop(None)

    def _stop(self, error: Exception | None, is_removed: bool = False) -> None:
        self.is_stopped = True
        self._link.close()
        for call in self._calls.unanswered():
            if call.is_question:
                self._answer_stopped(call.tag)
        if is_removed:
            self._step.effects.append(messages.StoreIdentity(None))
        self._step.effects.append(messages.Stopped(error))

    def _answer_stopped(self, answer: Any) -> None:
        self._step.effects.append(Answered(answer, SchedulerStopped("the scheduler stopped before the answer arrived")))


def _change_subscription(
    subscribe: scheduler_pb2.SubscribeRequest, change: messages.Revive | messages.Suppress | messages.UpdateFramework
) -> Call:
    """Changes what later subscriptions ask for, and returns the call that changes the current one."""
    suppressed = subscribe.suppressed_roles
    if isinstance(change, messages.Revive):
        suppressed[:] = [role for role in suppressed if change.roles and role not in change.roles]
        return Call("Revive", scheduler_pb2.ReviveRequest(roles=change.roles))
    if isinstance(change, messages.Suppress):
        own = subscribe.framework.roles
        suppressed[:] = list(dict.fromkeys([*suppressed, *(role for role in change.roles or own if role in own)]))
        return Call("Suppress", scheduler_pb2.SuppressRequest(roles=change.roles))
    change.change(subscribe)
    request = scheduler_pb2.UpdateFrameworkRequest(
        framework=subscribe.framework,
        suppressed_roles=suppressed,
        offer_constraints=dict(subscribe.offer_constraints),
        credit=subscribe.credit,
    )
    return Call("UpdateFramework", request)
