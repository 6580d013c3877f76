from proffer.v1 import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

CLOSE_REASON_LEADERSHIP_LOST: CloseReason
CLOSE_REASON_RECONNECTED: CloseReason
CLOSE_REASON_REMOVED: CloseReason
CLOSE_REASON_SUPERSEDED: CloseReason
CLOSE_REASON_TOO_SLOW: CloseReason
CLOSE_REASON_UNSPECIFIED: CloseReason
DESCRIPTOR: _descriptor.FileDescriptor

class AcceptRequest(_message.Message):
    __slots__ = ["accepts", "all_or_nothing", "request_id", "session_id"]
    ACCEPTS_FIELD_NUMBER: _ClassVar[int]
    ALL_OR_NOTHING_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    accepts: _containers.RepeatedCompositeFieldContainer[OfferAcceptance]
    all_or_nothing: bool
    request_id: str
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., request_id: _Optional[str] = ..., accepts: _Optional[_Iterable[_Union[OfferAcceptance, _Mapping]]] = ..., all_or_nothing: bool = ...) -> None: ...

class AcceptResponse(_message.Message):
    __slots__ = ["verdicts"]
    VERDICTS_FIELD_NUMBER: _ClassVar[int]
    verdicts: _containers.RepeatedCompositeFieldContainer[TaskVerdict]
    def __init__(self, verdicts: _Optional[_Iterable[_Union[TaskVerdict, _Mapping]]] = ...) -> None: ...

class AcknowledgeRequest(_message.Message):
    __slots__ = ["acknowledgements", "session_id"]
    ACKNOWLEDGEMENTS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    acknowledgements: _containers.RepeatedCompositeFieldContainer[Acknowledgement]
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., acknowledgements: _Optional[_Iterable[_Union[Acknowledgement, _Mapping]]] = ...) -> None: ...

class AcknowledgeResponse(_message.Message):
    __slots__ = ["invalid"]
    INVALID_FIELD_NUMBER: _ClassVar[int]
    invalid: _containers.RepeatedCompositeFieldContainer[InvalidItem]
    def __init__(self, invalid: _Optional[_Iterable[_Union[InvalidItem, _Mapping]]] = ...) -> None: ...

class Acknowledgement(_message.Message):
    __slots__ = ["sequence", "task_id"]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    task_id: str
    def __init__(self, task_id: _Optional[str] = ..., sequence: _Optional[int] = ...) -> None: ...

class AgentNotice(_message.Message):
    __slots__ = ["agent", "agent_id", "drain", "unavailability"]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABILITY_FIELD_NUMBER: _ClassVar[int]
    agent: _types_pb2.AgentInfo
    agent_id: str
    drain: _types_pb2.AgentDrain
    unavailability: _types_pb2.Unavailability
    def __init__(self, agent_id: _Optional[str] = ..., agent: _Optional[_Union[_types_pb2.AgentInfo, _Mapping]] = ..., drain: _Optional[_Union[_types_pb2.AgentDrain, _Mapping]] = ..., unavailability: _Optional[_Union[_types_pb2.Unavailability, _Mapping]] = ...) -> None: ...

class AgentNotices(_message.Message):
    __slots__ = ["notices", "snapshot"]
    NOTICES_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    notices: _containers.RepeatedCompositeFieldContainer[AgentNotice]
    snapshot: bool
    def __init__(self, notices: _Optional[_Iterable[_Union[AgentNotice, _Mapping]]] = ..., snapshot: bool = ...) -> None: ...

class Closed(_message.Message):
    __slots__ = ["message", "reason"]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    message: str
    reason: CloseReason
    def __init__(self, reason: _Optional[_Union[CloseReason, str]] = ..., message: _Optional[str] = ...) -> None: ...

class Credit(_message.Message):
    __slots__ = ["offers", "updates"]
    OFFERS_FIELD_NUMBER: _ClassVar[int]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    offers: int
    updates: int
    def __init__(self, offers: _Optional[int] = ..., updates: _Optional[int] = ...) -> None: ...

