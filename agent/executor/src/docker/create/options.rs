//! Applies the options of `docker run` to the request.

use super::LOG_BYTES_MAX;
use crate::docker::Error;
use bollard::models::{
    ContainerCreateBody, DeviceMapping, HostConfigCgroupnsModeEnum, HostConfigLogConfig, ResourcesUlimits,
};
use proto_types::container::{EngineOption, Setting};

/// What a container says in a moment in which nobody reads it must fit into one of the engine's files.
const LOG_BYTES_MIN: u64 = 64 << 20;

/// Sets them. They win over what was there.
pub(crate) fn set(options: &[EngineOption], body: &mut ContainerCreateBody) -> Result<(), Error> {
    let refused = |reason| Error::Refused { what: "create the container", reason };
    let settings = options.iter().map(|option| option.setting().map_err(refused));
    let mut settings = settings.collect::<Result<Vec<Setting>, Error>>()?;
    // A driver of logs comes before its options, wherever they stand.
    settings.sort_by_key(|setting| !matches!(setting, Setting::LogDriver(_)));
    if !matches!(settings.first(), Some(Setting::LogDriver(_))) {
        settings.retain_mut(is_allowed);
    }
    settings.into_iter().for_each(|setting| set_option(setting, body));
    Ok(())
}

/// Whether an option stays where a container has no driver of logs of its own. Its output is in the sandbox then, and
/// the engine's copy is only the way there: a smaller one will do, but not so small that much of it is lost.
fn is_allowed(setting: &mut Setting) -> bool {
    let Setting::LogOption(name, value) = setting else { return true };
    match name.as_str() {
        "max-size" => match size(value) {
            Some(size) => {
                *value = size.clamp(LOG_BYTES_MIN, LOG_BYTES_MAX).to_string();
                true
            }
            None => false,
        },
        "max-file" | "compress" => false,
        _ => true,
    }
}

/// A size of a log as the engine reads it: `10m` are ten million bytes.
fn size(text: &str) -> Option<u64> {
    let lower = text.trim().to_ascii_lowercase();
    let text = lower.strip_suffix('b').unwrap_or(&lower);
    let units = [('k', 1_000), ('m', 1_000_000), ('g', 1_000_000_000)];
    let unit = units.into_iter().find_map(|(letter, unit)| Some((text.strip_suffix(letter)?, unit)));
    let (number, unit) = unit.unwrap_or((text, 1));
    number.trim_end().parse::<u64>().ok()?.checked_mul(unit)
}

fn set_option(setting: Setting, body: &mut ContainerCreateBody) {
    let host = body.host_config.get_or_insert_default();
    match setting {
        Setting::AddHost(host_and_address) => add(&mut host.extra_hosts, host_and_address),
        Setting::AddCapability(name) => add(&mut host.cap_add, name),
        Setting::DropCapability(name) => add(&mut host.cap_drop, name),
        Setting::MostCpus(billionths) => host.nano_cpus = Some(billionths),
        Setting::CpuSet(cpus) => host.cpuset_cpus = Some(cpus),
        Setting::Device(device) => add(
            &mut host.devices,
            DeviceMapping {
                path_on_host: Some(device.on_host),
                path_in_container: Some(device.in_container),
                cgroup_permissions: Some(device.permissions),
            },
        ),
        Setting::NameServer(address) => add(&mut host.dns, address.to_string()),
        Setting::NameOption(option) => add(&mut host.dns_options, option),
        Setting::SearchDomain(domain) => add(&mut host.dns_search, domain),
        Setting::Group(group) => add(&mut host.group_add, group),
        Setting::Init(init) => host.init = Some(init),
        Setting::IpcMode(mode) => host.ipc_mode = Some(mode),
        // The options of one driver mean nothing to another.
        Setting::LogDriver(driver) => {
            host.log_config = Some(HostConfigLogConfig { typ: Some(driver), config: Some(Default::default()) });
        }
        Setting::LogOption(name, value) => {
            host.log_config.get_or_insert_default().config.get_or_insert_default().insert(name, value);
        }
        Setting::MemoryAndSwap(bytes) => host.memory_swap = Some(bytes),
        Setting::Swappiness(swappiness) => host.memory_swappiness = Some(swappiness),
        Setting::OomScore(score) => host.oom_score_adj = Some(score),
        Setting::PidMode(mode) => host.pid_mode = Some(mode),
        Setting::MostProcesses(count) => host.pids_limit = Some(count),
        Setting::ReadOnly(read_only) => host.readonly_rootfs = Some(read_only),
        Setting::Runtime(runtime) => host.runtime = Some(runtime),
        Setting::Security(option) => add(&mut host.security_opt, option),
        Setting::SystemPaths => {
            host.masked_paths = Some(Vec::new());
            host.readonly_paths = Some(Vec::new());
        }
        Setting::SharedMemory(bytes) => host.shm_size = Some(bytes),
        Setting::StopSignal(signal) => body.stop_signal = Some(signal),
        Setting::KernelParameter(name, value) => {
            host.sysctls.get_or_insert_default().insert(name, value);
        }
        Setting::TemporaryFiles(path, options) => {
            host.tmpfs.get_or_insert_default().insert(path, options);
        }
        Setting::ResourceLimit(name, soft, hard) => {
            let limits = host.ulimits.get_or_insert_default();
            limits.retain(|limit| limit.name.as_ref() != Some(&name));
            limits.push(ResourcesUlimits { name: Some(name), soft: Some(soft), hard: Some(hard) });
        }
        Setting::UserMode(mode) => host.userns_mode = Some(mode),
        Setting::UtsMode(mode) => host.uts_mode = Some(mode),
        other => set_rare_option(other, body),
    }
}

