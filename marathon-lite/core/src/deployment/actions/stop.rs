//! Stops all instances of an app or pod.

use crate::deployment::{Decision, InstanceView, Kill, Outcome};
use proto_types::wording::count;

/// What is to be done so that nothing of an app is left.
#[must_use]
pub fn stop(views: &[InstanceView]) -> Decision {
    let alive = views.iter().filter(|view| !view.goal_stopped && !view.has_ended());
    let kill: Vec<_> = alive.map(|view| view.id.clone()).collect();
    let remaining = views.iter().filter(|view| view.active).count() as u32;
    let outcome = if remaining == 0 {
        Outcome::Finished
    } else {
        Outcome::Waiting(format!("waiting for {} to stop", count(remaining.into(), "instance")))
    };
    Decision { kill: Kill::These(kill), outcome, remaining, ..Decision::finished() }
}
