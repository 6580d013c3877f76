//! The resources that a step requests from its job: by its options, and otherwise as the job was submitted.

use crate::{
    Failure, JobOptions, OptionName,
    options::{
        Tool,
        values::{Gpus, Gres, NodeCount},
    },
    submission::{GpuRequest, distribution, hosts},
};
use batch_api::slurm::Variables;
use batch_steps::{Allocation, protocol::messages::StepRequest};

/// The variable that the tasks of a step have if that step reserves cpus.
pub(super) const IN_RESERVING_STEP: &str = "PROFFER_STEP_RESERVES";

/// The request of a step in an existing job.
pub(super) fn of(options: &JobOptions, variables: &Variables, job: &Allocation) -> Result<StepRequest, Failure> {
    check_gres(options, variables)?;
    let inherited = |name: &str| variables.get(name)?.parse::<u32>().ok().filter(|count| *count > 0);
    let required =
        hosts(options, OptionName::Nodelist)?.iter().map(|host| job.position(host)).collect::<Result<Vec<_>, _>>()?;
    let mut excluded: Vec<usize> =
        hosts(options, OptionName::Exclude)?.iter().filter_map(|host| job.position(host).ok()).collect();
    let range = options.get(OptionName::Nodes)?;
    if let Some(NodeCount(least, _)) = range.filter(|NodeCount(least, _)| *least as usize > job.hosts.len()) {
        return Err(Failure::Other(format!("Only allocated {} nodes asked for {least}", job.hosts.len())));
    }
    if let Some(first) = options.get::<usize>(OptionName::Relative)? {
        let count =
            range.map(|NodeCount(_, most)| most).or(options.count(OptionName::Ntasks)?).unwrap_or(u32::MAX) as usize;
        excluded.extend((0..job.hosts.len()).filter(|node| *node < first || *node - first >= count));
    }
    let usable = (0..job.hosts.len()).filter(|node| !excluded.contains(node)).count().max(1) as u32;
    let NodeCount(least, most) = range.unwrap_or(NodeCount(1, usable));
    let most = most.min(usable);
    let per_node = options.count(OptionName::NtasksPerNode)?;
    let by_gpus = options.count(OptionName::NtasksPerGpu)?.zip(GpuRequest::of(options)?.total);
    let by_gpus = by_gpus.map(|(each, gpus)| each.saturating_mul(gpus).max(1));
    let filling =
        options.get(OptionName::CpusPerTask)?.and_then(|cpus: f64| tasks_that_fill(variables, most, cpus as u32));
    let tasks = options.count(OptionName::Ntasks)?.or(by_gpus).or(inherited("SLURM_NTASKS"));
    let tasks = tasks.or(per_node.map(|each| each.saturating_mul(most))).or(filling).unwrap_or(most);
    let tasks_per_node = per_node.filter(|each| each.saturating_mul(most) >= tasks);
    if tasks_per_node != per_node {
        eprintln!("srun: Warning: can't honor --ntasks-per-node with {tasks} tasks on {most} nodes; set --ntasks too");
    }
    let mut request = StepRequest {
        tasks,
        nodes: (least.min(tasks), most.min(tasks)),
        tasks_per_node,
        required,
        excluded,
        ..StepRequest::default()
    };
    if request.required.len() > request.nodes.1 as usize {
        // More hosts than the step needs are a choice.
        let listed = std::mem::take(&mut request.required);
        request.excluded.extend((0..job.hosts.len()).filter(|node| !listed.contains(node)));
    }
    // A terminal or an outer step must not block the steps that are started in it.
    request.overlap =
        options.has(OptionName::Overlap) || options.has(OptionName::Pty) || variables.contains_key(IN_RESERVING_STEP);
    add_amounts(request, options, variables, job)
}

/// Checks that the job has the custom resources that the step asks for. All its steps share them.
fn check_gres(options: &JobOptions, variables: &Variables) -> Result<(), Failure> {
    let Some(given) = options.last_of(&[OptionName::Gres]) else { return Ok(()) };
    let of_job = variables.get("SLURM_JOB_GRES").and_then(|text| text.parse::<Gres>().ok()).unwrap_or_default().custom;
    for (name, amount) in given.parse::<Gres>()?.custom {
        let present = of_job.get(&name).copied().unwrap_or(0);
        if amount > present {
            return Err(Failure::Other(format!(
                "Invalid generic resource (gres) specification: the step needs {amount} {name}, and the job has {present}"
            )));
        }
    }
    Ok(())
}

