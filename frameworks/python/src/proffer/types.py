"""What a scheduler receives: offers, status updates and notices. Times are in seconds, or in seconds since 1970."""

from __future__ import annotations

import enum
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TypeVar

from proffer.resources import Resources, format_value, merge_ranges
from proffer.v1 import scheduler_pb2, types_pb2


class _Named(enum.Enum):
    """Prints as its name. The values are those of the protocol."""

    def __str__(self) -> str:
        return self.name


class TaskState(_Named):
    """The state of a task. UNKNOWN answers a reconciliation or a kill of a task that does not exist."""

    STAGING = 1
    STARTING = 2
    RUNNING = 3
    KILLING = 4
    FINISHED = 5
    FAILED = 6
    KILLED = 7
    ERROR = 8
    DROPPED = 9
    UNREACHABLE = 10
    GONE = 11
    GONE_BY_OPERATOR = 12
    UNKNOWN = 13

    @property
    def is_terminal(self) -> bool:
        """Whether the task has ended. This is false for UNREACHABLE and UNKNOWN."""
        return self.value in _TERMINAL


_TERMINAL = frozenset(
    TaskState[name].value for name in ("FINISHED", "FAILED", "KILLED", "ERROR", "DROPPED", "GONE", "GONE_BY_OPERATOR")
)


class Source(_Named):
    """Who made a status update."""

    MASTER = 1
    AGENT = 2
    EXECUTOR = 3


class Reason(_Named):
    """Why a task is in its state."""

    AGENT_DISCONNECTED = 1
    AGENT_DRAINING = 2
    AGENT_REREGISTERED = 3
    AGENT_REMOVED = 4
    AGENT_REMOVED_BY_OPERATOR = 5
    AGENT_RESTARTED = 6
    AGENT_UNKNOWN = 7
    COMMAND_EXECUTOR_FAILED = 8
    CONTAINER_LAUNCH_FAILED = 9
    CONTAINER_LIMITATION = 10
    CONTAINER_LIMITATION_DISK = 11
    CONTAINER_LIMITATION_MEMORY = 12
    CONTAINER_PREEMPTED = 13
    EXECUTOR_REGISTRATION_TIMEOUT = 14
    EXECUTOR_REREGISTRATION_TIMEOUT = 15
    EXECUTOR_TERMINATED = 16
    FETCH_FAILED = 17
    FRAMEWORK_REMOVED = 18
    GC_ERROR = 19
    INVALID_FRAMEWORK_ID = 20
    INVALID_OFFERS = 21
    MAX_COMPLETION_TIME_REACHED = 22
    RECONCILIATION = 23
    RESOURCES_UNKNOWN = 24
    TASK_CHECK_STATUS_UPDATED = 25
    TASK_GROUP_INVALID = 26
    TASK_HEALTH_CHECK_STATUS_UPDATED = 27
    TASK_INVALID = 28
    TASK_KILLED_DURING_LAUNCH = 29
    TASK_UNAUTHORIZED = 30
    TASK_UNKNOWN = 31


class RejectionKind(_Named):
    """Why a task was not launched. Only INVALID and UNAUTHORIZED would happen again on another offer."""

    INVALID = 1
    OFFER_GONE = 2
    CONFLICT = 3
    AGENT_GONE = 4
    GANG_ABORTED = 5
    OUTCOME_UNKNOWN = 6
    UNAUTHORIZED = 7


class DrainPolicy(_Named):
    """What happens to a framework's tasks when their agent drains."""

    STOP_TASKS = 0
    MOVE_TASKS = 1
    FINISH_JOBS = 2


@dataclass(frozen=True)
class AgentInfo:
    """An agent's description. In an offer, `resources` has its totals and ports, without reservations."""

    hostname: str
    address: str = ""
    resources: Resources = field(default_factory=Resources)
    attributes: Mapping[str, str] = field(default_factory=dict, hash=False)
    """Values in their text form. If an attribute has several values, commas separate them."""
    region: str | None = None
    zone: str | None = None
    version: str = ""
    isolation: str = ""

    @classmethod
    def from_proto(cls, agent: types_pb2.AgentInfo) -> AgentInfo:
        attributes: dict[str, list[str]] = {}
        for attribute in agent.attributes:
            attributes.setdefault(attribute.name, []).append(_attribute_text(attribute))
        return cls(
            hostname=agent.hostname,
            address=agent.address,
            resources=Resources.from_proto(agent.resources),
            attributes={name: ",".join(values) for name, values in attributes.items()},
            region=agent.region or None,
            zone=agent.zone or None,
            version=agent.version,
            isolation=agent.isolation,
        )


