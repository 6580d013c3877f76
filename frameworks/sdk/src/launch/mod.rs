//! The public types of a launch. They keep their shape, while the cores' types of the same names may grow.

mod convert;
mod task_info;

pub use task_info::TaskInfo;

use proto_types::{Filters, OfferId, task::ExecutorInfo};
use std::sync::Arc;

/// Tasks to be launched together on one agent by one executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Launch {
    /// The executor; none: the built-in one.
    pub executor: Option<ExecutorInfo>,
    /// The tasks.
    pub tasks: Vec<Arc<TaskInfo>>,
    /// Whether they live and die together: if one fails or is killed, so are the others.
    pub group: bool,
}

/// What is done with offers of one agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acceptance {
    /// The offers, all of one agent.
    pub offers: Vec<OfferId>,
    /// What is launched, in order; none: the offers are refused.
    pub launches: Vec<Launch>,
    /// For what is left over.
    pub filters: Filters,
}
