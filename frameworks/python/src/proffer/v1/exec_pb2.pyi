from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ExecCommand(_message.Message):
    __slots__ = ["arguments", "terminal", "terminal_type"]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    TERMINAL_FIELD_NUMBER: _ClassVar[int]
    TERMINAL_TYPE_FIELD_NUMBER: _ClassVar[int]
    arguments: _containers.RepeatedScalarFieldContainer[str]
    terminal: TerminalSize
    terminal_type: str
    def __init__(self, arguments: _Optional[_Iterable[str]] = ..., terminal: _Optional[_Union[TerminalSize, _Mapping]] = ..., terminal_type: _Optional[str] = ...) -> None: ...

class ExecInput(_message.Message):
    __slots__ = ["data", "end_of_input", "resize", "start", "volume"]
    DATA_FIELD_NUMBER: _ClassVar[int]
    END_OF_INPUT_FIELD_NUMBER: _ClassVar[int]
    RESIZE_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    end_of_input: bool
    resize: TerminalSize
    start: ExecStart
    volume: VolumeTransfer
    def __init__(self, start: _Optional[_Union[ExecStart, _Mapping]] = ..., data: _Optional[bytes] = ..., end_of_input: bool = ..., resize: _Optional[_Union[TerminalSize, _Mapping]] = ..., volume: _Optional[_Union[VolumeTransfer, _Mapping]] = ...) -> None: ...

class ExecOutput(_message.Message):
    __slots__ = ["exit_code", "expected_bytes", "input_taken", "stderr", "stdout"]
    EXIT_CODE_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_BYTES_FIELD_NUMBER: _ClassVar[int]
    INPUT_TAKEN_FIELD_NUMBER: _ClassVar[int]
    STDERR_FIELD_NUMBER: _ClassVar[int]
    STDOUT_FIELD_NUMBER: _ClassVar[int]
    exit_code: int
    expected_bytes: int
    input_taken: int
    stderr: bytes
    stdout: bytes
    def __init__(self, stdout: _Optional[bytes] = ..., stderr: _Optional[bytes] = ..., input_taken: _Optional[int] = ..., exit_code: _Optional[int] = ..., expected_bytes: _Optional[int] = ...) -> None: ...

class ExecStart(_message.Message):
    __slots__ = ["command", "copy_in", "copy_out", "framework_id", "task_id"]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    COPY_IN_FIELD_NUMBER: _ClassVar[int]
    COPY_OUT_FIELD_NUMBER: _ClassVar[int]
    FRAMEWORK_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    command: ExecCommand
    copy_in: str
    copy_out: str
    framework_id: str
    task_id: str
    def __init__(self, framework_id: _Optional[str] = ..., task_id: _Optional[str] = ..., command: _Optional[_Union[ExecCommand, _Mapping]] = ..., copy_in: _Optional[str] = ..., copy_out: _Optional[str] = ...) -> None: ...

class TerminalSize(_message.Message):
    __slots__ = ["columns", "rows"]
    COLUMNS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    columns: int
    rows: int
    def __init__(self, rows: _Optional[int] = ..., columns: _Optional[int] = ...) -> None: ...

class VolumeImportOptions(_message.Message):
    __slots__ = ["content_bytes", "replace"]
    CONTENT_BYTES_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    content_bytes: int
    replace: bool
    def __init__(self, replace: bool = ..., content_bytes: _Optional[int] = ...) -> None: ...

class VolumeTransfer(_message.Message):
    __slots__ = ["agent_id", "import_options", "volume_id"]
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    IMPORT_OPTIONS_FIELD_NUMBER: _ClassVar[int]
    VOLUME_ID_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    import_options: VolumeImportOptions
    volume_id: str
    def __init__(self, agent_id: _Optional[str] = ..., volume_id: _Optional[str] = ..., import_options: _Optional[_Union[VolumeImportOptions, _Mapping]] = ...) -> None: ...