@dataclass(frozen=True)
class Unavailability:
    """A period of maintenance. Without an end, it lasts until an operator ends it."""

    start: float
    end: float | None = None

    @classmethod
    def from_proto(cls, period: types_pb2.Unavailability) -> Unavailability:
        return cls(period.start_ms / 1000, period.end_ms / 1000 if period.HasField("end_ms") else None)


@dataclass(frozen=True)
class KeptRoom:
    """Room that the master has kept, either for a demand or as the place of an ended task."""

    resources: Resources
    demand_id: str | None = None
    task_id: str | None = None

    @classmethod
    def from_proto(cls, room: types_pb2.KeptRoom) -> KeptRoom:
        return cls(Resources.from_proto(room.resources), room.demand_id or None, room.task_id or None)


@dataclass(frozen=True)
class AgentCondition:
    """Something that is wrong with an agent's machine."""

    kind: str
    """Such as `disk_full` or `unknown_user`."""
    subject: str = ""
    """The user, image or volume that it is about."""
    message: str = ""

    @classmethod
    def from_proto(cls, condition: types_pb2.AgentCondition) -> AgentCondition:
        return cls(condition.kind, condition.subject, condition.message)


@dataclass(frozen=True)
class Offer:
    """Free resources of one agent, offered for one of the framework's roles."""

    id: str
    framework_id: str
    role: str
    agent_id: str
    agent: AgentInfo
    resources: Resources
    unavailability: Unavailability | None = None
    executors: tuple[str, ...] = ()
    """The ids of the framework's custom executors on the agent. Further tasks need no resources for them."""
    kept: tuple[KeptRoom, ...] = ()
    """The parts that the master has kept for this framework. Declined parts stay kept."""
    time_limit: float | None = None
    """Another demand waits for this room, so tasks need a `max_completion_time` of at most this."""
    conditions: tuple[AgentCondition, ...] = ()
    """Conditions that keep some tasks away from the agent. The master rejects the tasks that they affect."""

    @property
    def hostname(self) -> str:
        return self.agent.hostname

    @classmethod
    def from_proto(cls, offer: types_pb2.Offer) -> Offer:
        planned = Unavailability.from_proto(offer.unavailability) if offer.HasField("unavailability") else None
        return cls(
            id=offer.id,
            framework_id=offer.framework_id,
            role=offer.role,
            agent_id=offer.agent_id,
            agent=AgentInfo.from_proto(offer.agent),
            resources=Resources.from_proto(offer.resources),
            unavailability=planned,
            executors=tuple(offer.executor_ids),
            kept=tuple(map(KeptRoom.from_proto, offer.kept)),
            time_limit=offer.time_limit_ms / 1000 if offer.HasField("time_limit_ms") else None,
            conditions=tuple(map(AgentCondition.from_proto, offer.conditions)),
        )


@dataclass(frozen=True)
class ReleaseRequest:
    """The master asks for the end of a task, because another framework waits for its room."""

    task_id: str
    within: float | None = None
    """The master kills the task after this time. None: it never does."""

    @classmethod
    def from_proto(cls, request: scheduler_pb2.ReleaseRequest) -> ReleaseRequest:
        return cls(request.task_id, request.within_ms / 1000 if request.HasField("within_ms") else None)


@dataclass(frozen=True)
class TaskOutput:
    """Everything that a task wrote."""

    stdout: bytes
    stderr: bytes


@dataclass(frozen=True)
class Usage:
    """What a task used from its start to its end."""

    cpu_user: float
    cpu_system: float
    memory_peak_bytes: int


@dataclass(frozen=True)
class TaskStatus:
    """A status update of a task."""

    task_id: str
    state: TaskState
    sequence: int = 0
    """The update's number within its task. It is 0 in an answer to a reconciliation."""
    source: Source | None = None
    reason: Reason | None = None
    message: str = ""
    agent_id: str | None = None
    executor_id: str | None = None
    timestamp: float = 0
    healthy: bool | None = None
    exit_code: int | None = None
    signal: int | None = None
    container_id: str | None = None
    pid: int | None = None
    ip_address: str | None = None
    unreachable_since: float | None = None
    data: bytes = b""
    labels: Mapping[str, str] = field(default_factory=dict, hash=False)
    usage: Usage | None = None
    """Set in the terminal update of a task with `report_usage`."""
    output: TaskOutput | None = None
    """Set in the terminal update of a task with `report_output`, unless the output is large or the update is late."""
    machine_fault: AgentCondition | None = None
    """Why the task's machine could not start it. The task is DROPPED, so launch it again: it will go elsewhere."""

    @classmethod
    def from_proto(cls, status: types_pb2.TaskStatus) -> TaskStatus:
        has = status.HasField
        return cls(
            task_id=status.task_id,
            state=TaskState(status.state),
            sequence=status.sequence,
            source=_member(Source, status.source),
            reason=_member(Reason, status.reason),
            message=status.message,
            agent_id=status.agent_id or None,
            executor_id=status.executor_id or None,
            timestamp=status.timestamp_ms / 1000,
            healthy=status.healthy if has("healthy") else None,
            exit_code=status.exit_code if has("exit_code") else None,
            signal=status.signal if has("signal") else None,
            container_id=status.container.container_id or None,
            pid=status.container.pid or None,
            ip_address=status.container.ip_address or None,
            unreachable_since=status.unreachable_since_ms / 1000 if has("unreachable_since_ms") else None,
            data=status.data,
            labels=dict(status.labels),
            usage=_usage(status),
            output=TaskOutput(status.output.stdout, status.output.stderr) if has("output") else None,
            machine_fault=AgentCondition.from_proto(status.machine_fault) if has("machine_fault") else None,
        )


