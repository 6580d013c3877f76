//! What a job is, as its user describes it: read from a request, and kept as it is.

mod array;
mod check;
mod constraint;
mod dependency;
mod environment;
mod growth;
mod login;
mod mail;
mod names;
mod output;
mod pieces;
mod schedule;
mod script;
mod secrets;
mod strategy;

pub use array::{Array, ELEMENTS_MAX, InvalidArray};
pub use constraint::{GPU_MODEL, InvalidConstraint, NodeConstraint};
pub use dependency::{Condition, Dependencies, Dependency, InvalidDependency};
pub use environment::Environment;
pub use growth::RetryGrowth;
pub use login::Login;
pub use mail::{InvalidMail, Mail, MailType};
pub use schedule::{InvalidSchedule, Schedule};
pub use script::PLACEHOLDER;
pub use script::SCRIPT_BYTES_MAX;
pub use secrets::{SECRET_VARIABLES, Source};
pub use strategy::JobStrategy;

use crate::slurm::{Memory, Slurm};
use proto_types::{Resource, ResourceName, Resources, Scalar, retry::Backoff};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use utoipa::ToSchema;

/// The most tasks that one element of a job may have: all of them are launched by one call.
pub const TASKS_MAX: u32 = 5000;

/// The size of a task without its command and environment, in bytes.
const TASK_BYTES: usize = 1500;

