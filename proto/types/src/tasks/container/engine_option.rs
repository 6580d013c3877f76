//! The options of `docker run` that have no field of their own in a container's description.

use std::net::IpAddr;

/// An option of `docker run`, as text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EngineOption {
    /// The option's name, without the leading dashes.
    pub name: String,
    /// The option's value. A flag that takes no value on the command line has `true` or `false`.
    pub value: String,
}

/// The parsed value of an [`EngineOption`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Setting {
    /// `add-host` adds a host name to the container, as `name:address`.
    AddHost(String),
    /// `cap-add` adds a Linux capability.
    AddCapability(String),
    /// `cap-drop` drops a Linux capability.
    DropCapability(String),
    /// `cpus` limits the CPU time, in billionths of a CPU.
    MostCpus(i64),
    /// `cpuset-cpus` lists the CPUs that the container may use, such as `0-3,6`.
    CpuSet(String),
    /// `device` passes a device of the machine into the container.
    Device(Device),
    /// `dns` adds a name server.
    NameServer(IpAddr),
    /// `dns-option` adds an option for the resolver.
    NameOption(String),
    /// `dns-search` adds a search domain.
    SearchDomain(String),
    /// `group-add` adds a supplementary group.
    Group(String),
    /// `init` says whether an init process reaps orphans in the container.
    Init(bool),
    /// `ipc` selects the IPC namespace.
    IpcMode(String),
    /// `log-driver` selects the log driver.
    LogDriver(String),
    /// `log-opt` sets an option of the log driver, as a name and a value.
    LogOption(String, String),
    /// `memory-swap` limits memory and swap together, in bytes. -1 means unlimited.
    MemoryAndSwap(i64),
    /// `memory-swappiness` sets how readily the kernel swaps, from 0 to 100.
    Swappiness(i64),
    /// `oom-score-adj` adjusts the score for out-of-memory kills, from -1000 to 1000.
    OomScore(i64),
    /// `pid` selects the PID namespace.
    PidMode(String),
    /// `pids-limit` limits the number of processes. -1 means unlimited.
    MostProcesses(i64),
    /// `read-only` says whether the root file system is read-only.
    ReadOnly(bool),
    /// `runtime` selects the container runtime.
    Runtime(String),
    /// `security-opt` sets a security option.
    Security(String),
    /// `security-opt=systempaths=unconfined` leaves all paths in `/proc` and `/sys` visible and writable.
    SystemPaths,
    /// `shm-size` sets the size of `/dev/shm`, in bytes.
    SharedMemory(i64),
    /// `stop-signal` names the signal that asks the container to stop.
    StopSignal(String),
    /// `sysctl` sets a kernel parameter, as a name and a value.
    KernelParameter(String, String),
    /// `tmpfs` mounts a tmpfs, given by its path and its mount options.
    TemporaryFiles(String, String),
    /// `ulimit` sets a limit, given by its name, soft value and hard value. -1 means unlimited.
    ResourceLimit(String, i64, i64),
    /// `userns` selects the user namespace.
    UserMode(String),
    /// `uts` selects the UTS namespace.
    UtsMode(String),
    /// `blkio-weight` sets the weight for disk I/O, from 10 to 1000.
    DiskWeight(u16),
    /// `cgroup-parent` selects the parent cgroup.
    CgroupParent(String),
    /// `cgroupns` says whether the container has its own cgroup namespace.
    PrivateCgroups(bool),
    /// `cpu-period` sets the period of the CPU quota, in microseconds.
    CpuPeriod(i64),
    /// `cpu-quota` limits the CPU time in each period, in microseconds. -1 means unlimited.
    CpuQuota(i64),
    /// `cpuset-mems` lists the memory nodes that the container may use, such as `0-1`.
    MemoryNodes(String),
    /// `device-cgroup-rule` allows access to devices, with a rule such as `c 1:3 mr`.
    DeviceRule(String),
    /// `domainname` sets the container's domain name.
    DomainName(String),
    /// `link` names another container, and the alias under which this container finds it.
    Link(String),
    /// `memory-reservation` sets how many bytes the container keeps when memory is short.
    MemoryReservation(i64),
    /// `oom-kill-disable` says whether the container is exempt from out-of-memory kills.
    NeverOutOfMemory(bool),
    /// `storage-opt` sets an option of the storage driver, as a name and a value.
    StorageOption(String, String),
    /// `volume-driver` selects the volume driver.
    VolumeDriver(String),
    /// `volumes-from` mounts the volumes of another container. The suffix `:ro` makes them read-only.
    VolumesFrom(String),
}

