//! What the framework reacts to.

use crate::{Caller, RestoreCheck, policy::AgentPartitions};
use batch_api::{JobId, Spec, Update, policy::PolicyChange, slurm::StepReport, spec::Array};
use proto_types::{AgentId, SchedulerEvent};
use std::{collections::BTreeMap, sync::Arc};

/// Names a request until it is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// A client wants something; it is answered with [`crate::Body::Reply`].
    Command {
        request: RequestId,
        command: Command,
    },
    Scheduler(SchedulerEvent),
    /// A step in finding out whether the store was restored from a backup.
    RestoreCheck(RestoreCheck),
    /// The accounting database has these records.
    Accounted(Vec<crate::accounting::RecordKey>),
    /// The archive has these jobs of [`crate::View::to_archive`].
    Archived(Vec<Arc<crate::Job>>),
    /// The steps in one of [`crate::View::step_files`]. Empty: it has none, or cannot be read.
    StepFile(crate::accounting::RecordKey, Vec<batch_api::slurm::StepRecord>),
    /// The partitions that the cluster's agents define, by the master's list.
    AgentPartitions(AgentPartitions),
    /// The master's list of agents. Offers don't show those that other frameworks fill.
    Agents(BTreeMap<AgentId, crate::ListedAgent>),
    /// The latest starts that the master gives, by the id of a demand.
    Starts(BTreeMap<String, proto_types::time::Wall>),
    /// The values of a job's secrets and configuration files, or why they cannot be fetched.
    Secrets {
        job: JobId,
        values: Result<crate::SecretValues, String>,
    },
    /// What the master says about [`crate::View::users`]. Those whom it does not know are left out.
    Users(BTreeMap<String, crate::UserState>),
    /// What owners hold outside of jobs now.
    OtherWork(crate::OtherWork),
    /// Periods of such work that have ended, the oldest first.
    OtherUsage(Vec<crate::UsagePeriod>),
    /// Time passes; several times a second.
    Tick,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Carry out a command if this caller may give it. Other commands come from clients that nobody has identified.
    As {
        caller: Caller,
        command: Box<Command>,
    },
    /// Carry out a submission, unless one with this id has already created a job. The answer then names that job.
    Once {
        id: String,
        command: Box<Command>,
    },
    /// Carry out a command that names jobs which may have moved to the archive. This must enclose [`Self::As`].
    With {
        ended: Box<crate::EndedJobs>,
        command: Box<Command>,
    },
    Submit {
        user: String,
        spec: Box<Spec>,
    },
    /// Check a submission without carrying it out. The answer has the number that the job would get.
    Test {
        user: String,
        spec: Box<Spec>,
    },
    Cancel {
        job: JobId,
        /// Of its array only these; none: all.
        elements: Option<Array>,
    },
    Hold(JobId),
    Release(JobId),
    ReleaseQueue,
    ApplyPolicy(Box<PolicyChange>),
    /// Take agents out of service, or return them.
    UpdateNodes(Box<crate::NodeChange>),
    Requeue {
        job: JobId,
        /// Of its array only these; none: all that were begun.
        elements: Option<Array>,
    },
    /// Record the steps of a running job.
    RecordSteps {
        job: JobId,
        report: StepReport,
    },
    Update {
        job: JobId,
        update: Box<Update>,
    },
    Prioritise {
        job: JobId,
        /// Higher ones go first.
        priority: i32,
    },
}