class DeclineRequest(_message.Message):
    __slots__ = ["filters", "offer_ids", "session_id"]
    FILTERS_FIELD_NUMBER: _ClassVar[int]
    OFFER_IDS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    filters: _types_pb2.Filters
    offer_ids: _containers.RepeatedScalarFieldContainer[str]
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., offer_ids: _Optional[_Iterable[str]] = ..., filters: _Optional[_Union[_types_pb2.Filters, _Mapping]] = ...) -> None: ...

class DeclineResponse(_message.Message):
    __slots__ = ["declined", "invalid"]
    DECLINED_FIELD_NUMBER: _ClassVar[int]
    INVALID_FIELD_NUMBER: _ClassVar[int]
    declined: int
    invalid: _containers.RepeatedCompositeFieldContainer[InvalidItem]
    def __init__(self, declined: _Optional[int] = ..., invalid: _Optional[_Iterable[_Union[InvalidItem, _Mapping]]] = ...) -> None: ...

class DestroyVolumeRequest(_message.Message):
    __slots__ = ["agent_id", "session_id", "volume_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    VOLUME_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    session_id: str
    volume_id: str
    def __init__(self, session_id: _Optional[str] = ..., agent_id: _Optional[str] = ..., volume_id: _Optional[str] = ...) -> None: ...

class DestroyVolumeResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Event(_message.Message):
    __slots__ = ["agent_notices", "closed", "epoch", "failure", "heartbeat", "message", "number", "offers", "release", "rescinded", "standby", "stored_state", "subscribed", "updates"]
    AGENT_NOTICES_FIELD_NUMBER: _ClassVar[int]
    CLOSED_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OFFERS_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    RESCINDED_FIELD_NUMBER: _ClassVar[int]
    STANDBY_FIELD_NUMBER: _ClassVar[int]
    STORED_STATE_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBED_FIELD_NUMBER: _ClassVar[int]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    agent_notices: AgentNotices
    closed: Closed
    epoch: int
    failure: Failure
    heartbeat: Heartbeat
    message: ExecutorMessage
    number: int
    offers: Offers
    release: Release
    rescinded: Rescinded
    standby: Standby
    stored_state: StoredState
    subscribed: Subscribed
    updates: Updates
    def __init__(self, number: _Optional[int] = ..., epoch: _Optional[int] = ..., subscribed: _Optional[_Union[Subscribed, _Mapping]] = ..., offers: _Optional[_Union[Offers, _Mapping]] = ..., rescinded: _Optional[_Union[Rescinded, _Mapping]] = ..., updates: _Optional[_Union[Updates, _Mapping]] = ..., message: _Optional[_Union[ExecutorMessage, _Mapping]] = ..., failure: _Optional[_Union[Failure, _Mapping]] = ..., heartbeat: _Optional[_Union[Heartbeat, _Mapping]] = ..., closed: _Optional[_Union[Closed, _Mapping]] = ..., agent_notices: _Optional[_Union[AgentNotices, _Mapping]] = ..., release: _Optional[_Union[Release, _Mapping]] = ..., standby: _Optional[_Union[Standby, _Mapping]] = ..., stored_state: _Optional[_Union[StoredState, _Mapping]] = ...) -> None: ...

class ExecutorMessage(_message.Message):
    __slots__ = ["agent_id", "data", "executor_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    data: bytes
    executor_id: str
    def __init__(self, agent_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., data: _Optional[bytes] = ...) -> None: ...

class ExplainRequest(_message.Message):
    __slots__ = ["session_id", "shape", "task_id"]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    SHAPE_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    session_id: str
    shape: TaskShape
    task_id: str
    def __init__(self, session_id: _Optional[str] = ..., task_id: _Optional[str] = ..., shape: _Optional[_Union[TaskShape, _Mapping]] = ...) -> None: ...

class ExplainResponse(_message.Message):
    __slots__ = ["reasons", "summary"]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    reasons: _containers.RepeatedCompositeFieldContainer[ReasonLine]
    summary: str
    def __init__(self, summary: _Optional[str] = ..., reasons: _Optional[_Iterable[_Union[ReasonLine, _Mapping]]] = ...) -> None: ...

class Failure(_message.Message):
    __slots__ = ["agent_id", "executor_id", "message"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    executor_id: str
    message: str
    def __init__(self, agent_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class Heartbeat(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class InvalidItem(_message.Message):
    __slots__ = ["field", "message"]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    field: str
    message: str
    def __init__(self, field: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class KeepAliveRequest(_message.Message):
    __slots__ = ["session_id"]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    session_id: str
    def __init__(self, session_id: _Optional[str] = ...) -> None: ...

class KeepAliveResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class KillRequest(_message.Message):
    __slots__ = ["drain_ms", "grace_ms", "session_id", "task_ids"]
    DRAIN_MS_FIELD_NUMBER: _ClassVar[int]
    GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_IDS_FIELD_NUMBER: _ClassVar[int]
    drain_ms: int
    grace_ms: int
    session_id: str
    task_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, session_id: _Optional[str] = ..., task_ids: _Optional[_Iterable[str]] = ..., grace_ms: _Optional[int] = ..., drain_ms: _Optional[int] = ...) -> None: ...

class KillResponse(_message.Message):
    __slots__ = ["invalid", "more", "unknown"]
    INVALID_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    invalid: _containers.RepeatedCompositeFieldContainer[InvalidItem]
    more: bool
    unknown: _containers.RepeatedCompositeFieldContainer[Reconciliation]
    def __init__(self, unknown: _Optional[_Iterable[_Union[Reconciliation, _Mapping]]] = ..., more: bool = ..., invalid: _Optional[_Iterable[_Union[InvalidItem, _Mapping]]] = ...) -> None: ...

class Launch(_message.Message):
    __slots__ = ["executor", "tasks"]
    EXECUTOR_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    executor: _types_pb2.ExecutorInfo
    tasks: _containers.RepeatedCompositeFieldContainer[_types_pb2.TaskInfo]
    def __init__(self, executor: _Optional[_Union[_types_pb2.ExecutorInfo, _Mapping]] = ..., tasks: _Optional[_Iterable[_Union[_types_pb2.TaskInfo, _Mapping]]] = ...) -> None: ...

class OfferAcceptance(_message.Message):
    __slots__ = ["filters", "offer_ids", "operations"]
    FILTERS_FIELD_NUMBER: _ClassVar[int]
    OFFER_IDS_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    filters: _types_pb2.Filters
    offer_ids: _containers.RepeatedScalarFieldContainer[str]
    operations: _containers.RepeatedCompositeFieldContainer[Operation]
    def __init__(self, offer_ids: _Optional[_Iterable[str]] = ..., operations: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., filters: _Optional[_Union[_types_pb2.Filters, _Mapping]] = ...) -> None: ...

class Offers(_message.Message):
    __slots__ = ["offers"]
    OFFERS_FIELD_NUMBER: _ClassVar[int]
    offers: _containers.RepeatedCompositeFieldContainer[_types_pb2.Offer]
    def __init__(self, offers: _Optional[_Iterable[_Union[_types_pb2.Offer, _Mapping]]] = ...) -> None: ...

class Operation(_message.Message):
    __slots__ = ["launch", "launch_group"]
    LAUNCH_FIELD_NUMBER: _ClassVar[int]
    LAUNCH_GROUP_FIELD_NUMBER: _ClassVar[int]
    launch: Launch
    launch_group: Launch
    def __init__(self, launch: _Optional[_Union[Launch, _Mapping]] = ..., launch_group: _Optional[_Union[Launch, _Mapping]] = ...) -> None: ...

class ReasonLine(_message.Message):
    __slots__ = ["agents", "code", "message"]
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    agents: int
    code: str
    message: str
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., agents: _Optional[int] = ...) -> None: ...

class ReconcileQuery(_message.Message):
    __slots__ = ["agent_id", "task_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    task_id: str
    def __init__(self, task_id: _Optional[str] = ..., agent_id: _Optional[str] = ...) -> None: ...

class ReconcileRequest(_message.Message):
    __slots__ = ["after_task_id", "session_id", "tasks"]
    AFTER_TASK_ID_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    after_task_id: str
    session_id: str
    tasks: _containers.RepeatedCompositeFieldContainer[ReconcileQuery]
    def __init__(self, session_id: _Optional[str] = ..., tasks: _Optional[_Iterable[_Union[ReconcileQuery, _Mapping]]] = ..., after_task_id: _Optional[str] = ...) -> None: ...

class ReconcileResponse(_message.Message):
    __slots__ = ["answers", "incomplete", "invalid", "more"]
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    INVALID_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    answers: _containers.RepeatedCompositeFieldContainer[Reconciliation]
    incomplete: bool
    invalid: _containers.RepeatedCompositeFieldContainer[InvalidItem]
    more: bool
    def __init__(self, answers: _Optional[_Iterable[_Union[Reconciliation, _Mapping]]] = ..., more: bool = ..., invalid: _Optional[_Iterable[_Union[InvalidItem, _Mapping]]] = ..., incomplete: bool = ...) -> None: ...

class Reconciliation(_message.Message):
    __slots__ = ["recovering", "status"]
    RECOVERING_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    recovering: Recovering
    status: _types_pb2.TaskStatus
    def __init__(self, status: _Optional[_Union[_types_pb2.TaskStatus, _Mapping]] = ..., recovering: _Optional[_Union[Recovering, _Mapping]] = ...) -> None: ...

class Recovering(_message.Message):
    __slots__ = ["retry_after_ms", "task_id"]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    retry_after_ms: int
    task_id: str
    def __init__(self, task_id: _Optional[str] = ..., retry_after_ms: _Optional[int] = ...) -> None: ...

class Release(_message.Message):
    __slots__ = ["requests"]
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    requests: _containers.RepeatedCompositeFieldContainer[ReleaseRequest]
    def __init__(self, requests: _Optional[_Iterable[_Union[ReleaseRequest, _Mapping]]] = ...) -> None: ...

class ReleaseRequest(_message.Message):
    __slots__ = ["task_id", "within_ms"]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    WITHIN_MS_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    within_ms: int
    def __init__(self, task_id: _Optional[str] = ..., within_ms: _Optional[int] = ...) -> None: ...

class Rescinded(_message.Message):
    __slots__ = ["offer_ids"]
    OFFER_IDS_FIELD_NUMBER: _ClassVar[int]
    offer_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, offer_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class ReserveRequest(_message.Message):
    __slots__ = ["agent_id", "reservation", "session_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    reservation: _types_pb2.ReservationInfo
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., agent_id: _Optional[str] = ..., reservation: _Optional[_Union[_types_pb2.ReservationInfo, _Mapping]] = ...) -> None: ...

class ReserveResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Resume(_message.Message):
    __slots__ = ["after_event", "session_id"]
    AFTER_EVENT_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    after_event: int
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., after_event: _Optional[int] = ...) -> None: ...

class ReviveRequest(_message.Message):
    __slots__ = ["roles", "session_id"]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    roles: _containers.RepeatedScalarFieldContainer[str]
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., roles: _Optional[_Iterable[str]] = ...) -> None: ...

class ReviveResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class SendMessageRequest(_message.Message):
    __slots__ = ["agent_id", "control", "data", "executor_id", "session_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    CONTROL_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    control: _types_pb2.TaskControl
    data: bytes
    executor_id: str
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., agent_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., data: _Optional[bytes] = ..., control: _Optional[_Union[_types_pb2.TaskControl, _Mapping]] = ...) -> None: ...

class SendMessageResponse(_message.Message):
    __slots__ = ["sent"]
    SENT_FIELD_NUMBER: _ClassVar[int]
    sent: bool
    def __init__(self, sent: bool = ...) -> None: ...

class SetDemandsRequest(_message.Message):
    __slots__ = ["demands", "releases_tasks", "session_id", "version"]
    DEMANDS_FIELD_NUMBER: _ClassVar[int]
    RELEASES_TASKS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    demands: _containers.RepeatedCompositeFieldContainer[_types_pb2.Demand]
    releases_tasks: bool
    session_id: str
    version: int
    def __init__(self, session_id: _Optional[str] = ..., version: _Optional[int] = ..., demands: _Optional[_Iterable[_Union[_types_pb2.Demand, _Mapping]]] = ..., releases_tasks: bool = ...) -> None: ...

class SetDemandsResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ShutdownExecutorRequest(_message.Message):
    __slots__ = ["agent_id", "executor_id", "session_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    executor_id: str
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., agent_id: _Optional[str] = ..., executor_id: _Optional[str] = ...) -> None: ...

class ShutdownExecutorResponse(_message.Message):
    __slots__ = ["sent"]
    SENT_FIELD_NUMBER: _ClassVar[int]
    sent: bool
    def __init__(self, sent: bool = ...) -> None: ...

class Standby(_message.Message):
    __slots__ = ["framework_id", "heartbeat_interval_ms"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    heartbeat_interval_ms: int
    def __init__(self, framework_id: _Optional[str] = ..., heartbeat_interval_ms: _Optional[int] = ...) -> None: ...

class StateEntry(_message.Message):
    __slots__ = ["key", "value"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: str
    value: bytes
    def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...

class StoredState(_message.Message):
    __slots__ = ["entries", "version"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[StateEntry]
    version: int
    def __init__(self, version: _Optional[int] = ..., entries: _Optional[_Iterable[_Union[StateEntry, _Mapping]]] = ...) -> None: ...

class SubscribeRequest(_message.Message):
    __slots__ = ["by_name", "cluster_id", "credit", "drain_policy", "framework", "incarnation", "offer_constraints", "resume", "scheduler_id", "skips_reservations", "small_offers", "state_version", "suppressed_roles"]
    class OfferConstraintsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _types_pb2.OfferConstraints
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_types_pb2.OfferConstraints, _Mapping]] = ...) -> None: ...
    BY_NAME_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    DRAIN_POLICY_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    OFFER_CONSTRAINTS_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    SCHEDULER_ID_FIELD_NUMBER: _ClassVar[int]
    SKIPS_RESERVATIONS_FIELD_NUMBER: _ClassVar[int]
    SMALL_OFFERS_FIELD_NUMBER: _ClassVar[int]
    STATE_VERSION_FIELD_NUMBER: _ClassVar[int]
    SUPPRESSED_ROLES_FIELD_NUMBER: _ClassVar[int]
    by_name: bool
    cluster_id: str
    credit: Credit
    drain_policy: _types_pb2.DrainPolicy
    framework: _types_pb2.FrameworkInfo
    incarnation: int
    offer_constraints: _containers.MessageMap[str, _types_pb2.OfferConstraints]
    resume: Resume
    scheduler_id: str
    skips_reservations: bool
    small_offers: bool
    state_version: int
    suppressed_roles: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, framework: _Optional[_Union[_types_pb2.FrameworkInfo, _Mapping]] = ..., incarnation: _Optional[int] = ..., cluster_id: _Optional[str] = ..., suppressed_roles: _Optional[_Iterable[str]] = ..., offer_constraints: _Optional[_Mapping[str, _types_pb2.OfferConstraints]] = ..., credit: _Optional[_Union[Credit, _Mapping]] = ..., resume: _Optional[_Union[Resume, _Mapping]] = ..., scheduler_id: _Optional[str] = ..., drain_policy: _Optional[_Union[_types_pb2.DrainPolicy, str]] = ..., small_offers: bool = ..., skips_reservations: bool = ..., by_name: bool = ..., state_version: _Optional[int] = ...) -> None: ...

class Subscribed(_message.Message):
    __slots__ = ["capabilities", "cluster_id", "framework_id", "heartbeat_interval_ms", "master_version", "resumed", "session_id"]
    CAPABILITIES_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    MASTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    RESUMED_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    capabilities: _containers.RepeatedScalarFieldContainer[_types_pb2.Capability]
    cluster_id: str
    framework_id: str
    heartbeat_interval_ms: int
    master_version: str
    resumed: bool
    session_id: str
    def __init__(self, framework_id: _Optional[str] = ..., session_id: _Optional[str] = ..., cluster_id: _Optional[str] = ..., heartbeat_interval_ms: _Optional[int] = ..., resumed: bool = ..., master_version: _Optional[str] = ..., capabilities: _Optional[_Iterable[_Union[_types_pb2.Capability, str]]] = ...) -> None: ...

class SuppressRequest(_message.Message):
    __slots__ = ["roles", "session_id"]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    roles: _containers.RepeatedScalarFieldContainer[str]
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., roles: _Optional[_Iterable[str]] = ...) -> None: ...

class SuppressResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class TaskShape(_message.Message):
    __slots__ = ["resources", "role"]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    resources: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    role: str
    def __init__(self, resources: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., role: _Optional[str] = ...) -> None: ...

class TaskVerdict(_message.Message):
    __slots__ = ["rejection", "task_id"]
    REJECTION_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    rejection: _types_pb2.Rejection
    task_id: str
    def __init__(self, task_id: _Optional[str] = ..., rejection: _Optional[_Union[_types_pb2.Rejection, _Mapping]] = ...) -> None: ...

class TeardownRequest(_message.Message):
    __slots__ = ["session_id"]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    session_id: str
    def __init__(self, session_id: _Optional[str] = ...) -> None: ...

class TeardownResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class UnreserveRequest(_message.Message):
    __slots__ = ["agent_id", "reservation_id", "session_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    reservation_id: str
    session_id: str
    def __init__(self, session_id: _Optional[str] = ..., agent_id: _Optional[str] = ..., reservation_id: _Optional[str] = ...) -> None: ...

class UnreserveResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class UpdateFrameworkRequest(_message.Message):
    __slots__ = ["credit", "framework", "offer_constraints", "session_id", "suppressed_roles"]
    class OfferConstraintsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _types_pb2.OfferConstraints
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_types_pb2.OfferConstraints, _Mapping]] = ...) -> None: ...
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_FIELD_NUMBER: _ClassVar[int]
    OFFER_CONSTRAINTS_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    SUPPRESSED_ROLES_FIELD_NUMBER: _ClassVar[int]
    credit: Credit
    framework: _types_pb2.FrameworkInfo
    offer_constraints: _containers.MessageMap[str, _types_pb2.OfferConstraints]
    session_id: str
    suppressed_roles: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, session_id: _Optional[str] = ..., framework: _Optional[_Union[_types_pb2.FrameworkInfo, _Mapping]] = ..., suppressed_roles: _Optional[_Iterable[str]] = ..., offer_constraints: _Optional[_Mapping[str, _types_pb2.OfferConstraints]] = ..., credit: _Optional[_Union[Credit, _Mapping]] = ...) -> None: ...

class UpdateFrameworkResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Updates(_message.Message):
    __slots__ = ["statuses"]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    statuses: _containers.RepeatedCompositeFieldContainer[_types_pb2.TaskStatus]
    def __init__(self, statuses: _Optional[_Iterable[_Union[_types_pb2.TaskStatus, _Mapping]]] = ...) -> None: ...

class WriteStateRequest(_message.Message):
    __slots__ = ["changes", "session_id", "version"]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    changes: _containers.RepeatedCompositeFieldContainer[StateEntry]
    session_id: str
    version: int
    def __init__(self, session_id: _Optional[str] = ..., version: _Optional[int] = ..., changes: _Optional[_Iterable[_Union[StateEntry, _Mapping]]] = ...) -> None: ...

class WriteStateResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class CloseReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
