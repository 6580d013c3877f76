from proffer.v1 import status_pb2 as _status_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AgentProblem(_message.Message):
    __slots__ = ["affects_apps", "command", "reason", "state"]
    AFFECTS_APPS_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    affects_apps: bool
    command: str
    reason: str
    state: str
    def __init__(self, state: _Optional[str] = ..., reason: _Optional[str] = ..., command: _Optional[str] = ..., affects_apps: bool = ...) -> None: ...

class GetUsageSeriesRequest(_message.Message):
    __slots__ = ["subject"]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    subject: _status_pb2.Subject
    def __init__(self, subject: _Optional[_Union[_status_pb2.Subject, _Mapping]] = ...) -> None: ...

class ListUsageRequest(_message.Message):
    __slots__ = ["agent_id", "app_ids", "framework_id", "kind", "page_token", "within"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    APP_IDS_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    WITHIN_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    app_ids: _containers.RepeatedScalarFieldContainer[str]
    framework_id: str
    kind: str
    page_token: str
    within: _status_pb2.Subject
    def __init__(self, kind: _Optional[str] = ..., framework_id: _Optional[str] = ..., agent_id: _Optional[str] = ..., within: _Optional[_Union[_status_pb2.Subject, _Mapping]] = ..., page_token: _Optional[str] = ..., app_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class ListUsageResponse(_message.Message):
    __slots__ = ["next_page_token", "records"]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    records: _containers.RepeatedCompositeFieldContainer[UsageRecord]
    def __init__(self, records: _Optional[_Iterable[_Union[UsageRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ReportUsageResponse(_message.Message):
    __slots__ = ["now_ms", "pause_ms"]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    PAUSE_MS_FIELD_NUMBER: _ClassVar[int]
    now_ms: int
    pause_ms: int
    def __init__(self, pause_ms: _Optional[int] = ..., now_ms: _Optional[int] = ...) -> None: ...

class Usage(_message.Message):
    __slots__ = ["cpus_milli", "disk_bytes", "memory_bytes", "received_bytes_per_second", "sent_bytes_per_second", "threads"]
    CPUS_MILLI_FIELD_NUMBER: _ClassVar[int]
    DISK_BYTES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_BYTES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    SENT_BYTES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    THREADS_FIELD_NUMBER: _ClassVar[int]
    cpus_milli: int
    disk_bytes: int
    memory_bytes: int
    received_bytes_per_second: int
    sent_bytes_per_second: int
    threads: int
    def __init__(self, cpus_milli: _Optional[int] = ..., memory_bytes: _Optional[int] = ..., disk_bytes: _Optional[int] = ..., threads: _Optional[int] = ..., received_bytes_per_second: _Optional[int] = ..., sent_bytes_per_second: _Optional[int] = ...) -> None: ...

class UsagePoint(_message.Message):
    __slots__ = ["requested", "time_ms", "used"]
    REQUESTED_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    requested: Usage
    time_ms: int
    used: Usage
    def __init__(self, time_ms: _Optional[int] = ..., requested: _Optional[_Union[Usage, _Mapping]] = ..., used: _Optional[_Union[Usage, _Mapping]] = ...) -> None: ...

class UsageRecord(_message.Message):
    __slots__ = ["agent_id", "requested", "subject", "time_ms", "used"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    REQUESTED_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    requested: Usage
    subject: _status_pb2.Subject
    time_ms: int
    used: Usage
    def __init__(self, subject: _Optional[_Union[_status_pb2.Subject, _Mapping]] = ..., agent_id: _Optional[str] = ..., requested: _Optional[_Union[Usage, _Mapping]] = ..., used: _Optional[_Union[Usage, _Mapping]] = ..., time_ms: _Optional[int] = ...) -> None: ...

class UsageReport(_message.Message):
    __slots__ = ["agent_id", "behind_ms", "interval_ms", "now_ms", "problems", "records"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    BEHIND_MS_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    behind_ms: int
    interval_ms: int
    now_ms: int
    problems: _containers.RepeatedCompositeFieldContainer[AgentProblem]
    records: _containers.RepeatedCompositeFieldContainer[UsageRecord]
    def __init__(self, agent_id: _Optional[str] = ..., now_ms: _Optional[int] = ..., records: _Optional[_Iterable[_Union[UsageRecord, _Mapping]]] = ..., interval_ms: _Optional[int] = ..., problems: _Optional[_Iterable[_Union[AgentProblem, _Mapping]]] = ..., behind_ms: _Optional[int] = ...) -> None: ...

class UsageSeries(_message.Message):
    __slots__ = ["points"]
    POINTS_FIELD_NUMBER: _ClassVar[int]
    points: _containers.RepeatedCompositeFieldContainer[UsagePoint]
    def __init__(self, points: _Optional[_Iterable[_Union[UsagePoint, _Mapping]]] = ...) -> None: ...
