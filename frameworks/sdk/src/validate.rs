//! Validates tasks by the master's rules before they are sent.

use proffer_proto::convert::{Invalid, scheduling::check_launch};
use proto_types::{Rejection, RejectionKind, task::Launch};

/// The tasks of a launch that a master would refuse whatever the cluster has, by their numbers.
pub(crate) fn invalid_tasks(launch: &Launch) -> Vec<(usize, Rejection)> {
    let rejection = |Invalid { field, message }| Rejection { kind: RejectionKind::Invalid, field, message, free: None };
    check_launch(launch).into_iter().map(|(task, invalid)| (task, rejection(invalid))).collect()
}
