//! Estimates the size of launches and updates, so that a batch stays below the size limit of a message.

use proto_types::{
    FrameworkId, TaskStatus,
    executor_messages::TaskLaunch,
    weight::{BASE, Weigh},
};

/// Estimates the size of a launch in bytes, including the user name and the sandbox path.
#[must_use]
pub fn launch_weight(launch: &TaskLaunch) -> usize {
    4 * BASE + launch.task.weight() + launch.gpus.len() * BASE
}

#[must_use]
pub fn update_weight((_, status): &(FrameworkId, TaskStatus)) -> usize {
    BASE + status.weight()
}
