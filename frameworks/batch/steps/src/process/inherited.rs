//! What a process passes on to the processes that it starts on agents: variables, umask and limits.

use super::gpus;
use batch_api::slurm::{Inherited, Variables};
use nix::sys::{
    resource::{Resource, getrlimit},
    stat::{Mode, umask},
};

/// Variables of the supervisor that differ from agent to agent.
pub(crate) const LOCAL: [&str; 21] = [
    "CUDA_DEVICE_ORDER",
    "CUDA_VISIBLE_DEVICES",
    "MESOS_SANDBOX",
    "NVIDIA_VISIBLE_DEVICES",
    "PROFFER_AGENT_ID",
    proffer_client::discovery::VARIABLE,
    "PROFFER_CORES",
    "PROFFER_CPUS",
    "PROFFER_DISK",
    "PROFFER_GPUS",
    gpus::INDEXES,
    "PROFFER_HOSTNAME",
    "PROFFER_MEM",
    "PROFFER_PROGRAM",
    "PROFFER_SANDBOX",
    proffer_client::credentials::TASK_CA_VARIABLE,
    "PROFFER_TASK_ID",
    proffer_client::credentials::TASK_MASTERS_VARIABLE,
    "PROFFER_TASK_TOKEN",
    "ROCR_VISIBLE_DEVICES",
    "SLURM_CPUS_ON_NODE",
];

/// The limits that scripts usually raise. Those of cpu time and memory belong to the login machine and stay there.
const LIMITS: &[(&str, Resource)] = &[
    ("CORE", Resource::RLIMIT_CORE),
    #[cfg(target_os = "linux")]
    ("MEMLOCK", Resource::RLIMIT_MEMLOCK),
    ("NOFILE", Resource::RLIMIT_NOFILE),
    ("STACK", Resource::RLIMIT_STACK),
];

#[must_use]
pub fn variables() -> Variables {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect()
}

/// The names of the variables that [`variables`] leaves out.
#[must_use]
pub fn unreadable_names() -> Vec<String> {
    let unreadable = std::env::vars_os().filter(|(name, value)| name.to_str().and(value.to_str()).is_none());
    unreadable.map(|(name, _)| name.to_string_lossy().into_owned()).collect()
}

#[must_use]
pub fn own() -> Inherited {
    // The only way to read it is to set it.
    let mask = umask(Mode::from_bits_truncate(0o077));
    umask(mask);
    let limits = LIMITS.iter().filter_map(|(name, resource)| Some(((*name).to_owned(), getrlimit(*resource).ok()?.0)));
    #[cfg_attr(target_os = "linux", expect(clippy::useless_conversion, reason = "a mode has 16 bits on macOS"))]
    Inherited { umask: Some(mask.bits().into()), limits: limits.collect() }
}

/// Applies the settings to this process, as far as its hard limits allow. Safe between fork and exec.
#[cfg(target_os = "linux")]
pub(crate) fn apply(inherited: &Inherited) {
    if let Some(mask) = inherited.umask {
        umask(Mode::from_bits_truncate(mask));
    }
    for &(name, resource) in LIMITS {
        if let (Some(wanted), Ok((soft, hard))) = (inherited.limits.get(name), getrlimit(resource)) {
            // Fast networks need the agent's large amount of locked memory.
            let least = if resource == Resource::RLIMIT_MEMLOCK { soft } else { 0 };
            let _ = nix::sys::resource::setrlimit(resource, (*wanted).clamp(least, hard), hard);
        }
    }
}