@dataclass(frozen=True)
class Rejection:
    """Why a task was not launched."""

    kind: RejectionKind
    message: str
    field: str = ""
    free: Resources | None = None
    """What is free on the agent now, if the master reports a CONFLICT."""

    def __str__(self) -> str:
        return f"{self.field}: {self.message}" if self.field else self.message

    @classmethod
    def from_proto(cls, rejection: types_pb2.Rejection) -> Rejection:
        kind = _member(RejectionKind, rejection.kind) or RejectionKind.INVALID
        free = Resources.from_proto(rejection.free) if kind is RejectionKind.CONFLICT else None
        return cls(kind, rejection.message, rejection.field, free)


@dataclass(frozen=True)
class Drain:
    """How an agent is drained. At the deadline, the master kills the remaining tasks."""

    max_grace: float | None = None
    deadline: float | None = None
    mark_gone: bool = False
    maintenance: bool = False
    let_jobs_finish: bool = False

    @classmethod
    def from_proto(cls, drain: types_pb2.AgentDrain) -> Drain:
        max_grace = drain.max_grace_ms / 1000 if drain.HasField("max_grace_ms") else None
        deadline = drain.deadline_ms / 1000 if drain.HasField("deadline_ms") else None
        return cls(max_grace, deadline, drain.mark_gone, drain.maintenance, drain.let_jobs_finish)


@dataclass(frozen=True)
class AgentNotice:
    """An agent's current drain and maintenance. It replaces earlier notices about the agent."""

    agent_id: str
    agent: AgentInfo
    drain: Drain | None = None
    unavailability: Unavailability | None = None

    @classmethod
    def from_proto(cls, notice: scheduler_pb2.AgentNotice) -> AgentNotice:
        drain = Drain.from_proto(notice.drain) if notice.HasField("drain") else None
        planned = Unavailability.from_proto(notice.unavailability) if notice.HasField("unavailability") else None
        return cls(notice.agent_id, AgentInfo.from_proto(notice.agent), drain, planned)


@dataclass(frozen=True)
class ReasonLine:
    """One reason of an explanation."""

    code: str
    """For programs, such as "insufficient", "filtered" or "impossible"."""
    message: str
    agents: int = 0


@dataclass(frozen=True)
class Explanation:
    """Why there are no offers, or why a task cannot run. The most important reason comes first."""

    summary: str
    reasons: tuple[ReasonLine, ...] = ()

    def __str__(self) -> str:
        further = [reason.message for reason in self.reasons if reason.message not in self.summary]
        return "\n  ".join([self.summary, *further])

    @classmethod
    def from_proto(cls, answer: scheduler_pb2.ExplainResponse) -> Explanation:
        return cls(answer.summary, tuple(ReasonLine(line.code, line.message, line.agents) for line in answer.reasons))


_Member = TypeVar("_Member", bound=enum.Enum)


def _member(members: type[_Member], value: int) -> _Member | None:
    """None if the value is unset, or comes from a later version."""
    try:
        return members(value) if value else None
    except ValueError:
        return None


def _attribute_text(attribute: types_pb2.Attribute) -> str:
    if attribute.HasField("scalar_milli"):
        return format_value(attribute.scalar_milli)
    if attribute.HasField("ranges"):
        return format_value(merge_ranges((part.begin, part.end) for part in attribute.ranges.ranges))
    return attribute.text


def _usage(status: types_pb2.TaskStatus) -> Usage | None:
    if status.HasField("usage"):
        user, system, peak = status.usage.cpu_user_ms, status.usage.cpu_system_ms, status.usage.memory_peak_bytes
        return Usage(user / 1000, system / 1000, peak)
    # Masters before 0.3 send only labels.
    texts = [status.labels.get(f"usage.{name}", "") for name in ("cpu_user_ms", "cpu_system_ms", "memory_peak_bytes")]
    if not all(text.isdecimal() for text in texts):
        return None
    return Usage(int(texts[0]) / 1000, int(texts[1]) / 1000, int(texts[2]))
