"""Descriptions of tasks and custom executors."""

from __future__ import annotations

import math
import os
from collections.abc import Iterable, Mapping

from proffer.arguments import one_or_many, optional_milliseconds, text_map, valid_id
from proffer.login import own_login
from proffer.resources import Resources, format_value, mebibytes
from proffer.task_settings import (
    CommandLine,
    Directory,
    Discovery,
    Docker,
    HealthCheck,
    PrivateIpc,
    Uri,
    command_to_proto,
)
from proffer.v1 import types_pb2

_KEEP_PLACE_MAX = 600


class Task:
    """The immutable description of a task, such as ``Task("a", ["echo", "hello"], cpus=0.1, mem=32)``.

    Sizes are in MiB or like ``"2GiB"``, and times are in seconds. An invalid argument raises ValueError or TypeError.

    Args:
        id: An id that the framework has never used before.
        command: A program with its arguments, or a line for the shell.
        resources: Further resources, for example those that `Packing.take` returns.
        cpus_limit: The most CPUs that the task may use. Default: all idle ones.
        mem_limit: Lets the task use more than `mem`; `math.inf` is unlimited. If the machine runs out of memory, such
            tasks are killed first.
        name: The display name. Default: the id.
        user: The Unix user. Default: the framework's user.
        login: Gives a process that runs as an account that account's home, and this program's group and umask.
        working_directory: A path in the sandbox, or an absolute path in a container.
        uris: Files to fetch into the sandbox first.
        rlimits: Soft and hard limits by name, such as ``{"NOFILE": (1024, 4096)}``. None is unlimited.
        pids_max: The maximum number of processes and threads. 0 is unlimited. Default: the agent's limit.
        container: A Docker image, or all settings of a container.
        kill_grace: The time between SIGTERM and SIGKILL. Default: the agent's setting.
        kill_drain: The time between a kill and SIGTERM, in which load balancers take the task out of service.
        max_completion_time: A time limit, after which the task fails.
        keep_place: After the task ends, the master keeps its room for a replacement for up to this long. At most 600.
        demand_id: The demand that the task serves. It then uses up that demand's kept room, and no other's.
        successor_of: An earlier task of the same launch. This task waits on the agent and takes over its resources.
        exclusive_cores: Gives the task one core per CPU that no other such task gets.
        report_usage: Requests `TaskStatus.usage` in the terminal update.
        report_output: Requests `TaskStatus.output` in the terminal update.
        keep_output: How many MiB the agent keeps of each of stdout and stderr.
        owner: The user for whom the task runs. That user may see it and read its files.
        app_id: The task's app or pod.
        job_id: The task's batch job.
        data: Data for a custom executor.
    """

    __slots__ = ("_info", "_resources")

    def __init__(
        self,
        id: str,
        command: CommandLine | None = None,
        *,
        cpus: float = 0,
        mem: float | str = 0,
        disk: float | str = 0,
        gpus: float = 0,
        ports: Iterable[int] = (),
        resources: Resources | str | None = None,
        cpus_limit: float | None = None,
        mem_limit: float | str | None = None,
        name: str | None = None,
        env: Mapping[str, str] | None = None,
        user: str | None = None,
        login: bool = False,
        working_directory: str | None = None,
        uris: Iterable[Uri | str] = (),
        directories: Iterable[Directory] = (),
        rlimits: Mapping[str, tuple[int | None, int | None]] | None = None,
        pids_max: int | None = None,
        container: Docker | str | None = None,
        health_check: HealthCheck | None = None,
        kill_grace: float | None = None,
        kill_drain: float | None = None,
        max_completion_time: float | None = None,
        keep_place: float | None = None,
        demand_id: str | None = None,
        labels: Mapping[str, str] | None = None,
        successor_of: str | None = None,
        exclusive_cores: bool = False,
        report_usage: bool = False,
        report_output: bool = False,
        private_ipc: PrivateIpc | None = None,
        keep_output: int | None = None,
        owner: str | None = None,
        app_id: str | None = None,
        job_id: int | None = None,
        data: bytes = b"",
        discovery: Discovery | None = None,
    ) -> None:
        self._resources = _total(Resources(cpus=cpus, mem=mem, disk=disk, gpus=gpus, ports=ports), resources)
        docker = Docker(container) if isinstance(container, str) else container
        ipc = types_pb2.PrivateIpc(shm_size_mib=private_ipc.shm_size, name=private_ipc.name) if private_ipc else None
        self._info = types_pb2.TaskInfo(
            id=valid_id("task id", id),
            name=name or id,
            resources=self._resources.to_proto(),
            command=_command(command, env, user, uris),
            container=types_pb2.Container(docker=docker.to_proto()) if docker else None,
            health_check=health_check.to_proto() if health_check else None,
            kill_grace_ms=optional_milliseconds("kill_grace", kill_grace),
            kill_drain_ms=optional_milliseconds("kill_drain", kill_drain),
            max_completion_time_ms=optional_milliseconds("max_completion_time", max_completion_time),
            keep_place_ms=optional_milliseconds("keep_place", keep_place),
            demand_id=demand_id or "",
            login=own_login() if login else None,
            labels=text_map("labels", labels),
            data=_data(data),
            discovery=discovery.to_proto() if discovery else None,
            successor_of=successor_of or "",
            private_ipc=ipc,
            keep_output_mib=keep_output,
            owner=owner or "",
            app_id=app_id or "",
            job_id=job_id,
            limits=_limits(self._resources, cpus_limit, mem_limit),
        )
        switches = {"exclusive_cores": exclusive_cores, "report_usage": report_usage, "report_output": report_output}
        for switch in filter(switches.get, switches):
            setattr(self._info, switch, True)
        limits = [types_pb2.Rlimit(name=key, soft=soft, hard=hard) for key, (soft, hard) in (rlimits or {}).items()]
        mounts = [directory.to_proto() for directory in one_or_many("directories", Directory, directories)]
        self._info.command.MergeFrom(
            types_pb2.Command(
                working_directory=working_directory, rlimits=limits, directories=mounts, pids_max=pids_max
            )
        )
        _check(self._info)
        _add_old_forms(self._info)

    @classmethod
    def from_proto(cls, info: types_pb2.TaskInfo) -> Task:
        task = cls.__new__(cls)
        task._info = _copy(info)
        task._resources = Resources.from_proto(info.resources)
        return task

    def to_proto(self) -> types_pb2.TaskInfo:
        return _copy(self._info)

    def with_resources(self, resources: Resources) -> Task:
        """The same task with other resources."""
        task = Task.from_proto(self._info)
        task._resources = resources
        del task._info.resources[:]
        task._info.resources.extend(resources.to_proto())
        return task

    def _for_launch(self, task_id: str, resources: Resources, successor_of: str | None) -> Task:
        task = self.with_resources(resources)
        task._info.id, task._info.successor_of = task_id, successor_of or ""
        _add_old_forms(task._info)
        return task

    @property
    def id(self) -> str:
        return self._info.id

    @property
    def name(self) -> str:
        return self._info.name or self._info.id

    @property
    def resources(self) -> Resources:
        """All resources of the task."""
        return self._resources

    @property
    def command(self) -> str | list[str] | None:
        command = self._info.command
        if not command.value:
            return None
        return command.value if command.shell else [command.value, *command.arguments]

    @property
    def env(self) -> dict[str, str]:
        return dict(self._info.command.environment)

    @property
    def labels(self) -> dict[str, str]:
        return dict(self._info.labels)

    @property
    def data(self) -> bytes:
        return self._info.data

    @property
    def max_completion_time(self) -> float | None:
        return self._info.max_completion_time_ms / 1000 if self._info.HasField("max_completion_time_ms") else None

    @property
    def successor_of(self) -> str | None:
        return self._info.successor_of or None

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Task) and self._info == other._info

    def __hash__(self) -> int:
        return hash(self.id)

    def __repr__(self) -> str:
        return f"<Task {self.id} {self._resources}>"


