from proffer.v1 import status_pb2 as _status_pb2
from proffer.v1 import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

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
    __slots__ = ["agents", "headrooms"]
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    HEADROOMS_FIELD_NUMBER: _ClassVar[int]
    agents: _containers.RepeatedCompositeFieldContainer[FreeResources]
    headrooms: _containers.RepeatedCompositeFieldContainer[Headroom]
    def __init__(self, agents: _Optional[_Iterable[_Union[FreeResources, _Mapping]]] = ..., headrooms: _Optional[_Iterable[_Union[Headroom, _Mapping]]] = ...) -> None: ...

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
