//! The options that count tasks, agents, cpus, memory and GPUs.

use super::{
    Order,
    agents::{counted, matching, required_hosts},
    hosts,
};
use crate::{
    Failure, JobOptions, OptionName,
    options::{
        Origin,
        values::{Gpus, Gres, Mebibytes, NodeCount},
    },
};
use batch_api::{
    Spec,
    slurm::{GpuSpread, Memory},
};

/// The GPUs that the options ask for.
#[derive(Debug, Default)]
pub(crate) struct GpuRequest {
    pub(crate) per_task: Option<u32>,
    pub(crate) per_node: Option<u32>,
    pub(crate) total: Option<u32>,
    pub(crate) model: Option<String>,
}

impl GpuRequest {
    /// Reads all options about GPUs.
    pub(crate) fn of(options: &JobOptions) -> Result<Self, Failure> {
        let mut request = Self::default();
        let of_gres = options.get::<Gres>(OptionName::Gres)?.and_then(|gres| gres.gpus);
        let names: &[OptionName] =
            if of_gres.is_some() { &[OptionName::Gpus, OptionName::Gres] } else { &[OptionName::Gpus] };
        if let Some(given) = options.last_of(names).filter(|given| given.origin != Origin::Slurm) {
            let gpus = if given.name == OptionName::Gres { of_gres.unwrap_or_default() } else { given.parse()? };
            return Ok(Self { per_task: Some(gpus.count), model: gpus.model, ..request });
        }
        let mut count = |gpus: Option<Gpus>| {
            let Gpus { count, model } = gpus?;
            request.model = model.or(request.model.take());
            Some(count)
        };
        let per_node = count(options.get(OptionName::GpusPerNode)?.or(of_gres));
        let per_task = count(options.get(OptionName::GpusPerTask)?);
        let total = count(options.get(OptionName::Gpus)?);
        Ok(Self { per_task, per_node, total, ..request })
    }
}

/// Sets the job's resources.
pub(super) fn add(spec: &mut Spec, options: &JobOptions) -> Result<(), Failure> {
    let gpus = GpuRequest::of(options)?;
    let nodes_max = add_layout(spec, options, &gpus)?;
    let nodes_max = if add_listed_tasks(spec, options)? { None } else { nodes_max };
    let nodes_max = add_counted_features(spec, options)?.or(nodes_max);
    if spec.slurm.is_none() && spec.tasks() > 1 && !matching(options)?.is_empty() {
        return Err(Failure::Usage("--constraint with square brackets needs sbatch for several tasks".to_owned()));
    }
    let (gpus_per_task, gpus_per_node) = divide_gpus(spec, &gpus);
    let sharing = f64::from(spec.tasks_per_node.unwrap_or(spec.tasks().div_ceil(spec.nodes.unwrap_or(1))).max(1));
    let gpus_each = f64::from(gpus_per_task) + f64::from(gpus_per_node) / sharing;
    let by_gpus = options.count(OptionName::CpusPerGpu)?.map(|cpus| (f64::from(cpus) * gpus_each).ceil().max(1.0));
    spec.cpus = options.get(OptionName::CpusPerTask)?.or(by_gpus).unwrap_or(spec.cpus);
    if let Some(least) = options.count(OptionName::Mincpus)?.filter(|_| spec.cpus.is_finite()) {
        spec.cpus = spec.cpus.max((f64::from(least) / sharing).ceil());
    }
    if let Some(given) = options.last_of(&[OptionName::CpusPerTask]).filter(|_| !spec.cpus.is_finite()) {
        return Err(given.invalid("write a number"));
    }
    let (memory, mem) = memory(options, spec.cpus, gpus_each)?;
    spec.gres = options.get::<Gres>(OptionName::Gres)?.unwrap_or_default().custom;
    if spec.slurm.is_none() && options.last_of(&[OptionName::Gres]).is_some_and(|given| given.origin == Origin::Slurm) {
        // The option is per agent, and the job only has amounts per task.
        spec.gres.values_mut().for_each(|amount| *amount = amount.div_ceil(sharing as u64));
    }
    let has_layout = spec.tasks.or(spec.nodes).or(spec.tasks_per_node).or(gpus.per_task).is_some();
    match (&mut spec.slurm, memory) {
        (Some(slurm), _) => {
            slurm.gpu_spread = (!has_layout && gpus_per_task > 1).then(|| gpu_spread(options));
            slurm.memory = memory;
            slurm.gpus_per_node = gpus_per_node;
            slurm.nodes_max = nodes_max;
            spec.mem = mem;
            spec.gpus = gpus_per_task.into();
        }
        (None, Memory::Share) => spec.gpus = gpus_each.ceil(),
        (None, Memory::PerNode(all)) => {
            spec.mem = all as f64 / sharing;
            spec.gpus = gpus_each.ceil();
        }
        (None, Memory::PerTask | Memory::All) => {
            spec.mem = mem;
            spec.gpus = gpus_each.ceil();
        }
    }
    Ok(())
}

