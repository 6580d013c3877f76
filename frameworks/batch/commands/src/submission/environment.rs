//! The variables that a job takes along.

use super::{Order, whoami};
use crate::{Failure, JobOptions, OptionName, options::values::Mebibytes};
use batch_api::{Spec, slurm::Variables};

/// Proffer's variables that describe the cluster, not a task.
const OF_THE_CLUSTER: [&str; 3] = ["PROFFER_MASTER", "PROFFER_BATCH", "PROFFER_MARATHON"];

/// The beginnings of the variables that describe a running job or step. A job that it submits gets its own.
const OF_A_JOB: [&str; 26] = [
    "PMI_",
    "PMIX_",
    "SLURMD_",
    "SLURM_ARBITRARY_",
    "SLURM_ARRAY_",
    "SLURM_CPUS_",
    "SLURM_DIST",
    "SLURM_GET_USER_ENV",
    "SLURM_GPU",
    "SLURM_GTIDS",
    "SLURM_JOB",
    "SLURM_LOCALID",
    "SLURM_MEM_",
    "SLURM_NNODES",
    "SLURM_NODE",
    "SLURM_NPROCS",
    "SLURM_NTASKS",
    "SLURM_OPEN_MODE",
    "SLURM_OVERCOMMIT",
    "SLURM_PROCID",
    "SLURM_RESTART_COUNT",
    "SLURM_STEP",
    "SLURM_SUBMIT_",
    "SLURM_TASK",
    "PROFFER_",
    "MESOS_SANDBOX",
];

/// The variables that describe the submitter. A job that runs as another user gets that user's.
pub(super) const OF_THE_USER: [&str; 3] = ["HOME", "USER", "LOGNAME"];

/// Options that a job finds in variables, if they were given.
const REPEATED: [(OptionName, &str); 10] = [
    (OptionName::NtasksPerNode, "SLURM_NTASKS_PER_NODE"),
    (OptionName::NtasksPerGpu, "SLURM_NTASKS_PER_GPU"),
    (OptionName::NtasksPerCore, "SLURM_NTASKS_PER_CORE"),
    (OptionName::CpusPerGpu, "SLURM_CPUS_PER_GPU"),
    (OptionName::Gpus, "SLURM_GPUS"),
    (OptionName::GpusPerNode, "SLURM_GPUS_PER_NODE"),
    (OptionName::GpusPerTask, "SLURM_GPUS_PER_TASK"),
    (OptionName::Account, "SLURM_JOB_ACCOUNT"),
    (OptionName::Qos, "SLURM_JOB_QOS"),
    (OptionName::Distribution, "SLURM_DISTRIBUTION"),
];

/// The environment of a job whose submitter has the variables `own`.
pub(super) fn of_job(spec: &Spec, options: &JobOptions, own: &Variables) -> Result<Variables, Failure> {
    let mut variables = if spec.slurm.is_some() { for_slurm(spec, options, own)? } else { for_proffer(options, own)? };
    for given in options.all(OptionName::Env) {
        let pair = given.value.split_once('=').filter(|(name, _)| !name.is_empty());
        let (name, value) = pair.ok_or_else(|| given.invalid("write NAME=VALUE"))?;
        variables.insert(name.to_owned(), value.to_owned());
    }
    if let Ok(directory) = std::env::current_dir() {
        for name in ["PROFFER_SUBMIT_DIR", "SLURM_SUBMIT_DIR"] {
            variables.entry(name.to_owned()).or_insert_with(|| directory.display().to_string());
        }
    }
    Ok(variables)
}

fn describes_job(name: &str) -> bool {
    OF_A_JOB.iter().any(|prefix| name.starts_with(prefix)) && !OF_THE_CLUSTER.contains(&name)
}

/// Replaces the variables of any outer job by those of another job.
pub(crate) fn enter_job(variables: &mut Variables, of_job: Variables) {
    variables.retain(|name, _| !describes_job(name));
    variables.extend(of_job);
}

/// The variables that a list of `--export` selects. `ALL` means those that `is_passed` accepts. Named ones override them.
pub(crate) fn exported(list: &str, own: &Variables, is_passed: impl Fn(&str) -> bool) -> Variables {
    let mut variables = Variables::new();
    if entries(list).any(|entry| entry.eq_ignore_ascii_case("ALL")) {
        variables
            .extend(own.iter().filter(|(name, _)| is_passed(name)).map(|(name, value)| (name.clone(), value.clone())));
    }
    let named =
        entries(list).filter_map(|entry| entry.split_once('=').or_else(|| Some((entry, own.get(entry)?.as_str()))));
    variables.extend(named.map(|(name, value)| (name.to_owned(), value.to_owned())));
    variables
}

