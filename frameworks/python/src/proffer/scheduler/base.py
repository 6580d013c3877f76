"""The calls that both kinds of scheduler can make."""

from __future__ import annotations

import contextlib
import copy
import logging
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from google.protobuf.message import Message

from proffer.arguments import milliseconds, one_or_many, optional_milliseconds, seconds, valid_id
from proffer.errors import InvalidArgument, PermissionDenied
from proffer.resources import Resources
from proffer.scheduler.core import messages
from proffer.scheduler.demand import Demand, valid_demands
from proffer.scheduler.packing import REFUSE_DEFAULT, Acceptance, Launch
from proffer.scheduler.pending_calls import Answer, PendingCalls, Timer
from proffer.scheduler.settings import ChangeableSettings, apply, check_names, valid_roles
from proffer.scheduler.state import State
from proffer.task import ExecutorInfo, Task
from proffer.types import Explanation, Offer, TaskStatus
from proffer.v1 import scheduler_pb2, types_pb2

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

log = logging.getLogger("proffer.scheduler")

_T = TypeVar("_T")
_MESSAGE_BYTES_MAX = 512 * 1024


class _StateAttribute:
    """Unlike a property, it lets a subclass keep an attribute or a dataclass field of the same name."""

    def __get__(self, scheduler: BaseScheduler | None, _owner: type | None = None) -> State:
        state = None if scheduler is None else scheduler._proffer_pending.state
        if state is None:
            raise AttributeError("the stored state only exists with named=True, and from on_subscribed on")
        return state


