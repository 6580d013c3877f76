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
    /// The connection to the agent is open, so the executor must subscribe.
    Connected,
    Disconnected,
    Tick,
    /// The agent has sent a launch that the executor cannot decode.
    Unreadable {
        task: TaskId,
        message: String,
    },
    Prepared {
        task: TaskId,
        /// The error says what could not be fetched, as text for users.
        result: Result<(), String>,
    },
    /// The task's prolog or epilog has ended.
    ScriptEnded {
        task: TaskId,
        result: Result<(), ScriptError>,
    },
    /// A slow start reports its progress.
    Progress {
        task: TaskId,
        message: String,
    },
    /// A task is starting, but part of its request cannot be met.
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
    /// Preparing or starting the task has failed, and the machine may be at fault.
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
        /// How many processes the kernel has killed since the task started.
        count: u64,
        /// Whether the machine ran out of memory while the task was within its own limit.
        is_machine_full: bool,
    },
    Exited {
        task: TaskId,
        exit: Exit,
    },
    Probed {
        task: TaskId,
        /// The error says why the task is unhealthy.
        result: Result<(), String>,
    },
    /// The shell has looked for a task that an earlier start of this executor had.
    Adopted {
        task: TaskId,
        adoption: Adoption,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    Code(i32),
    /// The process exited with a code other than 0, and the shell knows the cause.
    Explained {
        code: i32,
        why: String,
    },
    /// The process exited with a code other than 0, shortly after it printed a permission error.
    AfterPermissionError(i32),
    Signal(i32),
    /// The kernel killed the process for lack of memory. The text explains the cause to users.
    OutOfMemory(String),
    /// The process ended after the kernel had killed another process of the task for lack of memory.
    AfterOomKill {
        /// Its exit code, unless a signal ended it.
        code: Option<i32>,
        signal: Option<i32>,
        /// Why the other process was killed, as text for users.
        why: String,
    },
    /// The process has ended, but its exit status is unknown. The text explains that to users.
    Unknown(String),
}

/// The state in which the shell has found a task of an earlier start of this executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Adoption {
    Running {
        container: ContainerStatus,
        /// How long the task has already run.
        ran: Duration,
    },
    Exited(Exit),
    /// The task has never run.
    Unstarted,
    /// The task may have run, but has left no trace. The text explains that to users.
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
    /// Cancel the slow steps of a task's start, because the task was killed. The shell reports a cancelled start as
    /// failed. A start that it cannot cancel continues, and is reported as usual.
    Abandon(TaskId),
    /// Send SIGTERM or SIGKILL to the task's processes.
    Signal {
        task: TaskId,
        /// Whether to send SIGKILL instead of SIGTERM.
        hard: bool,
    },
    /// Carry out a change that the task's framework has requested.
    Control(TaskId, crate::ControlAction),
    Probe(Arc<TaskLaunch>, ContainerStatus),
    /// Free all state of the task, because the agent has acknowledged its end.
    Release(TaskId),
    Exit,
}
