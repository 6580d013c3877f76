"""How calls end: with an answer, with a refusal, or by being sent again."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

from proffer import errors
from proffer.scheduler.core.accept import Launcher
from proffer.scheduler.core.calls import Call, Calls
from proffer.scheduler.core.link import Link
from proffer.scheduler.core.messages import Answered, Step
from proffer.scheduler.core.reconcile import Reconciler, read_answers
from proffer.scheduler.core.stored_state import StoredState
from proffer.scheduler.core.updates import Updates


class _Stop(Protocol):
    def __call__(self, error: Exception | None, is_removed: bool = False) -> None: ...


class Replies:
    """Passes the end of each call to the part of the session that it concerns."""

    def __init__(
        self,
        step: Step,
        link: Link,
        calls: Calls,
        state: StoredState,
        updates: Updates,
        reconciler: Reconciler,
        launcher: Launcher,
        on_session_error: Callable[[Exception], None],
        stop: _Stop,
    ) -> None:
        self._step = step
        self._link = link
        self._calls = calls
        self._state = state
        self._updates = updates
        self._reconciler = reconciler
        self._launcher = launcher
        self._on_session_error = on_session_error
        self._stop = stop

    def on_reply(self, call: Call, response: Any) -> None:
        try:
            if call.method == "Accept":
                self._launcher.on_verdicts(call.request, response)
            elif call.method == "Kill":
                self._reconciler.on_killed(call.request.task_ids, read_answers(response.unknown), response.more)
            elif call.method == "Reconcile":
                self._reconciler.on_reconciled(call, read_answers(response.answers), response.more, response.incomplete)
            elif call.method == "WriteState":
                self._state.on_stored(call.request.version)
                self._updates.on_stored(call.request.version)
            elif call.method == "Teardown":
                self._stop(None, is_removed=True)
            elif call.is_question:
                self._step.effects.append(Answered(call.tag, response))
            self._calls.on_answered()
        except ValueError as error:
            self._on_lost(call, errors.Unavailable(f"the master sent an invalid answer: {error}"))

    def on_failure(self, call: Call, error: Exception, session_id: str) -> None:
        is_current = call.session_id == session_id
        if isinstance(error, errors.StaleSession):
            self._repeat(call, error)
            # A teardown ends the session, and may overtake other calls. Its own answer counts.
            if is_current and not self._calls.count_in_flight("Teardown"):
                self._on_session_error(error)
        elif isinstance(error, errors.Superseded | errors.FrameworkRemoved):
            self._repeat(call, error)
            self._on_session_error(error)
        elif isinstance(error, errors.NotLeader):
            self._repeat(call, error)
            if is_current and self._link.is_open:
                self._link.follow(error.leader)
        elif is_unimplemented(error):
            self.on_refused(call, lacks_capability(f"the call {call.method}"))
        elif is_transient(error):
            self._on_lost(call, error)
        else:
            self.on_refused(call, error)

    def on_refused(self, call: Call, error: Exception) -> None:
        if call.method == "Accept":
            self._launcher.on_refused(call.request, error)
        elif call.is_question:
            self._step.effects.append(Answered(call.tag, error))
        elif call.method == "WriteState":
            # The scheduler believes what the store lacks, so nothing that it has decided since may leave.
            self._stop(error)
        else:
            self._step.deliver("on_refused", call.method, error)

    def repeat_old_calls(self) -> None:
        """The master of an earlier session may never answer, and later calls would wait for it."""
        while self._calls.in_flight:
            _, call = self._calls.in_flight.popitem()
            # Each new session gets the latest demands first.
            if call.method != "SetDemands":
                self._repeat(call, errors.Unavailable("the session was replaced", "UNAVAILABLE"))
        self._calls.held_until = None

    def _on_lost(self, call: Call, error: Exception) -> None:
        self._calls.on_lost()
        self._repeat(call, error)

    def _repeat(self, call: Call, error: Exception) -> None:
        """Sends an unanswered call again, unless that could do harm."""
        if call.method in ("Explain", "SendMessage", "ShutdownExecutor"):
            self._step.effects.append(Answered(call.tag, error))
        elif call.method == "Acknowledge":
            for acknowledgement in call.request.acknowledgements:
                self._updates.make_ready(acknowledgement.task_id, acknowledgement.sequence)
        elif call.method == "Reconcile":
            self._reconciler.ask_again(call)
        elif call.kind is not None:
            # A write and the session's own KeepAlive leave again by themselves.
            self._calls.waiting.appendleft(call)


def is_transient(error: Exception) -> bool:
    """Whether the error is no refusal, so that a retry may succeed."""
    return isinstance(error, errors.Unavailable | errors.ResourceExhausted) or type(error) is errors.CallError


def is_unimplemented(error: Exception) -> bool:
    return isinstance(error, errors.CallError) and error.code == "UNIMPLEMENTED"


def lacks_capability(what: str) -> errors.InvalidArgument:
    return errors.InvalidArgument(f"the master lacks the capability for {what}; upgrade it", "UNIMPLEMENTED")
