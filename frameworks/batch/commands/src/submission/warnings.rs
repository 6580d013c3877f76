//! Tells the user about options and variables that have no effect.

use super::environment::entries;
use crate::{
    Failure, JobOptions,
    options::{Origin, values::NodeCount},
};
use batch_core::{
    Spec,
    slurm::{Memory, PARTITION},
};
use batch_steps::process::inherited;

/// Options that only jobs with Slurm's conventions can honour, and that `proffer job submit` rejects for others.
const NEED_SLURM: [&str; 3] = ["signal", "input", "open-mode"];

/// Further options that only such jobs honour.
const ONLY_FOR_SLURM: [&str; 6] = ["comment", "wckey", "distribution", "gpu-bind", "overcommit", "get-user-env"];

/// Options of `srun` that only count when it creates a job.
const ONLY_FOR_JOBS: [&str; 23] = [
    "account",
    "qos",
    "reservation",
    "licenses",
    "mail-type",
    "mail-user",
    "mem",
    "mem-per-cpu",
    "mem-per-gpu",
    "mincpus",
    "constraint",
    "dependency",
    "kill-on-invalid-dep",
    "signal",
    "priority",
    "nice",
    "hold",
    "begin",
    "comment",
    "wckey",
    "immediate",
    "cores-per-socket",
    "sockets-per-node",
];

/// The notes about a job. `is_wrapped` says whether its script is that of `--wrap`.
pub(super) fn of_job(spec: &Spec, options: &JobOptions, is_wrapped: bool) -> Result<Vec<String>, Failure> {
    let mut names: Vec<&str> = options.ignored().collect();
    if spec.slurm.is_none() {
        for given in NEED_SLURM.iter().filter_map(|name| options.last_of(&[name])) {
            // Scripts with these options have always been accepted.
            if given.origin == Origin::ProfferCommand {
                return Err(Failure::Usage(format!("--{} needs sbatch, or a script with #SBATCH lines", given.name)));
            }
            names.push(given.name);
        }
        names.extend(ONLY_FOR_SLURM.into_iter().filter(|name| options.text(name).is_some()));
    }
    names.extend(overridden_options(spec, options, is_wrapped));
    let mut notes = Vec::from_iter(no_effect(&names, "here"));
    if let Some((NodeCount(least, _), nodes)) =
        options.get("nodes")?.zip(spec.nodes).filter(|(NodeCount(least, _), nodes)| least > nodes)
    {
        notes
            .push(format!("Warning: can't run {} processes on {least} nodes, setting nnodes to {nodes}", spec.tasks()));
    }
    if spec.slurm.is_none() || spec.script.is_some() {
        let list = options.text("export").unwrap_or(if spec.slurm.is_some() { "ALL" } else { "" });
        notes.extend(not_passed(list, inherited::unreadable_names()));
    }
    Ok(notes)
}

/// The options that others override, or that depend on a missing one.
fn overridden_options(spec: &Spec, options: &JobOptions, is_wrapped: bool) -> Vec<&'static str> {
    let has = |name: &str| options.text(name).is_some();
    let slurm = spec.slurm.as_deref();
    let has_gpus = spec.gpus > 0.0 || slurm.is_some_and(|slurm| slurm.gpus_per_node > 0);
    let counts_tasks = slurm.is_some() && has("nodes") && !has("ntasks") && !has("ntasks-per-node");
    let own_gpus = options.all("gpus").any(|given| given.origin != Origin::Slurm);
    let last_priority = options.last_of(&["priority", "nice"]).map(|given| given.name);
    let conditions = [
        ("wrap", !is_wrapped),
        ("mem-per-gpu", !has_gpus && slurm.is_none_or(|slurm| slurm.memory == Memory::Share)),
        ("cpus-per-gpu", !has_gpus || has("cpus-per-task")),
        ("gpus-per-node", own_gpus),
        ("gpus-per-task", own_gpus),
        ("cores-per-socket", !counts_tasks),
        ("sockets-per-node", !counts_tasks),
        ("priority", last_priority != Some("priority")),
        ("nice", last_priority != Some("nice")),
        ("retry-delay", spec.retries == 0 && spec.retry_mem.or(spec.retry_time).is_none()),
        ("mail-user", !has("mail-type")),
        ("kill-on-invalid-dep", slurm.is_none() && !options.has("kill-on-invalid-dep")),
    ];
    conditions.into_iter().filter(|(name, is_so)| *is_so && has(name)).map(|(name, _)| name).collect()
}

/// The notes about a step. `line` has the options of the command line, and `is_in_job` says that the job exists.
pub(crate) fn of_step(line: &JobOptions, options: &JobOptions, is_in_job: bool) -> Vec<String> {
    let mut names: Vec<&str> = Vec::new();
    if is_in_job {
        names.extend(line.ignored().chain(ONLY_FOR_JOBS.into_iter().filter(|name| line.text(name).is_some())));
        names.extend(line.text("partition").filter(|name| *name != PARTITION).map(|_| "partition"));
    }
    let is_honoured =
        |word: &str| ["q", "quiet", "no", "none", "core", "cores", "thread", "threads", "rank"].contains(&word);
    names.extend(line.text("cpu-bind").filter(|list| !list.split(',').all(is_honoured)).map(|_| "cpu-bind"));
    let variables = not_passed(options.text("export").unwrap_or("ALL"), inherited::unreadable_names());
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
