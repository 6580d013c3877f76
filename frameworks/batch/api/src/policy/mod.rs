//! The operator's rules for jobs: partitions, accounts, limits, licences, preemption and reservations.
//!
//! The policy is one value. It is replaced as a whole, by a file or by Slurm's commands.

mod budgets;
mod change;
mod check;
mod hosts;
mod limits;
mod partitions;
mod qos;
mod time;
mod time_limits;

pub use change::{AffectedJob, PolicyChange, PolicyEffect, PolicyState};
pub use check::{ENTRIES_MAX, HOSTS_MAX, InvalidPolicy, NAME_BYTES_MAX, listed, missing};
pub use hosts::{ALL_AGENTS, lists_host};
pub use limits::Limits;
pub use partitions::partitions_named_by;
pub use proto_types::partition::PARTITION_ATTRIBUTE;
pub use qos::QosGrants;
pub use time::{InvalidTime, Time, UtcTime};

use crate::{Spec, spec::NodeConstraint};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The QOS that Slurm shows for jobs without one. Jobs may name it without a definition.
pub const NORMAL_QOS: &str = "normal";

/// The default of `max_kill_grace`, which is that of Slurm's `KillWait`.
pub const KILL_WAIT_SECONDS: u64 = 30;

/// The signals for preemption, with Linux's numbers. Others would end the job's supervisor.
const SIGNALS: [(&str, i32); 5] = [("HUP", 1), ("INT", 2), ("USR1", 10), ("USR2", 12), ("TERM", 15)];

/// The rules for all jobs. An empty policy lets every job run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(example = json!({"partitions": {"cpu": {"agents": "ALL", "default": true, "max_time": "04:00:00"}}}))]
pub struct Policy {
    /// The partitions by name. Default: those that the agents' attribute `partition` names.
    #[serde(skip_serializing_if = "is_default")]
    pub partitions: BTreeMap<String, Partition>,
    /// The accounts by name. Default: none, so jobs may name any.
    #[serde(skip_serializing_if = "is_default")]
    pub accounts: BTreeMap<String, Account>,
    /// Settings of single users, by name.
    #[serde(skip_serializing_if = "is_default")]
    pub users: BTreeMap<String, User>,
    /// The qualities of service by name. Default: none, so jobs may name any.
    #[serde(skip_serializing_if = "is_default")]
    pub qos: BTreeMap<String, Qos>,
    /// How many there are of each licence. Default: none, so licences are not counted.
    #[serde(skip_serializing_if = "is_default")]
    pub licenses: BTreeMap<String, u32>,
    /// The reservations by name.
    #[serde(skip_serializing_if = "is_default")]
    pub reservations: BTreeMap<String, Reservation>,
    /// The limits of each user in the whole cluster, unless the user's own `limits` say otherwise.
    #[serde(skip_serializing_if = "is_default")]
    pub per_user: Limits,
    /// Whether only the users of accounts can run jobs, as with Slurm's `AccountingStorageEnforce`. Default: false.
    #[serde(skip_serializing_if = "is_default")]
    pub require_account: bool,
    /// The longest time between SIGTERM and SIGKILL that a job can ask for. Default: 30 seconds.
    #[serde(skip_serializing_if = "is_default")]
    pub max_kill_grace: Option<Time>,
    /// What `srun` offers to programs whose MPI library it does not recognise, as with Slurm's `MpiDefault`. Default: `pmi2`.
    #[serde(skip_serializing_if = "is_default")]
    pub mpi_default: MpiDefault,
}

/// The protocol by which the tasks of a step find each other, unless `--mpi` names one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MpiDefault {
    /// PMI-1 and PMI-2, for MPICH's family.
    #[default]
    Pmi2,
    /// PMIx as well, if Open MPI is in the step's `PATH`.
    Pmix,
}

/// A set of agents with rules for the jobs on them. Without `agents` and `constraints`, it has the agents whose
/// attribute `partition` names it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Partition {
    /// Hostnames such as `n[1-8],big`, or `ALL`.
    #[serde(skip_serializing_if = "is_default")]
    pub agents: Option<String>,
    /// Conditions that each of its agents meets.
    #[serde(skip_serializing_if = "is_default")]
    pub constraints: Vec<NodeConstraint>,
    /// Whether it gets the jobs that name no partition.
    #[serde(skip_serializing_if = "is_default")]
    pub default: bool,
    /// The time limit of jobs that have none. Default: `max_time`.
    #[serde(skip_serializing_if = "is_default")]
    pub default_time: Option<Time>,
    /// The longest time limit.
    #[serde(skip_serializing_if = "is_default")]
    pub max_time: Option<Time>,
    /// MiB for each CPU of a job from Slurm's commands that requests no memory.
    #[serde(skip_serializing_if = "is_default")]
    pub default_mem_per_cpu: Option<u64>,
    /// Jobs in partitions with a higher priority start first. Default: 0.
    #[serde(skip_serializing_if = "is_default")]
    pub priority: i32,
    /// Only these accounts and those below them may use it. Default: all.
    #[serde(skip_serializing_if = "is_default")]
    pub allowed_accounts: Vec<String>,
    /// Whether it accepts and starts jobs. Default: `up`.
    #[serde(skip_serializing_if = "is_default")]
    pub state: PartitionState,
    /// Lets jobs in partitions with a higher priority preempt its jobs. Default: they cannot.
    #[serde(skip_serializing_if = "is_default")]
    pub preemption: Option<Preemption>,
    /// Limits for all its jobs together.
    #[serde(skip_serializing_if = "is_default")]
    pub limits: Limits,
    /// Limits for the jobs of each user in it.
    #[serde(skip_serializing_if = "is_default")]
    pub per_user: Limits,
}

