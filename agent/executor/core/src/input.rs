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
    /// The task is still starting. The message tells users what the start is doing now, and goes into a STARTING
    /// update.
    Progress {
        task: TaskId,
        message: String,
    },
    /// The container engine has created the task's container, but has warned about it. The message goes into the task's
    /// RUNNING update.
    Warned {
        task: TaskId,
        message: String,
    },
    /// Says which exact image the task's container uses. The shell sends this just before [`Self::Started`].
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
    /// Says how much CPU time and memory the task has used. The shell sends this just before it reports that the task
    /// has ended.
    Measured {
        task: TaskId,
        usage: Usage,
    },
    /// A task of a batch job has ended, and has left a report for its framework in its sandbox. The shell sends this
    /// just before it reports that the task has ended.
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
    /// The result of [`Effect::Adopt`]. The executor has restarted, and the shell has checked what has happened to a
    /// task from before the restart.
    Adopted {
        task: TaskId,
        adoption: Adoption,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    Code(i32),
    /// The process exited with a code other than 0. `why` gives the cause, for example that the container could not
    /// execute the command.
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
        /// The exit code of the task's main process. This is `None` if a signal ended the process.
        code: Option<i32>,
        signal: Option<i32>,
        /// Why the other process was killed, as text for users.
        why: String,
    },
    /// The process has ended, but its exit status is unknown. The string is the message that users see.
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
    /// Create the task's sandbox, and download the task's URIs into it.
    Prepare(Arc<TaskLaunch>),
    Start(Arc<TaskLaunch>),
    Adopt(Arc<TaskLaunch>),
    /// Cancel the downloads of a starting task, because the task was killed.
    ///
    /// If this stops the start, the shell reports the start as failed. If the start is already past its downloads, it
    /// continues, and the shell reports its result as usual.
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
