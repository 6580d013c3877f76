from proffer.v1 import status_pb2 as _status_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class HistoryEvent(_message.Message):
    __slots__ = ["details", "id", "is_failure", "kind", "output", "owner", "principal", "subjects", "summary", "time_ms"]
    class DetailsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    IS_FAILURE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    SUBJECTS_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    details: _containers.ScalarMap[str, str]
    id: str
    is_failure: bool
    kind: str
    output: str
    owner: str
    principal: str
    subjects: _containers.RepeatedCompositeFieldContainer[_status_pb2.Subject]
    summary: str
    time_ms: int
    def __init__(self, id: _Optional[str] = ..., time_ms: _Optional[int] = ..., kind: _Optional[str] = ..., subjects: _Optional[_Iterable[_Union[_status_pb2.Subject, _Mapping]]] = ..., summary: _Optional[str] = ..., is_failure: bool = ..., principal: _Optional[str] = ..., owner: _Optional[str] = ..., details: _Optional[_Mapping[str, str]] = ..., output: _Optional[str] = ...) -> None: ...

class ListEventsRequest(_message.Message):
    __slots__ = ["failures_only", "kinds", "limit", "page_token", "since_ms", "subject", "until_ms", "without_kinds", "words"]
    FAILURES_ONLY_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_KINDS_FIELD_NUMBER: _ClassVar[int]
    WORDS_FIELD_NUMBER: _ClassVar[int]
    failures_only: bool
    kinds: _containers.RepeatedScalarFieldContainer[str]
    limit: int
    page_token: str
    since_ms: int
    subject: _status_pb2.Subject
    until_ms: int
    without_kinds: _containers.RepeatedScalarFieldContainer[str]
    words: str
    def __init__(self, subject: _Optional[_Union[_status_pb2.Subject, _Mapping]] = ..., since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., kinds: _Optional[_Iterable[str]] = ..., without_kinds: _Optional[_Iterable[str]] = ..., words: _Optional[str] = ..., failures_only: bool = ..., limit: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListEventsResponse(_message.Message):
    __slots__ = ["events", "next_page_token"]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[HistoryEvent]
    next_page_token: str
    def __init__(self, events: _Optional[_Iterable[_Union[HistoryEvent, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ReplicateEventsRequest(_message.Message):
    __slots__ = ["after", "positions_of", "store"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_OF_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    after: int
    positions_of: str
    store: str
    def __init__(self, store: _Optional[str] = ..., positions_of: _Optional[str] = ..., after: _Optional[int] = ...) -> None: ...

class ReplicateEventsResponse(_message.Message):
    __slots__ = ["events", "position", "store"]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[HistoryEvent]
    position: int
    store: str
    def __init__(self, store: _Optional[str] = ..., events: _Optional[_Iterable[_Union[HistoryEvent, _Mapping]]] = ..., position: _Optional[int] = ...) -> None: ...

class ReportEventsRequest(_message.Message):
    __slots__ = ["events", "store"]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[HistoryEvent]
    store: str
    def __init__(self, store: _Optional[str] = ..., events: _Optional[_Iterable[_Union[HistoryEvent, _Mapping]]] = ...) -> None: ...

class ReportEventsResponse(_message.Message):
    __slots__ = ["store"]
    STORE_FIELD_NUMBER: _ClassVar[int]
    store: str
    def __init__(self, store: _Optional[str] = ...) -> None: ...