/// Whether a partition accepts and starts jobs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum PartitionState {
    /// It accepts jobs and starts them.
    #[default]
    #[serde(alias = "UP", alias = "Up")]
    Up,
    /// It accepts jobs, but starts none.
    #[serde(alias = "DOWN", alias = "Down")]
    Down,
    /// It accepts no jobs, but starts those that wait.
    #[serde(alias = "DRAIN", alias = "Drain")]
    Drain,
    /// It neither accepts nor starts jobs.
    #[serde(alias = "INACTIVE", alias = "Inactive")]
    Inactive,
}

/// A group to which jobs are charged. Accounts form the tree of the fair share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Account {
    /// The account above it. Default: none.
    #[serde(skip_serializing_if = "is_default")]
    pub parent: Option<String>,
    /// Its weight among the accounts with the same parent. Default: 1.
    #[serde(skip_serializing_if = "is_default")]
    pub shares: Option<u32>,
    /// The users who may submit jobs to it.
    #[serde(skip_serializing_if = "is_default")]
    pub users: Vec<String>,
    /// The QOS that its jobs may use. Default: as in the account above it.
    #[serde(skip_serializing_if = "is_default")]
    pub qos: QosGrants,
    /// The QOS of its jobs that name none. Default: as in the account above it.
    #[serde(skip_serializing_if = "is_default")]
    pub default_qos: Option<String>,
    /// A text for people.
    #[serde(skip_serializing_if = "is_default")]
    pub description: String,
    /// Limits for all its jobs together, with those of the accounts below it.
    #[serde(skip_serializing_if = "is_default")]
    pub limits: Limits,
    /// Limits for the jobs of each user in it.
    #[serde(skip_serializing_if = "is_default")]
    pub per_user: Limits,
}

/// The settings of one user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct User {
    /// The account of jobs that name none. Default: the first of the user's accounts in alphabetical order.
    #[serde(skip_serializing_if = "is_default")]
    pub default_account: Option<String>,
    /// The QOS that the user's jobs may use. Default: as in the job's account.
    #[serde(skip_serializing_if = "is_default")]
    pub qos: QosGrants,
    /// The QOS of jobs that name none. Default: that of the job's account, or `normal`.
    #[serde(skip_serializing_if = "is_default")]
    pub default_qos: Option<String>,
    /// Makes this Unix user an operator of jobs where no credential is needed. Default: only root is one.
    #[serde(skip_serializing_if = "is_default")]
    pub admin_level: Option<AdminLevel>,
    /// The user's weight within an account. Default: 1.
    #[serde(skip_serializing_if = "is_default")]
    pub shares: Option<u32>,
    /// Limits for the user's jobs in the whole cluster. Each replaces the same limit of the policy's `per_user`.
    #[serde(skip_serializing_if = "is_default")]
    pub limits: Limits,
}

/// Slurm's levels of administrators. They allow the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum AdminLevel {
    Operator,
    Administrator,
}

/// A quality of service, which jobs choose with `--qos`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Qos {
    /// Jobs of a QOS with a higher priority start first. Default: 0.
    #[serde(skip_serializing_if = "is_default")]
    pub priority: i32,
    /// Its jobs may preempt the jobs of these.
    #[serde(skip_serializing_if = "is_default")]
    pub preempts: Vec<String>,
    /// How its own jobs are preempted. Default: they are requeued.
    #[serde(skip_serializing_if = "is_default")]
    pub preemption: Option<Preemption>,
    /// Only these accounts and those below them may use it. Default: all.
    #[serde(skip_serializing_if = "is_default")]
    pub allowed_accounts: Vec<String>,
    /// Whether only `allowed_accounts`, and accounts and users whose `qos` grants it, may use it. Default: false.
    #[serde(skip_serializing_if = "is_default")]
    pub needs_grant: bool,
    /// Whether a job is refused if it alone exceeds a limit on the CPUs, memory or GPUs in use. Default: it waits.
    #[serde(skip_serializing_if = "is_default")]
    pub deny_on_limit: bool,
    /// Limits for all its jobs together.
    #[serde(skip_serializing_if = "is_default")]
    pub limits: Limits,
    /// Limits for the jobs of each user in it.
    #[serde(skip_serializing_if = "is_default")]
    pub per_user: Limits,
}

