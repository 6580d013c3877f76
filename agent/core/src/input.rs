//! The inputs that the shell passes to the agent's logic.

use proto_types::{
    AgentCondition, Epoch, ExecutorId, FrameworkId, VolumeId, executor_messages::FromExecutor, link::ToAgent,
};
use std::collections::BTreeSet;

/// Identifies one link, which is a connection to a master. The shell gives each new link a higher number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// Identifies one connection of an executor. The shell never reuses a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Time has passed. The shell sends this at least once per [`crate::config::TICK`].
    Tick,
    /// The shell has opened a connection to a master. The agent registers over this connection.
    LinkOpened {
        link: LinkId,
    },
    LinkClosed {
        link: LinkId,
    },
    FromMaster {
        link: LinkId,
        epoch: Epoch,
        message: ToAgent,
    },
    /// An executor has sent a message. The first message on each connection must be a subscription.
    FromExecutor {
        connection: ConnectionId,
        message: FromExecutor,
    },
    ExecutorClosed {
        connection: ConnectionId,
    },
    /// An executor's process has ended, could not be started, or cannot be found.
    ExecutorExited {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Identifies one start of the executor.
        token: String,
        /// How the process has ended, as text for users.
        message: String,
        /// Whether the process is known to have exited with 0.
        is_success: bool,
    },
    /// The shell could not create the sandboxes of these tasks, so it has not sent the tasks to their custom executor.
    SandboxesFailed {
        connection: ConnectionId,
        tasks: Vec<proto_types::TaskId>,
        /// The error, as text for users.
        message: String,
        is_machine_fault: bool,
    },
    /// An executor cannot be started, and the machine is at fault.
    ExecutorCannotStart {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Identifies one start of the executor.
        token: String,
        /// The error, as text for users.
        message: String,
        /// The executor's Unix user, if the lookup of that user has failed.
        unknown_user: Option<String>,
    },
    /// A custom executor has ended after the kernel killed some of its processes for lack of memory. The shell sends
    /// `ExecutorExited` next.
    ExecutorOomKilled {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Identifies one start of the executor.
        token: String,
        /// How and why the executor has ended, as text for users.
        message: String,
    },
    /// The journal records the start of an executor, but the agent's previous process ended before it started the
    /// executor.
    ExecutorNeverRan {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Identifies one start of the executor.
        token: String,
    },
    VolumeWiped {
        volume: VolumeId,
        gone: bool,
    },
    /// All volumes that are being exported or imported.
    VolumesInTransfer(BTreeSet<VolumeId>),
    /// All conditions that the regular checks of the machine have found.
    Checked(Vec<AgentCondition>),
    /// Reports whether the journal can be written. While `error` is set, the shell stores no facts.
    Journal {
        error: Option<String>,
    },
    /// The result of [`crate::Body::LookUpUser`].
    UserLookedUp {
        name: String,
        is_known: bool,
        for_master: bool,
    },
    /// Stop all tasks and executors, and refuse further launches.
    EndAll,
}
