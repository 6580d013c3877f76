//! The allowed fields of containers, their commands and their volumes.

use super::{
    check::{Fields, Rule, is_allowed_option},
    networks::ENDPOINT,
};
use docker_front_api::{copies, mounts::is_engine_socket};
use serde_json::Value;

/// The engine also reads the fields of `HostConfig` at this level. They are not listed, so they need `privileged`.
pub(super) const CREATE: Fields = &[
    ("Image Cmd Entrypoint Shell ArgsEscaped OnBuild Env User WorkingDir Volumes Healthcheck", Rule::Allowed),
    ("AttachStdin AttachStdout AttachStderr Tty OpenStdin StdinOnce StopTimeout", Rule::Allowed),
    ("Hostname ExposedPorts NetworkDisabled MacAddress", Rule::Allowed),
    ("Domainname", Rule::Option("domainname")),
    ("StopSignal", Rule::Option("stop-signal")),
    ("Labels", Rule::Labels),
    ("HostConfig", Rule::Object(HOST_CONFIG)),
    ("NetworkingConfig", Rule::Object(&[("EndpointsConfig", Rule::Map(ENDPOINT))])),
    // The clients for Java and Node repeat their parameters in the body.
    ("Name Platform AuthConfig", Rule::Removed),
];

pub(super) const HOST_CONFIG: Fields = &[
    ("AutoRemove RestartPolicy ConsoleSize ContainerIDFile Memory MemorySwap CpuShares", Rule::Allowed),
    // The core checks who owns the containers that these name.
    ("Links VolumesFrom", Rule::Allowed),
    ("PublishAllPorts PortBindings", Rule::Allowed),
    ("NetworkMode", Rule::If(|mode| mode != "host")),
    ("PidMode", Rule::If(is_of_container)),
    ("IpcMode", Rule::If(|mode| is_of_container(mode) || is_allowed_option("ipc", mode))),
    ("CgroupnsMode", Rule::OneOf(&["private"])),
    ("Isolation", Rule::OneOf(&["default"])),
    ("Binds", Rule::If(is_allowed_bind)),
    ("Mounts", Rule::List(MOUNT, is_allowed_mount)),
    ("VolumeDriver", LOCAL_DRIVER),
    ("LogConfig", Rule::Object(LOG_CONFIG)),
    ("MaskedPaths ReadonlyPaths", Rule::PrivilegedUnlessNull),
    // Listed for its spelling, because the front reads it.
    ("DeviceRequests", Rule::Privileged),
    ("BlkioWeight", Rule::Option("blkio-weight")),
    ("CapDrop", Rule::Option("cap-drop")),
    ("CpuPeriod", Rule::Option("cpu-period")),
    ("CpuQuota", Rule::Option("cpu-quota")),
    ("CpusetCpus", Rule::Option("cpuset-cpus")),
    ("CpusetMems", Rule::Option("cpuset-mems")),
    ("Dns", Rule::Option("dns")),
    ("DnsOptions", Rule::Option("dns-option")),
    ("DnsSearch", Rule::Option("dns-search")),
    ("ExtraHosts", Rule::Option("add-host")),
    ("Init", Rule::Option("init")),
    ("MemoryReservation", Rule::Option("memory-reservation")),
    ("MemorySwappiness", Rule::Option("memory-swappiness")),
    ("NanoCpus", Rule::Option("cpus")),
    ("PidsLimit", Rule::Option("pids-limit")),
    ("ReadonlyRootfs", Rule::Option("read-only")),
    ("SecurityOpt", Rule::Option("security-opt")),
    ("ShmSize", Rule::Option("shm-size")),
    ("Tmpfs", Rule::Option("tmpfs")),
    ("Ulimits", Rule::Option("ulimit")),
];

/// Other drivers connect to addresses and sockets from the agent's machine.
const LOG_CONFIG: Fields = &[
    ("Type", Rule::OneOf(&["json-file", "local", "none"])),
    ("Config", Rule::Keys(&["max-size", "max-file", "compress", "mode", "max-buffer-size", "tag", "labels", "env"])),
];

const MOUNT: Fields = &[
    ("Type Source Target ReadOnly Consistency TmpfsOptions BindOptions", Rule::Allowed),
    (
        "VolumeOptions",
        Rule::Object(&[
            ("NoCopy Subpath", Rule::Allowed),
            ("Labels", Rule::Labels),
            ("DriverConfig", Rule::Object(&[("Name", LOCAL_DRIVER), ("Options", Rule::Privileged)])),
        ]),
    ),
];

const LOCAL_DRIVER: Rule = Rule::OneOf(&["local"]);

/// With options, the local driver mounts any directory or device of the machine.
pub(super) const VOLUME: Fields =
    &[("Name", Rule::Allowed), ("Labels", Rule::Labels), ("Driver", LOCAL_DRIVER), ("DriverOpts", Rule::Privileged)];

pub(super) const EXEC: Fields = &[
    ("Cmd Env User WorkingDir Tty ConsoleSize AttachStdin AttachStdout AttachStderr Detach DetachKeys", Rule::Allowed),
    // Some clients repeat the container of the path.
    ("Container ContainerId Id", Rule::Removed),
];

fn is_of_container(mode: &Value) -> bool {
    mode.as_str().is_some_and(|mode| mode.starts_with("container:"))
}

fn is_allowed_bind(bind: &Value) -> bool {
    bind.as_str().is_some_and(|bind| match bind.splitn(3, ':').collect::<Vec<_>>()[..] {
        [source, target, ..] => !source.starts_with('/') || is_engine_socket(source, target),
        // A path alone is an anonymous volume.
        _ => true,
    })
}

fn is_allowed_mount(mount: &Value) -> bool {
    let text = |field: &str| mount[field].as_str().unwrap_or_default();
    match text("Type") {
        "volume" | "tmpfs" | copies::DIRECTORY | copies::FILE => true,
        "bind" => is_engine_socket(text("Source"), text("Target")),
        _ => false,
    }
}