/// A device of the machine in a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    /// The device's path on the machine.
    pub on_host: String,
    /// The device's path in the container.
    pub in_container: String,
    /// The allowed access, as a combination of `r` (read), `w` (write) and `m` (create the device file with `mknod`).
    pub permissions: String,
}

impl EngineOption {
    /// If this option names a seccomp profile that the agent has to read from a file, returns the profile's name.
    #[must_use]
    pub fn seccomp_profile(&self) -> Option<&str> {
        let (key, name) = self.value.split_once(['=', ':'])?;
        (self.name == "security-opt" && key == "seccomp" && is_profile_name(name)).then_some(name)
    }

    /// The names of all supported options.
    pub const NAMES: [&str; 43] = [
        "add-host",
        "blkio-weight",
        "cap-add",
        "cap-drop",
        "cgroup-parent",
        "cgroupns",
        "cpu-period",
        "cpu-quota",
        "cpus",
        "cpuset-cpus",
        "cpuset-mems",
        "device",
        "device-cgroup-rule",
        "dns",
        "dns-option",
        "dns-search",
        "domainname",
        "group-add",
        "init",
        "ipc",
        "link",
        "log-driver",
        "log-opt",
        "memory-reservation",
        "memory-swap",
        "memory-swappiness",
        "oom-kill-disable",
        "oom-score-adj",
        "pid",
        "pids-limit",
        "read-only",
        "runtime",
        "security-opt",
        "shm-size",
        "stop-signal",
        "storage-opt",
        "sysctl",
        "tmpfs",
        "ulimit",
        "userns",
        "uts",
        "volume-driver",
        "volumes-from",
    ];

    /// Parses the option's value.
    ///
    /// # Errors
    /// The message says how the value must be written, or that the option is not supported.
    pub fn setting(&self) -> Result<Setting, String> {
        let form = match self.read() {
            Ok(setting) => return Ok(setting),
            Err(form) => form,
        };
        if Self::NAMES.contains(&self.name.as_str()) {
            return Err(format!("the option '{}' must be {form}, not {:?}", self.name, self.value));
        }
        Err(format!("the option '{}' is not supported; supported are {}", self.name, Self::NAMES.join(", ")))
    }

