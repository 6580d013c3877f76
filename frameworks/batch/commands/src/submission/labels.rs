//! Keeps options as labels for `squeue` and `scontrol`, where the job's description does not show them.

use crate::{
    JobOptions, OptionName,
    options::{Origin, values::Mebibytes},
};
use nix::unistd::{gethostname, getsid};

/// The options that Slurm shows as they were written.
const AS_WRITTEN: [OptionName; 6] = [
    OptionName::Constraint,
    OptionName::Gres,
    OptionName::Gpus,
    OptionName::GpusPerNode,
    OptionName::GpusPerTask,
    OptionName::CpusPerGpu,
];

/// Labels for the job, each with its text if it has one.
pub(super) fn labels(options: &JobOptions) -> Vec<(&'static str, Option<String>)> {
    // In `proffer job submit`, these options mean other things.
    let is_slurms = |name| options.all(name).all(|given| given.origin == Origin::Slurm);
    let written =
        AS_WRITTEN.map(|name| (name.long(), options.text(name).filter(|_| is_slurms(name)).map(str::to_owned)));
    let mem = options.get(OptionName::MemPerGpu).ok().flatten().map(|Mebibytes(amount)| amount.ceil().to_string());
    let session = getsid(None).map_or(0, |session| session.as_raw());
    let submitter = gethostname().ok().map(|host| format!("{}:{session}", host.to_string_lossy()));
    written.into_iter().chain([("mem-per-gpu", mem), ("alloc-node", submitter)]).collect()
}
