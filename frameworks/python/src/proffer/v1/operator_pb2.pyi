from proffer.v1 import types_pb2 as _types_pb2
from proffer.v1 import scheduler_pb2 as _scheduler_pb2
from proffer.v1 import agent_pb2 as _agent_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

AGENT_DUTY_ACTIVE: AgentDuty
AGENT_DUTY_DEACTIVATED: AgentDuty
AGENT_DUTY_DRAINED: AgentDuty
AGENT_DUTY_DRAINING: AgentDuty
AGENT_DUTY_UNSPECIFIED: AgentDuty
AGENT_STATE_CONNECTED: AgentState
AGENT_STATE_DISCONNECTED: AgentState
AGENT_STATE_GONE: AgentState
AGENT_STATE_RECOVERED: AgentState
AGENT_STATE_UNREACHABLE: AgentState
AGENT_STATE_UNSPECIFIED: AgentState
DESCRIPTOR: _descriptor.FileDescriptor
VOLUME_STATE_LOST: VolumeState
VOLUME_STATE_REMOVING: VolumeState
VOLUME_STATE_RESERVED: VolumeState
VOLUME_STATE_UNRESERVED: VolumeState
VOLUME_STATE_UNSPECIFIED: VolumeState
WATCH_KIND_AGENTS: WatchKind
WATCH_KIND_FRAMEWORKS: WatchKind
WATCH_KIND_OFFERS: WatchKind
WATCH_KIND_ROLES: WatchKind
WATCH_KIND_TASKS: WatchKind
WATCH_KIND_UNSPECIFIED: WatchKind

class AgentRecord(_message.Message):
    __slots__ = ["conditions", "conditions_since_ms", "disk_full", "drain", "duty", "id", "info", "offered", "reservation_owners", "reservations", "silent_since_ms", "since_ms", "state", "tasks", "unavailability", "used", "used_by_services", "used_on_every_agent"]
    class ReservationOwnersEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    DISK_FULL_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    DUTY_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    INFO_FIELD_NUMBER: _ClassVar[int]
    OFFERED_FIELD_NUMBER: _ClassVar[int]
    RESERVATIONS_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_OWNERS_FIELD_NUMBER: _ClassVar[int]
    SILENT_SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABILITY_FIELD_NUMBER: _ClassVar[int]
    USED_BY_SERVICES_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    USED_ON_EVERY_AGENT_FIELD_NUMBER: _ClassVar[int]
    conditions: _containers.RepeatedCompositeFieldContainer[_types_pb2.AgentCondition]
    conditions_since_ms: int
    disk_full: bool
    drain: _types_pb2.AgentDrain
    duty: AgentDuty
    id: str
    info: _types_pb2.AgentInfo
    offered: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    reservation_owners: _containers.ScalarMap[str, str]
    reservations: _containers.RepeatedCompositeFieldContainer[_types_pb2.ReservationInfo]
    silent_since_ms: int
    since_ms: int
    state: AgentState
    tasks: int
    unavailability: _types_pb2.Unavailability
    used: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    used_by_services: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    used_on_every_agent: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    def __init__(self, id: _Optional[str] = ..., info: _Optional[_Union[_types_pb2.AgentInfo, _Mapping]] = ..., state: _Optional[_Union[AgentState, str]] = ..., used: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., offered: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., tasks: _Optional[int] = ..., since_ms: _Optional[int] = ..., duty: _Optional[_Union[AgentDuty, str]] = ..., drain: _Optional[_Union[_types_pb2.AgentDrain, _Mapping]] = ..., unavailability: _Optional[_Union[_types_pb2.Unavailability, _Mapping]] = ..., reservations: _Optional[_Iterable[_Union[_types_pb2.ReservationInfo, _Mapping]]] = ..., disk_full: bool = ..., conditions: _Optional[_Iterable[_Union[_types_pb2.AgentCondition, _Mapping]]] = ..., conditions_since_ms: _Optional[int] = ..., used_by_services: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., used_on_every_agent: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., silent_since_ms: _Optional[int] = ..., reservation_owners: _Optional[_Mapping[str, str]] = ...) -> None: ...

