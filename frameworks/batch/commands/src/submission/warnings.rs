//! Tells the user about options and variables that have no effect.

use super::environment::entries;
use crate::{
    Failure, JobOptions, OptionName,
    options::{Origin, values::NodeCount},
};
use batch_api::{
    Spec,
    slurm::{Memory, PARTITION},
};
use batch_steps::{mpi::separate_ranks_warning, process::inherited};
use std::path::Path;

/// Options that only jobs with Slurm's conventions can honour, and that `proffer job submit` rejects for others.
const NEED_SLURM: [OptionName; 3] = [OptionName::Signal, OptionName::Input, OptionName::OpenMode];

/// Further options that only such jobs honour.
const ONLY_FOR_SLURM: [OptionName; 6] = [
    OptionName::Comment,
    OptionName::Wckey,
    OptionName::Distribution,
    OptionName::GpuBind,
    OptionName::Overcommit,
    OptionName::GetUserEnv,
];

/// Options of `srun` that only count when it creates a job.
const ONLY_FOR_JOBS: [OptionName; 23] = [
    OptionName::Account,
    OptionName::Qos,
    OptionName::Reservation,
    OptionName::Licenses,
    OptionName::MailType,
    OptionName::MailUser,
    OptionName::Mem,
    OptionName::MemPerCpu,
    OptionName::MemPerGpu,
    OptionName::Mincpus,
    OptionName::Constraint,
    OptionName::Dependency,
    OptionName::KillOnInvalidDep,
    OptionName::Signal,
    OptionName::Priority,
    OptionName::Nice,
    OptionName::Hold,
    OptionName::Begin,
    OptionName::Comment,
    OptionName::Wckey,
    OptionName::Immediate,
    OptionName::CoresPerSocket,
    OptionName::SocketsPerNode,
];

/// The note for a job of Slurm's commands that runs in a container.
pub(super) const IN_CONTAINER: &str = "a job with --docker cannot reach your files, and gets no slurm-JOB.out. What it \
     writes stays in its container; read its output with `proffer job logs`";

/// The notes about a job. `is_wrapped` says whether its script is that of `--wrap`.
pub(super) fn of_job(spec: &Spec, options: &JobOptions, is_wrapped: bool) -> Result<Vec<String>, Failure> {
    let mut names: Vec<&str> = options.ignored().collect();
    if spec.slurm.is_none() {
        for given in NEED_SLURM.iter().filter_map(|name| options.last_of(&[*name])) {
            // Scripts with these options have always been accepted.
            if given.origin == Origin::ProfferCommand {
                return Err(Failure::Usage(format!("--{} needs sbatch, or a script with #SBATCH lines", given.name)));
            }
            names.push(given.name.long());
        }
        names.extend(ONLY_FOR_SLURM.into_iter().filter(|name| options.text(*name).is_some()).map(OptionName::long));
    }
    names.extend(overridden_options(spec, options, is_wrapped));
    let mut notes = Vec::from_iter(no_effect(&names, "here"));
    if let Some((NodeCount(least, _), nodes)) =
        options.get(OptionName::Nodes)?.zip(spec.nodes).filter(|(NodeCount(least, _), nodes)| least > nodes)
    {
        notes
            .push(format!("Warning: can't run {} processes on {least} nodes, setting nnodes to {nodes}", spec.tasks()));
    }
    if let Some(scope @ ("user" | "mcs")) = options.text(OptionName::Exclusive) {
        notes.push(format!("--exclusive={scope} is taken as --exclusive, so the job shares its agents with no other"));
    }
    for path in [OptionName::Output, OptionName::Error].into_iter().filter_map(|name| options.text(name)) {
        if path.starts_with(['~', '$']) && path.contains('/') {
            notes.push(format!(
                "no shell expands {path}, so the job creates a directory of that name; write the full path"
            ));
        }
    }
    if spec.slurm.is_none() || spec.script.is_some() {
        let list = options.text(OptionName::Export).unwrap_or(if spec.slurm.is_some() { "ALL" } else { "" });
        notes.extend(not_passed(list, inherited::unreadable_names()));
    }
    if spec.tasks() > 1 && !spec.has_launcher() && spec.docker.is_none() {
        notes.extend(separate_ranks_warning(&spec.command, Path::new(spec.directory.as_deref().unwrap_or("."))));
    }
    Ok(notes)
}