/// The entries of a list. Quotes around a whole entry protect its commas.
pub(super) fn entries(mut list: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        list = list.trim_start_matches(',');
        let quoted = ['\'', '"'].into_iter().find_map(|quote| list.strip_prefix(quote)?.split_once(quote));
        let (entry, rest) = quoted.or(list.split_once(',')).unwrap_or((list, ""));
        (!std::mem::replace(&mut list, rest).is_empty()).then_some(entry)
    })
}

fn for_proffer(options: &JobOptions, own: &Variables) -> Result<Variables, Failure> {
    let list = options.text(OptionName::Export).unwrap_or_default();
    let is_missing =
        |entry: &&str| !["ALL", "NONE"].contains(entry) && !entry.contains('=') && !own.contains_key(*entry);
    if let Some(name) = entries(list).find(is_missing) {
        return Err(Failure::Usage(format!("--export: {name} is not set here, or is not valid UTF-8")));
    }
    Ok(exported(list, own, |name| {
        let begins =
            ["PROFFER_", "SLURM_", "MESOS_", "PMI_", "HYDRA_", "OMPI_"].iter().any(|prefix| name.starts_with(prefix));
        let is_port =
            name.strip_prefix("PORT").is_some_and(|rest| rest == "S" || rest.chars().all(|c| c.is_ascii_digit()));
        OF_THE_CLUSTER.contains(&name) || !(begins || is_port)
    }))
}

fn for_slurm(spec: &Spec, options: &JobOptions, own: &Variables) -> Result<Variables, Failure> {
    // An allocation runs nothing by itself, and each step brings its environment.
    let list = if spec.script.is_some() { options.text(OptionName::Export).unwrap_or("ALL") } else { "" };
    let is_other_user = options.text(OptionName::RunAs).is_some() && spec.run_as != whoami();
    let mut variables = exported(list, own, |name| match name {
        _ if OF_THE_USER.contains(&name) => !is_other_user,
        // On an agent, loopback is another machine. The framework tells the job its address.
        "PROFFER_BATCH" => own[name].split(',').any(|one| !one.contains("127.0.0.1") && !one.contains("localhost")),
        _ => !describes_job(name),
    });
    let mut facts: Vec<(&str, Option<String>)> =
        REPEATED.iter().map(|(option, name)| (*name, options.text(*option).map(str::to_owned))).collect();
    let tasks = spec.tasks.or(spec.tasks_per_node).map(|_| spec.tasks().to_string());
    let is_complete = list.is_empty() || entries(list).any(|entry| ["ALL", "NIL"].contains(&&*entry.to_uppercase()));
    let single = options.text(OptionName::NtasksPerGpu).map(|tasks| format!("single:{tasks}"));
    facts.extend([
        ("SLURM_GET_USER_ENV", (!is_complete || options.has(OptionName::GetUserEnv)).then(|| "1".to_owned())),
        ("SLURM_GPU_BIND", options.get(OptionName::GpuBind)?.or(single)),
        ("SLURM_NTASKS", tasks.clone()),
        ("SLURM_NPROCS", tasks),
        ("SLURM_JOB_GRES", options.text(OptionName::Gres).filter(|_| !spec.gres.is_empty()).map(str::to_owned)),
        ("SLURM_CPUS_PER_TASK", options.text(OptionName::CpusPerTask).map(|_| spec.cpus.floor().max(1.0).to_string())),
        ("SLURM_OPEN_MODE", options.text(OptionName::OpenMode).map(|mode| format!("{mode:.1}").to_lowercase())),
        ("SLURM_OVERCOMMIT", options.has(OptionName::Overcommit).then(|| "1".to_owned())),
        ("SLURM_JOB_DEPENDENCY", options.get(OptionName::Dependency)?),
        ("SLURM_SUBMIT_HOST", nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok())),
    ]);
    facts.extend(Order::of(options)?.variables().into_iter().map(|(name, value)| (name, Some(value))));
    if let Some(given) = options.last_of(&[OptionName::Mem, OptionName::MemPerCpu, OptionName::MemPerGpu]) {
        let per = given.name.long().strip_prefix("mem-per-").unwrap_or("node").to_ascii_uppercase();
        let amount = Some(given.parse::<Mebibytes>()?.0.ceil()).filter(|amount| *amount > 0.0);
        variables.extend(amount.map(|amount| (format!("SLURM_MEM_PER_{per}"), amount.to_string())));
    }
    variables.extend(facts.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))));
    Ok(variables)
}
