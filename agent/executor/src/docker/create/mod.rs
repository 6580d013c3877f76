//! Builds the engine's request to create a task's container.

mod cgroup;
mod confinement;
pub(crate) mod gpus;
pub(crate) mod init;
mod options;
mod seccomp;
mod user;

use super::{Error, Spec, version::EngineKind};
use crate::{
    cgroup::{CPU_PERIOD, PIDS_MAX_DEFAULT, cpu_quota},
    host::{
        oom_score,
        safe_path::make_mount_source,
        users::{self, Owner},
    },
    layout::Layout,
    sandbox::{staging, volumes},
};
use bollard::models::{
    ContainerCreateBody, HostConfig, HostConfigLogConfig, Mount, MountType, PortBinding, PortMap, ResourcesUlimits,
};
use confinement::confine;
use proto_types::{
    ResourceName, Scalar, TaskInfo,
    container::{self, Docker, Network, Protocol},
    metering,
    task::DirectorySource,
};
use std::{collections::HashMap, os::unix::fs::MetadataExt, path::Path, time::Duration};

/// Where a container finds its sandbox.
pub const SANDBOX: &str = "/mnt/proffer/sandbox";

/// Where the containers of apps find it too, and the label that they have.
const MESOS_SANDBOX: &str = "/mnt/mesos/sandbox";
const MESOS_TASK_LABEL: &str = "MESOS_TASK_ID";

/// The label with the sandbox of a container, by which its output is found again.
pub const SANDBOX_LABEL: &str = "proffer.sandbox";

/// The label with the task's own choice of how much of its output is kept.
pub(crate) const KEEP_OUTPUT_LABEL: &str = "proffer.keep-output";

/// How large each of the two files grows that the engine has of a container's output.
pub(crate) const LOG_BYTES_MAX: u64 = 1 << 30;
/// The least memory that the engine accepts, MiB.
const LEAST_MEMORY: i64 = 6;
/// The engine's own time between its stop signal and SIGKILL, in seconds.
const STOP_TIMEOUT_DEFAULT: i32 = 10;

/// What the engine is asked to create. Makes the directories for volumes in the sandbox.
pub(crate) fn body(spec: &Spec, engine_kind: EngineKind) -> Result<ContainerCreateBody, Error> {
    let docker = &spec.docker;
    let command = &spec.task.command;
    let mapped = matches!(docker.network, Network::Bridge | Network::Named(_));
    let ports = if mapped { docker.port_mappings.as_slice() } else { &[] };
    let mut body = ContainerCreateBody {
        image: Some(docker.image.clone()),
        cmd: arguments(spec),
        entrypoint: docker.entrypoint.clone(),
        env: Some(spec.environment.iter().map(|(name, value)| format!("{name}={value}")).collect()),
        hostname: docker.hostname.clone(),
        working_dir: command.working_directory.as_ref().map(|path| in_container(path)),
        labels: Some(labels(spec)),
        exposed_ports: Some(ports.iter().map(port).collect()),
        stop_timeout: spec.task.kill_policy.grace.map(stop_timeout),
        host_config: Some(host(spec, ports, engine_kind)?),
        ..ContainerCreateBody::default()
    };
    if let Some(name) = &spec.user {
        user::set(&mut body, name).map_err(Error::User)?;
    }
    options::set(&docker.options, &mut body)?;
    use_resolver(&Layout::around(&spec.sandbox), body.host_config.get_or_insert_default());
    set_limits(&spec.task, body.host_config.get_or_insert_default());
    if let Some(user) = spec.user.as_deref().filter(|_| Layout::around(&spec.sandbox).is_secured()) {
        confine(body.host_config.get_or_insert_default(), user);
    }
    Ok(body)
}

/// The seconds that a container gets when the engine stops it, as during a reboot. It never gets less than the default.
fn stop_timeout(grace: Duration) -> i64 {
    i32::try_from(grace.as_millis().div_ceil(1000)).unwrap_or(i32::MAX).max(STOP_TIMEOUT_DEFAULT).into()
}

