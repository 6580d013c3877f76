from proffer.v1 import status_pb2 as _status_pb2
from proffer.v1 import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class DemandExplanation(_message.Message):
    __slots__ = ["held_by_others", "latest_start_ms", "needs", "room", "withheld"]
    HELD_BY_OTHERS_FIELD_NUMBER: _ClassVar[int]
    LATEST_START_MS_FIELD_NUMBER: _ClassVar[int]
    NEEDS_FIELD_NUMBER: _ClassVar[int]
    ROOM_FIELD_NUMBER: _ClassVar[int]
    WITHHELD_FIELD_NUMBER: _ClassVar[int]
    held_by_others: bool
    latest_start_ms: int
    needs: str
    room: str
    withheld: bool
    def __init__(self, needs: _Optional[str] = ..., room: _Optional[str] = ..., held_by_others: bool = ..., withheld: bool = ..., latest_start_ms: _Optional[int] = ...) -> None: ...

class DemandProgress(_message.Message):
    __slots__ = ["demand_id", "framework_id", "stalled"]
    DEMAND_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    STALLED_FIELD_NUMBER: _ClassVar[int]
    demand_id: str
    framework_id: str
    stalled: bool
    def __init__(self, framework_id: _Optional[str] = ..., demand_id: _Optional[str] = ..., stalled: bool = ...) -> None: ...

class DryRun(_message.Message):
    __slots__ = ["moves"]
    MOVES_FIELD_NUMBER: _ClassVar[int]
    moves: _containers.RepeatedCompositeFieldContainer[Move]
    def __init__(self, moves: _Optional[_Iterable[_Union[Move, _Mapping]]] = ...) -> None: ...

class DryRunWithoutRequest(_message.Message):
    __slots__ = ["agent_ids", "proposals"]
    AGENT_IDS_FIELD_NUMBER: _ClassVar[int]
    PROPOSALS_FIELD_NUMBER: _ClassVar[int]
    agent_ids: _containers.RepeatedScalarFieldContainer[str]
    proposals: _containers.RepeatedCompositeFieldContainer[Proposal]
    def __init__(self, agent_ids: _Optional[_Iterable[str]] = ..., proposals: _Optional[_Iterable[_Union[Proposal, _Mapping]]] = ...) -> None: ...

class ExplainDemandRequest(_message.Message):
    __slots__ = ["demand_id", "framework_id", "name_others", "planned"]
    DEMAND_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_OTHERS_FIELD_NUMBER: _ClassVar[int]
    PLANNED_FIELD_NUMBER: _ClassVar[int]
    demand_id: str
    framework_id: str
    name_others: bool
    planned: _types_pb2.Demand
    def __init__(self, framework_id: _Optional[str] = ..., demand_id: _Optional[str] = ..., planned: _Optional[_Union[_types_pb2.Demand, _Mapping]] = ..., name_others: bool = ...) -> None: ...

class FreeResources(_message.Message):
    __slots__ = ["agent", "agent_id", "free", "unavailability"]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    FREE_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABILITY_FIELD_NUMBER: _ClassVar[int]
    agent: _types_pb2.AgentInfo
    agent_id: str
    free: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    unavailability: _types_pb2.Unavailability
    def __init__(self, agent_id: _Optional[str] = ..., agent: _Optional[_Union[_types_pb2.AgentInfo, _Mapping]] = ..., free: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., unavailability: _Optional[_Union[_types_pb2.Unavailability, _Mapping]] = ...) -> None: ...

class Headroom(_message.Message):
    __slots__ = ["most", "role"]
    MOST_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    most: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    role: str
    def __init__(self, role: _Optional[str] = ..., most: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ...) -> None: ...

class ListFreeResourcesRequest(_message.Message):
    __slots__ = ["roles", "without_agent_ids"]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_AGENT_IDS_FIELD_NUMBER: _ClassVar[int]
    roles: _containers.RepeatedScalarFieldContainer[str]
    without_agent_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, without_agent_ids: _Optional[_Iterable[str]] = ..., roles: _Optional[_Iterable[str]] = ...) -> None: ...

class ListFreeResourcesResponse(_message.Message):
    __slots__ = ["agents", "demands", "headrooms", "unfit_agents"]
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    DEMANDS_FIELD_NUMBER: _ClassVar[int]
    HEADROOMS_FIELD_NUMBER: _ClassVar[int]
    UNFIT_AGENTS_FIELD_NUMBER: _ClassVar[int]
    agents: _containers.RepeatedCompositeFieldContainer[FreeResources]
    demands: _containers.RepeatedCompositeFieldContainer[DemandProgress]
    headrooms: _containers.RepeatedCompositeFieldContainer[Headroom]
    unfit_agents: _containers.RepeatedCompositeFieldContainer[UnfitAgent]
    def __init__(self, agents: _Optional[_Iterable[_Union[FreeResources, _Mapping]]] = ..., headrooms: _Optional[_Iterable[_Union[Headroom, _Mapping]]] = ..., demands: _Optional[_Iterable[_Union[DemandProgress, _Mapping]]] = ..., unfit_agents: _Optional[_Iterable[_Union[UnfitAgent, _Mapping]]] = ...) -> None: ...

class Move(_message.Message):
    __slots__ = ["estimated", "reason", "task", "to"]
    ESTIMATED_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    estimated: bool
    reason: str
    task: _status_pb2.Subject
    to: _status_pb2.Subject
    def __init__(self, task: _Optional[_Union[_status_pb2.Subject, _Mapping]] = ..., to: _Optional[_Union[_status_pb2.Subject, _Mapping]] = ..., reason: _Optional[str] = ..., estimated: bool = ..., **kwargs) -> None: ...

class Proposal(_message.Message):
    __slots__ = ["agent_id", "framework_id", "reason", "resources", "task_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    framework_id: str
    reason: str
    resources: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    task_id: str
    def __init__(self, framework_id: _Optional[str] = ..., task_id: _Optional[str] = ..., agent_id: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., reason: _Optional[str] = ...) -> None: ...

class UnfitAgent(_message.Message):
    __slots__ = ["agent_id", "conditions", "hostname"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    conditions: _containers.RepeatedCompositeFieldContainer[_types_pb2.AgentCondition]
    hostname: str
    def __init__(self, agent_id: _Optional[str] = ..., hostname: _Optional[str] = ..., conditions: _Optional[_Iterable[_Union[_types_pb2.AgentCondition, _Mapping]]] = ...) -> None: ...
