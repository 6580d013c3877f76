//! Builds the tasks of an attempt, launches them and follows their status.

pub(crate) mod attempts;
mod command_line;
pub(crate) mod control;
mod environment;
mod finish;
mod hostnames;
pub(crate) mod launch;
pub(crate) mod result;
mod size;
mod status_updates;
pub(crate) mod successors;
mod supervised;
pub(crate) mod task_end;
mod times;

pub(crate) use command_line::explain_exit;
pub(crate) use size::check_size;

use crate::{Element, Job, Rank};
use batch_api::{
    ANONYMOUS, ElementId, RankId,
    policy::MpiDefault,
    slurm::{SCRIPT, SCRIPT_JOB, Variables},
};
use proto_types::{
    JobStart, KillPolicy, ResourceName, Resources, TaskInfo, TaskOptions,
    container::{Container, Docker},
    metering,
    task::Command,
};
use std::{sync::Arc, time::Duration};

/// Where a part of an attempt runs: one task, or several that the first one starts.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Placement {
    /// The number of its agent among those of the attempt.
    pub(crate) node: u32,
    pub(crate) host: String,
    /// How many of the job's tasks are meant.
    pub(crate) slots: u32,
    /// What they get together.
    pub(crate) resources: Resources,
    /// Where they are started from elsewhere.
    pub(crate) port: Option<u16>,
}

impl Placement {
    /// The stored record of this placement on an agent.
    pub(crate) fn rank(&self, agent: String) -> Rank {
        let whole = |name| u32::try_from(self.resources.scalar(&name).milli() / 1000).unwrap_or(u32::MAX);
        let [cpus, mem, gpus] = [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus].map(whole);
        Rank {
            agent,
            host: self.host.clone(),
            launch_host: None,
            slots: self.slots,
            port: self.port,
            cpus,
            mem,
            gpus,
            clock_offset_ms: None,
        }
    }
}

/// An attempt that is about to be made.
pub(crate) struct Attempt<'a> {
    pub(crate) job: &'a Job,
    pub(crate) id: ElementId,
    pub(crate) element: &'a Element,
    pub(crate) placements: &'a [Placement],
    /// The address at which jobs reach the framework.
    pub(crate) address: &'a str,
    /// The key that admits a process to its agents.
    pub(crate) key: &'a str,
    /// The job's time between SIGTERM and SIGKILL, within the policy's maximum.
    pub(crate) grace_seconds: Option<u64>,
    /// The time after which the framework gives up a task on an unreachable agent.
    pub(crate) lost_after: Duration,
    /// The policy's protocol for steps.
    pub(crate) mpi_default: MpiDefault,
}

impl Attempt<'_> {
    /// Its tasks, one for each placement.
    pub(crate) fn tasks(&self) -> impl Iterator<Item = Arc<TaskInfo>> + '_ {
        (0_u32..).zip(self.placements).map(|(rank, placement)| Arc::new(self.task(rank, placement)))
    }

    fn task(&self, rank: u32, placement: &Placement) -> TaskInfo {
        let spec = &self.job.spec;
        let id = RankId { element: self.id, attempt: self.element.attempt, rank };
        let (mut command, start) = match &spec.slurm {
            Some(slurm) => (supervised::command(self, slurm, rank), Some(JobStart::Supervisor)),
            None => {
                let (command, start) = command_line::command(self, rank);
                (Command { environment: environment::environment(self, rank), ..command }, start)
            }
        };
        command.user.clone_from(&spec.run_as);
        command.uris.extend(self.job.secret_files());
        let grace = self.grace_seconds.map(Duration::from_secs);
        TaskInfo {
            id: id.task(spec.array.is_some()),
            name: spec.title().to_owned(),
            resources: placement.resources.clone(),
            command,
            container: spec.docker.clone().map(|image| Container::Docker(Docker { image, ..Docker::default() })),
            health_check: None,
            kill_policy: KillPolicy { drain: None, grace },
            max_completion_time: spec.time_limit(),
            labels: [("job".to_owned(), self.job.id.to_string())].into(),
            data: Vec::new(),
            discovery: None,
            options: self.options(start),
        }
    }

    fn options(&self, job_start: Option<JobStart>) -> TaskOptions {
        let job = self.job;
        // A job has exclusive cores and a usage report, unless its own environment turns them off.
        let is_on = |variable: &str| job.spec.environment.get(variable).is_none_or(|value| metering::is_on(value));
        TaskOptions {
            owner: (job.user != ANONYMOUS).then(|| job.user.clone()),
            job_id: Some(job.id.0),
            job_details: job.prolog_details(self.id.index).unless_empty(),
            job_start,
            login: job.spec.login.map(Into::into),
            exclusive_cores: is_on(metering::EXCLUSIVE_CORES),
            report_usage: is_on(metering::REPORT_USAGE),
            // The master needs longer to notice that an agent is gone, so this copy ends before the next one starts.
            stop_without_agent: job.spec.requeue.then_some(self.lost_after),
            ..TaskOptions::default()
        }
    }

    /// The variables that hold the script, or say where to download it.
    fn script_variables(&self) -> Variables {
        let spec = &self.job.spec;
        let mut variables = Variables::new();
        variables.extend(spec.inline_script().map(|text| (SCRIPT.to_owned(), text.to_owned())));
        if spec.long_script().is_some() {
            variables.insert(SCRIPT_JOB.to_owned(), self.job.id.to_string());
            variables.insert("PROFFER_BATCH".to_owned(), self.address.to_owned());
        }
        variables
    }

    /// What people call its element: `12`, or `12_3` with an array.
    fn title(&self) -> String {
        self.job.title(self.id.index)
    }

    /// Whether the first task starts the others.
    fn has_launcher(&self) -> bool {
        self.job.spec.has_launcher()
    }
}

/// A program without more around it.
fn program(words: &[String]) -> Command {
    let value = words.first().cloned().unwrap_or_default();
    Command { value, arguments: words.iter().skip(1).cloned().collect(), ..Command::default() }
}

#[cfg(test)]
mod tests;
