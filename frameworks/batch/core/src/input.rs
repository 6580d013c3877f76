//! The inputs of the core: commands of clients, events of the master, and results of the server's own work.

use crate::{Caller, RestoreCheck, policy::AgentPartitions};
use batch_api::{JobId, Spec, Update, policy::PolicyChange, slurm::StepReport, spec::Array};
use proto_types::{AgentId, SchedulerEvent};
use std::{collections::BTreeMap, sync::Arc};

/// Identifies a client's request, so that the reply reaches that client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// A client's command. The core answers it with [`crate::Body::Reply`].
    Command {
        request: RequestId,
        command: Command,
    },
    Scheduler(SchedulerEvent),
    /// A step of the check that finds out whether the store was restored from a backup.
    RestoreCheck(RestoreCheck),
    /// The accounting database has stored these records.
    Accounted(Vec<crate::accounting::RecordKey>),
    /// The archive has stored these jobs of [`crate::View::to_archive`].
    Archived(Vec<Arc<crate::Job>>),
    /// The steps that were read from one of [`crate::View::step_files`]. The list is also empty if the file cannot be
    /// read.
    StepFile(crate::accounting::RecordKey, Vec<batch_api::slurm::StepRecord>),
    /// The partitions that the agents in the master's list define.
    AgentPartitions(AgentPartitions),
    /// The master's list of agents. The core needs it because an agent that other frameworks fill is not offered.
    Agents(BTreeMap<AgentId, crate::ListedAgent>),
    /// The time by which the master plans to have room for each demand, by the demand's id.
    Starts(BTreeMap<String, proto_types::time::Wall>),
    /// The values of a job's secrets and configuration files, or why they cannot be fetched.
    Secrets {
        job: JobId,
        values: Result<crate::SecretValues, String>,
    },
    /// The master's current state of each user in [`crate::View::users`]. Users that the master does not know are left
    /// out.
    Users(BTreeMap<String, crate::UserState>),
    /// The resources that each owner currently holds outside of batch jobs.
    OtherWork(crate::OtherWork),
    /// The usage outside of batch jobs in periods that have ended, the oldest first.
    OtherUsage(Vec<crate::UsagePeriod>),
    /// The result of the last [`crate::Body::Mail`].
    Mailed(crate::MailResult),
    /// The server sends this several times a second, so that timers can fire.
    Tick,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Carry out a command if this caller may give it. A command without this wrapper comes from an unidentified
    /// client.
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
        /// The array elements to cancel. Default: the whole job.
        elements: Option<Array>,
    },
    Hold(JobId),
    Release(JobId),
    /// Let jobs start again after a restore has held the queue.
    ReleaseQueue,
    ApplyPolicy(Box<PolicyChange>),
    /// Take agents out of service, or return them.
    UpdateNodes(Box<crate::NodeChange>),
    Requeue {
        job: JobId,
        /// The array elements to requeue. Default: all that have started.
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
        /// Jobs with a higher priority start first.
        priority: i32,
    },
}
