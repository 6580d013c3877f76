from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

AGENT_FIELD_HOSTNAME: AgentField
AGENT_FIELD_REGION: AgentField
AGENT_FIELD_UNSPECIFIED: AgentField
AGENT_FIELD_ZONE: AgentField
CAPABILITY_DEMANDS: Capability
CAPABILITY_EXECUTOR_SHUTDOWN: Capability
CAPABILITY_LOGINS: Capability
CAPABILITY_NAMED_FRAMEWORKS: Capability
CAPABILITY_PRIVATE_TMP: Capability
CAPABILITY_SWITCHES_USERS: Capability
CAPABILITY_TASK_CONTROL: Capability
CAPABILITY_UNIX_IDS: Capability
CAPABILITY_UNSPECIFIED: Capability
CAPABILITY_USER_LOOKUPS: Capability
CAPABILITY_VOLUME_TRANSFERS: Capability
DESCRIPTOR: _descriptor.FileDescriptor
DOCKER_NETWORK_BRIDGE: DockerNetwork
DOCKER_NETWORK_HOST: DockerNetwork
DOCKER_NETWORK_NAMED: DockerNetwork
DOCKER_NETWORK_NONE: DockerNetwork
DOCKER_NETWORK_UNSPECIFIED: DockerNetwork
DRAIN_POLICY_FINISH_JOBS: DrainPolicy
DRAIN_POLICY_MOVE_TASKS: DrainPolicy
DRAIN_POLICY_UNSPECIFIED: DrainPolicy
JOB_START_REDIRECTED: JobStart
JOB_START_SUPERVISOR: JobStart
JOB_START_UNSPECIFIED: JobStart
REASON_AGENT_DISCONNECTED: Reason
REASON_AGENT_DRAINING: Reason
REASON_AGENT_REMOVED: Reason
REASON_AGENT_REMOVED_BY_OPERATOR: Reason
REASON_AGENT_REREGISTERED: Reason
REASON_AGENT_RESTARTED: Reason
REASON_AGENT_UNKNOWN: Reason
REASON_COMMAND_EXECUTOR_FAILED: Reason
REASON_CONTAINER_LAUNCH_FAILED: Reason
REASON_CONTAINER_LIMITATION: Reason
REASON_CONTAINER_LIMITATION_DISK: Reason
REASON_CONTAINER_LIMITATION_MEMORY: Reason
REASON_CONTAINER_PREEMPTED: Reason
REASON_EXECUTOR_REGISTRATION_TIMEOUT: Reason
REASON_EXECUTOR_REREGISTRATION_TIMEOUT: Reason
REASON_EXECUTOR_TERMINATED: Reason
REASON_FETCH_FAILED: Reason
REASON_FRAMEWORK_REMOVED: Reason
REASON_GC_ERROR: Reason
REASON_INVALID_FRAMEWORK_ID: Reason
REASON_INVALID_OFFERS: Reason
REASON_MAX_COMPLETION_TIME_REACHED: Reason
REASON_RECONCILIATION: Reason
REASON_RESOURCES_UNKNOWN: Reason
REASON_TASK_CHECK_STATUS_UPDATED: Reason
REASON_TASK_GROUP_INVALID: Reason
REASON_TASK_HEALTH_CHECK_STATUS_UPDATED: Reason
REASON_TASK_INVALID: Reason
REASON_TASK_KILLED_DURING_LAUNCH: Reason
REASON_TASK_UNAUTHORIZED: Reason
REASON_TASK_UNKNOWN: Reason
REASON_UNSPECIFIED: Reason
REJECTION_KIND_AGENT_GONE: RejectionKind
REJECTION_KIND_CONFLICT: RejectionKind
REJECTION_KIND_GANG_ABORTED: RejectionKind
REJECTION_KIND_INVALID: RejectionKind
REJECTION_KIND_OFFER_GONE: RejectionKind
REJECTION_KIND_OUTCOME_UNKNOWN: RejectionKind
REJECTION_KIND_UNAUTHORIZED: RejectionKind
REJECTION_KIND_UNSPECIFIED: RejectionKind
SOURCE_AGENT: Source
SOURCE_EXECUTOR: Source
SOURCE_MASTER: Source
SOURCE_UNSPECIFIED: Source
TASK_DROPPED: TaskState
TASK_ERROR: TaskState
TASK_FAILED: TaskState
TASK_FINISHED: TaskState
TASK_GONE: TaskState
TASK_GONE_BY_OPERATOR: TaskState
TASK_KILLED: TaskState
TASK_KILLING: TaskState
TASK_RUNNING: TaskState
TASK_STAGING: TaskState
TASK_STARTING: TaskState
TASK_STATE_UNSPECIFIED: TaskState
TASK_UNKNOWN: TaskState
TASK_UNREACHABLE: TaskState

