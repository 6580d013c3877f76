//! Why a job can never start, and what to do about it.

use crate::{
    Job, View,
    scheduler::placement::{Needs, NodeResources},
};
use batch_api::JobId;
use proto_types::{
    AgentInfo, ResourceName, Role, Scalar,
    resources::{Limits, Quantities},
    wording::{count, shell_word},
};

/// What decides whether a job can ever start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cluster {
    /// All agents that are not gone. Those that are away count, because they may come back. Empty: not known.
    pub agents: Vec<AgentInfo>,
    /// The limits of the framework's role and of the roles above it.
    pub limits: Vec<(Role, Limits)>,
}

/// Why a job can never start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cause {
    /// The agents cannot hold it even if they are empty, as these sentences say.
    Unsatisfiable(String),
    /// The policy does not allow it, for this reason.
    Policy(String),
    /// It needs more of a resource than a role may have.
    Limit { role: Role, limits: Limits, name: ResourceName, needed: Scalar },
    /// It waits for the success of this scheduled job.
    WaitsForSchedule(JobId),
    /// It waits for another outcome of this job, which has ended.
    Unmet(JobId),
}

impl View {
    /// Why the job can never start on this cluster, in whole sentences. None: it can, or that is not known.
    #[must_use]
    pub fn why_never(&self, cluster: &Cluster, job: &Job, now_ms: u64) -> Option<String> {
        let barred = self.barred_by_policy(job, now_ms).map(Cause::Policy);
        barred.or_else(|| cluster.cause(self, job)).as_ref().map(Cause::reason)
    }
}

impl Cluster {
    pub(super) fn cause(&self, view: &View, job: &Job) -> Option<Cause> {
        let in_partition = |partition: Option<&str>| {
            let Some(area) = view.area(job, partition).filter(|_| !self.agents.is_empty()) else {
                return self.unsatisfiable(job, "The cluster", self.agents.iter().collect());
            };
            let own: Vec<_> = self.agents.iter().filter(|agent| view.is_among(&job.spec, partition, agent)).collect();
            if own.is_empty() {
                return Some(format!("There is no agent in {area}."));
            }
            self.unsatisfiable(job, "That", own).map(|why| format!("It is bound to {area}. {why}"))
        };
        let all: Option<Vec<String>> = view.partitions_for(&job.spec).into_iter().map(in_partition).collect();
        all.map(|all| Cause::Unsatisfiable(all.join(" "))).or_else(|| self.excess(job))
    }

    /// `whole` is the subject of the sentences that count these agents.
    fn unsatisfiable(&self, job: &Job, whole: &str, agents: Vec<&AgentInfo>) -> Option<String> {
        // A master of an earlier release hides the sizes of agents.
        if self.agents.iter().any(|agent| agent.resources.is_empty()) {
            return None;
        }
        job.unsatisfiable(agents.iter().copied())?;
        let all = count(agents.len() as u64, "agent");
        let needs = Needs::of(&job.spec);
        let admits = |agent: &&AgentInfo| job.spec.constraints.iter().all(|constraint| constraint.admits(agent));
        let admitted: Vec<&AgentInfo> = agents.into_iter().filter(admits).collect();
        let constraints = job.spec.constraints.iter().map(ToString::to_string).collect::<Vec<_>>().join(" and ");
        if admitted.is_empty() {
            return Some(format!("It needs an agent with {constraints:.200}. {whole} has {all}, and none matches."));
        }
        let like = if constraints.is_empty() { String::new() } else { format!(" with {constraints:.200}") };
        let least = job.spec.least_resources().quantities();
        let most = |name| admitted.iter().map(|agent| agent.resources.scalar(name)).max().unwrap_or_default();
        if let Some((name, needed)) = least.iter().find(|(name, needed)| *needed > most(name)) {
            let needed = amount(name, *needed);
            let most = amount(name, most(name));
            return Some(format!("It needs {needed} on one agent, but the largest agent{like} has {most}."));
        }
        let fit =
            |info: &&AgentInfo| needs.fits(&NodeResources { info, free: &info.resources.quantities(), is_whole: true });
        let fits: Vec<u64> = admitted.iter().map(fit).filter(|fit| *fit > 0).map(u64::from).collect();
        if let Some(nodes) = job.spec.nodes.filter(|nodes| *nodes as usize > fits.len()) {
            let needed = count(nodes.into(), "agent");
            let suitable = fits.len();
            return Some(format!(
                "It needs {needed}{like}. {whole} has {all}, and {suitable} can run one of its tasks."
            ));
        }
        Some(format!(
            "It needs {}. Even in an empty cluster, only {} of {all} can run one of its tasks, and only {} of its tasks would fit.",
            job.needs(),
            fits.len(),
            fits.iter().sum::<u64>(),
        ))
    }