fn host(spec: &Spec, ports: &[container::PortMapping], engine_kind: EngineKind) -> Result<HostConfig, Error> {
    let clip = |amount: u64| i64::try_from(amount).unwrap_or(i64::MAX);
    let cpus = spec.task.resources.scalar(&ResourceName::Cpus).milli();
    let mem = clip(spec.task.memory_limit().map_or(0, Scalar::milli) / 1000);
    let memory = (mem > 0).then(|| mem.max(LEAST_MEMORY).saturating_mul(1 << 20));
    let (binds, mounts) = volumes(spec)?;
    Ok(HostConfig {
        cpu_shares: (cpus > 0).then(|| clip(cpus.saturating_mul(1024) / 1000).clamp(2, 262_144)),
        cpuset_cpus: cpuset(spec, engine_kind),
        memory,
        // No swap beyond it: a task gets no more than its limit.
        memory_swap: memory,
        pids_limit: Some(pids_limit(spec.task.command.pids_max.unwrap_or(PIDS_MAX_DEFAULT))),
        privileged: Some(spec.docker.privileged),
        network_mode: Some(network(&spec.docker)),
        port_bindings: (!ports.is_empty()).then(|| bindings(ports)),
        binds: Some(binds),
        mounts: Some(mounts),
        ulimits: Some(limits(spec)),
        log_config: Some(log(engine_kind)),
        ..HostConfig::default()
    })
}

/// Gives the container the agent's resolver, unless it has name servers of its own or of another container.
fn use_resolver(layout: &Layout, host: &mut HostConfig) {
    let mode = host.network_mode.as_deref().unwrap_or_default();
    if host.dns.is_none() && mode != "none" && !mode.starts_with("container:") {
        host.dns = std::fs::read_to_string(layout.resolver()).ok().map(|address| vec![address]);
    }
}

/// The task's own options for CPU time win, because the engine refuses two limits. They cannot lower its OOM score.
fn set_limits(task: &TaskInfo, host: &mut HostConfig) {
    host.oom_score_adj = host.oom_score_adj.max(oom_score::of(task).map(i64::from));
    let has_option = [host.nano_cpus, host.cpu_quota, host.cpu_period].iter().any(Option::is_some);
    // `nano_cpus` would be refused on a machine with fewer cpus.
    if let Some(cpus) = task.cpu_limit().filter(|_| !has_option) {
        [host.cpu_quota, host.cpu_period] = [cpu_quota(cpus.milli()), CPU_PERIOD].map(|time| time.try_into().ok());
    }
}

/// The task's exclusive cores. Rootless Podman usually lacks the cpuset controller, and would refuse the container.
fn cpuset(spec: &Spec, engine_kind: EngineKind) -> Option<String> {
    let cores = spec.task.assigned_cores();
    let is_supported = matches!(engine_kind, EngineKind::Docker) || nix::unistd::geteuid().is_root();
    (is_supported && !cores.is_empty()).then(|| metering::core_list(&cores))
}

/// The most processes and threads, as the engine has it.
fn pids_limit(most: u32) -> i64 {
    if most == 0 { -1 } else { most.into() }
}

/// The engine's own files of the output. They keep bytes as they are, and go with the container. A container that says
/// more in one go than fits into them loses what was not in its sandbox yet, and when the engine begins another file,
/// what it said just before may come twice: so they are large.
fn log(engine_kind: EngineKind) -> HostConfigLogConfig {
    let size = LOG_BYTES_MAX.to_string();
    let options = [("max-size", size.as_str()), ("max-file", "2"), ("compress", "false")];
    let (driver, options) = match engine_kind {
        EngineKind::Docker => ("local", &options[..]),
        EngineKind::Podman => ("k8s-file", &options[..1]),
    };
    let config = options.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    HostConfigLogConfig { typ: Some(driver.to_owned()), config: Some(config) }
}