/// How a job is stopped for a more important one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Preemption {
    /// What becomes of the job. Default: `requeue`.
    pub mode: PreemptMode,
    /// The signal that it gets first: `TERM`, `INT`, `HUP`, `USR1` or `USR2`. Default: `TERM`.
    #[serde(skip_serializing_if = "is_default")]
    pub signal: Option<String>,
    /// How long it may run after the signal.
    #[serde(skip_serializing_if = "is_default")]
    pub grace_time: Option<Time>,
}

/// What becomes of a preempted job.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum PreemptMode {
    /// It waits and runs again.
    #[default]
    #[serde(alias = "REQUEUE", alias = "Requeue")]
    Requeue,
    /// It ends.
    #[serde(alias = "CANCEL", alias = "Cancel")]
    Cancel,
}

/// Agents that only certain users may use for a time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Reservation {
    /// When it begins.
    pub start: UtcTime,
    /// When it ends.
    pub end: UtcTime,
    /// Hostnames such as `n[1-8],big`, or `ALL`.
    pub agents: String,
    /// The users who may use it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub users: Vec<String>,
    /// The accounts that may use it, with those below them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub accounts: Vec<String>,
    /// Whether it may overlap other reservations. Only its own jobs run on its agents then. Default: false.
    #[serde(default, skip_serializing_if = "is_default")]
    pub maintenance: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Policy {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }

    /// An account, and then those above it.
    pub fn ancestors<'a>(&'a self, account: &'a str) -> impl Iterator<Item = &'a str> {
        let parent = |name: &&'a str| self.accounts.get(*name)?.parent.as_deref();
        // A policy that has not been checked may have a cycle.
        std::iter::successors(Some(account), parent).take(self.accounts.len() + 1)
    }

    /// The accounts to which a user may submit jobs, in alphabetical order.
    pub fn accounts_of<'a>(&'a self, user: &'a str) -> impl Iterator<Item = &'a str> {
        let own = self.accounts.iter().filter(move |(_, account)| account.users.iter().any(|name| name == user));
        own.map(|(name, _)| name.as_str())
    }

    /// The account of a user's jobs that name none.
    #[must_use]
    pub fn default_account<'a>(&'a self, user: &'a str) -> Option<&'a str> {
        let chosen = self.users.get(user).and_then(|user| user.default_account.as_deref());
        chosen.or_else(|| self.accounts_of(user).next())
    }

    /// A user's limits in the whole cluster.
    #[must_use]
    pub fn user_limits(&self, user: &str) -> Limits {
        self.users.get(user).map_or(self.per_user, |user| user.limits.or(self.per_user))
    }

    /// The longest time between SIGTERM and SIGKILL that a job can ask for, in seconds.
    #[must_use]
    pub fn max_kill_grace_seconds(&self) -> u64 {
        self.max_kill_grace.map_or(KILL_WAIT_SECONDS, |time| time.0)
    }

    /// The time between SIGTERM and SIGKILL that a job gets, in seconds. None: the agent decides.
    pub fn kill_grace_seconds(&self, spec: &Spec) -> Option<u64> {
        spec.kill_grace_seconds.map(|asked| asked.min(self.max_kill_grace_seconds()))
    }

    /// Whether a list of accounts has this account or one above it.
    #[must_use]
    pub fn lists_account(&self, list: &[String], account: Option<&str>) -> bool {
        account.is_some_and(|account| self.ancestors(account).any(|name| list.iter().any(|listed| listed == name)))
    }

    /// Whether the jobs of a user in an account may use a reservation.
    #[must_use]
    pub fn may_use(&self, reservation: &Reservation, user: &str, account: Option<&str>) -> bool {
        reservation.users.iter().any(|name| name == user) || self.lists_account(&reservation.accounts, account)
    }
}

impl MpiDefault {
    /// The variable that tells `srun` the setting.
    pub const VARIABLE: &str = "PROFFER_MPI_DEFAULT";

    /// Its name in the policy and in Slurm.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Pmi2 => "pmi2",
            Self::Pmix => "pmix",
        }
    }

    /// The variable for a job, with its value.
    pub fn variable(self) -> (String, String) {
        (Self::VARIABLE.to_owned(), self.name().to_owned())
    }
}

impl PartitionState {
    #[must_use]
    pub fn accepts_jobs(self) -> bool {
        matches!(self, Self::Up | Self::Down)
    }

    #[must_use]
    pub fn starts_jobs(self) -> bool {
        matches!(self, Self::Up | Self::Drain)
    }
}

impl Preemption {
    /// The number of its signal. None unless that can be used for preemption.
    #[must_use]
    pub fn signal_number(&self) -> Option<i32> {
        let text = self.signal.as_deref().unwrap_or("TERM").to_ascii_uppercase();
        let is_meant =
            |(name, number): &(&str, i32)| *name == text.trim_start_matches("SIG") || text.parse() == Ok(*number);
        SIGNALS.into_iter().find(is_meant).map(|(_, number)| number)
    }
}