/// The options that others override, or that depend on a missing one.
fn overridden_options(spec: &Spec, options: &JobOptions, is_wrapped: bool) -> Vec<&'static str> {
    let has = |name| options.text(name).is_some();
    let slurm = spec.slurm.as_deref();
    let has_gpus = spec.gpus > 0.0 || slurm.is_some_and(|slurm| slurm.gpus_per_node > 0);
    let counts_tasks =
        slurm.is_some() && has(OptionName::Nodes) && !has(OptionName::Ntasks) && !has(OptionName::NtasksPerNode);
    let own_gpus = options.all(OptionName::Gpus).any(|given| given.origin != Origin::Slurm);
    let last_priority = options.last_of(&[OptionName::Priority, OptionName::Nice]).map(|given| given.name);
    let conditions = [
        (OptionName::Wrap, !is_wrapped),
        (OptionName::MemPerGpu, !has_gpus && slurm.is_none_or(|slurm| slurm.memory == Memory::Share)),
        (OptionName::CpusPerGpu, !has_gpus || has(OptionName::CpusPerTask)),
        (OptionName::GpusPerNode, own_gpus),
        (OptionName::GpusPerTask, own_gpus),
        (OptionName::CoresPerSocket, !counts_tasks),
        (OptionName::SocketsPerNode, !counts_tasks),
        (OptionName::Priority, last_priority != Some(OptionName::Priority)),
        (OptionName::Nice, last_priority != Some(OptionName::Nice)),
        (OptionName::RetryDelay, spec.retries == 0 && spec.retry_mem.or(spec.retry_time).is_none()),
        (OptionName::MailUser, !has(OptionName::MailType)),
        (OptionName::KillOnInvalidDep, slurm.is_none() && !options.has(OptionName::KillOnInvalidDep)),
    ];
    conditions.into_iter().filter(|(name, is_so)| *is_so && has(*name)).map(|(name, _)| name.long()).collect()
}

/// The notes about a step. `line` has the options of the command line, and `is_in_job` says that the job exists.
pub(crate) fn of_step(line: &JobOptions, options: &JobOptions, is_in_job: bool) -> Vec<String> {
    let mut names: Vec<&str> = Vec::new();
    if is_in_job {
        names.extend(
            line.ignored()
                .chain(ONLY_FOR_JOBS.into_iter().filter(|name| line.text(*name).is_some()).map(OptionName::long)),
        );
        names.extend(line.text(OptionName::Partition).filter(|name| *name != PARTITION).map(|_| "partition"));
    }
    let is_honoured =
        |word: &str| ["q", "quiet", "no", "none", "core", "cores", "thread", "threads", "rank"].contains(&word);
    names.extend(line.text(OptionName::CpuBind).filter(|list| !list.split(',').all(is_honoured)).map(|_| "cpu-bind"));
    let variables = not_passed(options.text(OptionName::Export).unwrap_or("ALL"), inherited::unreadable_names());
    no_effect(&names, "in this step").into_iter().chain(variables).collect()
}

fn no_effect(names: &[&str], place: &str) -> Option<String> {
    (!names.is_empty()).then(|| format!("these options have no effect {place}: --{}", names.join(", --")))
}

/// The note about the variables that a list of `--export` selects, and that are not valid UTF-8.
fn not_passed(list: &str, mut names: Vec<String>) -> Option<String> {
    names.retain(|name| entries(list).any(|entry| entry.eq_ignore_ascii_case("ALL") || entry == name));
    (!names.is_empty())
        .then(|| format!("these variables are not passed on, because they are not valid UTF-8: {}", names.join(", ")))
}