/// The number of tasks with so many cpus that fit on the job's first agents.
fn tasks_that_fill(variables: &Variables, nodes: u32, cpus: u32) -> Option<u32> {
    let counts = variables.get("SLURM_JOB_CPUS_PER_NODE")?.split(',').filter_map(|group| {
        let (count, times) = group.trim_end_matches(')').split_once("(x").unwrap_or((group, "1"));
        Some(std::iter::repeat_n(count.parse::<u32>().ok()?.checked_div(cpus)?, times.parse().ok()?))
    });
    Some(counts.flatten().take(nodes as usize).sum()).filter(|tasks| *tasks > 0)
}

/// The request of the step for which the job was made.
pub(super) fn of_whole_job(
    options: &JobOptions,
    variables: &Variables,
    job: &Allocation,
) -> Result<StepRequest, Failure> {
    let of_job = distribution::complete(JobOptions::of_variables(Tool::Srun, variables), variables)?;
    Ok(StepRequest { overlap: options.has(OptionName::Pty), ..of(&of_job, variables, job)? })
}

fn add_amounts(
    request: StepRequest,
    options: &JobOptions,
    variables: &Variables,
    job: &Allocation,
) -> Result<StepRequest, Failure> {
    // The job's amounts per task only apply while the step has no more tasks than the job has on such agents.
    let mut slots: Vec<u32> = job.hosts.iter().map(|host| host.slots).collect();
    slots.sort_unstable();
    // In a job of one task, exact steps are meant to divide its cpus.
    let divides = slots == [1] && (options.has(OptionName::Exact) || options.has(OptionName::Exclusive));
    let is_like_job = !divides && request.tasks <= slots.iter().rev().take(request.nodes.1 as usize).sum();
    let inherited = |name: &str| variables.get(name).filter(|_| is_like_job);
    let cpus = options.get::<f64>(OptionName::CpusPerTask)?.map(|cpus| (cpus as u32).max(1));
    let gpus = GpuRequest::of(options)?;
    let of_whole_job = variables.get("SLURM_GPUS").and_then(|text| text.parse::<Gpus>().ok()).map(|gpus| gpus.count);
    // The job's GPUs may be spread unevenly. A step that reserves none sees all that each agent has.
    let to_divide = gpus.total.filter(|total| request.nodes.1 == 1 || Some(*total) != of_whole_job);
    let divided = to_divide.map(|total| total.div_ceil(request.nodes.1.max(1)));
    let shared = gpus.per_node.or(divided).filter(|_| gpus.per_task.is_none());
    let of_job = inherited("SLURM_GPUS_PER_TASK")
        .filter(|_| shared.or(gpus.total).is_none())
        .and_then(|text| text.parse::<Gpus>().ok());
    let in_all = shared.map(|each| each.saturating_mul(request.nodes.1)).or(gpus.total);
    let gpus_each = gpus.per_task.or(in_all.map(|all| all / request.tasks.max(1)));
    let by_gpus =
        options.count(OptionName::CpusPerGpu)?.zip(gpus_each).map(|(cpus, gpus)| cpus.saturating_mul(gpus).max(1));
    let cpus = cpus.or(by_gpus).or(inherited("SLURM_CPUS_PER_TASK").and_then(|text| text.parse().ok())).unwrap_or(1);
    Ok(StepRequest {
        // A total of GPUs was divided among all these agents.
        nodes: if gpus.total.is_some() { (request.nodes.1, request.nodes.1) } else { request.nodes },
        cpus_per_task: if options.has(OptionName::Overcommit) { 0 } else { cpus },
        gpus_per_task: gpus.per_task.or(of_job.map(|gpus| gpus.count)).unwrap_or(0),
        gpus_per_node: shared.unwrap_or(0),
        ..request
    })
}