/// Takes the layout from the hosts of an arbitrary distribution. Returns false for other distributions.
fn add_listed_tasks(spec: &mut Spec, options: &JobOptions) -> Result<bool, Failure> {
    let counts = Order::of(options)?.tasks_by_host();
    let Some(slurm) = spec.slurm.as_mut().filter(|_| !counts.is_empty()) else { return Ok(false) };
    spec.tasks = Some(counts.values().sum());
    spec.nodes = u32::try_from(counts.len()).ok();
    spec.tasks_per_node = counts.values().copied().max();
    if !options.has(OptionName::Overcommit) {
        slurm.tasks_by_host = counts;
    }
    Ok(true)
}

/// Adds the features that some of the agents must have. Returns the most agents if the options leave their number open.
fn add_counted_features(spec: &mut Spec, options: &JobOptions) -> Result<Option<u32>, Failure> {
    let counted = counted(options)?;
    let Some(least) = counted.iter().map(|(_, count)| *count).max() else { return Ok(None) };
    let is_open = spec.nodes.is_none();
    if is_open {
        let sum = counted.iter().map(|(_, count)| *count).fold(0, u32::saturating_add);
        spec.nodes = Some(sum.min(spec.tasks.unwrap_or(sum)));
    }
    let nodes = spec.nodes.unwrap_or(1);
    let tasks = spec.tasks();
    if least > nodes {
        return Err(Failure::Usage(format!("--constraint asks for {least} agents, and the job has {nodes}")));
    }
    match &mut spec.slurm {
        _ if tasks == 1 => spec.constraints.extend(counted.into_iter().map(|(feature, _)| feature)),
        Some(slurm) => slurm.counted = counted,
        None => return Err(Failure::Usage("--constraint with counts needs sbatch for several tasks".to_owned())),
    }
    Ok((is_open && tasks > nodes).then_some(tasks))
}

/// Which amounts depend on the number of GPUs that an agent contributes.
fn gpu_spread(options: &JobOptions) -> GpuSpread {
    let divides_cpus =
        options.text(OptionName::CpusPerGpu).is_some() && options.text(OptionName::CpusPerTask).is_none();
    let memory =
        options.last_of(&[OptionName::Mem, OptionName::MemPerCpu, OptionName::MemPerGpu]).map(|given| given.name);
    GpuSpread { divides_cpus, divides_mem: memory == Some(OptionName::MemPerGpu) || divides_cpus }
}

