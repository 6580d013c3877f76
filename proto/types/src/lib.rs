//! The vocabulary of Proffer: what masters, agents, executors and frameworks talk about, as plain values.
//!
//! **Architecture invariant:** nothing here knows the wire, the disk, a clock or chance. Construction validates;
//! a value that exists is well formed.

#![warn(missing_docs)]

pub mod agent;
pub mod attributes;
pub mod constraints;
pub mod container;
pub mod drain;
pub mod executing;
pub mod files;
pub mod framework;
mod gpu;
pub mod health;
pub mod ids;
pub mod ipc;
mod kill;
pub mod link;
pub mod metering;
pub mod offer;
pub mod problem;
pub mod reconcile;
pub mod registry;
pub mod release;
mod reservation;
pub mod resources;
pub mod retry;
pub mod scheduling;
mod secret_file;
pub mod server;
mod short_text;
pub mod status;
pub mod subject;
pub mod succession;
pub mod task;
mod task_format;
pub mod time;
pub mod verdict;
pub mod weight;
pub mod wording;

pub use agent::AgentInfo;
pub use attributes::{Attribute, Attributes};
pub use framework::FrameworkInfo;
pub use gpu::{GpuDevice, InvalidGpuDevice};
pub use ids::{
    AgentId, ClusterId, DirectoryId, Epoch, ExecutorId, FrameworkId, OfferId, Principal, RequestId, ReservationId,
    Role, SchedulerId, SessionId, TaskId, VolumeId,
};
pub use kill::KillPolicy;
pub use offer::{Filters, Offer};
pub use reservation::ReservationInfo;
pub use resources::{Resource, ResourceName, Resources, Scalar};
pub use status::{TaskStatus, UpdateId};
pub use task::{TaskInfo, TaskKey, TaskState};
pub use task_format::TASK_FORMAT;
pub use time::Now;
pub use verdict::{Rejection, RejectionKind};

/// Free-form names and values that travel with a thing and mean nothing to the cluster.
pub type Labels = std::collections::BTreeMap<String, String>;
