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
    /// A new leader must find out whether its store was restored from a backup. This input starts that check, or
    /// supplies the facts from the master that the check needs.
    RestoreCheck(RestoreCheck),
    /// The accounting database has stored these records.
    Accounted(Vec<crate::accounting::RecordKey>),
    /// The archive has stored these ended jobs. The core had listed them in [`crate::View::to_archive`].
    Archived(Vec<Arc<crate::Job>>),
    /// The shell has read a file that the core had listed in [`crate::View::step_files`]. The list holds the job steps
    /// from that file. If the file cannot be read, the list is empty.
    StepFile(crate::accounting::RecordKey, Vec<batch_api::slurm::StepRecord>),
    /// An agent can put itself into a partition with an attribute. These are the partitions that the master's agents
    /// define in this way.
    AgentPartitions(AgentPartitions),
    /// The master's list of agents. The core cannot learn about all agents from offers, because it gets no offer for an
    /// agent whose resources other frameworks use up.
    Agents(BTreeMap<AgentId, crate::ListedAgent>),
    /// For each demand, the time by which the master expects to have enough free resources for it. The key is the
    /// demand's id.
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
    /// How much each owner has used for other work than batch jobs, such as containers and services. Each entry covers
    /// one past period, and the oldest period comes first.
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
    /// Submit a job at most once, even if the client repeats its request. If a submission with this `id` has already
    /// created a job, the core creates no new job, and answers with the existing job's number.
    Once {
        id: String,
        command: Box<Command>,
    },
    /// Carry out a command that refers to archived jobs. `ended` holds these jobs, because the core no longer has them.
    /// If you also use [`Self::As`], put it inside this wrapper.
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
    /// Let jobs start again. After the store was restored from a backup, the core starts no jobs until an operator
    /// gives this command.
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
