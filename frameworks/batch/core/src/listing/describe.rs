//! Makes the parts of a row from a job.

use crate::{Element, Job, Rank, dependencies::DependencyState};
use batch_api::{
    Outcome, Spec,
    listing::{Amounts, Details, Request, Run},
    slurm::{Memory, StepRecord, hostlist},
};
use proto_types::{AgentInfo, ResourceName};
use std::collections::BTreeMap;

/// Slurm names the files of an array's pending rest with this index.
const NO_INDEX: u32 = 0xffff_fffe;

/// The least MiB that any agent has, in all and per cpu.
#[derive(Debug, Clone, Copy)]
pub(super) struct LeastMemory {
    per_node: u64,
    per_cpu: u64,
}

impl LeastMemory {
    pub(super) fn of(agents: &[&AgentInfo]) -> Self {
        let milli = |agent: &AgentInfo, name| agent.resources.scalar(&name).milli();
        let sizes = agents.iter().map(|agent| (milli(agent, ResourceName::Mem), milli(agent, ResourceName::Cpus)));
        let sizes = sizes.filter(|(mem, _)| *mem > 0);
        Self {
            per_node: sizes.clone().map(|(mem, _)| mem / 1000).min().unwrap_or(0),
            per_cpu: sizes.filter_map(|(mem, cpus)| mem.checked_div(cpus)).min().unwrap_or(0),
        }
    }
}

/// The resources of a number of tasks, rounded up.
fn amounts(spec: &Spec, tasks: u32) -> Amounts {
    let [cpus, mem, gpus] = [spec.cpus, spec.mem, spec.gpus].map(|each| (each * f64::from(tasks)).ceil() as u64);
    Amounts { cpus, mem, gpus }
}

/// A text of a job by the name of its option, whether it came as a field or as a label.
pub(super) fn label<'a>(spec: &'a Spec, name: &str) -> Option<&'a str> {
    match name {
        "partition" => spec.partition(),
        "account" => spec.account(),
        "qos" => spec.qos(),
        "reservation" => spec.reservation(),
        _ => spec.label(name),
    }
}

pub(super) fn request(job: &Job, least: LeastMemory) -> Request {
    let spec = &job.spec;
    let tasks = job.spec.tasks();
    let nodes = spec.nodes.unwrap_or_else(|| tasks.div_ceil(spec.tasks_per_node.unwrap_or(tasks).max(1)));
    let mut total = amounts(spec, tasks);
    let memory = spec.slurm.as_ref().map(|slurm| slurm.memory);
    total.gpus += spec.slurm.as_ref().map_or(0, |slurm| u64::from(slurm.gpus_per_node) * u64::from(nodes));
    if let Some(Memory::PerNode(each)) = memory {
        total.mem = each.saturating_mul(nodes.into());
    }
    let named = |name: &str| label(spec, name).map(|text| (name.to_owned(), text.to_owned()));
    let licenses = spec.licenses.iter().map(|(name, count)| format!("{name}:{count}"));
    let licenses = licenses.reduce(|all, one| format!("{all},{one}")).map(|text| ("licenses".to_owned(), text));
    Request {
        user: job.user.clone(),
        labels: ["partition", "account", "qos", "reservation", "wckey"]
            .into_iter()
            .filter_map(named)
            .chain(licenses)
            .collect(),
        priority: spec.priority,
        time_limit_seconds: spec.time_limit_seconds,
        nodes,
        nodes_max: spec.slurm.as_ref().and_then(|slurm| slurm.nodes_max),
        tasks,
        tasks_per_node: spec.tasks_per_node,
        total,
        expected_mem: match memory {
            Some(Memory::Share) => least.per_cpu.saturating_mul(total.cpus),
            Some(Memory::All) => least.per_node.saturating_mul(nodes.into()),
            Some(Memory::PerTask | Memory::PerNode(_)) | None => 0,
        },
        mem_per_cpu: matches!(memory, Some(Memory::PerTask | Memory::Share)),
        exclusive: spec.exclusive,
        script: spec.script.is_some(),
        requeue: spec.requeue,
        at_once: spec.array.as_ref().and_then(|array| array.at_once).map(u32::from),
        cancelled_by: job.cancelled_by,
        numbers_elements: job.numbered_array().is_some(),
    }
}

