//! Detects the machine's resources, host name and Docker configuration.

use super::{agent_limits, gpus};
use agent_executor::docker::Engine;
use nix::{
    sched::{CpuSet, sched_getaffinity},
    unistd::Pid,
};
use proto_types::{
    Resource, ResourceName, Resources, Scalar,
    attributes::{Attribute, AttributeValue, Attributes, DOCKER_ENGINE, RESOLVER},
    resources::{InvalidText, Kind, Ranges, Value},
};
use std::{
    env, fs,
    path::{Path, PathBuf},
    time::Duration,
};

/// The longest time by which an engine that hangs delays the agent's start. The engine is asked only once, and may
/// need seconds on a busy machine.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(8);

/// Memory that is left to the machine itself where there is enough, MiB.
const MEM_LEFT_MIB: u64 = 1024;

/// The ports that tasks get where nothing is said: above those that services of the machine use, below those that the
/// kernel hands out by itself.
const PORTS: (u64, u64) = (31000, 32000);

/// All resources of this machine, those that `named` names as it says.
pub fn resources(named: Option<&str>, directory: &Path) -> Result<Resources, InvalidText> {
    resources_with(named, directory, gpus::detected().len())
}

/// The same with this number of GPUs, unless `named` contains another one.
pub(crate) fn resources_with(named: Option<&str>, directory: &Path, gpus: usize) -> Result<Resources, InvalidText> {
    let mut resources: Resources = named.unwrap_or_default().parse()?;
    let known: Vec<ResourceName> = resources.iter().map(|resource| resource.kind.name.clone()).collect();
    // A resource of which there is to be none is said to be 0, which leaves no trace among the resources.
    let silenced = |name: &str| {
        let parts = named.unwrap_or_default().split(';');
        parts.filter_map(|part| part.split_once(':')).any(|(key, _)| key.split('(').next().map(str::trim) == Some(name))
    };
    for resource in detected(directory, gpus) {
        if !known.contains(&resource.kind.name) && !silenced(resource.kind.name.as_str()) {
            resources.add_resource(resource);
        }
    }
    Ok(resources)
}

/// Where `docker login` keeps the credentials of registries for the user that the agent runs as.
pub fn docker_config() -> Option<PathBuf> {
    let named = env::var_os("DOCKER_CONFIG").map(PathBuf::from);
    let directory = named.or_else(|| Some(env::home_dir()?.join(".docker")))?;
    Some(directory.join("config.json"))
}

/// Adds the engine's version if the engine answers, unless the operator has set this attribute.
pub(crate) async fn add_engine(attributes: &mut Attributes, engine: &Engine) {
    if attributes.named(DOCKER_ENGINE).next().is_none()
        && let Some(version) = Box::pin(engine.version(ENGINE_TIMEOUT)).await
    {
        attributes.0.push(Attribute { name: DOCKER_ENGINE.to_owned(), value: AttributeValue::Text(version) });
    }
}

/// Names the resolver, for frameworks that create containers themselves.
pub(crate) fn add_resolver(attributes: &mut Attributes, resolver: Option<std::net::Ipv4Addr>) {
    let attribute = |address: String| Attribute { name: RESOLVER.to_owned(), value: AttributeValue::Text(address) };
    attributes.0.extend(resolver.map(|address| attribute(address.to_string())));
}

fn detected(directory: &Path, gpus: usize) -> Vec<Resource> {
    let scalar = |name, units| Resource::scalar(name, Scalar::from_units(units));
    let (start, end) = PORTS;
    let ports = Ranges::new([(start, end)]).unwrap_or_default();
    vec![
        Resource::scalar(ResourceName::Cpus, Scalar::from_milli(cpus_milli())),
        scalar(ResourceName::Mem, memory_mib()),
        scalar(ResourceName::Disk, disk_mib(directory)),
        scalar(ResourceName::Gpus, gpus as u64),
        Resource { kind: Kind::plain(ResourceName::Ports), value: Value::Ranges(ports) },
    ]
}

