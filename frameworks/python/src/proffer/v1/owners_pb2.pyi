from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AccountBudget(_message.Message):
    __slots__ = ["limits", "parent", "per_user", "users"]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    PER_USER_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    limits: Budget
    parent: str
    per_user: Budget
    users: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, parent: _Optional[str] = ..., users: _Optional[_Iterable[str]] = ..., limits: _Optional[_Union[Budget, _Mapping]] = ..., per_user: _Optional[_Union[Budget, _Mapping]] = ...) -> None: ...

class Amounts(_message.Message):
    __slots__ = ["cpus", "gpus", "mem"]
    CPUS_FIELD_NUMBER: _ClassVar[int]
    GPUS_FIELD_NUMBER: _ClassVar[int]
    MEM_FIELD_NUMBER: _ClassVar[int]
    cpus: int
    gpus: int
    mem: int
    def __init__(self, cpus: _Optional[int] = ..., mem: _Optional[int] = ..., gpus: _Optional[int] = ...) -> None: ...

class Budget(_message.Message):
    __slots__ = ["cpus_milli", "gpus_milli", "mem_milli"]
    CPUS_MILLI_FIELD_NUMBER: _ClassVar[int]
    GPUS_MILLI_FIELD_NUMBER: _ClassVar[int]
    MEM_MILLI_FIELD_NUMBER: _ClassVar[int]
    cpus_milli: int
    gpus_milli: int
    mem_milli: int
    def __init__(self, cpus_milli: _Optional[int] = ..., mem_milli: _Optional[int] = ..., gpus_milli: _Optional[int] = ...) -> None: ...

class GetOtherWorkRequest(_message.Message):
    __slots__ = ["after_ms", "ends_period", "framework"]
    AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    ENDS_PERIOD_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_FIELD_NUMBER: _ClassVar[int]
    after_ms: int
    ends_period: bool
    framework: str
    def __init__(self, after_ms: _Optional[int] = ..., framework: _Optional[str] = ..., ends_period: bool = ...) -> None: ...

class ListBudgetsRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ListBudgetsResponse(_message.Message):
    __slots__ = ["policies"]
    POLICIES_FIELD_NUMBER: _ClassVar[int]
    policies: _containers.RepeatedCompositeFieldContainer[SetBudgetsRequest]
    def __init__(self, policies: _Optional[_Iterable[_Union[SetBudgetsRequest, _Mapping]]] = ...) -> None: ...

class OtherWork(_message.Message):
    __slots__ = ["billed_elsewhere", "current", "epoch", "held", "periods"]
    class HeldEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Amounts
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Amounts, _Mapping]] = ...) -> None: ...
    BILLED_ELSEWHERE_FIELD_NUMBER: _ClassVar[int]
    CURRENT_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    PERIODS_FIELD_NUMBER: _ClassVar[int]
    billed_elsewhere: _containers.RepeatedScalarFieldContainer[int]
    current: UsagePeriod
    epoch: int
    held: _containers.MessageMap[str, Amounts]
    periods: _containers.RepeatedCompositeFieldContainer[UsagePeriod]
    def __init__(self, epoch: _Optional[int] = ..., held: _Optional[_Mapping[str, Amounts]] = ..., periods: _Optional[_Iterable[_Union[UsagePeriod, _Mapping]]] = ..., current: _Optional[_Union[UsagePeriod, _Mapping]] = ..., billed_elsewhere: _Optional[_Iterable[int]] = ...) -> None: ...

class OwnerRecord(_message.Message):
    __slots__ = ["owner", "unix_user"]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    UNIX_USER_FIELD_NUMBER: _ClassVar[int]
    owner: str
    unix_user: str
    def __init__(self, owner: _Optional[str] = ..., unix_user: _Optional[str] = ...) -> None: ...