pub(super) fn run(job: &Job, element: &Element, with_steps: bool, now_ms: u64) -> Run {
    // Records of earlier releases have no amounts, and a fraction of a cpu is stored as 0.
    let held = |rank: &Rank| {
        let asked = if job.spec.gpu_spread().is_some() { Amounts::default() } else { amounts(&job.spec, rank.slots) };
        Amounts {
            cpus: asked.cpus.max(rank.cpus.into()),
            mem: asked.mem.max(rank.mem.into()),
            gpus: asked.gpus.max(rank.gpus.into()),
        }
    };
    let mut hosts = Vec::<(String, Amounts)>::with_capacity(1);
    let mut positions = BTreeMap::new();
    for rank in &element.ranks {
        let position = *positions.entry(&rank.agent).or_insert(hosts.len());
        match hosts.get_mut(position) {
            Some((_, sum)) => *sum = [*sum, held(rank)].into_iter().sum(),
            None => hosts.push((rank.host.clone(), held(rank))),
        }
    }
    let end = element.outcome().and(element.end.as_ref());
    let exited = end.filter(|end| end.signal.is_none());
    Run {
        hosts,
        ending: element.ending(),
        exit_code: exited.map_or(0, |end| end.exit_code.unwrap_or((end.outcome == Outcome::Failed).into())),
        signal: end.and_then(|end| end.signal).unwrap_or(0),
        step_status: element.steps.iter().map(StepRecord::wait_status).max().unwrap_or(0),
        consumed: end.and(element.consumed),
        suspended_ms: element.suspended_ms(now_ms),
        steps: if with_steps { element.steps.clone() } else { Vec::new() },
    }
}

/// The details of an element, or without an index those of an array's rest.
pub(super) fn details(job: &Job, index: Option<u32>, element: Option<&Element>, explanation: String) -> Details {
    let spec = &job.spec;
    let file = |pattern: &String| match (&spec.slurm, index) {
        // Without Slurm's conventions, an element has no number of its own.
        (None, Some(index)) => job.file(&pattern.replace("%j", &job.title(index)), index, element),
        _ => job.file(pattern, index.unwrap_or(NO_INDEX), element),
    };
    let mut features = Vec::new();
    let mut required = Vec::new();
    let mut excluded = Vec::new();
    // Slurm shows a model of GPUs with the GPUs, and not as a feature.
    let listed = spec.constraints.iter().filter(|constraint| constraint.gpu_model().is_none());
    for text in listed.map(ToString::to_string) {
        let hosts: Option<Vec<&str>> = text.split('|').map(|one| one.strip_prefix("hostname=")).collect();
        match (hosts, text.strip_prefix("hostname!=").filter(|host| !host.contains('|'))) {
            (Some(hosts), _) => required.push(hostlist::compress(&hosts)),
            (None, Some(host)) => excluded.push(host.to_owned()),
            (None, None) => features.push(text.clone()),
        }
    }
    let hosts: Vec<&String> = spec.slurm.iter().flat_map(|slurm| &slurm.required_hosts).collect();
    required.extend((!hosts.is_empty()).then(|| hostlist::compress(&hosts)));
    let words = spec.label("command").into_iter().chain(spec.command.iter().map(String::as_str));
    Details {
        command: words.collect::<Vec<_>>().join(" "),
        comment: spec.label("comment").unwrap_or_default().to_owned(),
        directory: spec.directory.clone().unwrap_or_default(),
        input: spec.slurm.as_ref().and_then(|slurm| slurm.input.as_ref()).map_or_else(|| "/dev/null".to_owned(), file),
        output: spec.output.as_ref().map(file).unwrap_or_default(),
        error: spec.error.as_ref().or(spec.output.as_ref()).map(file).unwrap_or_default(),
        dependency: job.unmet_dependency().map(|_| unmet_dependencies(job)).unwrap_or_default(),
        features: spec.label("constraint").map_or_else(|| all_of(&features), str::to_owned),
        required: required.join(","),
        excluded: hostlist::compress(&excluded),
        explanation,
        labels: spec.slurm.as_ref().map(|slurm| slurm.labels.clone()).unwrap_or_default(),
    }
}

/// Conditions as `--constraint` joins them.
fn all_of(conditions: &[String]) -> String {
    let grouped =
        |one: &String| if conditions.len() > 1 && one.contains('|') { format!("({one})") } else { one.clone() };
    conditions.iter().map(grouped).collect::<Vec<_>>().join("&")
}

fn unmet_dependencies(job: &Job) -> String {
    let unmet = job.dependencies.iter().filter_map(|(state, dependency)| match state {
        DependencyState::Never => Some(format!("{dependency}(failed)")),
        DependencyState::Open => Some(format!("{dependency}(unfulfilled)")),
        DependencyState::Met => None,
    });
    let all: Vec<String> = unmet.chain(job.predecessor.map(|_| "singleton(unfulfilled)".to_owned())).collect();
    all.join(if job.spec.dependency.any { "?" } else { "," })
}