    /// Parses the option's value. The error describes the expected form.
    fn read(&self) -> Result<Setting, &'static str> {
        let value = self.value.as_str();
        let text = || if value.is_empty() { Err("a text") } else { Ok(value.to_owned()) };
        let flag = || value.parse().map_err(|_| "true or false");
        let pair = || {
            let pair = value.split_once('=').filter(|(name, _)| !name.is_empty());
            pair.map(|(name, value)| (name.to_owned(), value.to_owned())).ok_or("name=value")
        };
        Ok(match self.name.as_str() {
            "add-host" => Setting::AddHost(host(value).ok_or("name:address")?),
            "cap-add" => Setting::AddCapability(text()?),
            "cap-drop" => Setting::DropCapability(text()?),
            "cpus" => Setting::MostCpus(billionths(value).ok_or("a number of processors such as 1.5")?),
            "cpuset-cpus" => Setting::CpuSet(text()?),
            "device" => Setting::Device(device(value).ok_or("/dev/on-host:/dev/in-container:rwm")?),
            "dns" => Setting::NameServer(value.parse().map_err(|_| "an address")?),
            "dns-option" => Setting::NameOption(text()?),
            "dns-search" => Setting::SearchDomain(text()?),
            "group-add" => Setting::Group(text()?),
            "init" => Setting::Init(flag()?),
            "ipc" => Setting::IpcMode(text()?),
            "log-driver" if value == "none" => return Err("a driver that keeps the output"),
            "log-driver" => Setting::LogDriver(text()?),
            "log-opt" => pair().map(|(name, value)| Setting::LogOption(name, value))?,
            "memory-swap" if value == "-1" => Setting::MemoryAndSwap(-1),
            "memory-swap" => Setting::MemoryAndSwap(bytes(value).ok_or("a size such as 512m, or -1")?),
            "memory-swappiness" => Setting::Swappiness(integer_in(value, 0, 100).ok_or("a number from 0 to 100")?),
            "oom-score-adj" => Setting::OomScore(integer_in(value, -1000, 1000).ok_or("a number from -1000 to 1000")?),
            "pid" => Setting::PidMode(text()?),
            "pids-limit" => Setting::MostProcesses(integer_in(value, -1, i64::MAX).ok_or("a number, or -1")?),
            "read-only" => Setting::ReadOnly(flag()?),
            "runtime" => Setting::Runtime(text()?),
            "security-opt" => security(value)?,
            "shm-size" => Setting::SharedMemory(bytes(value).ok_or("a size such as 64m")?),
            "stop-signal" => Setting::StopSignal(text()?),
            "sysctl" => pair().map(|(name, value)| Setting::KernelParameter(name, value))?,
            "tmpfs" => temporary_files(value).ok_or("/path/in/container, optionally followed by :options")?,
            "ulimit" => limit(value).ok_or("name=soft:hard")?,
            "userns" => Setting::UserMode(text()?),
            "uts" => Setting::UtsMode(text()?),
            "blkio-weight" => {
                let weight = integer_in(value, 10, 1000).and_then(|weight| u16::try_from(weight).ok());
                Setting::DiskWeight(weight.ok_or("a number from 10 to 1000")?)
            }
            "cgroup-parent" => Setting::CgroupParent(text()?),
            "cgroupns" if ["host", "private"].contains(&value) => Setting::PrivateCgroups(value == "private"),
            "cgroupns" => return Err("host or private"),
            "cpu-period" => {
                Setting::CpuPeriod(integer_in(value, 1000, 1_000_000).ok_or("1000 to 1000000 microseconds")?)
            }
            "cpu-quota" => Setting::CpuQuota(integer_in(value, -1, i64::MAX).ok_or("a number of microseconds, or -1")?),
            "cpuset-mems" => Setting::MemoryNodes(text()?),
            "device-cgroup-rule" => Setting::DeviceRule(text()?),
            "domainname" => Setting::DomainName(text()?),
            "link" => Setting::Link(text()?),
            "memory-reservation" => Setting::MemoryReservation(bytes(value).ok_or("a size such as 512m")?),
            "oom-kill-disable" => Setting::NeverOutOfMemory(flag()?),
            "storage-opt" => pair().map(|(name, value)| Setting::StorageOption(name, value))?,
            "volume-driver" => Setting::VolumeDriver(text()?),
            "volumes-from" => Setting::VolumesFrom(text()?),
            _ => return Err("a supported option"),
        })
    }
}

fn integer_in(value: &str, min: i64, max: i64) -> Option<i64> {
    value.parse().ok().filter(|number| (min..=max).contains(number))
}