class ExecutorInfo:
    """The description of a custom executor. It needs its resources in addition to those of its tasks.

    Args:
        project: A folder. The command runs in a copy of it, and can import the package `proffer`.
        requirements: A list or a file of packages. The command's `python` has them, and what `proffer` needs.
    """

    __slots__ = ("_info", "_resources")

    def __init__(
        self,
        id: str,
        command: CommandLine,
        *,
        cpus: float = 0,
        mem: float | str = 0,
        resources: Resources | str | None = None,
        name: str | None = None,
        env: Mapping[str, str] | None = None,
        user: str | None = None,
        uris: Iterable[Uri | str] = (),
        data: bytes = b"",
        project: str | os.PathLike[str] | None = None,
        requirements: str | os.PathLike[str] | Iterable[str] | None = None,
    ) -> None:
        if project is not None or requirements is not None:
            from proffer.project.executor import with_project

            command, variables = with_project(command, project, requirements, text_map("env", env))
            env = text_map("env", env) | variables
        self._resources = _total(Resources(cpus=cpus, mem=mem), resources)
        self._info = types_pb2.ExecutorInfo(
            id=valid_id("executor id", id),
            name=name or id,
            command=_command(command, env, user, uris),
            resources=self._resources.to_proto(),
            data=_data(data),
        )
        if not self._info.command.value.strip():
            raise ValueError("command: missing; an executor needs a command")

    def to_proto(self) -> types_pb2.ExecutorInfo:
        info = types_pb2.ExecutorInfo()
        info.CopyFrom(self._info)
        return info

    @property
    def id(self) -> str:
        return self._info.id

    @property
    def resources(self) -> Resources:
        return self._resources

    def with_resources(self, resources: Resources) -> ExecutorInfo:
        """The same executor with other resources, such as the reserved ones of an offer."""
        executor = object.__new__(ExecutorInfo)
        executor._info, executor._resources = self.to_proto(), resources
        del executor._info.resources[:]
        executor._info.resources.extend(resources.to_proto())
        return executor

    def __repr__(self) -> str:
        return f"<ExecutorInfo {self.id} {self._resources}>"