/// The processors that tasks may have, in thousandths.
fn cpus_milli() -> u64 {
    let cpus = sched_getaffinity(Pid::from_raw(0))
        .map(|allowed| (0..CpuSet::count()).filter(|cpu| allowed.is_set(*cpu).unwrap_or(false)).count());
    // A machine with more processors than fit into a set.
    let cpus = cpus.unwrap_or_else(|_| std::thread::available_parallelism().map_or(1, std::num::NonZero::get));
    let milli = 1000 * cpus as u64;
    agent_limits::cpus_milli().map_or(milli, |allowed| allowed.min(milli))
}

/// The memory that tasks may have: all but a GiB where there are two, else half.
fn memory_mib() -> u64 {
    let text = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"));
    let kib = total.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok());
    let machine = kib.unwrap_or(2 * MEM_LEFT_MIB * 1024) / 1024;
    let mib = agent_limits::memory_bytes().map_or(machine, |bytes| machine.min(bytes >> 20));
    if mib >= 2 * MEM_LEFT_MIB { mib - MEM_LEFT_MIB } else { mib / 2 }
}

/// The disk that tasks may have: half of what there is, or all but 5 GiB where that is more.
fn disk_mib(directory: &Path) -> u64 {
    let Ok(stat) = nix::sys::statvfs::statvfs(directory) else { return 10 * 1024 };
    #[expect(clippy::useless_conversion, reason = "the width of these numbers differs between machines")]
    let mib = u64::from(stat.blocks()).saturating_mul(u64::from(stat.fragment_size())) >> 20;
    if mib >= 10 * 1024 { mib - 5 * 1024 } else { mib / 2 }
}

#[must_use]
pub fn hostname() -> String {
    let name = nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok());
    name.filter(|name| !name.is_empty()).unwrap_or_else(|| "localhost".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use agent_executor::docker::Settings;

    #[tokio::test]
    async fn an_engine_that_is_missing_or_hangs_gives_no_attribute() {
        let directory = tempfile::tempdir().unwrap();
        let _silent = tokio::net::UnixListener::bind(directory.path().join("silent")).unwrap();
        for name in ["missing", "silent"] {
            let engine = Engine::new(Settings { socket: Some(directory.path().join(name)), ..Settings::default() });
            let mut attributes = Attributes::default();
            add_engine(&mut attributes, &engine).await;
            assert_eq!(attributes, Attributes::default());
        }
    }

    #[tokio::test]
    async fn a_slow_engine_gives_the_attribute() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("slow");
        let listener = tokio::net::UnixListener::bind(&socket).unwrap();
        let slowly = async || {
            tokio::time::sleep(Duration::from_millis(1200)).await;
            axum::Json(serde_json::json!({"Version": "20.10.24", "ApiVersion": "1.41"}))
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(slowly)).into_future());
        let mut attributes = Attributes::default();
        add_engine(&mut attributes, &Engine::new(Settings { socket: Some(socket), ..Settings::default() })).await;
        assert_eq!(attributes.to_string(), "docker-engine:20.10.24");
    }

    #[test]
    fn named_resources_override_detected_ones() {
        let directory = std::env::temp_dir();
        let resources = resources(Some("cpus:2.5;gpus:0;fpga:1"), &directory).unwrap();
        assert_eq!(resources.scalar(&ResourceName::Cpus), Scalar::from_milli(2500));
        assert_eq!(resources.scalar(&ResourceName::Gpus), Scalar::ZERO);
        assert_eq!(resources.scalar(&ResourceName::new("fpga")), Scalar::from_units(1));
        assert!(resources.scalar(&ResourceName::Mem) > Scalar::ZERO);
        assert_eq!(resources.ports().count(), 1001);
        assert!(super::resources(Some("cpus"), &directory).is_err());
    }
}