class BaseScheduler:
    """A scheduler's calls. They never block, and any thread may make them, also before the scheduler runs.

    The calls of handlers leave together, after `after_events`, and take effect in their order. Once the scheduler has
    stopped, calls raise `SchedulerStopped`. Times are in seconds.
    """

    framework_id: str | None = None
    """The framework's id. None until the first subscription, unless the scheduler takes over a framework."""

    state = _StateAttribute()
    """The stored `State` of a named framework, from `on_subscribed` on."""

    _proffer_pending: PendingCalls

    def __new__(cls, *_arguments: Any, **_keywords: Any) -> Self:
        # Subclasses need not call super().__init__(), which dataclasses never do.
        scheduler = super().__new__(cls)
        object.__setattr__(scheduler, "_proffer_pending", PendingCalls())
        return scheduler

    def __init__(self) -> None:
        """Takes no arguments. The settings are arguments of `run`."""

    def now(self) -> float:
        """A monotonic clock. In a test, it shows the simulated time."""
        return self._proffer_pending.clock()

    def launch(
        self,
        offers: Offer | Iterable[Offer],
        tasks: Task | Iterable[Task],
        *,
        executor: ExecutorInfo | None = None,
        group: bool = False,
        refuse: float = REFUSE_DEFAULT,
    ) -> None:
        """Launches tasks on offers of one agent, and declines the unused resources for `refuse` seconds.

        The tasks of a `group` start together and fail together. A task that is not launched comes to `on_rejected`.
        """
        launch = Launch(one_or_many("tasks", Task, tasks), executor, group)
        self.accept(Acceptance(one_or_many("offers", Offer, offers), [launch], refuse))

    def accept(self, acceptances: Acceptance | Iterable[Acceptance], *, all_or_nothing: bool = False) -> None:
        """Accepts offers of several agents. With `all_or_nothing`, either all tasks are launched or none."""
        launching = []
        for acceptance in [one.to_proto() for one in one_or_many("acceptances", Acceptance, acceptances)]:
            if acceptance.operations:
                launching.append(acceptance)
            else:
                self._proffer_pending.put(messages.Decline(list(acceptance.offer_ids), acceptance.filters.refuse_ms))
        if launching:
            self._proffer_pending.put(messages.Accept(launching, bool(all_or_nothing)))

    def decline(self, offers: Offer | str | Iterable[Offer | str], refuse: float = REFUSE_DEFAULT) -> None:
        """Declines offers. For `refuse` seconds, the master only offers their agents again if they have more."""
        many = [offers] if isinstance(offers, Offer | str) else offers
        offer_ids = [offer.id if isinstance(offer, Offer) else valid_id("offer id", offer) for offer in many]
        self._proffer_pending.put(messages.Decline(offer_ids, milliseconds("refuse", refuse)))

    def kill(self, task_ids: str | Iterable[str], *, grace: float | None = None, drain: float | None = None) -> None:
        """Kills tasks. The times default to each task's own settings. Another kill can only shorten them."""
        policy = messages.KillPolicy(optional_milliseconds("drain", drain), optional_milliseconds("grace", grace))
        self._proffer_pending.put(messages.Kill(_task_ids(task_ids), policy))

    def revive(self, roles: str | Iterable[str] = ()) -> None:
        """Resumes offers, also of declined resources. Default: for all roles."""
        self._proffer_pending.demands.has_other_work = True
        self._proffer_pending.put(messages.Revive(valid_roles("roles", roles)))

    def suppress(self, roles: str | Iterable[str] = ()) -> None:
        """Stops offers until `revive`, and declines those that are still on their way. Default: for all roles."""
        self._proffer_pending.put(messages.Suppress(valid_roles("roles", roles)))

    def set_demands(self, demands: Demand | Iterable[Demand]) -> None:
        """Says what the scheduler waits for, the most important first. The list replaces the one before.

        The master keeps freed room for the demands, and offers it once it is enough. So decline offers that are too
        small. Call this whenever the list may have changed: only changes are sent, and a new leader gets it again.
        The demands of the scheduler's queues follow those of this list.
        """
        self._proffer_pending.demands.set_own(valid_demands(demands))

    def release_on_request(self) -> None:
        """From now on, `on_release` is called if the framework has more than its fair share while others wait."""
        self._proffer_pending.put(messages.ReleaseOnRequest())

    def set_roles(self, roles: str | Iterable[str]) -> None:
        """Replaces the roles for which the framework gets offers."""
        self.update_framework(roles=valid_roles("roles", roles))

    def update_framework(self, **settings: Unpack[ChangeableSettings]) -> None:
        """Changes these settings of the framework, and keeps the others."""
        check_names(settings, ChangeableSettings.__optional_keys__)
        change = partial(apply, settings=copy.deepcopy(settings))
        # Invalid settings raise here, in the caller's thread.
        change(scheduler_pb2.SubscribeRequest(credit=scheduler_pb2.Credit(offers=1, updates=1)))
        self._proffer_pending.put(messages.UpdateFramework(change))

    def acknowledge(self, status: TaskStatus) -> None:
        """Acknowledges an update and the task's earlier ones. Only call this with `explicit_acknowledgements`."""
        self._proffer_pending.put(messages.Acknowledge(status.task_id, status.sequence))

    def reconcile(self, task_ids: str | Iterable[str] | Mapping[str, str | None] = ()) -> None:
        """Requests the status of tasks, by default of all. The answers come to `on_update`.

        A mapping names each task's agent. Without it, a lost launch gets no answer while any agent is missing.
        """
        agents = task_ids if isinstance(task_ids, Mapping) else {}
        queries = {task: agents.get(task) for task in _task_ids(task_ids)}
        for agent_id in filter(None, queries.values()):
            valid_id("agent id", agent_id)
        self._proffer_pending.put(messages.Reconcile(queries))

    def explain(self, subject: str | Task | Resources | None = None, role: str | None = None) -> Answer[Explanation]:
        """Explains why there are no offers, the state of the task with this id, or where these resources would fit."""
        request = scheduler_pb2.ExplainRequest()
        if isinstance(subject, Task | Resources):
            resources = subject.resources if isinstance(subject, Task) else subject
            request.shape.CopyFrom(scheduler_pb2.TaskShape(resources=resources.to_proto(), role=role or ""))
        elif subject is not None:
            request.task_id = valid_id("task id", subject)
        return _ask(self, "Explain", request, Explanation.from_proto)

    def send_message(self, agent_id: str, executor_id: str, data: bytes) -> Answer[bool]:
        """Sends bytes to an executor, at most once. The answer tells whether the agent was connected."""
        if len(data) > _MESSAGE_BYTES_MAX:
            raise ValueError(f"data: has {len(data)} bytes, but a message may have at most {_MESSAGE_BYTES_MAX}")
        request = scheduler_pb2.SendMessageRequest(
            agent_id=valid_id("agent id", agent_id), executor_id=valid_id("executor id", executor_id), data=data
        )
        return _ask(self, "SendMessage", request, lambda response: bool(response.sent))

    def shutdown_executor(self, agent_id: str, executor_id: str) -> Answer[bool]:
        """Shuts a custom executor down with its tasks. The answer tells whether the agent was connected.

        `on_failure` follows when the executor has ended. The next launch starts it again.
        """
        request = scheduler_pb2.ShutdownExecutorRequest(
            agent_id=valid_id("agent id", agent_id), executor_id=valid_id("executor id", executor_id)
        )
        return _ask(self, "ShutdownExecutor", request, lambda response: bool(response.sent))

    def reserve(
        self,
        agent_id: str,
        reservation_id: str,
        role: str,
        resources: Resources | None = None,
        volumes: Mapping[str, int] | None = None,
    ) -> Answer[None]:
        """Reserves an agent's free or offered resources, and persistent volumes with their sizes in MiB.

        They arrive in new offers. This replaces a reservation with the same id. Without `volumes`, its volumes stay.
        Otherwise those that are left out are deleted, unless the framework is named.
        """
        reservation = types_pb2.ReservationInfo(
            id=reservation_id,
            role=role,
            resources=(resources or Resources()).to_proto(),
            volumes=[types_pb2.PersistentVolume(id=volume, size_mib=size) for volume, size in (volumes or {}).items()],
        )
        request = scheduler_pb2.ReserveRequest(agent_id=agent_id, reservation=reservation)
        answer = _ask(self, "Reserve", request, lambda _: None)
        answer.add_done_callback(lambda _: _warn_of_refusal(reservation_id, answer.exception()))
        return answer

    def unreserve(self, agent_id: str, reservation_id: str) -> Answer[None]:
        """Releases a reservation, and deletes the data on its volumes. A named framework must destroy these first."""
        request = scheduler_pb2.UnreserveRequest(agent_id=agent_id, reservation_id=reservation_id)
        return _ask(self, "Unreserve", request, lambda _: None)

    def destroy_volume(self, agent_id: str, volume_id: str) -> Answer[None]:
        """Destroys a volume with its data, if no task uses it. The rest of its reservation stays."""
        request = scheduler_pb2.DestroyVolumeRequest(
            agent_id=valid_id("agent id", agent_id), volume_id=valid_id("volume id", volume_id)
        )
        return _ask(self, "DestroyVolume", request, lambda _: None)

    def call_soon(self, function: Callable[..., object], *arguments: object) -> Timer:
        """Calls a function like a handler. Other threads use this to reach the scheduler's state."""
        return self.call_later(0, function, *arguments)

    def call_later(self, delay: float, function: Callable[..., object], *arguments: object) -> Timer:
        """Calls a function like a handler, after `delay` seconds."""
        timer = Timer(seconds("delay", delay), partial(function, *arguments))
        self._proffer_pending.put(timer)
        return timer

    def stop(self) -> None:
        """Stops the scheduler. The framework's tasks keep running until its failover timeout expires.

        After `teardown`, this stops waiting for the master's confirmation.
        """
        with contextlib.suppress(messages.SchedulerStopped):
            self._proffer_pending.put(messages.Stop())

    def teardown(self) -> None:
        """Removes the framework permanently, kills its tasks and stops the scheduler."""
        self._proffer_pending.put(messages.Teardown())


def _task_ids(task_ids: str | Iterable[str]) -> list[str]:
    return [valid_id("task id", task_id) for task_id in one_or_many("task id", str, task_ids)]


def _warn_of_refusal(reservation_id: str, error: BaseException | None) -> None:
    """Few schedulers read the answer. After a conflict, they try again with the next offer."""
    if isinstance(error, PermissionDenied | InvalidArgument):
        log.warning("reservation %s was refused: %s", reservation_id, error)


def _ask(scheduler: BaseScheduler, method: str, request: Message, read: Callable[[Any], _T]) -> Answer[_T]:
    answer = Answer(scheduler._proffer_pending, read)
    scheduler._proffer_pending.put(messages.Ask(answer, method, request))
    return answer