/// Parses a size such as `512`, `512b`, `64k`, `64mb` or `2g`, in any letter case.
fn bytes(value: &str) -> Option<i64> {
    let lower = value.to_ascii_lowercase();
    let (number, shift) = match lower.strip_suffix('b').unwrap_or(&lower) {
        kibi if kibi.ends_with('k') => (kibi.strip_suffix('k')?, 10),
        mebi if mebi.ends_with('m') => (mebi.strip_suffix('m')?, 20),
        gibi if gibi.ends_with('g') => (gibi.strip_suffix('g')?, 30),
        plain => (plain, 0),
    };
    integer_in(number, 1, i64::MAX)?.checked_mul(1 << shift)
}

/// Parses a positive number with at most nine decimals into billionths.
fn billionths(value: &str) -> Option<i64> {
    let (whole_part, places) = value.split_once('.').unwrap_or((value, ""));
    let is_number = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number(whole_part) || !is_number(places) || places.len() > 9 {
        return None;
    }
    let whole_part = if whole_part.is_empty() { "0" } else { whole_part };
    format!("{whole_part}{places:0<9}").parse().ok().filter(|billionths| *billionths > 0)
}

fn host(value: &str) -> Option<String> {
    let (name, address) = value.split_once([':', '='])?;
    // An IPv6 address may be in brackets. `host-gateway` is allowed too: Docker replaces it by the host's address.
    let address = address.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')).unwrap_or(address);
    let is_address = address == "host-gateway" || address.parse::<IpAddr>().is_ok();
    (!name.is_empty() && is_address).then(|| format!("{name}:{address}"))
}

/// The values of `seccomp=` that the Docker engine knows without a profile file.
const ENGINE_PROFILES: [&str; 2] = ["unconfined", "builtin"];

/// Whether `name` is valid as the name of a file in an agent's directory of seccomp profiles. A valid name cannot point
/// outside that directory.
#[must_use]
pub fn is_profile_name(name: &str) -> bool {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    is_plain && (1..=255).contains(&name.len()) && !name.starts_with('.') && !ENGINE_PROFILES.contains(&name)
}

/// Parses a value of `security-opt`.
///
/// Docker's command line accepts the path of any file as a seccomp profile. A task may not give a path. It may give the
/// whole profile as JSON, the name of a profile that is stored on its agent, or one of [`ENGINE_PROFILES`].
fn security(value: &str) -> Result<Setting, &'static str> {
    match value.split_once(['=', ':']) {
        _ if value.is_empty() => Err("a text"),
        Some(("systempaths", "unconfined")) => Ok(Setting::SystemPaths),
        Some(("seccomp", profile))
            if !ENGINE_PROFILES.contains(&profile) && !is_profile_name(profile) && !profile.starts_with('{') =>
        {
            Err("seccomp=unconfined, seccomp=JSON with a whole profile, or seccomp=NAME for a file in the agent's \
                 --seccomp-config-dir")
        }
        _ => Ok(Setting::Security(value.to_owned())),
    }
}

fn device(value: &str) -> Option<Device> {
    let parts: Vec<&str> = value.split(':').collect();
    let are_permissions = |text: &str| !text.is_empty() && text.bytes().all(|byte| b"rwm".contains(&byte));
    let (on_host, in_container, permissions) = match parts.as_slice() {
        [path] => (*path, *path, "rwm"),
        [path, permissions] if are_permissions(permissions) => (*path, *path, *permissions),
        [on_host, in_container] => (*on_host, *in_container, "rwm"),
        [on_host, in_container, permissions] if are_permissions(permissions) => (*on_host, *in_container, *permissions),
        _ => return None,
    };
    let device = Device {
        on_host: on_host.to_owned(),
        in_container: in_container.to_owned(),
        permissions: permissions.to_owned(),
    };
    (on_host.starts_with('/') && in_container.starts_with('/')).then_some(device)
}

fn temporary_files(value: &str) -> Option<Setting> {
    let (path, options) = value.split_once(':').unwrap_or((value, ""));
    path.starts_with('/').then(|| Setting::TemporaryFiles(path.to_owned(), options.to_owned()))
}