/// A job as its user describes it. It needs `command`, `script`, `docker` or `slurm`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(example = json!({"command": ["sleep", "1"], "cpus": 0.5, "array": "1-3"}))]
pub struct Spec {
    /// The name in lists. Default: the name of the program, or `job`.
    pub name: String,
    /// A program and its arguments. With a script, only the script's arguments. Default: none.
    pub command: Vec<String>,
    /// The text of a script, whose first line names its interpreter. Default: none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub script: Option<Arc<str>>,
    /// Which tasks run the command. Default: `first` with a script, otherwise `all`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starts: Option<Starts>,
    /// Environment variables by name. Default: none.
    #[schema(value_type = BTreeMap<String, String>)]
    pub environment: Environment,
    /// Variables with the values of stored secrets or configuration files: by name, a source such as `secret:/shop/pw` or
    /// `config:/shop/job.conf@3`. A source without a version gets the current one at submission. Default: none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, String>)]
    pub secret_environment: BTreeMap<String, Source>,
    /// Files with such values: by path, a source. A relative path is in the task's sandbox. Default: none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, String>)]
    pub secret_files: BTreeMap<String, Source>,
    /// The working directory on the agents. Default: the task's sandbox.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
    /// The file on the agents for standard output. `%j` is the job's number, or `12_3` in an array, `%a` the index,
    /// `%A` the number alone, `%x` the name, `%t` the task's rank and `%N` the host. Default: a file in the sandbox,
    /// which `proffer job logs` reads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub output: Option<String>,
    /// The file on the agents for standard error, with the same patterns. Default: the file of `output`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The Docker image in which the tasks run. Default: none, so they are processes on the agents.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub docker: Option<String>,
    /// The Unix user of the tasks. Default: the caller's Unix user on a secured cluster, otherwise the agent's user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_as: Option<String>,
    /// Gives a job that runs as an account that account's home, and the submitter's group and umask. Answers leave it
    /// out, because earlier clients would refuse them. Default: none.
    #[serde(skip_serializing)]
    pub login: Option<Login>,
    /// The owner under whose own Unix id it runs. A job fills this in, because it decides which pilots suit it.
    #[serde(skip)]
    pub id_owner: Option<String>,
    /// Cpus of each task, which may be a fraction. Default: 1.
    pub cpus: f64,
    /// Memory of each task, in MiB. Default: 512.
    pub mem: f64,
    /// Disk space of each task, in MiB. Default: 0.
    pub disk: f64,
    /// Whole GPUs of each task. Default: 0.
    pub gpus: f64,
    /// Amounts of the agents' custom resources by name: for each task, or with `slurm` on each agent. Default: none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub gres: BTreeMap<String, u64>,
    /// The number of tasks. They start together or not at all. Default: 1, or with `nodes`, `tasks_per_node` or one on
    /// each agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks: Option<u32>,
    /// The number of agents over which the tasks are spread. Default: as few as possible.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<u32>,
    /// The most tasks on one agent. Default: as many as fit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tasks_per_node: Option<u32>,
    /// Whether nothing else may run on its agents. Default: false.
    pub exclusive: bool,
    /// The job runs once for each of these indices: `0-99`, `1,5,7-9` or `0-100:10`. With `%20` at the end, at most 20
    /// run at a time. Default: it runs once.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub array: Option<Array>,
    /// The jobs that it waits for, in Slurm's syntax: `afterok:12:13,afterany:14` or `singleton`. Default: none.
    #[serde(skip_serializing_if = "Dependencies::is_empty")]
    #[schema(value_type = String)]
    pub dependency: Dependencies,
    /// Conditions that each of its agents must meet. Default: none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub constraints: Vec<NodeConstraint>,
    /// Which agents it gets if it fits on several: `spread`, `binpack` or `random`. Default: as few agents as possible,
    /// and those with the fewest free cpus.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub strategy: Option<JobStrategy>,
    /// Jobs with a higher priority start first. Default: 0.
    pub priority: i32,
    /// After so many seconds it is stopped and becomes `TIMEOUT`. A job with a limit may start sooner. Default: no
    /// limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_limit_seconds: Option<u64>,
    /// Seconds between SIGTERM and SIGKILL. Default: the agent's setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kill_grace_seconds: Option<u64>,
    /// How often it is tried again after a failure. Default: 0.
    pub retries: u32,
    /// Seconds before the first retry. The delay doubles each time, up to an hour. Default: 10.
    pub retry_delay_seconds: u64,
    /// Whether it runs again if its agent is lost. Default: true.
    pub requeue: bool,
    /// The earliest start, in milliseconds since 1970. Default: at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub begin_ms: Option<u64>,
    /// Whether it waits until somebody releases it. Default: false.
    pub held: bool,
    /// Submits a copy of the job at these times of cron: `*/5 * * * *`, `@daily` or `CRON_TZ=Europe/Berlin 0 3 * * *`.
    /// Without a zone they are in UTC. A time is skipped while the previous copy runs. Default: the job itself runs,
    /// once.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub schedule: Option<Schedule>,
    /// The partition in which it runs, or several with commas. Default: the policy's default partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<String>,
    /// The account to which it is charged. Default: the user's default account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// Its quality of service. Default: the user's default QOS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub qos: Option<String>,
    /// The reservation in which it runs. Default: none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reservation: Option<String>,
    /// How many of each licence it holds while it runs. Default: none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub licenses: BTreeMap<String, u32>,
    /// How its memory grows for a retry after it ran out of memory. Default: it stays the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_mem: Option<RetryGrowth>,
    /// How its time limit grows for a retry after it ran out of time. Default: it stays the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_time: Option<RetryGrowth>,
    /// When mail about it is sent, and to whom. Default: never.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mail: Option<Mail>,
    /// Makes the job follow Slurm's conventions, with these further settings. Default: none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slurm: Option<Box<Slurm>>,
}

/// Which tasks run the command: all, or only the first, which starts the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Starts {
    /// Every task does, and finds its rank in its environment: as with Slurm's `srun`.
    All,
    /// The first does, and starts the others by `mpirun` or `proffer job step`: as with Slurm's `sbatch`.
    First,
}

/// What is wrong with a description.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct InvalidSpec {
    /// The field.
    pub field: &'static str,
    /// What is wrong, and what would be right.
    pub message: String,
}