/// Sets the numbers of tasks and agents. Returns the most agents if a range is given.
fn add_layout(spec: &mut Spec, options: &JobOptions, gpus: &GpuRequest) -> Result<Option<u32>, Failure> {
    let range: Option<NodeCount> = options.get(OptionName::Nodes)?;
    let listed = u32::try_from(hosts(options, OptionName::Nodelist)?.len()).ok().filter(|count| *count > 0);
    let required = required_hosts(options)?;
    let may_grow = range.is_none() && !required.is_empty();
    match &mut spec.slurm {
        Some(slurm) => slurm.required_hosts = required,
        None if required.is_empty() || may_grow => {}
        None => return Err(Failure::Usage("--nodelist with fewer hosts than --nodes needs sbatch".to_owned())),
    }
    let by_gpus =
        gpus.total.zip(gpus.per_node).and_then(|(total, each)| total.checked_div(each)).filter(|nodes| *nodes > 0);
    spec.nodes = range.map(|NodeCount(least, _)| least).or(listed).or(by_gpus);
    spec.tasks_per_node = options.count(OptionName::NtasksPerNode)?;
    let all_gpus = gpus.total.or(gpus.per_node.map(|each| each.saturating_mul(spec.nodes.unwrap_or(1))));
    let by_gpus = match options.count(OptionName::NtasksPerGpu)? {
        Some(each) => Some(each.saturating_mul(
            all_gpus.ok_or_else(|| Failure::Usage("--ntasks-per-gpu needs --gpus or --gres".to_owned()))?,
        )),
        None => all_gpus
            .zip(gpus.per_task)
            .and_then(|(all, each)| all.checked_div(each))
            .filter(|_| spec.tasks_per_node.is_none()),
    };
    let by_cores = cores_per_node(options).filter(|_| spec.slurm.is_some() && spec.tasks_per_node.is_none());
    let by_cores = by_cores.zip(range).map(|(cores, NodeCount(least, _))| cores.saturating_mul(least));
    spec.tasks = options.count(OptionName::Ntasks)?.or(by_gpus.filter(|tasks| *tasks > 0)).or(by_cores);
    if spec.slurm.is_some() || range.is_none() {
        spec.nodes = spec.nodes.map(|nodes| nodes.min(spec.tasks.unwrap_or(nodes)));
    }
    if let (Some(each), Some(_)) = (spec.tasks_per_node, &spec.slurm) {
        let needed = spec.tasks.map_or(1, |tasks| tasks.div_ceil(each));
        spec.nodes = spec.nodes.max(Some(needed.min(range.map_or(needed, |NodeCount(_, most)| most))));
    }
    let most = range.filter(|NodeCount(least, most)| most > least).map(|NodeCount(_, most)| most);
    Ok(most.or(spec.tasks.filter(|_| may_grow && spec.tasks_per_node.is_none())))
}

/// The product of `--sockets-per-node` and `--cores-per-socket`, which Slurm takes for the default number of tasks per node.
fn cores_per_node(options: &JobOptions) -> Option<u32> {
    let counts =
        [OptionName::SocketsPerNode, OptionName::CoresPerSocket].map(|name| options.count(name).ok().flatten());
    counts.into_iter().flatten().reduce(u32::saturating_mul)
}

/// The GPUs per task and per agent. A total that the tasks cannot share evenly is divided among the agents.
fn divide_gpus(spec: &mut Spec, gpus: &GpuRequest) -> (u32, u32) {
    let tasks = spec.tasks().max(1);
    match (gpus.per_task, gpus.per_node, gpus.total) {
        (Some(each @ 1..), ..) => (each, 0),
        (_, Some(each @ 1..), _) => (0, each),
        (.., Some(total)) if total % tasks == 0 => (total / tasks, 0),
        (.., Some(total)) => (0, total.div_ceil(*spec.nodes.get_or_insert(1))),
        (.., None) => (0, 0),
    }
}

/// How the memory is determined, and the MiB per task.
fn memory(options: &JobOptions, cpus: f64, gpus: f64) -> Result<(Memory, f64), Failure> {
    let Some(given) = options.last_of(&[OptionName::Mem, OptionName::MemPerCpu, OptionName::MemPerGpu]) else {
        return Ok((Memory::Share, 0.0));
    };
    let Mebibytes(amount) = given.parse()?;
    Ok(match (given.name, given.origin) {
        (_, Origin::Slurm) if amount == 0.0 => (Memory::All, 0.0),
        (OptionName::Mem, Origin::Slurm) => (Memory::PerNode(amount.ceil() as u64), 0.0),
        (OptionName::Mem, _) => (Memory::PerTask, amount),
        (OptionName::MemPerCpu, _) => (Memory::PerTask, amount * cpus),
        _ if gpus == 0.0 => (Memory::Share, 0.0),
        _ => (Memory::PerTask, amount * gpus),
    })
}
