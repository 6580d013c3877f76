//! Keeps options as labels for `squeue` and `scontrol`, where the job's description does not show them.

use crate::{
    JobOptions,
    options::{Origin, values::Mebibytes},
};
use nix::unistd::{gethostname, getsid};

/// The options that Slurm shows as they were written.
const AS_WRITTEN: [&str; 6] = ["constraint", "gres", "gpus", "gpus-per-node", "gpus-per-task", "cpus-per-gpu"];

/// Labels for the job, each with its text if it has one.
pub(super) fn labels(options: &JobOptions) -> Vec<(&'static str, Option<String>)> {
    // In `proffer job submit`, these options mean other things.
    let is_slurms = |name: &str| options.all(name).all(|given| given.origin == Origin::Slurm);
    let written = AS_WRITTEN.map(|name| (name, options.text(name).filter(|_| is_slurms(name)).map(str::to_owned)));
    let mem = options.get("mem-per-gpu").ok().flatten().map(|Mebibytes(amount)| amount.ceil().to_string());
    let session = getsid(None).map_or(0, |session| session.as_raw());
    let submitter = gethostname().ok().map(|host| format!("{}:{session}", host.to_string_lossy()));
    written.into_iter().chain([("mem-per-gpu", mem), ("alloc-node", submitter)]).collect()
}
