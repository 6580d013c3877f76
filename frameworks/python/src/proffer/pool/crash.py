"""Reads from a dead worker's sandbox what it was doing."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass

import grpc

from proffer.connection import Cluster
from proffer.errors import ProfferError
from proffer.pool.errors import PackageMismatch, PoolError, RequirementsError, VersionMismatch, WorkerStartError
from proffer.pool.remote.protocol import DIRECTORY, POSITION
from proffer.project.prepare import INSTALLATION_FAILED, WRONG_VERSION
from proffer.types import Reason, TaskStatus
from proffer.v1.agent_pb2 import FILE_ACTION_READ, FileRequest
from proffer.v1.operator_pb2_grpc import OperatorServiceStub

READ_TIMEOUT = 15
STDERR_BYTES = 2000
REPORT_BYTES = 256 << 10

ADVICE: dict[type[PoolError], str] = {
    VersionMismatch: "\nSet `python` or `image`, or change the client's version",
    PackageMismatch: "\nPass `requirements` to install packages on the agents, or set `compare_packages=False`",
}


@dataclass
class Crash:
    reason: str
    position: tuple[int, int] | None = None
    """The batch and the index of the running call. None if the sandbox cannot be read."""
    timeout_stack: str | None = None
    """Where the call was, if it exceeded its time limit."""
    stderr: str = ""

    def __str__(self) -> str:
        return f"{self.reason}\nIts standard error ends with:\n{self.stderr}" if self.stderr else self.reason


def describe(status: TaskStatus) -> str:
    cause = "ran out of memory" if status.reason is Reason.CONTAINER_LIMITATION_MEMORY else f"is {status.state}"
    return cause + (f" ({status.reason})" if status.reason else "") + (f": {status.message}" if status.message else "")


def start_error_of(status: TaskStatus) -> type[PoolError]:
    """The error for a task that has ended before it could work."""
    kinds = {WRONG_VERSION: VersionMismatch, INSTALLATION_FAILED: RequirementsError}
    return kinds.get(status.exit_code or 0, WorkerStartError)


def read_crash(cluster: Cluster, framework_id: str, agent_id: str, status: TaskStatus) -> Crash:
    def read(path: str, offset: int, length: int) -> bytes | None:
        request = FileRequest(
            framework_id=framework_id,
            task_id=status.task_id,
            agent_id=agent_id,
            path=path,
            action=FILE_ACTION_READ,
            offset=offset,
            length=length,
        )
        # grpcio raises ValueError if the connection has just been closed.
        with contextlib.suppress(ProfferError, grpc.RpcError, ValueError):
            # This waits for a leader. `Cluster.call` would also wait for an agent that is away.
            cluster.discover()
            chunks = OperatorServiceStub(cluster.leader().channel).ReadFiles(request, timeout=READ_TIMEOUT)
            return b"".join(chunk.bytes for chunk in chunks)
        return None

    crash = Crash(describe(status))
    report = read(f"{DIRECTORY}/position", 0, REPORT_BYTES) or b""
    if len(report) >= POSITION.size:
        crash.position = POSITION.unpack_from(report)
        if stacks := report[POSITION.size :].decode(errors="replace"):
            crash.timeout_stack = _call_stack(stacks)
            return crash
    # The worker redirects its output before it writes its position.
    stderr = read(f"{DIRECTORY}/stderr" if report else "stderr", -STDERR_BYTES, STDERR_BYTES) or b""
    crash.stderr = stderr.decode(errors="replace").strip()
    return crash


def _call_stack(stacks: str) -> str:
    """faulthandler lists the main thread last."""
    lines = stacks.rpartition("(most recent call first):\n")[2].splitlines()
    return "\n".join(reversed([line for line in lines if "_proffer_worker" not in line and '"<string>"' not in line]))