class AgentAmounts(_message.Message):
    __slots__ = ["agent_id", "resources"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    def __init__(self, agent_id: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ...) -> None: ...

class AgentCondition(_message.Message):
    __slots__ = ["kind", "message", "subject"]
    KIND_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    kind: str
    message: str
    subject: str
    def __init__(self, kind: _Optional[str] = ..., subject: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class AgentDrain(_message.Message):
    __slots__ = ["deadline_ms", "let_jobs_finish", "maintenance", "mark_gone", "max_grace_ms"]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    LET_JOBS_FINISH_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_FIELD_NUMBER: _ClassVar[int]
    MARK_GONE_FIELD_NUMBER: _ClassVar[int]
    MAX_GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    deadline_ms: int
    let_jobs_finish: bool
    maintenance: bool
    mark_gone: bool
    max_grace_ms: int
    def __init__(self, max_grace_ms: _Optional[int] = ..., deadline_ms: _Optional[int] = ..., mark_gone: bool = ..., maintenance: bool = ..., let_jobs_finish: bool = ...) -> None: ...

class AgentInfo(_message.Message):
    __slots__ = ["address", "attributes", "hostname", "isolation", "region", "resources", "version", "zone"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    ISOLATION_FIELD_NUMBER: _ClassVar[int]
    REGION_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    address: str
    attributes: _containers.RepeatedCompositeFieldContainer[Attribute]
    hostname: str
    isolation: str
    region: str
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    version: str
    zone: str
    def __init__(self, hostname: _Optional[str] = ..., address: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ..., attributes: _Optional[_Iterable[_Union[Attribute, _Mapping]]] = ..., region: _Optional[str] = ..., zone: _Optional[str] = ..., version: _Optional[str] = ..., isolation: _Optional[str] = ...) -> None: ...

class Arguments(_message.Message):
    __slots__ = ["values"]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    values: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, values: _Optional[_Iterable[str]] = ...) -> None: ...

class Attribute(_message.Message):
    __slots__ = ["name", "ranges", "scalar_milli", "text"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RANGES_FIELD_NUMBER: _ClassVar[int]
    SCALAR_MILLI_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    name: str
    ranges: Ranges
    scalar_milli: int
    text: str
    def __init__(self, name: _Optional[str] = ..., scalar_milli: _Optional[int] = ..., ranges: _Optional[_Union[Ranges, _Mapping]] = ..., text: _Optional[str] = ...) -> None: ...

class AvoidedGpus(_message.Message):
    __slots__ = ["gpus"]
    GPUS_FIELD_NUMBER: _ClassVar[int]
    gpus: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, gpus: _Optional[_Iterable[str]] = ...) -> None: ...

class Command(_message.Message):
    __slots__ = ["arguments", "directories", "environment", "pids_max", "rlimits", "shell", "uris", "user", "value", "working_directory"]
    class EnvironmentEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    DIRECTORIES_FIELD_NUMBER: _ClassVar[int]
    ENVIRONMENT_FIELD_NUMBER: _ClassVar[int]
    PIDS_MAX_FIELD_NUMBER: _ClassVar[int]
    RLIMITS_FIELD_NUMBER: _ClassVar[int]
    SHELL_FIELD_NUMBER: _ClassVar[int]
    URIS_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    WORKING_DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    arguments: _containers.RepeatedScalarFieldContainer[str]
    directories: _containers.RepeatedCompositeFieldContainer[Directory]
    environment: _containers.ScalarMap[str, str]
    pids_max: int
    rlimits: _containers.RepeatedCompositeFieldContainer[Rlimit]
    shell: bool
    uris: _containers.RepeatedCompositeFieldContainer[Uri]
    user: str
    value: str
    working_directory: str
    def __init__(self, value: _Optional[str] = ..., shell: bool = ..., arguments: _Optional[_Iterable[str]] = ..., environment: _Optional[_Mapping[str, str]] = ..., uris: _Optional[_Iterable[_Union[Uri, _Mapping]]] = ..., user: _Optional[str] = ..., working_directory: _Optional[str] = ..., rlimits: _Optional[_Iterable[_Union[Rlimit, _Mapping]]] = ..., directories: _Optional[_Iterable[_Union[Directory, _Mapping]]] = ..., pids_max: _Optional[int] = ...) -> None: ...

class CommandProbe(_message.Message):
    __slots__ = ["command"]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    command: Command
    def __init__(self, command: _Optional[_Union[Command, _Mapping]] = ...) -> None: ...

class Constraint(_message.Message):
    __slots__ = ["agent_field", "attribute", "equals", "exists", "not_equals"]
    AGENT_FIELD_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTE_FIELD_NUMBER: _ClassVar[int]
    EQUALS_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    NOT_EQUALS_FIELD_NUMBER: _ClassVar[int]
    agent_field: AgentField
    attribute: str
    equals: str
    exists: bool
    not_equals: str
    def __init__(self, attribute: _Optional[str] = ..., agent_field: _Optional[_Union[AgentField, str]] = ..., exists: bool = ..., equals: _Optional[str] = ..., not_equals: _Optional[str] = ...) -> None: ...

class ConstraintGroup(_message.Message):
    __slots__ = ["constraints"]
    CONSTRAINTS_FIELD_NUMBER: _ClassVar[int]
    constraints: _containers.RepeatedCompositeFieldContainer[Constraint]
    def __init__(self, constraints: _Optional[_Iterable[_Union[Constraint, _Mapping]]] = ...) -> None: ...

class Container(_message.Message):
    __slots__ = ["docker"]
    DOCKER_FIELD_NUMBER: _ClassVar[int]
    docker: Docker
    def __init__(self, docker: _Optional[_Union[Docker, _Mapping]] = ...) -> None: ...

class ContainerStatus(_message.Message):
    __slots__ = ["container_id", "ip_address", "pid"]
    CONTAINER_ID_FIELD_NUMBER: _ClassVar[int]
    IP_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    PID_FIELD_NUMBER: _ClassVar[int]
    container_id: str
    ip_address: str
    pid: int
    def __init__(self, container_id: _Optional[str] = ..., pid: _Optional[int] = ..., ip_address: _Optional[str] = ...) -> None: ...

class Demand(_message.Message):
    __slots__ = ["agent_ids", "all_at_once", "constraints", "count", "delayed", "excluded_agent_ids", "hosts", "id", "offer_parts", "owner", "per_agent", "period", "replaces_task_ids", "resources", "resources_by_agent", "role", "service", "time_limit_ms", "whole_agents"]
    AGENT_IDS_FIELD_NUMBER: _ClassVar[int]
    ALL_AT_ONCE_FIELD_NUMBER: _ClassVar[int]
    CONSTRAINTS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    DELAYED_FIELD_NUMBER: _ClassVar[int]
    EXCLUDED_AGENT_IDS_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    OFFER_PARTS_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    PER_AGENT_FIELD_NUMBER: _ClassVar[int]
    REPLACES_TASK_IDS_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_BY_AGENT_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_MS_FIELD_NUMBER: _ClassVar[int]
    WHOLE_AGENTS_FIELD_NUMBER: _ClassVar[int]
    agent_ids: _containers.RepeatedScalarFieldContainer[str]
    all_at_once: bool
    constraints: _containers.RepeatedCompositeFieldContainer[ConstraintGroup]
    count: int
    delayed: bool
    excluded_agent_ids: _containers.RepeatedScalarFieldContainer[str]
    hosts: str
    id: str
    offer_parts: bool
    owner: str
    per_agent: int
    period: Unavailability
    replaces_task_ids: _containers.RepeatedScalarFieldContainer[str]
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    resources_by_agent: _containers.RepeatedCompositeFieldContainer[AgentAmounts]
    role: str
    service: bool
    time_limit_ms: int
    whole_agents: bool
    def __init__(self, id: _Optional[str] = ..., role: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ..., count: _Optional[int] = ..., constraints: _Optional[_Iterable[_Union[ConstraintGroup, _Mapping]]] = ..., agent_ids: _Optional[_Iterable[str]] = ..., excluded_agent_ids: _Optional[_Iterable[str]] = ..., per_agent: _Optional[int] = ..., all_at_once: bool = ..., whole_agents: bool = ..., replaces_task_ids: _Optional[_Iterable[str]] = ..., time_limit_ms: _Optional[int] = ..., period: _Optional[_Union[Unavailability, _Mapping]] = ..., offer_parts: bool = ..., delayed: bool = ..., service: bool = ..., owner: _Optional[str] = ..., hosts: _Optional[str] = ..., resources_by_agent: _Optional[_Iterable[_Union[AgentAmounts, _Mapping]]] = ...) -> None: ...

class Directory(_message.Message):
    __slots__ = ["path", "read_only", "source", "volume_id"]
    PATH_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    VOLUME_ID_FIELD_NUMBER: _ClassVar[int]
    path: str
    read_only: bool
    source: str
    volume_id: str
    def __init__(self, source: _Optional[str] = ..., path: _Optional[str] = ..., read_only: bool = ..., volume_id: _Optional[str] = ...) -> None: ...

class Discovery(_message.Message):
    __slots__ = ["labels", "name", "ports"]
    class LabelsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    LABELS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PORTS_FIELD_NUMBER: _ClassVar[int]
    labels: _containers.ScalarMap[str, str]
    name: str
    ports: _containers.RepeatedCompositeFieldContainer[DiscoveryPort]
    def __init__(self, name: _Optional[str] = ..., ports: _Optional[_Iterable[_Union[DiscoveryPort, _Mapping]]] = ..., labels: _Optional[_Mapping[str, str]] = ...) -> None: ...

class DiscoveryPort(_message.Message):
    __slots__ = ["name", "number", "protocol"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    name: str
    number: int
    protocol: str
    def __init__(self, number: _Optional[int] = ..., name: _Optional[str] = ..., protocol: _Optional[str] = ...) -> None: ...

class Docker(_message.Message):
    __slots__ = ["credentials", "entrypoint", "force_pull", "hostname", "image", "labels", "network", "network_name", "options", "port_mappings", "privileged", "required_sources", "volumes"]
    class LabelsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    CREDENTIALS_FIELD_NUMBER: _ClassVar[int]
    ENTRYPOINT_FIELD_NUMBER: _ClassVar[int]
    FORCE_PULL_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    IMAGE_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    NETWORK_FIELD_NUMBER: _ClassVar[int]
    NETWORK_NAME_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    PORT_MAPPINGS_FIELD_NUMBER: _ClassVar[int]
    PRIVILEGED_FIELD_NUMBER: _ClassVar[int]
    REQUIRED_SOURCES_FIELD_NUMBER: _ClassVar[int]
    VOLUMES_FIELD_NUMBER: _ClassVar[int]
    credentials: str
    entrypoint: Arguments
    force_pull: bool
    hostname: str
    image: str
    labels: _containers.ScalarMap[str, str]
    network: DockerNetwork
    network_name: str
    options: _containers.RepeatedCompositeFieldContainer[DockerOption]
    port_mappings: _containers.RepeatedCompositeFieldContainer[PortMapping]
    privileged: bool
    required_sources: _containers.RepeatedScalarFieldContainer[str]
    volumes: _containers.RepeatedCompositeFieldContainer[Mount]
    def __init__(self, image: _Optional[str] = ..., force_pull: bool = ..., network: _Optional[_Union[DockerNetwork, str]] = ..., network_name: _Optional[str] = ..., port_mappings: _Optional[_Iterable[_Union[PortMapping, _Mapping]]] = ..., privileged: bool = ..., entrypoint: _Optional[_Union[Arguments, _Mapping]] = ..., volumes: _Optional[_Iterable[_Union[Mount, _Mapping]]] = ..., labels: _Optional[_Mapping[str, str]] = ..., hostname: _Optional[str] = ..., options: _Optional[_Iterable[_Union[DockerOption, _Mapping]]] = ..., credentials: _Optional[str] = ..., required_sources: _Optional[_Iterable[str]] = ...) -> None: ...

class DockerOption(_message.Message):
    __slots__ = ["name", "value"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: str
    def __init__(self, name: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...

class ExecutorInfo(_message.Message):
    __slots__ = ["command", "data", "id", "name", "resources"]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    command: Command
    data: bytes
    id: str
    name: str
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    def __init__(self, id: _Optional[str] = ..., name: _Optional[str] = ..., command: _Optional[_Union[Command, _Mapping]] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ..., data: _Optional[bytes] = ...) -> None: ...

class Filters(_message.Message):
    __slots__ = ["refuse_ms"]
    REFUSE_MS_FIELD_NUMBER: _ClassVar[int]
    refuse_ms: int
    def __init__(self, refuse_ms: _Optional[int] = ...) -> None: ...

class FrameworkInfo(_message.Message):
    __slots__ = ["failover_timeout_ms", "hostname", "id", "labels", "name", "roles", "user", "webui_url"]
    class LabelsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    FAILOVER_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    WEBUI_URL_FIELD_NUMBER: _ClassVar[int]
    failover_timeout_ms: int
    hostname: str
    id: str
    labels: _containers.ScalarMap[str, str]
    name: str
    roles: _containers.RepeatedScalarFieldContainer[str]
    user: str
    webui_url: str
    def __init__(self, id: _Optional[str] = ..., name: _Optional[str] = ..., user: _Optional[str] = ..., roles: _Optional[_Iterable[str]] = ..., failover_timeout_ms: _Optional[int] = ..., webui_url: _Optional[str] = ..., hostname: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ...) -> None: ...

class GrpcProbe(_message.Message):
    __slots__ = ["port", "service"]
    PORT_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    port: int
    service: str
    def __init__(self, port: _Optional[int] = ..., service: _Optional[str] = ...) -> None: ...

class HealthCheck(_message.Message):
    __slots__ = ["command", "consecutive_failures", "delay_ms", "grace_period_ms", "grpc", "http", "interval_ms", "tcp", "timeout_ms"]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    CONSECUTIVE_FAILURES_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    GRACE_PERIOD_MS_FIELD_NUMBER: _ClassVar[int]
    GRPC_FIELD_NUMBER: _ClassVar[int]
    HTTP_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    TCP_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    command: CommandProbe
    consecutive_failures: int
    delay_ms: int
    grace_period_ms: int
    grpc: GrpcProbe
    http: HttpProbe
    interval_ms: int
    tcp: TcpProbe
    timeout_ms: int
    def __init__(self, http: _Optional[_Union[HttpProbe, _Mapping]] = ..., tcp: _Optional[_Union[TcpProbe, _Mapping]] = ..., command: _Optional[_Union[CommandProbe, _Mapping]] = ..., grpc: _Optional[_Union[GrpcProbe, _Mapping]] = ..., delay_ms: _Optional[int] = ..., interval_ms: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., grace_period_ms: _Optional[int] = ..., consecutive_failures: _Optional[int] = ...) -> None: ...

class HttpProbe(_message.Message):
    __slots__ = ["path", "port", "scheme"]
    PATH_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    SCHEME_FIELD_NUMBER: _ClassVar[int]
    path: str
    port: int
    scheme: str
    def __init__(self, scheme: _Optional[str] = ..., port: _Optional[int] = ..., path: _Optional[str] = ...) -> None: ...

class JobDetails(_message.Message):
    __slots__ = ["account", "index", "number", "partition", "qos"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    QOS_FIELD_NUMBER: _ClassVar[int]
    account: str
    index: int
    number: int
    partition: str
    qos: str
    def __init__(self, number: _Optional[int] = ..., index: _Optional[int] = ..., partition: _Optional[str] = ..., account: _Optional[str] = ..., qos: _Optional[str] = ...) -> None: ...

class KeptRoom(_message.Message):
    __slots__ = ["demand_id", "resources", "task_id"]
    DEMAND_ID_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    demand_id: str
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    task_id: str
    def __init__(self, demand_id: _Optional[str] = ..., task_id: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ...) -> None: ...

class Login(_message.Message):
    __slots__ = ["gid", "uid", "umask"]
    GID_FIELD_NUMBER: _ClassVar[int]
    UID_FIELD_NUMBER: _ClassVar[int]
    UMASK_FIELD_NUMBER: _ClassVar[int]
    gid: int
    uid: int
    umask: int
    def __init__(self, uid: _Optional[int] = ..., gid: _Optional[int] = ..., umask: _Optional[int] = ...) -> None: ...

class Mount(_message.Message):
    __slots__ = ["container_path", "read_only", "source"]
    CONTAINER_PATH_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    container_path: str
    read_only: bool
    source: str
    def __init__(self, source: _Optional[str] = ..., container_path: _Optional[str] = ..., read_only: bool = ...) -> None: ...

class Offer(_message.Message):
    __slots__ = ["agent", "agent_id", "conditions", "executor_ids", "framework_id", "id", "kept", "resources", "role", "time_limit_ms", "unavailability", "used_on_every_agent"]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_IDS_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_MS_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABILITY_FIELD_NUMBER: _ClassVar[int]
    USED_ON_EVERY_AGENT_FIELD_NUMBER: _ClassVar[int]
    agent: AgentInfo
    agent_id: str
    conditions: _containers.RepeatedCompositeFieldContainer[AgentCondition]
    executor_ids: _containers.RepeatedScalarFieldContainer[str]
    framework_id: str
    id: str
    kept: _containers.RepeatedCompositeFieldContainer[KeptRoom]
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    role: str
    time_limit_ms: int
    unavailability: Unavailability
    used_on_every_agent: _containers.RepeatedCompositeFieldContainer[Resource]
    def __init__(self, id: _Optional[str] = ..., framework_id: _Optional[str] = ..., role: _Optional[str] = ..., agent_id: _Optional[str] = ..., agent: _Optional[_Union[AgentInfo, _Mapping]] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ..., unavailability: _Optional[_Union[Unavailability, _Mapping]] = ..., executor_ids: _Optional[_Iterable[str]] = ..., kept: _Optional[_Iterable[_Union[KeptRoom, _Mapping]]] = ..., time_limit_ms: _Optional[int] = ..., conditions: _Optional[_Iterable[_Union[AgentCondition, _Mapping]]] = ..., used_on_every_agent: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ...) -> None: ...

class OfferConstraints(_message.Message):
    __slots__ = ["groups", "minimum"]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    MINIMUM_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[ConstraintGroup]
    minimum: _containers.RepeatedCompositeFieldContainer[Resource]
    def __init__(self, groups: _Optional[_Iterable[_Union[ConstraintGroup, _Mapping]]] = ..., minimum: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ...) -> None: ...

class PersistentVolume(_message.Message):
    __slots__ = ["id", "size_mib"]
    ID_FIELD_NUMBER: _ClassVar[int]
    SIZE_MIB_FIELD_NUMBER: _ClassVar[int]
    id: str
    size_mib: int
    def __init__(self, id: _Optional[str] = ..., size_mib: _Optional[int] = ...) -> None: ...

class PortMapping(_message.Message):
    __slots__ = ["container_port", "host_port", "udp"]
    CONTAINER_PORT_FIELD_NUMBER: _ClassVar[int]
    HOST_PORT_FIELD_NUMBER: _ClassVar[int]
    UDP_FIELD_NUMBER: _ClassVar[int]
    container_port: int
    host_port: int
    udp: bool
    def __init__(self, host_port: _Optional[int] = ..., container_port: _Optional[int] = ..., udp: bool = ...) -> None: ...

class PreemptionSignal(_message.Message):
    __slots__ = ["grace_seconds", "signal"]
    GRACE_SECONDS_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    grace_seconds: int
    signal: int
    def __init__(self, signal: _Optional[int] = ..., grace_seconds: _Optional[int] = ...) -> None: ...

class PrivateIpc(_message.Message):
    __slots__ = ["name", "shm_size_mib"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SHM_SIZE_MIB_FIELD_NUMBER: _ClassVar[int]
    name: str
    shm_size_mib: int
    def __init__(self, shm_size_mib: _Optional[int] = ..., name: _Optional[str] = ...) -> None: ...

class Range(_message.Message):
    __slots__ = ["begin", "end"]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    begin: int
    end: int
    def __init__(self, begin: _Optional[int] = ..., end: _Optional[int] = ...) -> None: ...

class Ranges(_message.Message):
    __slots__ = ["ranges"]
    RANGES_FIELD_NUMBER: _ClassVar[int]
    ranges: _containers.RepeatedCompositeFieldContainer[Range]
    def __init__(self, ranges: _Optional[_Iterable[_Union[Range, _Mapping]]] = ...) -> None: ...

class Rejection(_message.Message):
    __slots__ = ["field", "free", "kind", "message"]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    FREE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    field: str
    free: _containers.RepeatedCompositeFieldContainer[Resource]
    kind: RejectionKind
    message: str
    def __init__(self, kind: _Optional[_Union[RejectionKind, str]] = ..., field: _Optional[str] = ..., message: _Optional[str] = ..., free: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ...) -> None: ...

class Reservation(_message.Message):
    __slots__ = ["id", "role"]
    ID_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    id: str
    role: str
    def __init__(self, role: _Optional[str] = ..., id: _Optional[str] = ...) -> None: ...

class ReservationInfo(_message.Message):
    __slots__ = ["id", "resources", "role", "volumes"]
    ID_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    VOLUMES_FIELD_NUMBER: _ClassVar[int]
    id: str
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    role: str
    volumes: _containers.RepeatedCompositeFieldContainer[PersistentVolume]
    def __init__(self, id: _Optional[str] = ..., role: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ..., volumes: _Optional[_Iterable[_Union[PersistentVolume, _Mapping]]] = ...) -> None: ...

class ResolvedImage(_message.Message):
    __slots__ = ["content", "digest", "id", "user", "volumes"]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    VOLUMES_FIELD_NUMBER: _ClassVar[int]
    content: str
    digest: str
    id: str
    user: str
    volumes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[str] = ..., digest: _Optional[str] = ..., content: _Optional[str] = ..., user: _Optional[str] = ..., volumes: _Optional[_Iterable[str]] = ...) -> None: ...

class Resource(_message.Message):
    __slots__ = ["name", "ranges", "reservation", "revocable", "scalar_milli", "set", "volume_id"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RANGES_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_FIELD_NUMBER: _ClassVar[int]
    REVOCABLE_FIELD_NUMBER: _ClassVar[int]
    SCALAR_MILLI_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    VOLUME_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    ranges: Ranges
    reservation: Reservation
    revocable: bool
    scalar_milli: int
    set: StringSet
    volume_id: str
    def __init__(self, name: _Optional[str] = ..., scalar_milli: _Optional[int] = ..., ranges: _Optional[_Union[Ranges, _Mapping]] = ..., set: _Optional[_Union[StringSet, _Mapping]] = ..., reservation: _Optional[_Union[Reservation, _Mapping]] = ..., volume_id: _Optional[str] = ..., revocable: bool = ...) -> None: ...

class ResourceLimits(_message.Message):
    __slots__ = ["cpus_milli", "mem_milli"]
    CPUS_MILLI_FIELD_NUMBER: _ClassVar[int]
    MEM_MILLI_FIELD_NUMBER: _ClassVar[int]
    cpus_milli: int
    mem_milli: int
    def __init__(self, cpus_milli: _Optional[int] = ..., mem_milli: _Optional[int] = ...) -> None: ...

class Rlimit(_message.Message):
    __slots__ = ["hard", "name", "soft"]
    HARD_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SOFT_FIELD_NUMBER: _ClassVar[int]
    hard: int
    name: str
    soft: int
    def __init__(self, name: _Optional[str] = ..., soft: _Optional[int] = ..., hard: _Optional[int] = ...) -> None: ...

class StringSet(_message.Message):
    __slots__ = ["items"]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, items: _Optional[_Iterable[str]] = ...) -> None: ...

class TaskControl(_message.Message):
    __slots__ = ["drop_successors", "number", "preemption", "suspended", "task_id", "time_limit_seconds"]
    DROP_SUCCESSORS_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    PREEMPTION_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    TIME_LIMIT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    drop_successors: bool
    number: int
    preemption: PreemptionSignal
    suspended: bool
    task_id: str
    time_limit_seconds: int
    def __init__(self, task_id: _Optional[str] = ..., number: _Optional[int] = ..., time_limit_seconds: _Optional[int] = ..., suspended: bool = ..., preemption: _Optional[_Union[PreemptionSignal, _Mapping]] = ..., drop_successors: bool = ...) -> None: ...

class TaskInfo(_message.Message):
    __slots__ = ["app_id", "avoided_gpus", "command", "container", "data", "demand_id", "discovery", "exclusive_cores", "health_check", "health_check_host", "id", "job_details", "job_id", "job_start", "keep_output_mib", "keep_place_ms", "kept_image_digests", "kill_drain_ms", "kill_grace_ms", "labels", "limits", "login", "max_completion_time_ms", "name", "on_every_agent", "owner", "pinned_gpus", "pinned_image", "private_ipc", "report_output", "report_usage", "resources", "stop_without_agent_ms", "successor_of", "volume_frameworks", "volume_note", "volume_owners", "volume_paths"]
    class LabelsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class VolumeFrameworksEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class VolumeOwnersEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class VolumePathsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    APP_ID_FIELD_NUMBER: _ClassVar[int]
    AVOIDED_GPUS_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    CONTAINER_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    DEMAND_ID_FIELD_NUMBER: _ClassVar[int]
    DISCOVERY_FIELD_NUMBER: _ClassVar[int]
    EXCLUSIVE_CORES_FIELD_NUMBER: _ClassVar[int]
    HEALTH_CHECK_FIELD_NUMBER: _ClassVar[int]
    HEALTH_CHECK_HOST_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    JOB_DETAILS_FIELD_NUMBER: _ClassVar[int]
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    JOB_START_FIELD_NUMBER: _ClassVar[int]
    KEEP_OUTPUT_MIB_FIELD_NUMBER: _ClassVar[int]
    KEEP_PLACE_MS_FIELD_NUMBER: _ClassVar[int]
    KEPT_IMAGE_DIGESTS_FIELD_NUMBER: _ClassVar[int]
    KILL_DRAIN_MS_FIELD_NUMBER: _ClassVar[int]
    KILL_GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    LOGIN_FIELD_NUMBER: _ClassVar[int]
    MAX_COMPLETION_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ON_EVERY_AGENT_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    PINNED_GPUS_FIELD_NUMBER: _ClassVar[int]
    PINNED_IMAGE_FIELD_NUMBER: _ClassVar[int]
    PRIVATE_IPC_FIELD_NUMBER: _ClassVar[int]
    REPORT_OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REPORT_USAGE_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    STOP_WITHOUT_AGENT_MS_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_OF_FIELD_NUMBER: _ClassVar[int]
    VOLUME_FRAMEWORKS_FIELD_NUMBER: _ClassVar[int]
    VOLUME_NOTE_FIELD_NUMBER: _ClassVar[int]
    VOLUME_OWNERS_FIELD_NUMBER: _ClassVar[int]
    VOLUME_PATHS_FIELD_NUMBER: _ClassVar[int]
    app_id: str
    avoided_gpus: AvoidedGpus
    command: Command
    container: Container
    data: bytes
    demand_id: str
    discovery: Discovery
    exclusive_cores: bool
    health_check: HealthCheck
    health_check_host: str
    id: str
    job_details: JobDetails
    job_id: int
    job_start: JobStart
    keep_output_mib: int
    keep_place_ms: int
    kept_image_digests: _containers.RepeatedScalarFieldContainer[str]
    kill_drain_ms: int
    kill_grace_ms: int
    labels: _containers.ScalarMap[str, str]
    limits: ResourceLimits
    login: Login
    max_completion_time_ms: int
    name: str
    on_every_agent: bool
    owner: str
    pinned_gpus: _containers.RepeatedScalarFieldContainer[str]
    pinned_image: ResolvedImage
    private_ipc: PrivateIpc
    report_output: bool
    report_usage: bool
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    stop_without_agent_ms: int
    successor_of: str
    volume_frameworks: _containers.ScalarMap[str, str]
    volume_note: str
    volume_owners: _containers.ScalarMap[str, str]
    volume_paths: _containers.ScalarMap[str, str]
    def __init__(self, id: _Optional[str] = ..., name: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ..., command: _Optional[_Union[Command, _Mapping]] = ..., container: _Optional[_Union[Container, _Mapping]] = ..., health_check: _Optional[_Union[HealthCheck, _Mapping]] = ..., kill_grace_ms: _Optional[int] = ..., max_completion_time_ms: _Optional[int] = ..., labels: _Optional[_Mapping[str, str]] = ..., data: _Optional[bytes] = ..., discovery: _Optional[_Union[Discovery, _Mapping]] = ..., kill_drain_ms: _Optional[int] = ..., successor_of: _Optional[str] = ..., exclusive_cores: bool = ..., report_usage: bool = ..., private_ipc: _Optional[_Union[PrivateIpc, _Mapping]] = ..., keep_output_mib: _Optional[int] = ..., owner: _Optional[str] = ..., app_id: _Optional[str] = ..., job_id: _Optional[int] = ..., report_output: bool = ..., limits: _Optional[_Union[ResourceLimits, _Mapping]] = ..., job_details: _Optional[_Union[JobDetails, _Mapping]] = ..., job_start: _Optional[_Union[JobStart, str]] = ..., keep_place_ms: _Optional[int] = ..., pinned_image: _Optional[_Union[ResolvedImage, _Mapping]] = ..., pinned_gpus: _Optional[_Iterable[str]] = ..., avoided_gpus: _Optional[_Union[AvoidedGpus, _Mapping]] = ..., stop_without_agent_ms: _Optional[int] = ..., kept_image_digests: _Optional[_Iterable[str]] = ..., volume_paths: _Optional[_Mapping[str, str]] = ..., volume_owners: _Optional[_Mapping[str, str]] = ..., demand_id: _Optional[str] = ..., on_every_agent: bool = ..., login: _Optional[_Union[Login, _Mapping]] = ..., health_check_host: _Optional[str] = ..., volume_frameworks: _Optional[_Mapping[str, str]] = ..., volume_note: _Optional[str] = ...) -> None: ...

class TaskOutput(_message.Message):
    __slots__ = ["has_files", "stderr", "stdout"]
    HAS_FILES_FIELD_NUMBER: _ClassVar[int]
    STDERR_FIELD_NUMBER: _ClassVar[int]
    STDOUT_FIELD_NUMBER: _ClassVar[int]
    has_files: bool
    stderr: bytes
    stdout: bytes
    def __init__(self, stdout: _Optional[bytes] = ..., stderr: _Optional[bytes] = ..., has_files: bool = ...) -> None: ...

class TaskStatus(_message.Message):
    __slots__ = ["agent_id", "container", "data", "executor_id", "exit_code", "healthy", "image", "labels", "machine_fault", "message", "node_failure", "output", "permission_error", "reason", "sequence", "signal", "source", "state", "task_id", "timestamp_ms", "unreachable_since_ms", "usage"]
    class LabelsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    CONTAINER_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    EXECUTOR_ID_FIELD_NUMBER: _ClassVar[int]
    EXIT_CODE_FIELD_NUMBER: _ClassVar[int]
    HEALTHY_FIELD_NUMBER: _ClassVar[int]
    IMAGE_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    MACHINE_FAULT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NODE_FAILURE_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    PERMISSION_ERROR_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    container: ContainerStatus
    data: bytes
    executor_id: str
    exit_code: int
    healthy: bool
    image: ResolvedImage
    labels: _containers.ScalarMap[str, str]
    machine_fault: AgentCondition
    message: str
    node_failure: str
    output: TaskOutput
    permission_error: bool
    reason: Reason
    sequence: int
    signal: int
    source: Source
    state: TaskState
    task_id: str
    timestamp_ms: int
    unreachable_since_ms: int
    usage: TaskUsage
    def __init__(self, task_id: _Optional[str] = ..., state: _Optional[_Union[TaskState, str]] = ..., sequence: _Optional[int] = ..., source: _Optional[_Union[Source, str]] = ..., reason: _Optional[_Union[Reason, str]] = ..., message: _Optional[str] = ..., agent_id: _Optional[str] = ..., executor_id: _Optional[str] = ..., timestamp_ms: _Optional[int] = ..., healthy: bool = ..., exit_code: _Optional[int] = ..., signal: _Optional[int] = ..., container: _Optional[_Union[ContainerStatus, _Mapping]] = ..., unreachable_since_ms: _Optional[int] = ..., data: _Optional[bytes] = ..., labels: _Optional[_Mapping[str, str]] = ..., usage: _Optional[_Union[TaskUsage, _Mapping]] = ..., output: _Optional[_Union[TaskOutput, _Mapping]] = ..., node_failure: _Optional[str] = ..., image: _Optional[_Union[ResolvedImage, _Mapping]] = ..., machine_fault: _Optional[_Union[AgentCondition, _Mapping]] = ..., permission_error: bool = ...) -> None: ...

class TaskUsage(_message.Message):
    __slots__ = ["cpu_system_ms", "cpu_user_ms", "memory_peak_bytes"]
    CPU_SYSTEM_MS_FIELD_NUMBER: _ClassVar[int]
    CPU_USER_MS_FIELD_NUMBER: _ClassVar[int]
    MEMORY_PEAK_BYTES_FIELD_NUMBER: _ClassVar[int]
    cpu_system_ms: int
    cpu_user_ms: int
    memory_peak_bytes: int
    def __init__(self, cpu_user_ms: _Optional[int] = ..., cpu_system_ms: _Optional[int] = ..., memory_peak_bytes: _Optional[int] = ...) -> None: ...

class TcpProbe(_message.Message):
    __slots__ = ["port"]
    PORT_FIELD_NUMBER: _ClassVar[int]
    port: int
    def __init__(self, port: _Optional[int] = ...) -> None: ...

class Unavailability(_message.Message):
    __slots__ = ["end_ms", "start_ms"]
    END_MS_FIELD_NUMBER: _ClassVar[int]
    START_MS_FIELD_NUMBER: _ClassVar[int]
    end_ms: int
    start_ms: int
    def __init__(self, start_ms: _Optional[int] = ..., end_ms: _Optional[int] = ...) -> None: ...

class Uri(_message.Message):
    __slots__ = ["cache", "executable", "extract", "output_file", "secret", "sha256", "value"]
    CACHE_FIELD_NUMBER: _ClassVar[int]
    EXECUTABLE_FIELD_NUMBER: _ClassVar[int]
    EXTRACT_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FILE_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    cache: bool
    executable: bool
    extract: bool
    output_file: str
    secret: bytes
    sha256: str
    value: str
    def __init__(self, value: _Optional[str] = ..., extract: bool = ..., executable: bool = ..., cache: bool = ..., output_file: _Optional[str] = ..., sha256: _Optional[str] = ..., secret: _Optional[bytes] = ...) -> None: ...

class AgentField(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class DrainPolicy(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class DockerNetwork(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class JobStart(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class TaskState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Source(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class RejectionKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Capability(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