impl Default for Spec {
    fn default() -> Self {
        Self {
            name: String::new(),
            command: Vec::new(),
            script: None,
            starts: None,
            environment: Environment::default(),
            secret_environment: BTreeMap::new(),
            secret_files: BTreeMap::new(),
            directory: None,
            output: None,
            error: None,
            docker: None,
            run_as: None,
            login: None,
            id_owner: None,
            cpus: 1.0,
            mem: 512.0,
            disk: 0.0,
            gpus: 0.0,
            gres: BTreeMap::new(),
            tasks: None,
            nodes: None,
            tasks_per_node: None,
            exclusive: false,
            array: None,
            dependency: Dependencies::default(),
            constraints: Vec::new(),
            strategy: None,
            priority: 0,
            time_limit_seconds: None,
            kill_grace_seconds: None,
            retries: 0,
            retry_delay_seconds: 10,
            requeue: true,
            begin_ms: None,
            held: false,
            schedule: None,
            partition: None,
            account: None,
            qos: None,
            reservation: None,
            licenses: BTreeMap::new(),
            retry_mem: None,
            retry_time: None,
            mail: None,
            slurm: None,
        }
    }
}

impl Spec {
    /// Whether it requests no cpus. Its tasks use some all the same, so each counts as one.
    pub fn lacks_cpus(&self) -> bool {
        (self.cpus * 1000.0).round() < 1.0
    }

    /// Whether the size of its agents decides how much memory it gets.
    pub fn memory_depends_on_agents(&self) -> bool {
        self.exclusive || self.slurm.as_ref().is_some_and(|slurm| matches!(slurm.memory, Memory::Share | Memory::All))
    }

    /// The description as that of a job with this owner.
    pub fn owned_by(self, owner: &str) -> Self {
        Self { id_owner: (self.run_as.as_deref() == Some(access::OWNER)).then(|| owner.to_owned()), ..self }
    }

    #[must_use]
    pub fn title(&self) -> &str {
        let program = self.command.first().filter(|_| self.script.is_none());
        let program = program.map(|program| program.rsplit('/').next().unwrap_or(program));
        [self.name.as_str(), program.unwrap_or_default()].into_iter().find(|name| !name.is_empty()).unwrap_or("job")
    }

    #[must_use]
    pub fn tasks(&self) -> u32 {
        let spread = self.nodes.unwrap_or(1).saturating_mul(self.tasks_per_node.unwrap_or(1));
        self.tasks.unwrap_or(if self.nodes.is_some() { spread } else { 1 })
    }

    /// Which tasks run the command.
    #[must_use]
    pub fn starts(&self) -> Starts {
        self.starts.unwrap_or(if self.script.is_some() { Starts::First } else { Starts::All })
    }

    /// Whether the first task starts the others, be they on its own agent or elsewhere.
    pub fn has_launcher(&self) -> bool {
        self.slurm.is_some() || (self.starts() == Starts::First && self.tasks() > 1)
    }

    /// Whether its HOME is the sandbox when it runs on several agents. On the other agents, Open MPI starts the ranks in
    /// HOME, because these lack the first agent's sandbox.
    pub fn has_sandbox_as_home(&self) -> bool {
        let is_in_sandbox = self.slurm.is_none() && self.docker.is_none() && self.directory.is_none();
        is_in_sandbox && self.has_launcher() && !self.environment.contains_key("HOME")
    }

    /// Tells the submitter of a job with a Unix user if it may lack that user's home. An owner's id has no other home.
    #[must_use]
    pub fn home_warning(&self) -> Option<String> {
        let warning = "if this script runs on several agents, HOME is its sandbox on each of them. With a working \
                       directory (--chdir), it gets your own home";
        let has_account = self.run_as.as_ref().is_some_and(|user| user != access::OWNER);
        (has_account && self.has_sandbox_as_home()).then(|| warning.to_owned())
    }

    /// A text of [`Slurm::labels`].
    #[must_use]
    pub fn label(&self, name: &str) -> Option<&str> {
        self.slurm.as_ref()?.labels.get(name).map(String::as_str)
    }

    /// The fixed amounts that the job needs on each agent, in addition to those of its tasks.
    #[must_use]
    pub fn resources_per_node(&self) -> Resources {
        let Some(slurm) = &self.slurm else { return Resources::default() };
        let mem = if let Memory::PerNode(mem) = slurm.memory { mem } else { 0 };
        let amounts = [(ResourceName::Mem, mem), (ResourceName::Gpus, slurm.gpus_per_node.into())];
        let scalar = |amount: u64| Scalar::from_milli(amount.saturating_mul(1000)).min(Scalar::MAX);
        amounts.into_iter().map(|(name, amount)| Resource::scalar(name, scalar(amount))).chain(self.custom()).collect()
    }