fn arguments(spec: &Spec) -> Option<Vec<String>> {
    let command = &spec.task.command;
    if command.value.is_empty() {
        return (!command.arguments.is_empty()).then(|| command.arguments.clone());
    }
    if command.shell {
        return Some(vec!["/bin/sh".to_owned(), "-c".to_owned(), command.value.clone()]);
    }
    Some(std::iter::once(&command.value).chain(&command.arguments).cloned().collect())
}

fn labels(spec: &Spec) -> HashMap<String, String> {
    let mut all: HashMap<String, String> = spec.docker.labels.clone().into_iter().collect();
    all.extend(spec.labels.iter().cloned());
    all.insert(SANDBOX_LABEL.to_owned(), spec.sandbox.to_string_lossy().into_owned());
    let kept = spec.task.keep_output_mib().ok().flatten();
    all.extend(kept.map(|kept| (KEEP_OUTPUT_LABEL.to_owned(), kept.to_string())));
    all
}

/// A path in the container; a relative one is in the sandbox.
fn in_container(path: &str) -> String {
    Path::new(SANDBOX).join(path).to_string_lossy().into_owned()
}

fn network(docker: &Docker) -> String {
    match &docker.network {
        Network::Host => "host".to_owned(),
        Network::Bridge => "bridge".to_owned(),
        Network::None => "none".to_owned(),
        Network::Named(name) => name.clone(),
    }
}

fn port(mapping: &container::PortMapping) -> String {
    let protocol = match mapping.protocol {
        Protocol::Tcp => "tcp",
        Protocol::Udp => "udp",
    };
    format!("{}/{protocol}", mapping.container_port)
}

fn bindings(ports: &[container::PortMapping]) -> PortMap {
    let mut map = PortMap::new();
    for mapping in ports {
        let binding = PortBinding { host_ip: None, host_port: Some(mapping.host_port.to_string()) };
        map.entry(port(mapping)).or_default().get_or_insert_default().push(binding);
    }
    map
}

fn limits(spec: &Spec) -> Vec<ResourcesUlimits> {
    let amount = |limit: Option<u64>| Some(limit.map_or(-1, |limit| i64::try_from(limit).unwrap_or(-1)));
    let limits = spec.task.command.rlimits.iter();
    let limit = |limit: &proto_types::task::Rlimit| ResourcesUlimits {
        name: Some(limit.name.to_ascii_lowercase()),
        soft: amount(limit.soft),
        hard: amount(limit.hard),
    };
    limits.map(limit).collect()
}

/// All mounts. Paths of the machine are bound as `docker run -v` does it, because the engine then creates missing
/// directories.
fn volumes(spec: &Spec) -> Result<(Vec<String>, Vec<Mount>), Error> {
    let mut binds = Vec::new();
    let sandbox = staging::place(&spec.sandbox, &spec.docker);
    let mut mounts = vec![bind(sandbox.to_string_lossy().into_owned(), SANDBOX, false)];
    let mut add_host = |source: &str, path: &str, read_only: bool| -> Result<(), Error> {
        let path = in_container(path);
        if !source.contains(':') && !path.contains(':') {
            binds.push(format!("{source}:{path}:{}", if read_only { "ro" } else { "rw" }));
            return Ok(());
        }
        // The short form has no way to write a colon.
        make_missing(Path::new(source))?;
        mounts.push(bind(source.to_owned(), &path, read_only));
        Ok(())
    };
    let mut prepared = Vec::new();
    for volume in spec.docker.volumes.iter().filter(|volume| volume.source.starts_with('/')) {
        if spec.docker.required_sources.contains(&volume.source) {
            prepared.push(bind(volume.source.clone(), &volume.container_path, volume.read_only));
        } else {
            add_host(&volume.source, &volume.container_path, volume.read_only)?;
        }
    }
    for directory in &spec.task.command.directories {
        if let DirectorySource::Host(source) = &directory.source {
            add_host(source, &directory.path, directory.read_only)?;
        } else {
            let source = volumes::source(&spec.sandbox, directory);
            prepared.push(bind(source.to_string_lossy().into_owned(), &directory.path, directory.read_only));
        }
    }
    mounts.extend(prepared);
    for volume in spec.docker.volumes.iter().filter(|volume| !volume.source.starts_with('/')) {
        mounts.push(mount(volume, &sandbox)?);
    }
    if spec.docker.labels.contains_key(MESOS_TASK_LABEL) {
        repeat_at_mesos_path(&mut binds, &mut mounts);
    }
    Ok((binds, mounts))
}

