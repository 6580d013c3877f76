from proffer.v1 import operator_pb2 as _operator_pb2
from proffer.v1 import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AnnounceResponse(_message.Message):
    __slots__ = ["now_ms"]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    now_ms: int
    def __init__(self, now_ms: _Optional[int] = ...) -> None: ...

class Announcement(_message.Message):
    __slots__ = ["address", "behind_ms", "capabilities", "console_url", "framework_id", "framework_name", "is_standby", "now_ms", "problems", "role", "server_id", "started_ms", "url", "version", "zookeeper_path"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    BEHIND_MS_FIELD_NUMBER: _ClassVar[int]
    CAPABILITIES_FIELD_NUMBER: _ClassVar[int]
    CONSOLE_URL_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_NAME_FIELD_NUMBER: _ClassVar[int]
    IS_STANDBY_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SERVER_ID_FIELD_NUMBER: _ClassVar[int]
    STARTED_MS_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ZOOKEEPER_PATH_FIELD_NUMBER: _ClassVar[int]
    address: str
    behind_ms: int
    capabilities: _containers.RepeatedScalarFieldContainer[_types_pb2.Capability]
    console_url: str
    framework_id: str
    framework_name: str
    is_standby: bool
    now_ms: int
    problems: _containers.RepeatedCompositeFieldContainer[Problem]
    role: str
    server_id: str
    started_ms: int
    url: str
    version: str
    zookeeper_path: str
    def __init__(self, role: _Optional[str] = ..., address: _Optional[str] = ..., url: _Optional[str] = ..., version: _Optional[str] = ..., is_standby: bool = ..., framework_id: _Optional[str] = ..., framework_name: _Optional[str] = ..., problems: _Optional[_Iterable[_Union[Problem, _Mapping]]] = ..., now_ms: _Optional[int] = ..., server_id: _Optional[str] = ..., started_ms: _Optional[int] = ..., zookeeper_path: _Optional[str] = ..., console_url: _Optional[str] = ..., behind_ms: _Optional[int] = ..., capabilities: _Optional[_Iterable[_Union[_types_pb2.Capability, str]]] = ...) -> None: ...

class ClusterStatus(_message.Message):
    __slots__ = ["agent_versions", "authority", "causes", "cluster", "console_url", "control_machines", "is_secured", "problems", "registry", "servers", "used_cpus_milli", "used_memory_bytes"]
    class AgentVersionsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    AGENT_VERSIONS_FIELD_NUMBER: _ClassVar[int]
    AUTHORITY_FIELD_NUMBER: _ClassVar[int]
    CAUSES_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    CONSOLE_URL_FIELD_NUMBER: _ClassVar[int]
    CONTROL_MACHINES_FIELD_NUMBER: _ClassVar[int]
    IS_SECURED_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    REGISTRY_FIELD_NUMBER: _ClassVar[int]
    SERVERS_FIELD_NUMBER: _ClassVar[int]
    USED_CPUS_MILLI_FIELD_NUMBER: _ClassVar[int]
    USED_MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    agent_versions: _containers.ScalarMap[str, int]
    authority: str
    causes: _containers.RepeatedCompositeFieldContainer[Problem]
    cluster: _operator_pb2.Cluster
    console_url: str
    control_machines: ControlMachines
    is_secured: bool
    problems: _containers.RepeatedCompositeFieldContainer[Problem]
    registry: str
    servers: _containers.RepeatedCompositeFieldContainer[ServerRecord]
    used_cpus_milli: int
    used_memory_bytes: int
    def __init__(self, cluster: _Optional[_Union[_operator_pb2.Cluster, _Mapping]] = ..., problems: _Optional[_Iterable[_Union[Problem, _Mapping]]] = ..., servers: _Optional[_Iterable[_Union[ServerRecord, _Mapping]]] = ..., registry: _Optional[str] = ..., agent_versions: _Optional[_Mapping[str, int]] = ..., is_secured: bool = ..., authority: _Optional[str] = ..., console_url: _Optional[str] = ..., used_cpus_milli: _Optional[int] = ..., used_memory_bytes: _Optional[int] = ..., causes: _Optional[_Iterable[_Union[Problem, _Mapping]]] = ..., control_machines: _Optional[_Union[ControlMachines, _Mapping]] = ...) -> None: ...

class ControlMachines(_message.Message):
    __slots__ = ["backup_ms", "count", "survived_losses"]
    BACKUP_MS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    SURVIVED_LOSSES_FIELD_NUMBER: _ClassVar[int]
    backup_ms: int
    count: int
    survived_losses: int
    def __init__(self, count: _Optional[int] = ..., survived_losses: _Optional[int] = ..., backup_ms: _Optional[int] = ...) -> None: ...

class GetStatusRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class Problem(_message.Message):
    __slots__ = ["consequences", "is_symptom", "kind", "reason", "remedy", "severity", "since_ms", "subjects", "title"]
    CONSEQUENCES_FIELD_NUMBER: _ClassVar[int]
    IS_SYMPTOM_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REMEDY_FIELD_NUMBER: _ClassVar[int]
    SEVERITY_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    SUBJECTS_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    consequences: _containers.RepeatedCompositeFieldContainer[Problem]
    is_symptom: bool
    kind: str
    reason: str
    remedy: str
    severity: str
    since_ms: int
    subjects: _containers.RepeatedCompositeFieldContainer[Subject]
    title: str
    def __init__(self, kind: _Optional[str] = ..., severity: _Optional[str] = ..., since_ms: _Optional[int] = ..., subjects: _Optional[_Iterable[_Union[Subject, _Mapping]]] = ..., title: _Optional[str] = ..., reason: _Optional[str] = ..., remedy: _Optional[str] = ..., is_symptom: bool = ..., consequences: _Optional[_Iterable[_Union[Problem, _Mapping]]] = ...) -> None: ...

class RemoveServerRequest(_message.Message):
    __slots__ = ["address", "machine"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    MACHINE_FIELD_NUMBER: _ClassVar[int]
    address: str
    machine: str
    def __init__(self, address: _Optional[str] = ..., machine: _Optional[str] = ...) -> None: ...

class RemoveServerResponse(_message.Message):
    __slots__ = ["servers"]
    SERVERS_FIELD_NUMBER: _ClassVar[int]
    servers: _containers.RepeatedCompositeFieldContainer[ServerRecord]
    def __init__(self, servers: _Optional[_Iterable[_Union[ServerRecord, _Mapping]]] = ...) -> None: ...

class ServerRecord(_message.Message):
    __slots__ = ["announcement", "down", "heard_ms", "machine"]
    ANNOUNCEMENT_FIELD_NUMBER: _ClassVar[int]
    DOWN_FIELD_NUMBER: _ClassVar[int]
    HEARD_MS_FIELD_NUMBER: _ClassVar[int]
    MACHINE_FIELD_NUMBER: _ClassVar[int]
    announcement: Announcement
    down: str
    heard_ms: int
    machine: str
    def __init__(self, announcement: _Optional[_Union[Announcement, _Mapping]] = ..., heard_ms: _Optional[int] = ..., down: _Optional[str] = ..., machine: _Optional[str] = ...) -> None: ...

class Subject(_message.Message):
    __slots__ = ["framework_id", "id", "kind", "name"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    id: str
    kind: str
    name: str
    def __init__(self, kind: _Optional[str] = ..., id: _Optional[str] = ..., framework_id: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...
