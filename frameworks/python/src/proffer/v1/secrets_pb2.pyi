from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ChangeSecretRequest(_message.Message):
    __slots__ = ["name", "on_behalf_of", "remove_by_force", "roll_back", "set"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ON_BEHALF_OF_FIELD_NUMBER: _ClassVar[int]
    REMOVE_BY_FORCE_FIELD_NUMBER: _ClassVar[int]
    ROLL_BACK_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    name: str
    on_behalf_of: str
    remove_by_force: bool
    roll_back: int
    set: bytes
    def __init__(self, name: _Optional[str] = ..., on_behalf_of: _Optional[str] = ..., set: _Optional[bytes] = ..., roll_back: _Optional[int] = ..., remove_by_force: bool = ...) -> None: ...

class HoldSecretsRequest(_message.Message):
    __slots__ = ["framework", "holds"]
    class HoldsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    FRAMEWORK_FIELD_NUMBER: _ClassVar[int]
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    framework: str
    holds: _containers.ScalarMap[str, int]
    def __init__(self, framework: _Optional[str] = ..., holds: _Optional[_Mapping[str, int]] = ...) -> None: ...

class HoldSecretsResponse(_message.Message):
    __slots__ = ["concerns_marathon"]
    CONCERNS_MARATHON_FIELD_NUMBER: _ClassVar[int]
    concerns_marathon: bool
    def __init__(self, concerns_marathon: bool = ...) -> None: ...

class ListSecretsRequest(_message.Message):
    __slots__ = ["after", "name"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    after: str
    name: str
    def __init__(self, name: _Optional[str] = ..., after: _Optional[str] = ...) -> None: ...

class ListSecretsResponse(_message.Message):
    __slots__ = ["secrets"]
    SECRETS_FIELD_NUMBER: _ClassVar[int]
    secrets: _containers.RepeatedCompositeFieldContainer[SecretRecord]
    def __init__(self, secrets: _Optional[_Iterable[_Union[SecretRecord, _Mapping]]] = ...) -> None: ...

class PublishSecretRequest(_message.Message):
    __slots__ = ["secret", "value"]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    secret: SecretRecord
    value: SecretValue
    def __init__(self, secret: _Optional[_Union[SecretRecord, _Mapping]] = ..., value: _Optional[_Union[SecretValue, _Mapping]] = ...) -> None: ...

class PublishSecretResponse(_message.Message):
    __slots__ = ["is_outdated", "lacks"]
    IS_OUTDATED_FIELD_NUMBER: _ClassVar[int]
    LACKS_FIELD_NUMBER: _ClassVar[int]
    is_outdated: bool
    lacks: int
    def __init__(self, lacks: _Optional[int] = ..., is_outdated: bool = ...) -> None: ...

class ReadSecretRequest(_message.Message):
    __slots__ = ["name", "on_behalf_of", "version"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ON_BEHALF_OF_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    on_behalf_of: str
    version: int
    def __init__(self, name: _Optional[str] = ..., on_behalf_of: _Optional[str] = ..., version: _Optional[int] = ...) -> None: ...

class SecretRecord(_message.Message):
    __slots__ = ["current", "last", "name", "taken_by", "versions"]
    CURRENT_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TAKEN_BY_FIELD_NUMBER: _ClassVar[int]
    VERSIONS_FIELD_NUMBER: _ClassVar[int]
    current: int
    last: int
    name: str
    taken_by: str
    versions: _containers.RepeatedCompositeFieldContainer[SecretVersion]
    def __init__(self, name: _Optional[str] = ..., current: _Optional[int] = ..., last: _Optional[int] = ..., versions: _Optional[_Iterable[_Union[SecretVersion, _Mapping]]] = ..., taken_by: _Optional[str] = ...) -> None: ...

class SecretValue(_message.Message):
    __slots__ = ["value", "version"]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    value: bytes
    version: int
    def __init__(self, version: _Optional[int] = ..., value: _Optional[bytes] = ...) -> None: ...

class SecretVersion(_message.Message):
    __slots__ = ["created_ms", "number", "principal", "replaced"]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    REPLACED_FIELD_NUMBER: _ClassVar[int]
    created_ms: int
    number: int
    principal: str
    replaced: int
    def __init__(self, number: _Optional[int] = ..., created_ms: _Optional[int] = ..., principal: _Optional[str] = ..., replaced: _Optional[int] = ...) -> None: ...

class TakeSecretRequest(_message.Message):
    __slots__ = ["framework_id", "name", "on_behalf_of"]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ON_BEHALF_OF_FIELD_NUMBER: _ClassVar[int]
    framework_id: str
    name: str
    on_behalf_of: str
    def __init__(self, name: _Optional[str] = ..., on_behalf_of: _Optional[str] = ..., framework_id: _Optional[str] = ...) -> None: ...
