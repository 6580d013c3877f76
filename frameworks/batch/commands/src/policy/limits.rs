//! The policy's limits under the names that `sacctmgr` has for them.

use super::setting::{Rejected, Setting, items};
use batch_core::policy::Limits;

/// The settings for all jobs of an account, a user or a QOS together.
pub(crate) const GROUP: [&str; 5] = ["GrpJobs", "GrpSubmitJobs", "GrpTRES", "GrpCPUs", "MaxWallDurationPerJob"];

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
    match key {
        "MaxWallDurationPerJob" => limits.max_time = setting.time()?,
        "GrpCPUs" => limits.cpus = setting.limit()?,
        // In Slurm, this is no abbreviation of MaxTRESPerUser.
        _ if setting.is("MaxTRES") => {
            return Err(setting.unsupported("limit a user's jobs together with MaxTRESPerUser"));
        }
        _ if key.contains("TRES") => set_resources(limits, setting)?,
        _ if key.contains("Submit") => limits.waiting_jobs = setting.limit()?,
        _ => limits.running_jobs = setting.limit()?,
    }
    Ok(())
}

fn set_resources(limits: &mut Limits, setting: &Setting) -> Result<(), Rejected> {
    for item in items(setting.text()?) {
        let resource: Setting = item.parse().map_err(|_| setting.invalid("write cpu=NUMBER,gres/gpu=NUMBER"))?;
        match resource.name.to_ascii_lowercase().as_str() {
            "cpu" => limits.cpus = resource.limit()?,
            "gres/gpu" => limits.gpus = resource.limit()?,
            _ => return Err(setting.unsupported("limits count cpu and gres/gpu")),
        }
    }
    Ok(())
}

/// The limits of resources, such as `cpu=8,gres/gpu=1`.
pub(crate) fn resources(limits: &Limits) -> String {
    let named = [("cpu", limits.cpus), ("gres/gpu", limits.gpus)];
    named.into_iter().filter_map(|(name, most)| Some(format!("{name}={}", most?))).collect::<Vec<_>>().join(",")
}
