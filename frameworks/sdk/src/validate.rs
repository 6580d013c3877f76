//! Validates tasks by the master's rules before the driver sends the tasks.

use proffer_proto::convert::{Invalid, scheduling::check_launch};
use proto_types::{Rejection, RejectionKind, task::Launch};

/// Finds the tasks of a launch that any master would refuse. Returns the index of each such task, and the reason.
pub(crate) fn invalid_tasks(launch: &Launch) -> Vec<(usize, Rejection)> {
    let rejection = |Invalid { field, message }| Rejection { kind: RejectionKind::Invalid, field, message, free: None };
    check_launch(launch).into_iter().map(|(task, invalid)| (task, rejection(invalid))).collect()
}
