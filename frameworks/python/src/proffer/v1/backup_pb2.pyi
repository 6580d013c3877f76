from proffer.v1 import access_pb2 as _access_pb2
from proffer.v1 import history_pb2 as _history_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BackupChunk(_message.Message):
    __slots__ = ["audit", "cluster", "events", "is_last", "registry"]
    AUDIT_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    IS_LAST_FIELD_NUMBER: _ClassVar[int]
    REGISTRY_FIELD_NUMBER: _ClassVar[int]
    audit: _containers.RepeatedCompositeFieldContainer[_access_pb2.AuditEntry]
    cluster: BackupCluster
    events: _containers.RepeatedCompositeFieldContainer[_history_pb2.HistoryEvent]
    is_last: bool
    registry: bytes
    def __init__(self, cluster: _Optional[_Union[BackupCluster, _Mapping]] = ..., registry: _Optional[bytes] = ..., audit: _Optional[_Iterable[_Union[_access_pb2.AuditEntry, _Mapping]]] = ..., events: _Optional[_Iterable[_Union[_history_pb2.HistoryEvent, _Mapping]]] = ..., is_last: bool = ...) -> None: ...

class BackupCluster(_message.Message):
    __slots__ = ["cluster_id", "created_ms", "epoch", "key", "version"]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    created_ms: int
    epoch: int
    key: bytes
    version: str
    def __init__(self, cluster_id: _Optional[str] = ..., epoch: _Optional[int] = ..., version: _Optional[str] = ..., created_ms: _Optional[int] = ..., key: _Optional[bytes] = ...) -> None: ...

class ReadBackupRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...
