from proffer.v1 import types_pb2 as _types_pb2
from proffer.v1 import scheduler_pb2 as _scheduler_pb2
from proffer.v1 import exec_pb2 as _exec_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor
FILE_ACTION_FOLLOW: FileAction
FILE_ACTION_LIST: FileAction
FILE_ACTION_READ: FileAction
FILE_ACTION_UNSPECIFIED: FileAction
REFUSED_REASON_COPY: RefusedReason
REFUSED_REASON_GONE: RefusedReason
REFUSED_REASON_INVALID: RefusedReason
REFUSED_REASON_NOT_LEADER: RefusedReason
REFUSED_REASON_UNSPECIFIED: RefusedReason
REFUSED_REASON_WRONG_CLUSTER: RefusedReason

class AgentAcknowledge(_message.Message):
    __slots__ = ["acknowledgements"]
    ACKNOWLEDGEMENTS_FIELD_NUMBER: _ClassVar[int]
    acknowledgements: _containers.RepeatedCompositeFieldContainer[AgentAcknowledgement]
    def __init__(self, acknowledgements: _Optional[_Iterable[_Union[AgentAcknowledgement, _Mapping]]] = ...) -> None: ...

class AgentAcknowledgement(_message.Message):
    __slots__ = ["framework_id", "sequence", "task_id"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    sequence: int
    task_id: str
    def __init__(self, framework_id: _Optional[str] = ..., task_id: _Optional[str] = ..., sequence: _Optional[int] = ...) -> None: ...

class AgentData(_message.Message):
    __slots__ = ["chunk", "complete", "error", "header", "output"]
    CHUNK_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    HEADER_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    chunk: FileChunk
    complete: bool
    error: FileError
    header: DataHeader
    output: _exec_pb2.ExecOutput
    def __init__(self, header: _Optional[_Union[DataHeader, _Mapping]] = ..., chunk: _Optional[_Union[FileChunk, _Mapping]] = ..., error: _Optional[_Union[FileError, _Mapping]] = ..., output: _Optional[_Union[_exec_pb2.ExecOutput, _Mapping]] = ..., complete: bool = ...) -> None: ...

class AgentExecutor(_message.Message):
    __slots__ = ["executor", "framework_id", "role"]
    EXECUTOR_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    executor: _types_pb2.ExecutorInfo
    framework_id: str
    role: str
    def __init__(self, framework_id: _Optional[str] = ..., executor: _Optional[_Union[_types_pb2.ExecutorInfo, _Mapping]] = ..., role: _Optional[str] = ...) -> None: ...

class AgentExecutorMessage(_message.Message):
    __slots__ = ["data", "executor_id", "framework_id"]
    DATA_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    executor_id: str
    framework_id: str
    def __init__(self, framework_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., data: _Optional[bytes] = ...) -> None: ...

class AgentKill(_message.Message):
    __slots__ = ["drain_ms", "drains", "framework_id", "grace_ms", "max_grace_ms", "reclaims", "task_ids"]
    DRAINS_FIELD_NUMBER: _ClassVar[int]
    DRAIN_MS_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    RECLAIMS_FIELD_NUMBER: _ClassVar[int]
    TASK_IDS_FIELD_NUMBER: _ClassVar[int]
    drain_ms: int
    drains: bool
    framework_id: str
    grace_ms: int
    max_grace_ms: int
    reclaims: bool
    task_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, framework_id: _Optional[str] = ..., task_ids: _Optional[_Iterable[str]] = ..., grace_ms: _Optional[int] = ..., max_grace_ms: _Optional[int] = ..., drain_ms: _Optional[int] = ..., reclaims: bool = ..., drains: bool = ...) -> None: ...