class CancelMaintenanceRequest(_message.Message):
    __slots__ = ["agent_ids"]
    AGENT_IDS_FIELD_NUMBER: _ClassVar[int]
    agent_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, agent_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class CancelMaintenanceResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Cluster(_message.Message):
    __slots__ = ["agents_connected", "agents_disconnected", "agents_unreachable", "cluster_id", "elected_ms", "epoch", "frameworks_connected", "frameworks_disconnected", "leader", "offered", "offers", "tasks_active", "total", "used", "version"]
    AGENTS_CONNECTED_FIELD_NUMBER: _ClassVar[int]
    AGENTS_DISCONNECTED_FIELD_NUMBER: _ClassVar[int]
    AGENTS_UNREACHABLE_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    ELECTED_MS_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORKS_CONNECTED_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORKS_DISCONNECTED_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    OFFERED_FIELD_NUMBER: _ClassVar[int]
    OFFERS_FIELD_NUMBER: _ClassVar[int]
    TASKS_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    agents_connected: int
    agents_disconnected: int
    agents_unreachable: int
    cluster_id: str
    elected_ms: int
    epoch: int
    frameworks_connected: int
    frameworks_disconnected: int
    leader: str
    offered: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    offers: int
    tasks_active: int
    total: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    used: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    version: str
    def __init__(self, cluster_id: _Optional[str] = ..., epoch: _Optional[int] = ..., leader: _Optional[str] = ..., version: _Optional[str] = ..., elected_ms: _Optional[int] = ..., agents_connected: _Optional[int] = ..., agents_disconnected: _Optional[int] = ..., agents_unreachable: _Optional[int] = ..., frameworks_connected: _Optional[int] = ..., frameworks_disconnected: _Optional[int] = ..., tasks_active: _Optional[int] = ..., offers: _Optional[int] = ..., total: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., used: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., offered: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ...) -> None: ...

