from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Access(_message.Message):
    __slots__ = ["authorities", "is_secured", "machines", "tokens", "users", "warnings"]
    AUTHORITIES_FIELD_NUMBER: _ClassVar[int]
    IS_SECURED_FIELD_NUMBER: _ClassVar[int]
    MACHINES_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    authorities: _containers.RepeatedCompositeFieldContainer[AuthorityRecord]
    is_secured: bool
    machines: _containers.RepeatedCompositeFieldContainer[MachineRecord]
    tokens: _containers.RepeatedCompositeFieldContainer[TokenRecord]
    users: _containers.RepeatedCompositeFieldContainer[Identity]
    warnings: _containers.RepeatedCompositeFieldContainer[Warning]
    def __init__(self, users: _Optional[_Iterable[_Union[Identity, _Mapping]]] = ..., tokens: _Optional[_Iterable[_Union[TokenRecord, _Mapping]]] = ..., machines: _Optional[_Iterable[_Union[MachineRecord, _Mapping]]] = ..., authorities: _Optional[_Iterable[_Union[AuthorityRecord, _Mapping]]] = ..., warnings: _Optional[_Iterable[_Union[Warning, _Mapping]]] = ..., is_secured: bool = ...) -> None: ...

class AccountChange(_message.Message):
    __slots__ = ["denied", "granted", "limits", "unix_user"]
    DENIED_FIELD_NUMBER: _ClassVar[int]
    GRANTED_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    UNIX_USER_FIELD_NUMBER: _ClassVar[int]
    denied: str
    granted: str
    limits: PrincipalLimits
    unix_user: str
    def __init__(self, granted: _Optional[str] = ..., denied: _Optional[str] = ..., unix_user: _Optional[str] = ..., limits: _Optional[_Union[PrincipalLimits, _Mapping]] = ...) -> None: ...

class AuditEntry(_message.Message):
    __slots__ = ["action", "address", "id", "message", "object", "principal", "reporter", "result", "server", "time_ms"]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    OBJECT_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    REPORTER_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    SERVER_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    action: str
    address: str
    id: str
    message: str
    object: str
    principal: str
    reporter: str
    result: str
    server: str
    time_ms: int
    def __init__(self, id: _Optional[str] = ..., time_ms: _Optional[int] = ..., server: _Optional[str] = ..., principal: _Optional[str] = ..., address: _Optional[str] = ..., action: _Optional[str] = ..., object: _Optional[str] = ..., result: _Optional[str] = ..., message: _Optional[str] = ..., reporter: _Optional[str] = ...) -> None: ...

class AuthorityRecord(_message.Message):
    __slots__ = ["expires_ms", "fingerprint", "is_retired"]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    IS_RETIRED_FIELD_NUMBER: _ClassVar[int]
    expires_ms: int
    fingerprint: str
    is_retired: bool
    def __init__(self, fingerprint: _Optional[str] = ..., expires_ms: _Optional[int] = ..., is_retired: bool = ...) -> None: ...

class ChangeAuthorityRequest(_message.Message):
    __slots__ = ["recover_ms", "replace", "retire_by_force"]
    RECOVER_MS_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    RETIRE_BY_FORCE_FIELD_NUMBER: _ClassVar[int]
    recover_ms: int
    replace: bool
    retire_by_force: bool
    def __init__(self, replace: bool = ..., retire_by_force: bool = ..., recover_ms: _Optional[int] = ...) -> None: ...

class ChangeAuthorityResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class CloseTokenRequest(_message.Message):
    __slots__ = ["id"]
    ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    def __init__(self, id: _Optional[str] = ...) -> None: ...

class CloseTokenResponse(_message.Message):
    __slots__ = ["machines"]
    MACHINES_FIELD_NUMBER: _ClassVar[int]
    machines: int
    def __init__(self, machines: _Optional[int] = ...) -> None: ...

