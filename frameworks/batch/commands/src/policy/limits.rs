//! The policy's limits under the names that `sacctmgr` has for them.

use super::setting::{Rejected, Setting, items};
use crate::{options::values::Mebibytes, report::format::notation::Units};
use batch_api::policy::{Limits, Policy};

/// The settings for all jobs of an account, a user or a QOS together, and for each of these jobs.
pub(crate) const GROUP: [&str; 12] = [
    "GrpJobs",
    "GrpSubmitJobs",
    "GrpTRES",
    "GrpCPUs",
    "GrpMemory",
    "MaxWallDurationPerJob",
    "MaxTRES",
    "MaxTRESPerJob",
    "MaxCPUs",
    "MaxCPUsPerJob",
    "MaxNodes",
    "MaxNodesPerJob",
];

/// The settings for each user.
pub(crate) const PER_USER: [&str; 9] = [
    "MaxJobs",
    "MaxJobsPerUser",
    "MaxJobsPU",
    "MaxSubmitJobs",
    "MaxSubmitJobsPerUser",
    "MaxSubmitJobsPU",
    "MaxSubmitPU",
    "MaxTRESPerUser",
    "MaxTRESPU",
];

/// Applies a setting whose `key` is in one of these lists.
pub(crate) fn set(limits: &mut Limits, key: &str, setting: &Setting) -> Result<(), Rejected> {
    let Limits { cpus, mem, gpus, max_cpus, max_mem, max_gpus, max_nodes, .. } = limits;
    match key {
        "MaxWallDurationPerJob" if !setting.is_unlimited() && setting.time()?.is_none() => {
            return Err(setting.unsupported("write -1 for no limit, or keep jobs from starting with MaxJobs=0"));
        }
        "MaxWallDurationPerJob" => limits.max_time = setting.time()?,
        "GrpCPUs" => *cpus = setting.limit()?,
        "GrpMemory" => *mem = memory(setting)?,
        "MaxCPUs" | "MaxCPUsPerJob" => *max_cpus = setting.limit()?,
        "MaxNodes" | "MaxNodesPerJob" => *max_nodes = setting.limit()?,
        "MaxTRES" | "MaxTRESPerJob" => set_resources(&mut [max_cpus, max_mem, max_gpus, max_nodes], setting)?,
        _ if key.contains("TRES") => set_resources(&mut [cpus, mem, gpus], setting)?,
        _ if key.contains("Submit") => limits.waiting_jobs = setting.limit()?,
        _ => limits.running_jobs = setting.limit()?,
    }
    Ok(())
}

/// The resources that limits count. Only limits on one job have the last.
const RESOURCES: [&str; 4] = ["cpu", "mem", "gres/gpu", "node"];

/// `limits` are in the order of [`RESOURCES`].
fn set_resources(limits: &mut [&mut Option<u32>], setting: &Setting) -> Result<(), Rejected> {
    let names = &RESOURCES[..limits.len()];
    let invalid = || setting.invalid("write cpu=NUMBER,mem=SIZE,gres/gpu=NUMBER; -1 removes a limit");
    if items(setting.text()?).next().is_none() {
        return Err(invalid());
    }
    for item in items(&setting.value) {
        let resource: Setting = item.parse().map_err(|_| invalid())?;
        let position = names.iter().position(|name| resource.is(name));
        let position = position.ok_or_else(|| setting.unsupported(format!("it counts {}", names.join(", "))))?;
        *limits[position] = if resource.is("mem") { memory(&resource)? } else { resource.limit()? };
    }
    Ok(())
}

/// MiB, or none for `-1` and `UNLIMITED`.
fn memory(setting: &Setting) -> Result<Option<u32>, Rejected> {
    if setting.is_unlimited() {
        return Ok(None);
    }
    let Mebibytes(amount) = setting.text()?.parse().map_err(|why| setting.invalid(why))?;
    u32::try_from(amount.ceil() as u64).map(Some).map_err(|_| setting.invalid("it is too large; write -1 for no limit"))
}

/// The lowest limits that an account and those above it set for each user and each job.
pub(crate) fn per_user_in(policy: &Policy, account: Option<&str>) -> Limits {
    let tables = policy.account_and_above(account).flat_map(|account| [account.per_user, account.limits.per_job()]);
    tables.fold(Limits::default(), Limits::lowest)
}

/// The limits of resources, such as `cpu=8,mem=4G,gres/gpu=1`.
pub(crate) fn resources(limits: &Limits) -> String {
    listed([limits.cpus, limits.mem, limits.gpus, None])
}

/// The same for one job.
pub(crate) fn resources_per_job(limits: &Limits) -> String {
    listed([limits.max_cpus, limits.max_mem, limits.max_gpus, limits.max_nodes])
}

fn listed(limits: [Option<u32>; 4]) -> String {
    let item = |(name, most): (&str, Option<u32>)| match name {
        "mem" => Some(format!("mem={}", Units::Exact.mib(most?.into()))),
        _ => Some(format!("{name}={}", most?)),
    };
    RESOURCES.into_iter().zip(limits).filter_map(item).collect::<Vec<_>>().join(",")
}
