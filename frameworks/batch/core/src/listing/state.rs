//! Finds an element's state, and its reason for waiting.

use crate::{Element, Job, Phase, dependencies::DependencyState};
use batch_api::{
    Outcome,
    listing::{Reason, State},
};

/// The earliest time of a waiting element's next attempt.
pub(super) const fn retry_ms(element: &Element) -> Option<u64> {
    if let Phase::Waiting { not_before_ms } = element.phase { Some(not_before_ms) } else { None }
}

/// The state of an element, or of those that never started.
pub(super) fn state_of(job: &Job, element: Option<&Element>) -> State {
    match element.map(|element| (element.phase, element.outcome())) {
        None if job.cancelled.is_some() => State::Ended(Outcome::Cancelled),
        None | Some((Phase::Waiting { .. }, _)) => State::Pending,
        Some((Phase::Active { ending: None }, _)) if element.is_some_and(Element::waits_on_agent) => State::Pending,
        Some(_) if element.is_some_and(Element::is_suspended) => State::Suspended,
        Some((Phase::Active { ending: None }, _)) => State::Running,
        Some((Phase::Active { .. }, _)) => State::Completing,
        Some((Phase::Over, outcome)) => State::Ended(outcome.unwrap_or(Outcome::Failed)),
    }
}

/// Why a waiting element may not start. None if it only lacks resources.
pub(super) fn waiting_reason(job: &Job, index: u32, element: Option<&Element>, now_ms: u64) -> Option<Reason> {
    let retry_ms = element.and_then(retry_ms);
    Some(match job.unmet_dependency() {
        _ if job.admin_holds.has(index) || job.lost_permission.is_some() => Reason::JobHeldAdmin,
        _ if job.is_held(index) => Reason::JobHeldUser,
        Some((DependencyState::Never, _)) => Reason::DependencyNeverSatisfied,
        Some(_) => Reason::Dependency,
        None if job.next_ms.is_some() || job.spec.begin_ms.max(retry_ms) > Some(now_ms) => Reason::BeginTime,
        None if job.free_array_slots() == 0 => Reason::JobArrayTaskLimit,
        None if job.ready.is_empty() && job.awaits_first_start(index) => Reason::Dependency,
        None => return None,
    })
}