fn limit(value: &str) -> Option<Setting> {
    let (name, limits) = value.split_once('=').filter(|(name, _)| !name.is_empty())?;
    let (soft, hard) = limits.split_once(':').unwrap_or((limits, limits));
    let soft = integer_in(soft, -1, i64::MAX)?;
    let hard = integer_in(hard, -1, i64::MAX)?;
    let is_possible = hard == -1 || (soft != -1 && soft <= hard);
    is_possible.then(|| Setting::ResourceLimit(name.to_owned(), soft, hard))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(name: &str, value: &str) -> Result<Setting, String> {
        EngineOption { name: name.to_owned(), value: value.to_owned() }.setting()
    }

    #[test]
    fn values_are_read_as_the_command_line_has_them() {
        let mebibytes = |count: i64| Setting::SharedMemory(count << 20);
        for (text, size) in [("64m", 64), ("64MB", 64), ("1g", 1024), ("1048576", 1), ("1048576b", 1), ("1024k", 1)] {
            assert_eq!(setting("shm-size", text), Ok(mebibytes(size)), "{text}");
        }
        assert_eq!(setting("cpus", "1.5"), Ok(Setting::MostCpus(1_500_000_000)));
        assert_eq!(setting("cpus", ".25"), Ok(Setting::MostCpus(250_000_000)));
        assert_eq!(setting("ulimit", "nofile=1024"), Ok(Setting::ResourceLimit("nofile".to_owned(), 1024, 1024)));
        assert_eq!(setting("ulimit", "core=0:-1"), Ok(Setting::ResourceLimit("core".to_owned(), 0, -1)));
        assert_eq!(setting("add-host", "db:10.0.0.1"), Ok(Setting::AddHost("db:10.0.0.1".to_owned())));
        assert_eq!(setting("add-host", "db:::1"), Ok(Setting::AddHost("db:::1".to_owned())));
        assert_eq!(setting("add-host", "db:[::1]"), Ok(Setting::AddHost("db:::1".to_owned())));
        assert_eq!(setting("security-opt", "systempaths=unconfined"), Ok(Setting::SystemPaths));
        assert_eq!(setting("security-opt", "seccomp={}"), Ok(Setting::Security("seccomp={}".to_owned())));
        let device = |in_container: &str, permissions: &str| {
            let on_host = "/dev/fuse".to_owned();
            let in_container = in_container.to_owned();
            Ok(Setting::Device(Device { on_host, in_container, permissions: permissions.to_owned() }))
        };
        assert_eq!(setting("device", "/dev/fuse"), device("/dev/fuse", "rwm"));
        assert_eq!(setting("device", "/dev/fuse:r"), device("/dev/fuse", "r"));
        assert_eq!(setting("device", "/dev/fuse:/dev/x:rw"), device("/dev/x", "rw"));
    }

    #[test]
    fn invalid_values_and_unknown_options_are_explained() {
        for name in EngineOption::NAMES {
            let wrong = setting(name, "").unwrap_err();
            assert!(wrong.starts_with(&format!("the option '{name}' must be ")), "{wrong}");
        }
        let wrong = [
            ("shm-size", "much"),
            ("shm-size", "9999999999g"),
            ("cpus", "-1"),
            ("cpus", "0"),
            ("cpus", "1.0000000001"),
            ("ulimit", "nofile=2:1"),
            ("add-host", "db"),
            ("device", "fuse"),
            ("tmpfs", "run"),
            ("init", "yes"),
            ("log-driver", "none"),
            ("security-opt", "seccomp=/etc/profile.json"),
            ("security-opt", "seccomp=../profile.json"),
            ("security-opt", "seccomp=.."),
            ("memory-swappiness", "101"),
        ];
        for (name, value) in wrong {
            setting(name, value).unwrap_err();
        }
        let unknown = setting("restart", "always").unwrap_err();
        assert!(unknown.starts_with("the option 'restart' is not supported; supported are add-host, "), "{unknown}");
    }
}
