//! Write a scheduler for Proffer.
//!
//! Implement [`Scheduler`] and run it. The driver subscribes, finds the leader, reconnects after failures, acknowledges
//! updates and reconciles tasks. Your code sees offers and updates in order, and makes calls through a [`Context`]. A
//! running scheduler sees each offer and each update once. After a failover, the new scheduler may get an update that
//! the old scheduler has already seen.
//!
//! This complete framework runs three tasks and exits:
//!
//! ```no_run
#![doc = include_str!("../examples/hello.rs")]
//! ```
//!
//! The crate `framework-core` implements the protocol. This crate adds the network connection, the clock, and the file
//! that stores the framework's id. Use [`executor`] to write a custom executor, and [`operator`] to write tools.

#![warn(missing_docs)]

mod builder;
mod connect;
mod context;
#[cfg(test)]
mod conversations;
mod driver;
mod election;
mod error;
pub mod executor;
mod handle;
mod handlers;
mod identity;
mod invalid_task;
mod launch;
mod login;
pub mod operator;
mod queue_file;
mod queues;
mod scheduler;
mod state;
mod task;
mod task_queue;
#[cfg(feature = "testing")]
pub mod testing;
mod timers;
mod transport;
mod validate;

pub use builder::{Builder, Framework};
pub use connect::{MasterAddress, channel};
pub use context::Context;
pub use error::{Error, ErrorChain, Unanswered};
pub use framework_core::{Packing, placement, usable};
pub use handle::Handle;
pub use invalid_task::InvalidTask;
pub use launch::{Acceptance, Launch, TaskInfo};
pub use login::own_login;
pub use scheduler::Scheduler;
pub use state::State;
pub use task::{TaskBuilder, task};
pub use task_queue::TaskQueue;

pub use proto_types::{
    AgentCondition, AgentId, AgentInfo, Attribute, Attributes, ClusterId, ConditionKind, DirectoryId, ExecutorId,
    Filters, FrameworkId, FrameworkInfo, KillPolicy, Labels, Login, Offer, OfferId, Rejection, RejectionKind,
    ReservationId, ReservationInfo, ResourceName, Resources, Role, Scalar, TaskId, TaskState, TaskStatus, VolumeId,
    agent::{Drain, Unavailability},
    constraints, container,
    demand::{Demand, KeptFor, KeptRoom, OfferDetails, ReleaseRequest},
    drain::{AgentNotice, AgentNotices, DrainPolicy},
    health,
    ids::{InvalidId, InvalidRole},
    ipc::{InvalidIpc, PrivateIpc},
    limits::{InvalidLimits, Limit, ResourceLimits},
    metering::Usage,
    output::InvalidOutputLimit,
    reconcile::Query,
    reported_output::TaskOutput,
    resources,
    scheduling::{Credit, Explanation, ReasonLine, Refusal, Subject, Wants},
    status::{ContainerStatus, Reason, Source},
    task::{Command, Directory, DirectorySource, Discovery, DiscoveryPort, ExecutorInfo, Rlimit, Uri},
    time::Wall,
};

// This alias lets code that uses the name from release 0.2 still compile.
#[doc(hidden)]
pub use ErrorChain as Trouble;

// Release 0.4 exported this type, so the export stays for compatibility.
#[doc(hidden)]
pub use framework_core::Chains;
