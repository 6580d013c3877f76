//! Everything that an executor reacts to, and everything that it does.

use crate::{Script, ScriptError};
use proto_types::{
    ConditionKind, ResolvedImage, TaskId,
    executor_messages::{FromExecutor, TaskLaunch, ToExecutor},
    metering::Usage,
    status::ContainerStatus,
};
use std::{sync::Arc, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    FromAgent(ToExecutor),
    /// The connection to the agent stands: the executor says who it is.
    Connected,
    Disconnected,
    Tick,
    /// The agent launches a task that cannot be read.
    Unreadable {
        task: TaskId,
        message: String,
    },
    Prepared {
        task: TaskId,
        /// What could not be fetched, for people.
        result: Result<(), String>,
    },
    /// The task's prolog or epilog has ended.
    ScriptEnded {
        task: TaskId,
        result: Result<(), ScriptError>,
    },
    /// A start takes time: how far it is.
    Progress {
        task: TaskId,
        message: String,
    },
    /// A task is being started, but not entirely as it was asked for.
    Warned {
        task: TaskId,
        message: String,
    },
    /// The image of a task's container is known. Its start follows.
    ImageResolved {
        task: TaskId,
        image: Box<ResolvedImage>,
    },
    Started {
        task: TaskId,
        container: ContainerStatus,
    },
    StartFailed {
        task: TaskId,
        message: String,
    },
    /// The task's sandbox or start has failed, and the machine may be at fault.
    MachineFailed {
        task: TaskId,
        kind: ConditionKind,
        message: String,
    },
    /// A task's usage is known. Its end follows.
    Measured {
        task: TaskId,
        usage: Usage,
    },
    /// A task of a job has left a report for its framework. Its end follows.
    TerminationReported {
        task: TaskId,
        report: Vec<u8>,
    },
    /// The kernel killed processes of a task for lack of memory, and the task still runs.
    OomKilled {
        task: TaskId,
        /// How many it has killed since the task started.
        count: u64,
        /// Whether the task stayed within its limit.
        is_machine_full: bool,
    },
    Exited {
        task: TaskId,
        exit: Exit,
    },
    Probed {
        task: TaskId,
        /// Healthy, or why not.
        result: Result<(), String>,
    },
    /// What became of a task of an earlier start of this executor.
    Adopted {
        task: TaskId,
        adoption: Adoption,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    Code(i32),
    /// By itself, with a code other than 0 that is not the whole story.
    Explained {
        code: i32,
        why: String,
    },
    /// By itself, with a code other than 0, shortly after it printed a permission error.
    AfterPermissionError(i32),
    Signal(i32),
    /// The kernel killed it for lack of memory; why, for people.
    OutOfMemory(String),
    /// It ended after the kernel had killed another process of its task for lack of memory.
    AfterOomKill {
        /// Its exit code, unless a signal ended it.
        code: Option<i32>,
        signal: Option<i32>,
        /// Why the other process was killed, for people.
        why: String,
    },
    /// It is over and nobody saw how; for people.
    Unknown(String),
}

/// What became of a task of an earlier start of this executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Adoption {
    Running {
        container: ContainerStatus,
        /// For how long already.
        ran: Duration,
    },
    Exited(Exit),
    /// It has not run.
    Unstarted,
    /// It may have run, but there is no trace of it; for people.
    Lost(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    ToAgent(FromExecutor),
    RunScript(Script, Arc<TaskLaunch>),
    /// Fetch what the task needs.
    Prepare(Arc<TaskLaunch>),
    Start(Arc<TaskLaunch>),
    Adopt(Arc<TaskLaunch>),
    /// Nobody wants the task to start any more: stop what of it only takes time. A start that is stopped has failed; one
    /// that cannot be stopped goes on, and both are told.
    Abandon(TaskId),
    /// End the task's processes, politely or not.
    Signal {
        task: TaskId,
        /// SIGKILL instead of SIGTERM.
        hard: bool,
    },
    /// Carry out a change that the task's framework has requested.
    Control(TaskId, crate::ControlAction),
    Probe(Arc<TaskLaunch>, ContainerStatus),
    /// The task is over and its agent knows: nothing of it is needed any more.
    Release(TaskId),
    Exit,
}
