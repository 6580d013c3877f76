//! Everything that an agent reacts to.

use proto_types::{
    AgentCondition, Epoch, ExecutorId, FrameworkId, VolumeId, executor_messages::FromExecutor, link::ToAgent,
};
use std::collections::BTreeSet;

/// A link to a master: one control stream, numbered by the shell, never used twice, later ones higher.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// A connection of an executor, numbered by the shell, never used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Time has passed. Comes at least every [`crate::config::TICK`].
    Tick,
    /// A link to a master is open; the agent registers on it.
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
    /// An executor said something. Its first message is its subscription.
    FromExecutor {
        connection: ConnectionId,
        message: FromExecutor,
    },
    ExecutorClosed {
        connection: ConnectionId,
    },
    /// The process of an executor ended, could not be started, or is nowhere to be found.
    ExecutorExited {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Which start of it.
        token: String,
        /// How, for people.
        message: String,
        /// Whether it is known to have exited with 0.
        is_success: bool,
    },
    /// A custom executor does not get these tasks, because their sandboxes cannot be made.
    SandboxesFailed {
        connection: ConnectionId,
        tasks: Vec<proto_types::TaskId>,
        /// Why, for people.
        message: String,
        is_machine_fault: bool,
    },
    /// An executor cannot be started, and the machine is at fault.
    ExecutorCannotStart {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Which start of it.
        token: String,
        /// Why, for people.
        message: String,
        /// Its Unix user, if the lookup of that user has failed.
        unknown_user: Option<String>,
    },
    /// A custom executor has ended after the kernel killed some of its processes for lack of memory. Its exit follows.
    ExecutorOomKilled {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Which start of it.
        token: String,
        /// How it ended and why, for people.
        message: String,
    },
    /// An earlier run of the agent noted that it starts an executor, and ended before it did.
    ExecutorNeverRan {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Which start of it.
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
    /// Whether the journal can be written. While it cannot, the shell stores no facts.
    Journal {
        error: Option<String>,
    },
    /// The result of [`crate::Body::LookUpUser`].
    UserLookedUp {
        name: String,
        is_known: bool,
        for_master: bool,
    },
    /// End all tasks and executors, and take no more.
    EndAll,
}
