from proffer.v1 import operator_pb2 as _operator_pb2
from proffer.v1 import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ClusterAddresses(_message.Message):
    __slots__ = ["cluster_id", "epoch", "frameworks", "heartbeat_interval_ms", "is_complete", "masters"]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORKS_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    IS_COMPLETE_FIELD_NUMBER: _ClassVar[int]
    MASTERS_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    epoch: int
    frameworks: _containers.RepeatedCompositeFieldContainer[FrameworkAddresses]
    heartbeat_interval_ms: int
    is_complete: bool
    masters: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, cluster_id: _Optional[str] = ..., epoch: _Optional[int] = ..., masters: _Optional[_Iterable[str]] = ..., frameworks: _Optional[_Iterable[_Union[FrameworkAddresses, _Mapping]]] = ..., is_complete: bool = ..., heartbeat_interval_ms: _Optional[int] = ...) -> None: ...

class DiscoverRequest(_message.Message):
    __slots__ = ["watch"]
    WATCH_FIELD_NUMBER: _ClassVar[int]
    watch: bool
    def __init__(self, watch: bool = ...) -> None: ...

class DiscoveredTask(_message.Message):
    __slots__ = ["addresses", "agent_id", "discovery", "framework_label", "hostname", "task_id", "unhealthy", "unreachable"]
    ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    DISCOVERY_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_LABEL_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    UNHEALTHY_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_FIELD_NUMBER: _ClassVar[int]
    addresses: _containers.RepeatedScalarFieldContainer[str]
    agent_id: str
    discovery: _types_pb2.Discovery
    framework_label: str
    hostname: str
    task_id: str
    unhealthy: bool
    unreachable: bool
    def __init__(self, task_id: _Optional[str] = ..., framework_label: _Optional[str] = ..., discovery: _Optional[_Union[_types_pb2.Discovery, _Mapping]] = ..., agent_id: _Optional[str] = ..., hostname: _Optional[str] = ..., addresses: _Optional[_Iterable[str]] = ..., unhealthy: bool = ..., unreachable: bool = ...) -> None: ...

class FrameworkAddresses(_message.Message):
    __slots__ = ["instances", "name", "role"]
    INSTANCES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    instances: _containers.RepeatedScalarFieldContainer[str]
    name: str
    role: str
    def __init__(self, role: _Optional[str] = ..., name: _Optional[str] = ..., instances: _Optional[_Iterable[str]] = ...) -> None: ...

class HostAddresses(_message.Message):
    __slots__ = ["addresses"]
    ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    addresses: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, addresses: _Optional[_Iterable[str]] = ...) -> None: ...

class ListMachinesRequest(_message.Message):
    __slots__ = ["known_digest"]
    KNOWN_DIGEST_FIELD_NUMBER: _ClassVar[int]
    known_digest: str
    def __init__(self, known_digest: _Optional[str] = ...) -> None: ...

class LookUpHostRequest(_message.Message):
    __slots__ = ["hostname"]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    hostname: str
    def __init__(self, hostname: _Optional[str] = ...) -> None: ...

class Machines(_message.Message):
    __slots__ = ["agents", "digest", "frameworks", "masters", "pause_ms", "tasks"]
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORKS_FIELD_NUMBER: _ClassVar[int]
    MASTERS_FIELD_NUMBER: _ClassVar[int]
    PAUSE_MS_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    agents: _containers.RepeatedCompositeFieldContainer[_operator_pb2.AgentRecord]
    digest: str
    frameworks: _containers.RepeatedCompositeFieldContainer[_operator_pb2.FrameworkRecord]
    masters: _containers.RepeatedScalarFieldContainer[str]
    pause_ms: int
    tasks: _containers.RepeatedCompositeFieldContainer[DiscoveredTask]
    def __init__(self, digest: _Optional[str] = ..., masters: _Optional[_Iterable[str]] = ..., agents: _Optional[_Iterable[_Union[_operator_pb2.AgentRecord, _Mapping]]] = ..., frameworks: _Optional[_Iterable[_Union[_operator_pb2.FrameworkRecord, _Mapping]]] = ..., pause_ms: _Optional[int] = ..., tasks: _Optional[_Iterable[_Union[DiscoveredTask, _Mapping]]] = ...) -> None: ...