/// Mounts the sandbox and all that is in it once more. What an app wrote to Mesos's path would otherwise be lost.
fn repeat_at_mesos_path(binds: &mut Vec<String>, mounts: &mut Vec<Mount>) {
    let targets = mounts.iter().filter_map(|mount| mount.target.as_deref());
    let targets = targets.chain(binds.iter().filter_map(|bind| bind.split(':').nth(1)));
    // The app has made its own arrangement.
    if targets
        .map(Path::new)
        .any(|target| target.starts_with(MESOS_SANDBOX) || Path::new(MESOS_SANDBOX).starts_with(target))
    {
        return;
    }
    let moved =
        |target: &str| Path::new(target).starts_with(SANDBOX).then(|| target.replacen(SANDBOX, MESOS_SANDBOX, 1));
    let repeat_bind = |bind: &String| {
        let (source, (target, mode)) =
            bind.split_once(':').and_then(|(source, rest)| Some((source, rest.split_once(':')?)))?;
        Some(format!("{source}:{}:{mode}", moved(target)?))
    };
    let repeat_mount = |mount: &Mount| Some(Mount { target: Some(moved(mount.target.as_deref()?)?), ..mount.clone() });
    binds.extend(binds.iter().filter_map(repeat_bind).collect::<Vec<_>>());
    mounts.extend(mounts.iter().filter_map(repeat_mount).collect::<Vec<_>>());
}

fn make_missing(source: &Path) -> Result<(), Error> {
    let made = if source.exists() { Ok(()) } else { std::fs::create_dir_all(source) };
    made.map_err(|error| Error::Volume { volume: source.display().to_string(), reason: error.to_string() })
}

/// A file or directory of the sandbox, or a volume of the engine.
fn mount(volume: &container::Mount, sandbox: &Path) -> Result<Mount, Error> {
    let (kind, source) = if staging::is_in_sandbox(volume) {
        let owner = sandbox.metadata().ok().map(|found| Owner { uid: found.uid(), gid: found.gid() });
        make_mount_source(sandbox, Path::new(&volume.source), owner.filter(|owner| owner.uid != users::own()))
            .map_err(|error| Error::Volume { volume: volume.source.clone(), reason: error.to_string() })?;
        (MountType::BIND, sandbox.join(&volume.source).to_string_lossy().into_owned())
    } else {
        (MountType::VOLUME, volume.source.clone())
    };
    Ok(Mount { typ: Some(kind), ..bind(source, &volume.container_path, volume.read_only) })
}

/// Something of the machine at a path of the container, which may be one in the sandbox.
fn bind(source: String, path: &str, read_only: bool) -> Mount {
    Mount {
        typ: Some(MountType::BIND),
        source: Some(source),
        target: Some(in_container(path)),
        read_only: Some(read_only),
        ..Mount::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sandbox_is_repeated_at_mesos_path_with_all_in_it() {
        let mut mounts = vec![bind("/s".to_owned(), SANDBOX, false), bind("/v".to_owned(), "data", false)];
        let mut binds = vec![format!("/h:{SANDBOX}/host:ro"), "/h:/etc/h:ro".to_owned()];
        for _ in 0..2 {
            repeat_at_mesos_path(&mut binds, &mut mounts);
            let targets: Vec<_> = mounts[2..].iter().filter_map(|mount| mount.target.as_deref()).collect();
            assert_eq!(targets, ["/mnt/mesos/sandbox", "/mnt/mesos/sandbox/data"]);
            assert_eq!(binds[2..], ["/h:/mnt/mesos/sandbox/host:ro"]);
        }
    }
}
