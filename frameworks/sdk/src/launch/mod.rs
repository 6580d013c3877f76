//! The public types of a launch. The fields of these types never change, whereas the internal types of the same names
//! may get new fields.

mod convert;
mod task_info;

pub use task_info::TaskInfo;

use proto_types::{Filters, OfferId, task::ExecutorInfo};
use std::sync::Arc;

/// Tasks to be launched together on one agent by one executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Launch {
    /// The custom executor. `None` means the built-in executor.
    pub executor: Option<ExecutorInfo>,
    /// The tasks to launch.
    pub tasks: Vec<Arc<TaskInfo>>,
    /// Whether the tasks form a group. If one task of a group fails or is killed, the others are killed too.
    pub group: bool,
}

/// Accepts offers of one agent, and names the tasks to launch on them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acceptance {
    /// The ids of the offers. They must all belong to one agent.
    pub offers: Vec<OfferId>,
    /// The launches, in order. An empty list declines the offers.
    pub launches: Vec<Launch>,
    /// The filters for the resources that the launches do not use.
    pub filters: Filters,
}
