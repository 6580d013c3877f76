//! The plain values that Proffer's masters, agents, executors and frameworks exchange.
//!
//! **Architecture invariant:** this crate uses no wire format, disk, clock or random numbers. Constructors validate
//! their input, so every value is well formed.

#![warn(missing_docs)]

mod agents;
mod cluster;
pub mod framework;
pub mod ids;
mod offers;
pub mod old_forms;
pub mod principal;
mod protocol;
pub mod resources;
pub mod retry;
mod short_text;
mod tasks;
pub mod time;
pub mod wording;

// The folders only group the files. Programs import each module directly from the crate's root.
pub use agents::{agent, attributes, condition, drain, host_list, partition};
pub use cluster::{problem, registry, release, server, subject};
pub use offers::{constraints, demand, offer, verdict};
pub use protocol::{
    capabilities, exec, executor_messages, files, link, reconcile, refusal_code, scheduling, stored_state, weight,
};
pub use tasks::{
    container, control, health, ipc, limits, metering, output, reported_output, status, successors, task, termination,
    unix_id,
};

pub use agent::AgentInfo;
pub use agents::{
    gpu::{GpuDevice, InvalidGpuDevice},
    reservation::ReservationInfo,
    volume::VolumeInfo,
};
pub use attributes::{Attribute, Attributes};
pub use condition::{AgentCondition, ConditionKind};
pub use framework::FrameworkInfo;
pub use ids::{
    AgentId, ClusterId, DirectoryId, Epoch, ExecutorId, FrameworkId, OfferId, Principal, RequestId, ReservationId,
    Role, SchedulerId, SessionId, TaskId, VolumeId,
};
pub use offer::{Filters, Offer};
pub use protocol::scheduler_event::SchedulerEvent;
pub use resources::{Resource, ResourceName, Resources, Scalar};
pub use status::{TaskStatus, UpdateId};
pub use task::{TaskInfo, TaskKey, TaskState};
pub use tasks::{
    image::ResolvedImage,
    kill::KillPolicy,
    login::Login,
    options::{JobDetails, JobStart, TaskOptions},
    task_format::TASK_FORMAT,
};
pub use time::Now;
pub use verdict::{Rejection, RejectionKind};

// These aliases let code that uses the module names of release 0.2 still compile.
#[doc(hidden)]
pub use {executor_messages as executing, successors as succession};

/// Free-form names and values that users attach to an object. The cluster stores them and passes them on.
pub type Labels = std::collections::BTreeMap<String, String>;
