from proffer.v1 import exec_pb2 as _exec_pb2
from google.protobuf import descriptor as _descriptor
from typing import ClassVar as _ClassVar

from proffer.v1.exec_pb2 import ExecInput
from proffer.v1.exec_pb2 import ExecStart
from proffer.v1.exec_pb2 import VolumeTransfer
from proffer.v1.exec_pb2 import VolumeImportOptions
from proffer.v1.exec_pb2 import ExecCommand
from proffer.v1.exec_pb2 import TerminalSize
from proffer.v1.exec_pb2 import ExecOutput
DESCRIPTOR: _descriptor.FileDescriptor