class DeactivateAgentRequest(_message.Message):
    __slots__ = ["agent_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    def __init__(self, agent_id: _Optional[str] = ...) -> None: ...

class DeactivateAgentResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class DrainAgentRequest(_message.Message):
    __slots__ = ["agent_id", "deadline_ms", "mark_gone", "max_grace_ms"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    MARK_GONE_FIELD_NUMBER: _ClassVar[int]
    MAX_GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    deadline_ms: int
    mark_gone: bool
    max_grace_ms: int
    def __init__(self, agent_id: _Optional[str] = ..., max_grace_ms: _Optional[int] = ..., deadline_ms: _Optional[int] = ..., mark_gone: bool = ...) -> None: ...

class DrainAgentResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ExplainSubjectRequest(_message.Message):
    __slots__ = ["agent_id", "framework_id", "role", "task"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    framework_id: str
    role: str
    task: str
    def __init__(self, framework_id: _Optional[str] = ..., task: _Optional[str] = ..., role: _Optional[str] = ..., agent_id: _Optional[str] = ...) -> None: ...

class FrameworkRecord(_message.Message):
    __slots__ = ["connected", "deadline_ms", "drain_policy", "id", "incarnation", "info", "named", "offered", "principal", "registered_ms", "removed", "standby_hostnames", "state_bytes", "suppressed_roles", "tasks", "used"]
    CONNECTED_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    DRAIN_POLICY_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    INFO_FIELD_NUMBER: _ClassVar[int]
    NAMED_FIELD_NUMBER: _ClassVar[int]
    OFFERED_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    REGISTERED_MS_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    STANDBY_HOSTNAMES_FIELD_NUMBER: _ClassVar[int]
    STATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    SUPPRESSED_ROLES_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    connected: bool
    deadline_ms: int
    drain_policy: _types_pb2.DrainPolicy
    id: str
    incarnation: int
    info: _types_pb2.FrameworkInfo
    named: bool
    offered: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    principal: str
    registered_ms: int
    removed: bool
    standby_hostnames: _containers.RepeatedScalarFieldContainer[str]
    state_bytes: int
    suppressed_roles: _containers.RepeatedScalarFieldContainer[str]
    tasks: int
    used: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    def __init__(self, id: _Optional[str] = ..., info: _Optional[_Union[_types_pb2.FrameworkInfo, _Mapping]] = ..., connected: bool = ..., incarnation: _Optional[int] = ..., deadline_ms: _Optional[int] = ..., suppressed_roles: _Optional[_Iterable[str]] = ..., used: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., offered: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., tasks: _Optional[int] = ..., principal: _Optional[str] = ..., registered_ms: _Optional[int] = ..., removed: bool = ..., drain_policy: _Optional[_Union[_types_pb2.DrainPolicy, str]] = ..., named: bool = ..., standby_hostnames: _Optional[_Iterable[str]] = ..., state_bytes: _Optional[int] = ...) -> None: ...

class GetClusterRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class HandOverRequest(_message.Message):
    __slots__ = ["accepted_framework_id", "framework_id", "successor", "user_id"]
    ACCEPTED_FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    accepted_framework_id: str
    framework_id: str
    successor: str
    user_id: str
    def __init__(self, framework_id: _Optional[str] = ..., user_id: _Optional[str] = ..., accepted_framework_id: _Optional[str] = ..., successor: _Optional[str] = ...) -> None: ...

class HandOverResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class KillTaskRequest(_message.Message):
    __slots__ = ["drain_ms", "framework_id", "grace_ms", "task_id"]
    DRAIN_MS_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    drain_ms: int
    framework_id: str
    grace_ms: int
    task_id: str
    def __init__(self, framework_id: _Optional[str] = ..., task_id: _Optional[str] = ..., grace_ms: _Optional[int] = ..., drain_ms: _Optional[int] = ...) -> None: ...

class KillTaskResponse(_message.Message):
    __slots__ = ["framework_id"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    def __init__(self, framework_id: _Optional[str] = ...) -> None: ...

class ListAgentsRequest(_message.Message):
    __slots__ = ["page"]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    page: Page
    def __init__(self, page: _Optional[_Union[Page, _Mapping]] = ...) -> None: ...

class ListAgentsResponse(_message.Message):
    __slots__ = ["agents", "next_page_token"]
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    agents: _containers.RepeatedCompositeFieldContainer[AgentRecord]
    next_page_token: str
    def __init__(self, agents: _Optional[_Iterable[_Union[AgentRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListFrameworksRequest(_message.Message):
    __slots__ = ["page"]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    page: Page
    def __init__(self, page: _Optional[_Union[Page, _Mapping]] = ...) -> None: ...

class ListFrameworksResponse(_message.Message):
    __slots__ = ["frameworks", "next_page_token"]
    FRAMEWORKS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    frameworks: _containers.RepeatedCompositeFieldContainer[FrameworkRecord]
    next_page_token: str
    def __init__(self, frameworks: _Optional[_Iterable[_Union[FrameworkRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListOffersRequest(_message.Message):
    __slots__ = ["page"]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    page: Page
    def __init__(self, page: _Optional[_Union[Page, _Mapping]] = ...) -> None: ...

class ListOffersResponse(_message.Message):
    __slots__ = ["next_page_token", "offers"]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    OFFERS_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    offers: _containers.RepeatedCompositeFieldContainer[_types_pb2.Offer]
    def __init__(self, offers: _Optional[_Iterable[_Union[_types_pb2.Offer, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListRolesRequest(_message.Message):
    __slots__ = ["page"]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    page: Page
    def __init__(self, page: _Optional[_Union[Page, _Mapping]] = ...) -> None: ...

class ListRolesResponse(_message.Message):
    __slots__ = ["next_page_token", "roles"]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    roles: _containers.RepeatedCompositeFieldContainer[RoleRecord]
    def __init__(self, roles: _Optional[_Iterable[_Union[RoleRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListTasksRequest(_message.Message):
    __slots__ = ["active_only", "agent_id", "framework_id", "page", "task_id"]
    ACTIVE_ONLY_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    active_only: bool
    agent_id: str
    framework_id: str
    page: Page
    task_id: str
    def __init__(self, page: _Optional[_Union[Page, _Mapping]] = ..., framework_id: _Optional[str] = ..., agent_id: _Optional[str] = ..., active_only: bool = ..., task_id: _Optional[str] = ...) -> None: ...

class ListTasksResponse(_message.Message):
    __slots__ = ["next_page_token", "tasks"]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    tasks: _containers.RepeatedCompositeFieldContainer[TaskRecord]
    def __init__(self, tasks: _Optional[_Iterable[_Union[TaskRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListVolumesRequest(_message.Message):
    __slots__ = ["page"]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    page: Page
    def __init__(self, page: _Optional[_Union[Page, _Mapping]] = ...) -> None: ...

class ListVolumesResponse(_message.Message):
    __slots__ = ["incomplete", "next_page_token", "volumes"]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    VOLUMES_FIELD_NUMBER: _ClassVar[int]
    incomplete: bool
    next_page_token: str
    volumes: _containers.RepeatedCompositeFieldContainer[VolumeRecord]
    def __init__(self, volumes: _Optional[_Iterable[_Union[VolumeRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., incomplete: bool = ...) -> None: ...

class MarkAgentGoneRequest(_message.Message):
    __slots__ = ["agent_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    def __init__(self, agent_id: _Optional[str] = ...) -> None: ...

class MarkAgentGoneResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Page(_message.Message):
    __slots__ = ["size", "token"]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    size: int
    token: str
    def __init__(self, size: _Optional[int] = ..., token: _Optional[str] = ...) -> None: ...

class ReactivateAgentRequest(_message.Message):
    __slots__ = ["agent_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    def __init__(self, agent_id: _Optional[str] = ...) -> None: ...

class ReactivateAgentResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class RemoveVolumeRequest(_message.Message):
    __slots__ = ["agent_id", "volume_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    VOLUME_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    volume_id: str
    def __init__(self, agent_id: _Optional[str] = ..., volume_id: _Optional[str] = ...) -> None: ...

class RemoveVolumeResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Removed(_message.Message):
    __slots__ = ["id", "kind"]
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    id: str
    kind: WatchKind
    def __init__(self, kind: _Optional[_Union[WatchKind, str]] = ..., id: _Optional[str] = ...) -> None: ...

class ReserveResourcesRequest(_message.Message):
    __slots__ = ["agent_id", "reservation"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    reservation: _types_pb2.ReservationInfo
    def __init__(self, agent_id: _Optional[str] = ..., reservation: _Optional[_Union[_types_pb2.ReservationInfo, _Mapping]] = ...) -> None: ...

class ReserveResourcesResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class RoleRecord(_message.Message):
    __slots__ = ["allocated", "frameworks", "guarantee", "limit", "reclaimable_ms", "reserved", "role", "share_milli", "weight_milli"]
    ALLOCATED_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORKS_FIELD_NUMBER: _ClassVar[int]
    GUARANTEE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    RECLAIMABLE_MS_FIELD_NUMBER: _ClassVar[int]
    RESERVED_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SHARE_MILLI_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_MILLI_FIELD_NUMBER: _ClassVar[int]
    allocated: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    frameworks: _containers.RepeatedScalarFieldContainer[str]
    guarantee: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    limit: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    reclaimable_ms: int
    reserved: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    role: str
    share_milli: int
    weight_milli: int
    def __init__(self, role: _Optional[str] = ..., weight_milli: _Optional[int] = ..., limit: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., allocated: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., share_milli: _Optional[int] = ..., frameworks: _Optional[_Iterable[str]] = ..., guarantee: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., reserved: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., reclaimable_ms: _Optional[int] = ...) -> None: ...

class ScheduleMaintenanceRequest(_message.Message):
    __slots__ = ["agent_ids", "unavailability"]
    AGENT_IDS_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABILITY_FIELD_NUMBER: _ClassVar[int]
    agent_ids: _containers.RepeatedScalarFieldContainer[str]
    unavailability: _types_pb2.Unavailability
    def __init__(self, agent_ids: _Optional[_Iterable[str]] = ..., unavailability: _Optional[_Union[_types_pb2.Unavailability, _Mapping]] = ...) -> None: ...

class ScheduleMaintenanceResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Synced(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class TaskRecord(_message.Message):
    __slots__ = ["agent_away", "agent_id", "executor_id", "framework_id", "hostname", "id", "info", "latest", "principal", "role", "unacknowledged"]
    AGENT_AWAY_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    INFO_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    UNACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    agent_away: bool
    agent_id: str
    executor_id: str
    framework_id: str
    hostname: str
    id: str
    info: _types_pb2.TaskInfo
    latest: _types_pb2.TaskStatus
    principal: str
    role: str
    unacknowledged: int
    def __init__(self, framework_id: _Optional[str] = ..., info: _Optional[_Union[_types_pb2.TaskInfo, _Mapping]] = ..., id: _Optional[str] = ..., agent_id: _Optional[str] = ..., hostname: _Optional[str] = ..., executor_id: _Optional[str] = ..., latest: _Optional[_Union[_types_pb2.TaskStatus, _Mapping]] = ..., unacknowledged: _Optional[int] = ..., role: _Optional[str] = ..., principal: _Optional[str] = ..., agent_away: bool = ...) -> None: ...

class TeardownFrameworkRequest(_message.Message):
    __slots__ = ["framework_id"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    def __init__(self, framework_id: _Optional[str] = ...) -> None: ...

class TeardownFrameworkResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class UnreserveResourcesRequest(_message.Message):
    __slots__ = ["agent_id", "reservation_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    reservation_id: str
    def __init__(self, agent_id: _Optional[str] = ..., reservation_id: _Optional[str] = ...) -> None: ...

class UnreserveResourcesResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class UpdateRoleRequest(_message.Message):
    __slots__ = ["force", "guarantee", "limit", "reclaimable_ms", "role", "set_guarantee", "set_limit", "set_reclaimable", "weight_milli"]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    GUARANTEE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    RECLAIMABLE_MS_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SET_GUARANTEE_FIELD_NUMBER: _ClassVar[int]
    SET_LIMIT_FIELD_NUMBER: _ClassVar[int]
    SET_RECLAIMABLE_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_MILLI_FIELD_NUMBER: _ClassVar[int]
    force: bool
    guarantee: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    limit: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    reclaimable_ms: int
    role: str
    set_guarantee: bool
    set_limit: bool
    set_reclaimable: bool
    weight_milli: int
    def __init__(self, role: _Optional[str] = ..., weight_milli: _Optional[int] = ..., set_limit: bool = ..., limit: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., set_guarantee: bool = ..., guarantee: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., force: bool = ..., set_reclaimable: bool = ..., reclaimable_ms: _Optional[int] = ...) -> None: ...

class UpdateRoleResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class VolumeRecord(_message.Message):
    __slots__ = ["agent_id", "agent_state", "app_id", "hostname", "id", "in_use", "note", "path", "reservation_id", "reserved_by", "role", "size_mib", "state"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    AGENT_STATE_FIELD_NUMBER: _ClassVar[int]
    APP_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    IN_USE_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
    RESERVED_BY_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SIZE_MIB_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    agent_state: AgentState
    app_id: str
    hostname: str
    id: str
    in_use: bool
    note: str
    path: str
    reservation_id: str
    reserved_by: str
    role: str
    size_mib: int
    state: VolumeState
    def __init__(self, id: _Optional[str] = ..., agent_id: _Optional[str] = ..., hostname: _Optional[str] = ..., reservation_id: _Optional[str] = ..., role: _Optional[str] = ..., size_mib: _Optional[int] = ..., state: _Optional[_Union[VolumeState, str]] = ..., agent_state: _Optional[_Union[AgentState, str]] = ..., in_use: bool = ..., app_id: _Optional[str] = ..., reserved_by: _Optional[str] = ..., path: _Optional[str] = ..., note: _Optional[str] = ...) -> None: ...

class WatchEvent(_message.Message):
    __slots__ = ["agent", "framework", "heartbeat", "offer", "removed", "role", "synced", "task", "version"]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    OFFER_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SYNCED_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    agent: AgentRecord
    framework: FrameworkRecord
    heartbeat: _scheduler_pb2.Heartbeat
    offer: _types_pb2.Offer
    removed: Removed
    role: RoleRecord
    synced: Synced
    task: TaskRecord
    version: int
    def __init__(self, version: _Optional[int] = ..., agent: _Optional[_Union[AgentRecord, _Mapping]] = ..., framework: _Optional[_Union[FrameworkRecord, _Mapping]] = ..., task: _Optional[_Union[TaskRecord, _Mapping]] = ..., offer: _Optional[_Union[_types_pb2.Offer, _Mapping]] = ..., role: _Optional[_Union[RoleRecord, _Mapping]] = ..., removed: _Optional[_Union[Removed, _Mapping]] = ..., synced: _Optional[_Union[Synced, _Mapping]] = ..., heartbeat: _Optional[_Union[_scheduler_pb2.Heartbeat, _Mapping]] = ...) -> None: ...

class WatchRequest(_message.Message):
    __slots__ = ["kinds"]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    kinds: _containers.RepeatedScalarFieldContainer[WatchKind]
    def __init__(self, kinds: _Optional[_Iterable[_Union[WatchKind, str]]] = ...) -> None: ...

class AgentState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class AgentDuty(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class WatchKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class VolumeState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