class CreateTokenRequest(_message.Message):
    __slots__ = ["account", "kind", "label", "name", "uses", "valid_ms"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    LABEL_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    USES_FIELD_NUMBER: _ClassVar[int]
    VALID_MS_FIELD_NUMBER: _ClassVar[int]
    account: AccountChange
    kind: str
    label: str
    name: str
    uses: int
    valid_ms: int
    def __init__(self, kind: _Optional[str] = ..., name: _Optional[str] = ..., valid_ms: _Optional[int] = ..., uses: _Optional[int] = ..., account: _Optional[_Union[AccountChange, _Mapping]] = ..., label: _Optional[str] = ...) -> None: ...

class CreatedToken(_message.Message):
    __slots__ = ["administrator_token", "has_control_machines", "masters", "notes", "record", "token", "zookeeper"]
    ADMINISTRATOR_TOKEN_FIELD_NUMBER: _ClassVar[int]
    HAS_CONTROL_MACHINES_FIELD_NUMBER: _ClassVar[int]
    MASTERS_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    RECORD_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ZOOKEEPER_FIELD_NUMBER: _ClassVar[int]
    administrator_token: str
    has_control_machines: bool
    masters: _containers.RepeatedScalarFieldContainer[str]
    notes: _containers.RepeatedScalarFieldContainer[str]
    record: TokenRecord
    token: str
    zookeeper: str
    def __init__(self, token: _Optional[str] = ..., record: _Optional[_Union[TokenRecord, _Mapping]] = ..., masters: _Optional[_Iterable[str]] = ..., administrator_token: _Optional[str] = ..., zookeeper: _Optional[str] = ..., notes: _Optional[_Iterable[str]] = ..., has_control_machines: bool = ...) -> None: ...

class EnrolRequest(_message.Message):
    __slots__ = ["dry_run", "hosts", "kind", "signing_request", "token"]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    SIGNING_REQUEST_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    dry_run: bool
    hosts: _containers.RepeatedScalarFieldContainer[str]
    kind: str
    signing_request: str
    token: str
    def __init__(self, kind: _Optional[str] = ..., token: _Optional[str] = ..., signing_request: _Optional[str] = ..., hosts: _Optional[_Iterable[str]] = ..., dry_run: bool = ...) -> None: ...

class Enrolment(_message.Message):
    __slots__ = ["chain", "framework_key", "master_key", "principal", "renew_ms", "standing"]
    CHAIN_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_KEY_FIELD_NUMBER: _ClassVar[int]
    MASTER_KEY_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    RENEW_MS_FIELD_NUMBER: _ClassVar[int]
    STANDING_FIELD_NUMBER: _ClassVar[int]
    chain: str
    framework_key: bytes
    master_key: bytes
    principal: str
    renew_ms: int
    standing: Standing
    def __init__(self, principal: _Optional[str] = ..., chain: _Optional[str] = ..., renew_ms: _Optional[int] = ..., standing: _Optional[_Union[Standing, _Mapping]] = ..., master_key: _Optional[bytes] = ..., framework_key: _Optional[bytes] = ...) -> None: ...

class ExplainMissingRequest(_message.Message):
    __slots__ = ["kind", "name", "purpose"]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PURPOSE_FIELD_NUMBER: _ClassVar[int]
    kind: str
    name: str
    purpose: str
    def __init__(self, kind: _Optional[str] = ..., name: _Optional[str] = ..., purpose: _Optional[str] = ...) -> None: ...

class ExplainMissingResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class FindResponsibleUserRequest(_message.Message):
    __slots__ = ["user_id"]
    USER_ID_FIELD_NUMBER: _ClassVar[int]
    user_id: str
    def __init__(self, user_id: _Optional[str] = ...) -> None: ...

class FollowRequest(_message.Message):
    __slots__ = ["address", "certificate_expires_ms", "is_insecure"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    IS_INSECURE_FIELD_NUMBER: _ClassVar[int]
    address: str
    certificate_expires_ms: int
    is_insecure: bool
    def __init__(self, is_insecure: bool = ..., certificate_expires_ms: _Optional[int] = ..., address: _Optional[str] = ...) -> None: ...

class GetAccessRequest(_message.Message):
    __slots__ = ["without_machines"]
    WITHOUT_MACHINES_FIELD_NUMBER: _ClassVar[int]
    without_machines: bool
    def __init__(self, without_machines: bool = ...) -> None: ...

class IdentifyRequest(_message.Message):
    __slots__ = ["certified", "token"]
    CERTIFIED_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    certified: str
    token: str
    def __init__(self, token: _Optional[str] = ..., certified: _Optional[str] = ...) -> None: ...

class IdentifyResponse(_message.Message):
    __slots__ = ["expires_ms", "holder", "identity", "refusal"]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    expires_ms: int
    holder: str
    identity: Identity
    refusal: str
    def __init__(self, identity: _Optional[_Union[Identity, _Mapping]] = ..., refusal: _Optional[str] = ..., expires_ms: _Optional[int] = ..., holder: _Optional[str] = ...) -> None: ...

class Identity(_message.Message):
    __slots__ = ["administrators", "framework_id", "limits", "permissions", "principal", "separates_users", "task_id", "unix_user"]
    ADMINISTRATORS_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    SEPARATES_USERS_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    UNIX_USER_FIELD_NUMBER: _ClassVar[int]
    administrators: _containers.RepeatedScalarFieldContainer[str]
    framework_id: str
    limits: PrincipalLimits
    permissions: str
    principal: str
    separates_users: bool
    task_id: str
    unix_user: str
    def __init__(self, principal: _Optional[str] = ..., permissions: _Optional[str] = ..., unix_user: _Optional[str] = ..., limits: _Optional[_Union[PrincipalLimits, _Mapping]] = ..., framework_id: _Optional[str] = ..., task_id: _Optional[str] = ..., administrators: _Optional[_Iterable[str]] = ..., separates_users: bool = ...) -> None: ...

class ListAuditRequest(_message.Message):
    __slots__ = ["action", "after", "by", "limit", "newest_first", "object", "result", "since_ms", "until_ms"]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    OBJECT_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    action: str
    after: AuditEntry
    by: str
    limit: int
    newest_first: bool
    object: str
    result: str
    since_ms: int
    until_ms: int
    def __init__(self, by: _Optional[str] = ..., since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., object: _Optional[str] = ..., action: _Optional[str] = ..., result: _Optional[str] = ..., after: _Optional[_Union[AuditEntry, _Mapping]] = ..., newest_first: bool = ..., limit: _Optional[int] = ...) -> None: ...

class ListAuditResponse(_message.Message):
    __slots__ = ["entries"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[AuditEntry]
    def __init__(self, entries: _Optional[_Iterable[_Union[AuditEntry, _Mapping]]] = ...) -> None: ...

class MachineRecord(_message.Message):
    __slots__ = ["authority", "expires_ms", "hosts", "principal", "revoked", "token_id"]
    AUTHORITY_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    TOKEN_ID_FIELD_NUMBER: _ClassVar[int]
    authority: str
    expires_ms: int
    hosts: _containers.RepeatedScalarFieldContainer[str]
    principal: str
    revoked: str
    token_id: str
    def __init__(self, principal: _Optional[str] = ..., token_id: _Optional[str] = ..., hosts: _Optional[_Iterable[str]] = ..., authority: _Optional[str] = ..., expires_ms: _Optional[int] = ..., revoked: _Optional[str] = ...) -> None: ...

class PrincipalLimits(_message.Message):
    __slots__ = ["bytes", "calls", "frameworks", "streams"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORKS_FIELD_NUMBER: _ClassVar[int]
    STREAMS_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    calls: int
    frameworks: int
    streams: int
    def __init__(self, calls: _Optional[int] = ..., frameworks: _Optional[int] = ..., streams: _Optional[int] = ..., bytes: _Optional[int] = ...) -> None: ...

class RemoveUserRequest(_message.Message):
    __slots__ = ["even_if_unknown", "name", "successor"]
    EVEN_IF_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SUCCESSOR_FIELD_NUMBER: _ClassVar[int]
    even_if_unknown: bool
    name: str
    successor: str
    def __init__(self, name: _Optional[str] = ..., successor: _Optional[str] = ..., even_if_unknown: bool = ...) -> None: ...

class RemoveUserResponse(_message.Message):
    __slots__ = ["id"]
    ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    def __init__(self, id: _Optional[str] = ...) -> None: ...

class ReplicateRequest(_message.Message):
    __slots__ = ["after", "positions_of", "store"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_OF_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    after: int
    positions_of: str
    store: str
    def __init__(self, store: _Optional[str] = ..., positions_of: _Optional[str] = ..., after: _Optional[int] = ...) -> None: ...

class ReplicateResponse(_message.Message):
    __slots__ = ["entries", "position", "store"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[AuditEntry]
    position: int
    store: str
    def __init__(self, store: _Optional[str] = ..., entries: _Optional[_Iterable[_Union[AuditEntry, _Mapping]]] = ..., position: _Optional[int] = ...) -> None: ...

class ReportRequest(_message.Message):
    __slots__ = ["entries", "store"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[AuditEntry]
    store: str
    def __init__(self, store: _Optional[str] = ..., entries: _Optional[_Iterable[_Union[AuditEntry, _Mapping]]] = ...) -> None: ...

class ReportResponse(_message.Message):
    __slots__ = ["store"]
    STORE_FIELD_NUMBER: _ClassVar[int]
    store: str
    def __init__(self, store: _Optional[str] = ...) -> None: ...

class Standing(_message.Message):
    __slots__ = ["authorities", "fingerprints", "is_open", "now_ms"]
    AUTHORITIES_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINTS_FIELD_NUMBER: _ClassVar[int]
    IS_OPEN_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    authorities: str
    fingerprints: _containers.RepeatedScalarFieldContainer[str]
    is_open: bool
    now_ms: int
    def __init__(self, fingerprints: _Optional[_Iterable[str]] = ..., authorities: _Optional[str] = ..., is_open: bool = ..., now_ms: _Optional[int] = ...) -> None: ...

class TokenRecord(_message.Message):
    __slots__ = ["created_ms", "creator", "expires_ms", "id", "kind", "label", "last_used_ms", "name", "permissions", "uses_left"]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    CREATOR_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    LABEL_FIELD_NUMBER: _ClassVar[int]
    LAST_USED_MS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    USES_LEFT_FIELD_NUMBER: _ClassVar[int]
    created_ms: int
    creator: str
    expires_ms: int
    id: str
    kind: str
    label: str
    last_used_ms: int
    name: str
    permissions: str
    uses_left: int
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[str] = ..., name: _Optional[str] = ..., permissions: _Optional[str] = ..., creator: _Optional[str] = ..., created_ms: _Optional[int] = ..., expires_ms: _Optional[int] = ..., uses_left: _Optional[int] = ..., label: _Optional[str] = ..., last_used_ms: _Optional[int] = ...) -> None: ...

class UserRequest(_message.Message):
    __slots__ = ["account", "name", "restore", "valid_ms"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    VALID_MS_FIELD_NUMBER: _ClassVar[int]
    account: AccountChange
    name: str
    restore: bool
    valid_ms: int
    def __init__(self, name: _Optional[str] = ..., account: _Optional[_Union[AccountChange, _Mapping]] = ..., valid_ms: _Optional[int] = ..., restore: bool = ...) -> None: ...

class Warning(_message.Message):
    __slots__ = ["message", "remedy"]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REMEDY_FIELD_NUMBER: _ClassVar[int]
    message: str
    remedy: str
    def __init__(self, message: _Optional[str] = ..., remedy: _Optional[str] = ...) -> None: ...

class WhoAmIRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class WhoAmIResponse(_message.Message):
    __slots__ = ["identity", "masters", "standing"]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    MASTERS_FIELD_NUMBER: _ClassVar[int]
    STANDING_FIELD_NUMBER: _ClassVar[int]
    identity: Identity
    masters: _containers.RepeatedScalarFieldContainer[str]
    standing: Standing
    def __init__(self, identity: _Optional[_Union[Identity, _Mapping]] = ..., standing: _Optional[_Union[Standing, _Mapping]] = ..., masters: _Optional[_Iterable[str]] = ...) -> None: ...

class WithdrawRequest(_message.Message):
    __slots__ = ["id"]
    ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    def __init__(self, id: _Optional[str] = ...) -> None: ...

class WithdrawResponse(_message.Message):
    __slots__ = ["machines"]
    MACHINES_FIELD_NUMBER: _ClassVar[int]
    machines: int
    def __init__(self, machines: _Optional[int] = ...) -> None: ...
