from proffer.v1 import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ExecutorAcknowledged(_message.Message):
    __slots__ = ["acknowledgements"]
    ACKNOWLEDGEMENTS_FIELD_NUMBER: _ClassVar[int]
    acknowledgements: _containers.RepeatedCompositeFieldContainer[ExecutorAcknowledgement]
    def __init__(self, acknowledgements: _Optional[_Iterable[_Union[ExecutorAcknowledgement, _Mapping]]] = ...) -> None: ...

class ExecutorAcknowledgement(_message.Message):
    __slots__ = ["number", "task_id"]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    number: int
    task_id: str
    def __init__(self, task_id: _Optional[str] = ..., number: _Optional[int] = ...) -> None: ...

class ExecutorCall(_message.Message):
    __slots__ = ["message", "subscribe", "updates"]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBE_FIELD_NUMBER: _ClassVar[int]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    message: bytes
    subscribe: ExecutorSubscribe
    updates: ExecutorUpdates
    def __init__(self, subscribe: _Optional[_Union[ExecutorSubscribe, _Mapping]] = ..., updates: _Optional[_Union[ExecutorUpdates, _Mapping]] = ..., message: _Optional[bytes] = ...) -> None: ...

class ExecutorEvent(_message.Message):
    __slots__ = ["acknowledged", "control", "kill", "launch", "message", "shutdown", "subscribed"]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    CONTROL_FIELD_NUMBER: _ClassVar[int]
    KILL_FIELD_NUMBER: _ClassVar[int]
    LAUNCH_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SHUTDOWN_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBED_FIELD_NUMBER: _ClassVar[int]
    acknowledged: ExecutorAcknowledged
    control: _types_pb2.TaskControl
    kill: ExecutorKill
    launch: ExecutorLaunch
    message: bytes
    shutdown: ExecutorShutdown
    subscribed: ExecutorSubscribed
    def __init__(self, subscribed: _Optional[_Union[ExecutorSubscribed, _Mapping]] = ..., launch: _Optional[_Union[ExecutorLaunch, _Mapping]] = ..., kill: _Optional[_Union[ExecutorKill, _Mapping]] = ..., acknowledged: _Optional[_Union[ExecutorAcknowledged, _Mapping]] = ..., message: _Optional[bytes] = ..., shutdown: _Optional[_Union[ExecutorShutdown, _Mapping]] = ..., control: _Optional[_Union[_types_pb2.TaskControl, _Mapping]] = ...) -> None: ...

class ExecutorKill(_message.Message):
    __slots__ = ["drain_ms", "grace_ms", "task_ids"]
    DRAIN_MS_FIELD_NUMBER: _ClassVar[int]
    GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    TASK_IDS_FIELD_NUMBER: _ClassVar[int]
    drain_ms: int
    grace_ms: int
    task_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, task_ids: _Optional[_Iterable[str]] = ..., grace_ms: _Optional[int] = ..., drain_ms: _Optional[int] = ...) -> None: ...

class ExecutorLaunch(_message.Message):
    __slots__ = ["group", "tasks"]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    group: bool
    tasks: _containers.RepeatedCompositeFieldContainer[TaskLaunch]
    def __init__(self, tasks: _Optional[_Iterable[_Union[TaskLaunch, _Mapping]]] = ..., group: bool = ...) -> None: ...

class ExecutorShutdown(_message.Message):
    __slots__ = ["framework_removed", "grace_ms"]
    FRAMEWORK_REMOVED_FIELD_NUMBER: _ClassVar[int]
    GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    framework_removed: bool
    grace_ms: int
    def __init__(self, grace_ms: _Optional[int] = ..., framework_removed: bool = ...) -> None: ...

class ExecutorSubscribe(_message.Message):
    __slots__ = ["capabilities", "executor_id", "framework_id", "pid", "task_ids", "token", "unacknowledged"]
    CAPABILITIES_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    PID_FIELD_NUMBER: _ClassVar[int]
    TASK_IDS_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    UNACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    capabilities: _containers.RepeatedScalarFieldContainer[_types_pb2.Capability]
    executor_id: str
    framework_id: str
    pid: int
    task_ids: _containers.RepeatedScalarFieldContainer[str]
    token: str
    unacknowledged: _containers.RepeatedCompositeFieldContainer[ExecutorUpdate]
    def __init__(self, framework_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., token: _Optional[str] = ..., task_ids: _Optional[_Iterable[str]] = ..., unacknowledged: _Optional[_Iterable[_Union[ExecutorUpdate, _Mapping]]] = ..., pid: _Optional[int] = ..., capabilities: _Optional[_Iterable[_Union[_types_pb2.Capability, str]]] = ...) -> None: ...

class ExecutorSubscribed(_message.Message):
    __slots__ = ["agent_id", "hostname", "kill_grace_ms"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    KILL_GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    hostname: str
    kill_grace_ms: int
    def __init__(self, agent_id: _Optional[str] = ..., hostname: _Optional[str] = ..., kill_grace_ms: _Optional[int] = ...) -> None: ...

class ExecutorUpdate(_message.Message):
    __slots__ = ["number", "status"]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    number: int
    status: _types_pb2.TaskStatus
    def __init__(self, number: _Optional[int] = ..., status: _Optional[_Union[_types_pb2.TaskStatus, _Mapping]] = ...) -> None: ...

class ExecutorUpdates(_message.Message):
    __slots__ = ["updates"]
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    updates: _containers.RepeatedCompositeFieldContainer[ExecutorUpdate]
    def __init__(self, updates: _Optional[_Iterable[_Union[ExecutorUpdate, _Mapping]]] = ...) -> None: ...

class TaskLaunch(_message.Message):
    __slots__ = ["adopt", "gpu_devices", "sandbox", "task", "user"]
    ADOPT_FIELD_NUMBER: _ClassVar[int]
    GPU_DEVICES_FIELD_NUMBER: _ClassVar[int]
    SANDBOX_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    adopt: bool
    gpu_devices: _containers.RepeatedScalarFieldContainer[str]
    sandbox: str
    task: _types_pb2.TaskInfo
    user: str
    def __init__(self, task: _Optional[_Union[_types_pb2.TaskInfo, _Mapping]] = ..., sandbox: _Optional[str] = ..., user: _Optional[str] = ..., adopt: bool = ..., gpu_devices: _Optional[_Iterable[str]] = ...) -> None: ...