def _copy(info: types_pb2.TaskInfo) -> types_pb2.TaskInfo:
    copy = types_pb2.TaskInfo()
    copy.CopyFrom(info)
    return copy


def _total(named: Resources, further: Resources | str | None) -> Resources:
    if not isinstance(further, Resources | str | None):
        raise TypeError(f"resources: expected Resources or a text such as 'cpus:1;mem:64', not {further!r}")
    total = named + (Resources.parse(further) if isinstance(further, str) else further) if further else named
    for name in ("mem", "disk"):
        if 0 < total.amount(name) < 1:
            raise ValueError(f"{name}: {total.amount(name)} is less than 1 MiB")
    if total.gpus % 1:
        raise ValueError(f"gpus: {total.gpus} is not a whole number")
    return total


def _limits(resources: Resources, cpus: float | None, mem: float | str | None) -> types_pb2.ResourceLimits | None:
    if cpus is None and mem is None:
        return None
    mem = None if mem is None else mebibytes(mem, "mem_limit")
    return types_pb2.ResourceLimits(
        cpus_milli=_limit("cpus_limit", cpus, max(resources.amount("cpus"), 0.001)),
        mem_milli=_limit("mem_limit", mem, max(resources.amount("mem"), 1)),
    )


def _limit(name: str, amount: float | None, least: float) -> int | None:
    if amount is None:
        return None
    if not isinstance(amount, int | float):
        raise TypeError(f"{name}: expected a number, not {amount!r}")
    if not amount >= least:
        raise ValueError(f"{name}: must be at least {least:g}, not {amount:g}")
    return 0 if math.isinf(amount) else round(amount * 1000)


def _data(data: bytes) -> bytes:
    if not isinstance(data, bytes):
        raise TypeError(f"data: expected bytes, not {type(data).__name__}")
    return data


def _command(
    line: CommandLine | None, env: Mapping[str, str] | None, user: str | None, uris: Iterable[Uri | str]
) -> types_pb2.Command:
    command = command_to_proto(line, env)
    for uri in [uris] if isinstance(uris, Uri | str) else uris:
        command.uris.append((Uri(uri) if isinstance(uri, str) else uri).to_proto())
    if user is not None:
        command.user = user
    return command


def _check(info: types_pb2.TaskInfo) -> None:
    if not (info.command.value.strip() or info.HasField("container") or info.data or info.labels):
        raise ValueError("command: missing; a task needs a command, a container, or data or labels for its executor")
    if not info.resources:
        raise ValueError("resources: missing; a task needs some cpus, mem, disk, gpus or ports")
    if info.keep_place_ms > _KEEP_PLACE_MAX * 1000:
        raise ValueError(f"keep_place: must be at most {_KEEP_PLACE_MAX} seconds")
    if info.HasField("keep_output_mib") and not info.keep_output_mib:
        raise ValueError("keep_output: must be at least 1 MiB")
    if info.HasField("private_ipc") and not info.private_ipc.shm_size_mib:
        raise ValueError("private_ipc: must be at least 1 MiB")


def _add_old_forms(info: types_pb2.TaskInfo) -> None:
    """Masters before 0.3 ignore the fields, and read these labels and variables instead."""
    ipc = info.private_ipc
    limits = {field.name.removesuffix("_milli"): milli for field, milli in info.limits.ListFields()}
    parts = [f"{name}:{format_value(milli) if milli else 'unlimited'}" for name, milli in limits.items()]
    labels = {
        "proffer.limits": ";".join(parts),
        "proffer.successor_of": info.successor_of,
        "proffer.owner": info.owner,
        "proffer.path": info.app_id,
        "proffer.job": info.HasField("job_id") and str(info.job_id),
        "proffer.report_output": info.report_output and "1",
    }
    variables = {
        "PROFFER_EXCLUSIVE_CORES": info.exclusive_cores and "1",
        "PROFFER_REPORT_USAGE": info.report_usage and "1",
        "PROFFER_KEEP_OUTPUT": info.keep_output_mib and str(info.keep_output_mib),
        "PROFFER_PRIVATE_IPC": ipc.shm_size_mib and f"{ipc.shm_size_mib}{':' * ipc.HasField('name')}{ipc.name}",
    }
    info.labels.update({name: str(value) for name, value in labels.items() if value})
    info.command.environment.update({name: str(value) for name, value in variables.items() if value})
