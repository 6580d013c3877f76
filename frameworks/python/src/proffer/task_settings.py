"""The settings of a task that have several parts. Times are in seconds."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field

from proffer.arguments import milliseconds, text_map
from proffer.v1 import types_pb2

CommandLine = str | Sequence[str | os.PathLike[str]]
"""A line for the shell, or a program with its arguments."""


def command_to_proto(command: CommandLine | None, env: Mapping[str, str] | None = None) -> types_pb2.Command:
    environment = text_map("env", env)
    if isinstance(command, str):
        return types_pb2.Command(value=command, shell=True, environment=environment)
    if not isinstance(command, Sequence | None) or not all(isinstance(p, str | os.PathLike) for p in command or ()):
        raise TypeError(f"command: expected a shell line or a list of strings, not {command!r}")
    program, *arguments = [os.fspath(part) for part in command or [""]]
    return types_pb2.Command(value=program, arguments=arguments, environment=environment)


@dataclass(frozen=True)
class Uri:
    """A file to fetch into the sandbox: a URL, or an absolute path on the agent."""

    value: str = ""
    _: KW_ONLY
    extract: bool = True
    executable: bool = False
    cache: bool = False
    output_file: str | None = None
    sha256: str | None = None
    secret: bytes | None = field(default=None, repr=False)
    """The content of a secret file, instead of `value`. The task reads it at `output_file`."""

    def to_proto(self) -> types_pb2.Uri:
        return types_pb2.Uri(
            value=self.value,
            extract=self.extract and self.secret is None,
            executable=self.executable,
            cache=self.cache,
            output_file=self.output_file,
            sha256=self.sha256,
            secret=self.secret,
        )


@dataclass(frozen=True)
class Directory:
    """A directory that the task sees at `path`."""

    path: str
    _: KW_ONLY
    source: str = ""
    """An absolute path on the agent, or the name of a directory that the framework's tasks on one agent share."""
    volume_id: str | None = None
    """A persistent volume among the task's resources, instead of `source`."""
    read_only: bool = False

    def to_proto(self) -> types_pb2.Directory:
        return types_pb2.Directory(
            source=self.source, path=self.path, read_only=self.read_only, volume_id=self.volume_id
        )


@dataclass(frozen=True)
class Mount:
    """Mounts a path of the agent or a Docker volume into a container."""

    source: str
    path: str
    read_only: bool = False


@dataclass(frozen=True)
class Docker:
    """A Docker container."""

    image: str
    _: KW_ONLY
    network: str = "host"
    """"host", "bridge", "none" or the name of a Docker network."""
    publish: Mapping[int, int] = field(default_factory=dict)
    """TCP ports of the container, by port of the agent. The agent's ports must be among the task's ports."""
    publish_udp: Mapping[int, int] = field(default_factory=dict)
    volumes: Sequence[Mount] = ()
    options: Mapping[str, str] | Sequence[tuple[str, str]] = ()
    """Further options of ``docker run``, such as ``{"shm-size": "1g"}``."""
    entrypoint: Sequence[str] | None = None
    force_pull: bool = False
    privileged: bool = False
    hostname: str | None = None
    labels: Mapping[str, str] = field(default_factory=dict)
    credentials: str | None = field(default=None, repr=False)
    """Registry credentials in the form of Docker's config.json."""
    required_sources: Sequence[str] = ()
    """Sources of volumes that must already exist on the agent."""

    def to_proto(self) -> types_pb2.Docker:
        networks = {
            "host": types_pb2.DOCKER_NETWORK_HOST,
            "bridge": types_pb2.DOCKER_NETWORK_BRIDGE,
            "none": types_pb2.DOCKER_NETWORK_NONE,
        }
        options = self.options.items() if isinstance(self.options, Mapping) else self.options
        return types_pb2.Docker(
            image=self.image,
            force_pull=self.force_pull,
            network=networks.get(self.network, types_pb2.DOCKER_NETWORK_NAMED),
            network_name="" if self.network in networks else self.network,
            port_mappings=[
                types_pb2.PortMapping(host_port=host, container_port=container, udp=udp)
                for udp, ports in ((False, self.publish), (True, self.publish_udp))
                for host, container in ports.items()
            ],
            privileged=self.privileged,
            entrypoint=None if self.entrypoint is None else types_pb2.Arguments(values=self.entrypoint),
            volumes=[
                types_pb2.Mount(source=mount.source, container_path=mount.path, read_only=mount.read_only)
                for mount in self.volumes
            ],
            labels=text_map("labels", self.labels),
            hostname=self.hostname,
            options=[types_pb2.DockerOption(name=name, value=value) for name, value in options],
            credentials=self.credentials,
            required_sources=self.required_sources,
        )


@dataclass(frozen=True, kw_only=True)
class HealthCheck:
    """A health check. Set exactly one of `command` and the ports `http`, `https`, `tcp` and `grpc`."""

    command: CommandLine | None = None
    http: int | None = None
    https: int | None = None
    tcp: int | None = None
    grpc: int | None = None
    env: Mapping[str, str] | None = None
    path: str = "/"
    service: str = ""
    """The gRPC service to ask about. Default: the whole server."""
    delay: float = 0
    interval: float = 10
    timeout: float = 20
    grace_period: float = 10
    """Failures don't count for this long after the start."""
    consecutive_failures: int = 3
    """The task is killed after this many failures in a row. 0 means never."""

    def __post_init__(self) -> None:
        if sum(probe is not None for probe in (self.command, self.http, self.https, self.tcp, self.grpc)) != 1:
            raise ValueError("a health check needs exactly one of command, http, https, tcp and grpc")

    def to_proto(self) -> types_pb2.HealthCheck:
        check = types_pb2.HealthCheck(
            delay_ms=milliseconds("delay", self.delay),
            interval_ms=milliseconds("interval", self.interval),
            timeout_ms=milliseconds("timeout", self.timeout),
            grace_period_ms=milliseconds("grace_period", self.grace_period),
            consecutive_failures=self.consecutive_failures,
        )
        if self.command is not None:
            check.command.command.CopyFrom(command_to_proto(self.command, self.env))
        elif self.tcp is not None:
            check.tcp.port = self.tcp
        elif self.grpc is not None:
            check.grpc.CopyFrom(types_pb2.GrpcProbe(port=self.grpc, service=self.service))
        else:
            scheme, port = ("http", self.http) if self.https is None else ("https", self.https)
            check.http.CopyFrom(types_pb2.HttpProbe(scheme=scheme, port=port or 0, path=self.path))
        return check


@dataclass(frozen=True)
class DiscoveryPort:
    """A port that others can find."""

    number: int
    name: str = ""
    protocol: str = "tcp"


@dataclass(frozen=True)
class Discovery:
    """Information for service discovery. The name defaults to the task's name."""

    name: str = ""
    ports: Sequence[DiscoveryPort] = ()
    labels: Mapping[str, str] = field(default_factory=dict)

    def to_proto(self) -> types_pb2.Discovery:
        ports = [types_pb2.DiscoveryPort(number=p.number, name=p.name, protocol=p.protocol) for p in self.ports]
        return types_pb2.Discovery(name=self.name, ports=ports, labels=text_map("labels", self.labels))


@dataclass(frozen=True)
class PrivateIpc:
    """A private IPC namespace with a /dev/shm of `shm_size` MiB. Tasks on one agent share it if they use one name."""

    shm_size: int
    name: str | None = None