class AgentLaunch(_message.Message):
    __slots__ = ["framework_id", "group", "launch", "role", "user"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    LAUNCH_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    group: bool
    launch: _scheduler_pb2.Launch
    role: str
    user: str
    def __init__(self, framework_id: _Optional[str] = ..., user: _Optional[str] = ..., role: _Optional[str] = ..., launch: _Optional[_Union[_scheduler_pb2.Launch, _Mapping]] = ..., group: bool = ...) -> None: ...

class AgentMessage(_message.Message):
    __slots__ = ["executor_exited", "executor_message", "past", "pong", "register", "register_part", "updates", "user_looked_up", "volumes_wiped"]
    EXECUTOR_EXITED_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    PAST_FIELD_NUMBER: _ClassVar[int]
    PONG_FIELD_NUMBER: _ClassVar[int]
    REGISTER_FIELD_NUMBER: _ClassVar[int]
    REGISTER_PART_FIELD_NUMBER: _ClassVar[int]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    USER_LOOKED_UP_FIELD_NUMBER: _ClassVar[int]
    VOLUMES_WIPED_FIELD_NUMBER: _ClassVar[int]
    executor_exited: ExecutorExited
    executor_message: AgentExecutorMessage
    past: AgentPast
    pong: Pong
    register: Register
    register_part: RegisterPart
    updates: AgentUpdates
    user_looked_up: UserLookup
    volumes_wiped: AgentVolumes
    def __init__(self, register: _Optional[_Union[Register, _Mapping]] = ..., updates: _Optional[_Union[AgentUpdates, _Mapping]] = ..., pong: _Optional[_Union[Pong, _Mapping]] = ..., executor_message: _Optional[_Union[AgentExecutorMessage, _Mapping]] = ..., executor_exited: _Optional[_Union[ExecutorExited, _Mapping]] = ..., volumes_wiped: _Optional[_Union[AgentVolumes, _Mapping]] = ..., past: _Optional[_Union[AgentPast, _Mapping]] = ..., register_part: _Optional[_Union[RegisterPart, _Mapping]] = ..., user_looked_up: _Optional[_Union[UserLookup, _Mapping]] = ...) -> None: ...

class AgentPast(_message.Message):
    __slots__ = ["tasks"]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.RepeatedCompositeFieldContainer[PastTask]
    def __init__(self, tasks: _Optional[_Iterable[_Union[PastTask, _Mapping]]] = ...) -> None: ...

class AgentShutdownExecutor(_message.Message):
    __slots__ = ["executor_id", "framework_id"]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    executor_id: str
    framework_id: str
    def __init__(self, framework_id: _Optional[str] = ..., executor_id: _Optional[str] = ...) -> None: ...

class AgentTask(_message.Message):
    __slots__ = ["executor_id", "framework_id", "latest", "role", "task", "task_id", "unacknowledged"]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    UNACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    executor_id: str
    framework_id: str
    latest: _types_pb2.TaskStatus
    role: str
    task: _types_pb2.TaskInfo
    task_id: str
    unacknowledged: _containers.RepeatedCompositeFieldContainer[_types_pb2.TaskStatus]
    def __init__(self, framework_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., task: _Optional[_Union[_types_pb2.TaskInfo, _Mapping]] = ..., task_id: _Optional[str] = ..., latest: _Optional[_Union[_types_pb2.TaskStatus, _Mapping]] = ..., unacknowledged: _Optional[_Iterable[_Union[_types_pb2.TaskStatus, _Mapping]]] = ..., role: _Optional[str] = ...) -> None: ...

class AgentTaskControl(_message.Message):
    __slots__ = ["control", "framework_id"]
    CONTROL_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    control: _types_pb2.TaskControl
    framework_id: str
    def __init__(self, framework_id: _Optional[str] = ..., control: _Optional[_Union[_types_pb2.TaskControl, _Mapping]] = ...) -> None: ...

class AgentUpdate(_message.Message):
    __slots__ = ["framework_id", "status"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    status: _types_pb2.TaskStatus
    def __init__(self, framework_id: _Optional[str] = ..., status: _Optional[_Union[_types_pb2.TaskStatus, _Mapping]] = ...) -> None: ...

class AgentUpdates(_message.Message):
    __slots__ = ["updates"]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    updates: _containers.RepeatedCompositeFieldContainer[AgentUpdate]
    def __init__(self, updates: _Optional[_Iterable[_Union[AgentUpdate, _Mapping]]] = ...) -> None: ...

class AgentVolumes(_message.Message):
    __slots__ = ["volume_ids"]
    VOLUME_IDS_FIELD_NUMBER: _ClassVar[int]
    volume_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, volume_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class DataHeader(_message.Message):
    __slots__ = ["confirms_end", "session", "token"]
    CONFIRMS_END_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    confirms_end: bool
    session: bool
    token: str
    def __init__(self, token: _Optional[str] = ..., session: bool = ..., confirms_end: bool = ...) -> None: ...

class ExecutorExited(_message.Message):
    __slots__ = ["executor_id", "framework_id", "message"]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    executor_id: str
    framework_id: str
    message: str
    def __init__(self, framework_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class FileChunk(_message.Message):
    __slots__ = ["bytes", "entries", "offset"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    bytes: bytes
    entries: _containers.RepeatedCompositeFieldContainer[FileEntry]
    offset: int
    def __init__(self, entries: _Optional[_Iterable[_Union[FileEntry, _Mapping]]] = ..., bytes: _Optional[bytes] = ..., offset: _Optional[int] = ...) -> None: ...

class FileEntry(_message.Message):
    __slots__ = ["directory", "mode", "modified_ms", "path", "size"]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    MODIFIED_MS_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    directory: bool
    mode: int
    modified_ms: int
    path: str
    size: int
    def __init__(self, path: _Optional[str] = ..., size: _Optional[int] = ..., directory: bool = ..., modified_ms: _Optional[int] = ..., mode: _Optional[int] = ...) -> None: ...

class FileError(_message.Message):
    __slots__ = ["message", "not_found"]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NOT_FOUND_FIELD_NUMBER: _ClassVar[int]
    message: str
    not_found: bool
    def __init__(self, not_found: bool = ..., message: _Optional[str] = ...) -> None: ...

class FileRequest(_message.Message):
    __slots__ = ["action", "agent_id", "framework_id", "length", "offset", "path", "task_id", "whole_output"]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    WHOLE_OUTPUT_FIELD_NUMBER: _ClassVar[int]
    action: FileAction
    agent_id: str
    framework_id: str
    length: int
    offset: int
    path: str
    task_id: str
    whole_output: bool
    def __init__(self, framework_id: _Optional[str] = ..., task_id: _Optional[str] = ..., path: _Optional[str] = ..., action: _Optional[_Union[FileAction, str]] = ..., offset: _Optional[int] = ..., length: _Optional[int] = ..., agent_id: _Optional[str] = ..., whole_output: bool = ...) -> None: ...

class KeptPlace(_message.Message):
    __slots__ = ["framework_id", "remaining_ms", "resources", "role", "task_id"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    REMAINING_MS_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    remaining_ms: int
    resources: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    role: str
    task_id: str
    def __init__(self, framework_id: _Optional[str] = ..., task_id: _Optional[str] = ..., role: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., remaining_ms: _Optional[int] = ...) -> None: ...

class MasterData(_message.Message):
    __slots__ = ["input", "only_user", "volume_bytes"]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    ONLY_USER_FIELD_NUMBER: _ClassVar[int]
    VOLUME_BYTES_FIELD_NUMBER: _ClassVar[int]
    input: _exec_pb2.ExecInput
    only_user: str
    volume_bytes: int
    def __init__(self, input: _Optional[_Union[_exec_pb2.ExecInput, _Mapping]] = ..., only_user: _Optional[str] = ..., volume_bytes: _Optional[int] = ...) -> None: ...

class MasterMessage(_message.Message):
    __slots__ = ["acknowledge", "control", "epoch", "executor_message", "kill", "launch", "look_up_user", "open_data", "open_volume", "ping", "refused", "registered", "shutdown_executor", "shutdown_framework", "wipe_volumes"]
    ACKNOWLEDGE_FIELD_NUMBER: _ClassVar[int]
    CONTROL_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    KILL_FIELD_NUMBER: _ClassVar[int]
    LAUNCH_FIELD_NUMBER: _ClassVar[int]
    LOOK_UP_USER_FIELD_NUMBER: _ClassVar[int]
    OPEN_DATA_FIELD_NUMBER: _ClassVar[int]
    OPEN_VOLUME_FIELD_NUMBER: _ClassVar[int]
    PING_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    REGISTERED_FIELD_NUMBER: _ClassVar[int]
    SHUTDOWN_EXECUTOR_FIELD_NUMBER: _ClassVar[int]
    SHUTDOWN_FRAMEWORK_FIELD_NUMBER: _ClassVar[int]
    WIPE_VOLUMES_FIELD_NUMBER: _ClassVar[int]
    acknowledge: AgentAcknowledge
    control: AgentTaskControl
    epoch: int
    executor_message: AgentExecutorMessage
    kill: AgentKill
    launch: AgentLaunch
    look_up_user: str
    open_data: OpenData
    open_volume: str
    ping: Ping
    refused: Refused
    registered: Registered
    shutdown_executor: AgentShutdownExecutor
    shutdown_framework: ShutdownFramework
    wipe_volumes: AgentVolumes
    def __init__(self, epoch: _Optional[int] = ..., registered: _Optional[_Union[Registered, _Mapping]] = ..., refused: _Optional[_Union[Refused, _Mapping]] = ..., launch: _Optional[_Union[AgentLaunch, _Mapping]] = ..., kill: _Optional[_Union[AgentKill, _Mapping]] = ..., acknowledge: _Optional[_Union[AgentAcknowledge, _Mapping]] = ..., ping: _Optional[_Union[Ping, _Mapping]] = ..., shutdown_framework: _Optional[_Union[ShutdownFramework, _Mapping]] = ..., executor_message: _Optional[_Union[AgentExecutorMessage, _Mapping]] = ..., open_data: _Optional[_Union[OpenData, _Mapping]] = ..., wipe_volumes: _Optional[_Union[AgentVolumes, _Mapping]] = ..., control: _Optional[_Union[AgentTaskControl, _Mapping]] = ..., open_volume: _Optional[str] = ..., look_up_user: _Optional[str] = ..., shutdown_executor: _Optional[_Union[AgentShutdownExecutor, _Mapping]] = ...) -> None: ...

class OpenData(_message.Message):
    __slots__ = ["request", "session", "token"]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    request: FileRequest
    session: bool
    token: str
    def __init__(self, token: _Optional[str] = ..., request: _Optional[_Union[FileRequest, _Mapping]] = ..., session: bool = ...) -> None: ...

class PastTask(_message.Message):
    __slots__ = ["executor_id", "framework_id", "labels", "latest", "name", "resources", "role"]
    class LabelsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    executor_id: str
    framework_id: str
    labels: _containers.ScalarMap[str, str]
    latest: _types_pb2.TaskStatus
    name: str
    resources: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    role: str
    def __init__(self, framework_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., role: _Optional[str] = ..., name: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., latest: _Optional[_Union[_types_pb2.TaskStatus, _Mapping]] = ..., labels: _Optional[_Mapping[str, str]] = ...) -> None: ...

class Ping(_message.Message):
    __slots__ = ["number"]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    number: int
    def __init__(self, number: _Optional[int] = ...) -> None: ...

class Pong(_message.Message):
    __slots__ = ["conditions", "disk_full", "generation", "number"]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    DISK_FULL_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    conditions: _containers.RepeatedCompositeFieldContainer[_types_pb2.AgentCondition]
    disk_full: bool
    generation: int
    number: int
    def __init__(self, number: _Optional[int] = ..., disk_full: bool = ..., conditions: _Optional[_Iterable[_Union[_types_pb2.AgentCondition, _Mapping]]] = ..., generation: _Optional[int] = ...) -> None: ...

class Refused(_message.Message):
    __slots__ = ["message", "reason"]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    message: str
    reason: RefusedReason
    def __init__(self, reason: _Optional[_Union[RefusedReason, str]] = ..., message: _Optional[str] = ...) -> None: ...

class Register(_message.Message):
    __slots__ = ["agent", "agent_id", "boot_id", "capabilities", "cluster_id", "conditions", "epoch", "executors", "generation", "places", "task_format", "tasks", "version", "volumes", "was_refused_as_copy"]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    BOOT_ID_FIELD_NUMBER: _ClassVar[int]
    CAPABILITIES_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    EXECUTORS_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    PLACES_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    TASK_FORMAT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    VOLUMES_FIELD_NUMBER: _ClassVar[int]
    WAS_REFUSED_AS_COPY_FIELD_NUMBER: _ClassVar[int]
    agent: _types_pb2.AgentInfo
    agent_id: str
    boot_id: str
    capabilities: _containers.RepeatedScalarFieldContainer[_types_pb2.Capability]
    cluster_id: str
    conditions: _containers.RepeatedCompositeFieldContainer[_types_pb2.AgentCondition]
    epoch: int
    executors: _containers.RepeatedCompositeFieldContainer[AgentExecutor]
    generation: int
    places: _containers.RepeatedCompositeFieldContainer[KeptPlace]
    task_format: int
    tasks: _containers.RepeatedCompositeFieldContainer[AgentTask]
    version: str
    volumes: _containers.RepeatedCompositeFieldContainer[VolumeInfo]
    was_refused_as_copy: bool
    def __init__(self, agent_id: _Optional[str] = ..., cluster_id: _Optional[str] = ..., agent: _Optional[_Union[_types_pb2.AgentInfo, _Mapping]] = ..., epoch: _Optional[int] = ..., tasks: _Optional[_Iterable[_Union[AgentTask, _Mapping]]] = ..., executors: _Optional[_Iterable[_Union[AgentExecutor, _Mapping]]] = ..., version: _Optional[str] = ..., task_format: _Optional[int] = ..., capabilities: _Optional[_Iterable[_Union[_types_pb2.Capability, str]]] = ..., places: _Optional[_Iterable[_Union[KeptPlace, _Mapping]]] = ..., volumes: _Optional[_Iterable[_Union[VolumeInfo, _Mapping]]] = ..., conditions: _Optional[_Iterable[_Union[_types_pb2.AgentCondition, _Mapping]]] = ..., boot_id: _Optional[str] = ..., was_refused_as_copy: bool = ..., generation: _Optional[int] = ...) -> None: ...

class RegisterPart(_message.Message):
    __slots__ = ["executors", "tasks"]
    EXECUTORS_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    executors: _containers.RepeatedCompositeFieldContainer[AgentExecutor]
    tasks: _containers.RepeatedCompositeFieldContainer[AgentTask]
    def __init__(self, tasks: _Optional[_Iterable[_Union[AgentTask, _Mapping]]] = ..., executors: _Optional[_Iterable[_Union[AgentExecutor, _Mapping]]] = ...) -> None: ...

class Registered(_message.Message):
    __slots__ = ["agent_id", "cluster_id", "past_tasks_max", "ping_interval_ms", "ping_misses", "reconnect_within_ms"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    PAST_TASKS_MAX_FIELD_NUMBER: _ClassVar[int]
    PING_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    PING_MISSES_FIELD_NUMBER: _ClassVar[int]
    RECONNECT_WITHIN_MS_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    cluster_id: str
    past_tasks_max: int
    ping_interval_ms: int
    ping_misses: int
    reconnect_within_ms: int
    def __init__(self, agent_id: _Optional[str] = ..., cluster_id: _Optional[str] = ..., ping_interval_ms: _Optional[int] = ..., ping_misses: _Optional[int] = ..., reconnect_within_ms: _Optional[int] = ..., past_tasks_max: _Optional[int] = ...) -> None: ...

class ShutdownFramework(_message.Message):
    __slots__ = ["framework_id"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    def __init__(self, framework_id: _Optional[str] = ...) -> None: ...

class UserLookup(_message.Message):
    __slots__ = ["is_known", "name"]
    IS_KNOWN_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    is_known: bool
    name: str
    def __init__(self, name: _Optional[str] = ..., is_known: bool = ...) -> None: ...

class VolumeInfo(_message.Message):
    __slots__ = ["app_id", "framework_id", "id", "note", "owner", "path", "reservation_id", "resources", "role", "size_mib"]
    APP_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_ID_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SIZE_MIB_FIELD_NUMBER: _ClassVar[int]
    app_id: str
    framework_id: str
    id: str
    note: str
    owner: str
    path: str
    reservation_id: str
    resources: _containers.RepeatedCompositeFieldContainer[_types_pb2.Resource]
    role: str
    size_mib: int
    def __init__(self, id: _Optional[str] = ..., reservation_id: _Optional[str] = ..., role: _Optional[str] = ..., size_mib: _Optional[int] = ..., app_id: _Optional[str] = ..., owner: _Optional[str] = ..., path: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[_types_pb2.Resource, _Mapping]]] = ..., framework_id: _Optional[str] = ..., note: _Optional[str] = ...) -> None: ...

class RefusedReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class FileAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