/// Options that few containers have.
fn set_rare_option(setting: Setting, body: &mut ContainerCreateBody) {
    let host = body.host_config.get_or_insert_default();
    match setting {
        Setting::DiskWeight(weight) => host.blkio_weight = Some(weight),
        Setting::CgroupParent(parent) => host.cgroup_parent = Some(parent),
        Setting::PrivateCgroups(private) => {
            let mode = if private { HostConfigCgroupnsModeEnum::PRIVATE } else { HostConfigCgroupnsModeEnum::HOST };
            host.cgroupns_mode = Some(mode);
        }
        Setting::CpuPeriod(period) => host.cpu_period = Some(period),
        Setting::CpuQuota(quota) => host.cpu_quota = Some(quota),
        Setting::MemoryNodes(nodes) => host.cpuset_mems = Some(nodes),
        Setting::DeviceRule(rule) => add(&mut host.device_cgroup_rules, rule),
        Setting::DomainName(name) => body.domainname = Some(name),
        Setting::Link(link) => add(&mut host.links, link),
        Setting::MemoryReservation(bytes) => host.memory_reservation = Some(bytes),
        Setting::NeverOutOfMemory(never) => host.oom_kill_disable = Some(never),
        Setting::StorageOption(name, value) => {
            host.storage_opt.get_or_insert_default().insert(name, value);
        }
        Setting::VolumeDriver(driver) => host.volume_driver = Some(driver),
        Setting::VolumesFrom(container) => add(&mut host.volumes_from, container),
        _ => {}
    }
}

fn add<T>(list: &mut Option<Vec<T>>, item: T) {
    list.get_or_insert_default().push(item);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The driver of logs and the largest size of a file that these options come to.
    fn log(options: &[(&str, &str)]) -> (Option<String>, Option<String>) {
        let option =
            |(name, value): &(&str, &str)| EngineOption { name: (*name).to_owned(), value: (*value).to_owned() };
        let mut body = ContainerCreateBody::default();
        set(&options.iter().map(option).collect::<Vec<_>>(), &mut body).unwrap();
        let log = body.host_config.unwrap_or_default().log_config.unwrap_or_default();
        assert!(log.config.iter().flatten().all(|(name, _)| name == "max-size"), "{log:?}");
        (log.typ, log.config.unwrap_or_default().remove("max-size"))
    }

    #[test]
    fn the_engines_log_may_be_smaller_but_not_larger_or_tiny() {
        for (asked, given) in
            [("200m", "200000000"), ("0.2g", ""), ("10m", "67108864"), ("5G", "1073741824"), ("much", "")]
        {
            let given = Some(given.to_owned()).filter(|given| !given.is_empty());
            let options = [("log-opt", &*format!("max-size={asked}")), ("log-opt", "max-file=9")];
            assert_eq!(log(&options), (None, given), "{asked}");
        }
        let own = [("log-opt", "max-size=10m"), ("log-driver", "json-file")];
        assert_eq!(log(&own), (Some("json-file".to_owned()), Some("10m".to_owned())), "its driver is its own affair");
    }
}
