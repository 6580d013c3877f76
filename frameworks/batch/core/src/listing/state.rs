//! Finds an element's state, and its reason for waiting.

use crate::{Element, Job, Phase, dependencies::DependencyState};
use batch_api::{
    Outcome,
    listing::{Reason, State},
};

/// If the element is waiting, returns the earliest time at which it may start again.
pub(super) const fn retry_ms(element: &Element) -> Option<u64> {
    if let Phase::Waiting { not_before_ms } = element.phase { Some(not_before_ms) } else { None }
}

/// Returns the state of one element of a job. If `element` is `None`, returns the state that all of the job's unstarted
/// elements share.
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

/// Returns why a waiting element is not allowed to start yet, for example because it is held. Returns `None` if nothing
/// in the job itself keeps the element from starting.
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
