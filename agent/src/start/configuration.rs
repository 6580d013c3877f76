//! Checks the options, and turns them into the configuration of the agent's core.

use super::AgentError;
use crate::{
    options::Options,
    resources::{
        cores::{self, Claim},
        detect,
        gpus::{self, Gpus},
    },
};
use agent_core::Config;
use agent_executor::{isolation::Isolation, scripts};
use proto_types::{AgentInfo, ResourceName, Resources, resources::parse_attributes};
use std::{net::SocketAddr, ops::RangeInclusive, time::Duration};
use tracing::{info, warn};

/// The bounds of the interval between measurements of usage.
const USAGE_INTERVALS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(180);

/// Checks the settings without a change.
pub fn check(options: &Options) -> Result<(), AgentError> {
    options.membership.check(access::Kind::Agent)?;
    options.resources.as_deref().unwrap_or_default().parse::<Resources>().map_err(AgentError::Resources)?;
    parse_attributes(&options.attributes).map_err(AgentError::Attributes)?;
    options.cores.as_deref().map(cores::named).transpose().map_err(AgentError::Cores)?;
    if !(0.0..1.0).contains(&options.gc_disk_headroom) {
        let problem = format!("must be at least 0 and below 1, not {}", options.gc_disk_headroom);
        return Err(AgentError::Option { option: "--gc-disk-headroom", problem });
    }
    for (option, time) in
        [("--disk-watch-interval", options.disk_watch_interval), ("--prolog-timeout", options.prolog_timeout)]
    {
        if time.is_zero() {
            return Err(AgentError::Option { option, problem: "must not be 0".to_owned() });
        }
    }
    for (option, path) in [("--prolog", &options.prolog), ("--epilog", &options.epilog)] {
        path.as_deref()
            .map_or(Ok(()), scripts::check)
            .map_err(|error| AgentError::Option { option, problem: error.to_string() })?;
    }
    if !USAGE_INTERVALS.contains(&options.usage_interval) {
        let problem = "must be between 1s and 3min".to_owned();
        return Err(AgentError::Option { option: "--usage-interval", problem });
    }
    Ok(())
}

/// Chooses one core for each whole cpu that the agent offers.
pub(super) fn claim_cores(options: &Options, agent: &AgentInfo) -> Result<Claim, AgentError> {
    let candidates = options.cores.as_deref().map_or_else(|| Ok(cores::detected()), cores::named);
    let candidates = candidates.map_err(AgentError::Cores)?;
    let cpus = agent.resources.scalar(&ResourceName::Cpus).milli() / 1000;
    let claim = Claim::take(candidates, usize::try_from(cpus).unwrap_or(usize::MAX));
    info!(cores = ?claim.cores, "cores that tasks may be pinned to");
    Ok(claim)
}

pub(super) fn config(
    options: &Options,
    isolation: &Isolation,
    found: &Gpus,
    address: SocketAddr,
    directory: &std::path::Path,
) -> Result<Config, AgentError> {
    let detected = found.detected.usable();
    let named = found.named.as_deref();
    let count = named.unwrap_or(&detected).len();
    let resources = detect::resources_with(options.resources.as_deref(), directory, count);
    let resources = resources.map_err(AgentError::Resources)?;
    for name in resources.iter().map(|resource| &resource.kind.name) {
        if let Some(usual) = name.probably_meant() {
            warn!("--resources: {name} is a custom resource, not {usual}; write {usual} if you mean the standard one");
        }
    }
    let gpus = gpus::of_agent(&resources, named, &detected).map_err(AgentError::GpuCount)?;
    if let Some(gpus) = gpus.as_ref().filter(|gpus| !gpus.is_empty()) {
        info!(?gpus, "GPUs that tasks may use");
    }
    let info = AgentInfo {
        hostname: options.hostname.clone().unwrap_or_else(detect::hostname),
        address: address.to_string(),
        resources,
        attributes: parse_attributes(&options.attributes).map_err(AgentError::Attributes)?,
        region: options.region.clone(),
        zone: options.zone.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        isolation: isolation.to_string(),
    };
    Ok(Config {
        info,
        gpus,
        gpu_indexes: found.detected.indexes(),
        has_amd_gpus: found.detected.is_amd,
        kill_grace: options.kill_grace,
        registration_timeout: options.executor_registration_timeout,
        reconnect_timeout: options.executor_reconnect_timeout,
        idle_timeout: options.executor_idle_timeout,
        #[cfg(any(debug_assertions, feature = "sabotage"))]
        sabotage: agent_core::Sabotage::new(options.sabotage.iter().copied()),
        ..Config::default()
    })
}