class PartitionAccess(_message.Message):
    __slots__ = ["allowed_accounts", "constraints", "hosts", "is_closed"]
    ALLOWED_ACCOUNTS_FIELD_NUMBER: _ClassVar[int]
    CONSTRAINTS_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    IS_CLOSED_FIELD_NUMBER: _ClassVar[int]
    allowed_accounts: _containers.RepeatedScalarFieldContainer[str]
    constraints: _containers.RepeatedScalarFieldContainer[str]
    hosts: str
    is_closed: bool
    def __init__(self, hosts: _Optional[str] = ..., constraints: _Optional[_Iterable[str]] = ..., allowed_accounts: _Optional[_Iterable[str]] = ..., is_closed: bool = ...) -> None: ...

class SetBudgetsRequest(_message.Message):
    __slots__ = ["accounts", "framework", "others", "partitions", "requires_account", "users"]
    class AccountsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: AccountBudget
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[AccountBudget, _Mapping]] = ...) -> None: ...
    class PartitionsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: PartitionAccess
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[PartitionAccess, _Mapping]] = ...) -> None: ...
    class UsersEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Budget
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Budget, _Mapping]] = ...) -> None: ...
    ACCOUNTS_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_FIELD_NUMBER: _ClassVar[int]
    OTHERS_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    REQUIRES_ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    accounts: _containers.MessageMap[str, AccountBudget]
    framework: str
    others: Budget
    partitions: _containers.MessageMap[str, PartitionAccess]
    requires_account: bool
    users: _containers.MessageMap[str, Budget]
    def __init__(self, framework: _Optional[str] = ..., others: _Optional[_Union[Budget, _Mapping]] = ..., users: _Optional[_Mapping[str, Budget]] = ..., accounts: _Optional[_Mapping[str, AccountBudget]] = ..., requires_account: bool = ..., partitions: _Optional[_Mapping[str, PartitionAccess]] = ...) -> None: ...

class SetBudgetsResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class SetGroupUserRequest(_message.Message):
    __slots__ = ["path", "unix_user"]
    PATH_FIELD_NUMBER: _ClassVar[int]
    UNIX_USER_FIELD_NUMBER: _ClassVar[int]
    path: str
    unix_user: str
    def __init__(self, path: _Optional[str] = ..., unix_user: _Optional[str] = ...) -> None: ...

class SetGroupUserResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class SetTaskUsersRequest(_message.Message):
    __slots__ = ["dry_run", "is_separate", "uids"]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    IS_SEPARATE_FIELD_NUMBER: _ClassVar[int]
    UIDS_FIELD_NUMBER: _ClassVar[int]
    dry_run: bool
    is_separate: bool
    uids: str
    def __init__(self, is_separate: bool = ..., uids: _Optional[str] = ..., dry_run: bool = ...) -> None: ...

class TaskUsers(_message.Message):
    __slots__ = ["is_separate", "obstacles", "old_agents", "owners", "uids"]
    IS_SEPARATE_FIELD_NUMBER: _ClassVar[int]
    OBSTACLES_FIELD_NUMBER: _ClassVar[int]
    OLD_AGENTS_FIELD_NUMBER: _ClassVar[int]
    OWNERS_FIELD_NUMBER: _ClassVar[int]
    UIDS_FIELD_NUMBER: _ClassVar[int]
    is_separate: bool
    obstacles: _containers.RepeatedScalarFieldContainer[str]
    old_agents: int
    owners: _containers.RepeatedCompositeFieldContainer[OwnerRecord]
    uids: str
    def __init__(self, is_separate: bool = ..., uids: _Optional[str] = ..., owners: _Optional[_Iterable[_Union[OwnerRecord, _Mapping]]] = ..., obstacles: _Optional[_Iterable[str]] = ..., old_agents: _Optional[int] = ...) -> None: ...

class UsagePeriod(_message.Message):
    __slots__ = ["end_ms", "used"]
    class UsedEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Amounts
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Amounts, _Mapping]] = ...) -> None: ...
    END_MS_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    end_ms: int
    used: _containers.MessageMap[str, Amounts]
    def __init__(self, end_ms: _Optional[int] = ..., used: _Optional[_Mapping[str, Amounts]] = ...) -> None: ...