    fn custom(&self) -> impl Iterator<Item = Resource> {
        let scalar = |amount: u64| Scalar::from_milli(amount.saturating_mul(1000)).min(Scalar::MAX);
        self.gres.iter().map(move |(name, amount)| Resource::scalar(ResourceName::new(name), scalar(*amount)))
    }

    /// What an agent needs at least to take part in the job.
    #[must_use]
    pub fn least_resources(&self) -> Resources {
        let (mut least, once) = self.needs();
        least.add(&once);
        least
    }

    #[must_use]
    pub fn resources(&self) -> Resources {
        // Checked before: not negative, and not too large.
        let milli = |amount: f64| Scalar::from_milli((amount * 1000.0).round() as u64);
        let amounts = [
            (ResourceName::Cpus, self.cpus),
            (ResourceName::Mem, self.mem),
            (ResourceName::Disk, self.disk),
            (ResourceName::Gpus, self.gpus),
        ];
        let custom = self.custom().filter(|_| self.slurm.is_none());
        amounts.into_iter().map(|(name, amount)| Resource::scalar(name, milli(amount))).chain(custom).collect()
    }

    /// About how many bytes describe one of its tasks.
    #[must_use]
    pub fn weight(&self) -> usize {
        let texts = [&self.directory, &self.output, &self.error, &self.docker, &self.run_as];
        let words =
            self.command.iter().chain(texts.into_iter().flatten()).chain([&self.name]).map(|word| word.len() + 1);
        let script = self.script.as_ref().map_or(0, |script| script.len() + 1);
        TASK_BYTES + self.environment.bytes() + script + words.sum::<usize>()
    }

    #[must_use]
    pub fn time_limit(&self) -> Option<Duration> {
        self.time_limit_seconds.map(Duration::from_secs)
    }

    #[must_use]
    pub fn retry_delay(&self, failures: u32) -> Duration {
        const MAX: Duration = Duration::from_secs(3600);
        Backoff::new(Duration::from_secs(self.retry_delay_seconds), MAX).pause_after(failures.saturating_sub(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Spec {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn only_an_account_is_told_how_to_get_its_home() {
        let warning =
            |user| read(&format!(r##"{{"script": "#!/bin/sh", "run_as": "{user}", "tasks": 2}}"##)).home_warning();
        assert!(warning("ann").is_some_and(|text| text.contains("--chdir")));
        assert_eq!(warning(access::OWNER), None);
    }

    #[test]
    fn what_is_left_out_has_its_default() {
        let spec = read(r#"{"command": ["/bin/sleep", "1"]}"#);
        spec.check().unwrap();
        assert_eq!((spec.title(), spec.tasks(), spec.starts()), ("sleep", 1, Starts::All));
        assert_eq!(spec.resources().to_string(), "cpus:1;mem:512");
        assert_eq!(read(&serde_json::to_string(&spec).unwrap()), spec);
        assert!(serde_json::from_str::<Spec>(r#"{"comand": []}"#).unwrap_err().to_string().contains("comand"));
    }

    #[test]
    fn tasks_follow_from_nodes() {
        assert_eq!(read(r#"{"nodes": 3}"#).tasks(), 3);
        assert_eq!(read(r#"{"nodes": 3, "tasks_per_node": 2}"#).tasks(), 6);
        assert_eq!(read(r#"{"tasks_per_node": 2}"#).tasks(), 1);
        assert_eq!(read(r#"{"tasks": 5, "nodes": 3, "tasks_per_node": 2}"#).tasks(), 5);
    }

    #[test]
    fn it_waits_longer_each_time() {
        let spec = read(r#"{"retry_delay_seconds": 10}"#);
        assert_eq!([1, 2, 3, 90].map(|failures| spec.retry_delay(failures).as_secs()), [10, 20, 40, 3600]);
    }
}