    /// The limit that one element exceeds on its own.
    fn excess(&self, job: &Job) -> Option<Cause> {
        let (each, once) = job.spec.needs();
        let times = |amount: Scalar, factor: u32| amount.milli().saturating_mul(factor.into());
        self.limits.iter().find_map(|(role, limits)| {
            limits.iter().find_map(|(name, limit)| {
                let per_node = times(once.scalar(name), job.spec.nodes.unwrap_or(1));
                let needed = Scalar::from_milli(times(each.scalar(name), job.spec.pieces()).saturating_add(per_node));
                let cause = || Cause::Limit { role: role.clone(), limits: limits.clone(), name: name.clone(), needed };
                (needed > *limit).then(cause)
            })
        })
    }
}

impl Cause {
    /// The reason in whole sentences.
    pub(super) fn reason(&self) -> String {
        match self {
            Self::Unsatisfiable(reason) => reason.clone(),
            Self::Policy(why) => format!("The policy holds it: {why}."),
            Self::Limit { role, limits, name, needed } => {
                let needed = amount(name, *needed);
                let limit = amount(name, limits.get(name).unwrap_or_default());
                format!("It needs {needed} at once, but the role {role} is limited to {limit}.")
            }
            Self::Unmet(job) => format!("It waits for job {job}, which has ended with another outcome."),
            Self::WaitsForSchedule(job) => {
                format!(
                    "It waits for job {job} to succeed. That job has a schedule, so it never succeeds itself. Only its runs do."
                )
            }
        }
    }

    /// The command that fixes it for these jobs.
    pub(super) fn remedy(&self, jobs: &[String]) -> String {
        match self {
            Self::Unsatisfiable(_) => format!("proffer job cancel {}", jobs.join(" ")),
            Self::Policy(_) => "proffer job policy show".to_owned(),
            Self::Limit { role, limits, name, needed } => {
                let mut raised = limits.clone();
                raised.get_mut(name).into_iter().for_each(|limit| *limit = *needed);
                format!("proffer role set {} --limit {}", shell_word(role.as_str()), shell_word(&raised.to_string()))
            }
            Self::WaitsForSchedule(_) | Self::Unmet(_) => {
                format!("scontrol update JobId={} Dependency=", jobs.join(","))
            }
        }
    }
}

impl Job {
    /// What one element needs: `4 sets of 2 cpus and 512 MiB of memory on 2 agents`.
    #[must_use]
    pub fn needs(&self) -> String {
        let spec = &self.spec;
        let times = if spec.pieces() > 1 { format!("{} sets of ", spec.pieces()) } else { String::new() };
        let nodes =
            spec.nodes.filter(|nodes| *nodes > 1).map(|nodes| format!(" on {nodes} agents")).unwrap_or_default();
        let each = spec.tasks_per_node.map(|most| format!(", at most {most} per agent")).unwrap_or_default();
        let hosts: Vec<&str> = spec.slurm.iter().flat_map(|slurm| &slurm.required_hosts).map(String::as_str).collect();
        let hosts = if hosts.is_empty() { String::new() } else { format!(", including {:.200}", hosts.join(", ")) };
        let matching: Vec<String> =
            spec.slurm.iter().flat_map(|slurm| &slurm.matching).map(ToString::to_string).collect();
        let same = if matching.is_empty() {
            String::new()
        } else {
            format!(", all with {:.200}", matching.join(" or all with "))
        };
        let counted = spec.slurm.iter().flat_map(|slurm| &slurm.counted);
        let counted: String = counted.map(|(feature, least)| format!(", at least {least} with {feature}")).collect();
        format!("{times}{}{nodes}{each}{hosts}{same}{counted:.200}", amounts(&spec.least_resources().quantities()))
    }
}

/// Amounts in words: `2 cpus and 512 MiB of memory`.
pub(crate) fn amounts(quantities: &Quantities) -> String {
    quantities.iter().map(|(name, value)| amount(name, *value)).collect::<Vec<_>>().join(" and ")
}

fn amount(name: &ResourceName, value: Scalar) -> String {
    let plural = if value.milli() == 1000 { "" } else { "s" };
    match name {
        ResourceName::Cpus => format!("{value} cpu{plural}"),
        ResourceName::Gpus => format!("{value} GPU{plural}"),
        ResourceName::Mem => format!("{value} MiB of memory"),
        ResourceName::Disk => format!("{value} MiB of disk"),
        other => format!("{value} {other}"),
    }
}
