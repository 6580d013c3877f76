//! Compares jobs and elements with a selection.

use super::{describe::label, state::state_of};
use crate::{Element, Job};
use batch_api::{
    listing::{Period, Selection, State},
    slurm::PARTITION,
};
use std::collections::BTreeSet;

/// When an element started and ended. Without an element, these are the times of those that never started.
pub(super) fn times(job: &Job, element: Option<&Element>) -> (Option<u64>, Option<u64>) {
    let Some(element) = element else { return (None, job.cancelled.as_ref().map(|cancelled| cancelled.at_ms)) };
    let end_ms = element.outcome().and(element.end.as_ref()).map(|end| end.at_ms);
    // The row of a waiting element describes its next attempt.
    (element.start_ms().filter(|_| element.is_active() || end_ms.is_some()), end_ms)
}

/// Whether any row of the job can match.
#[must_use]
pub fn admits_job(selection: &Selection, job: &Job, now_ms: u64) -> bool {
    let has = |wanted: &BTreeSet<String>, value: &str| wanted.is_empty() || wanted.contains(value);
    job.ended_ms().is_none_or(|end| end >= selection.period.first_and_last(now_ms).0)
        && (has(&selection.users, &job.user) || has(&selection.users, access::name_of(&job.user)))
        && has(&selection.names, job.spec.title())
        // The elements of an array may differ.
        && (job.spec.array.is_some() || admits_labels(selection, job, None))
}

fn admits_labels(selection: &Selection, job: &Job, element: Option<&Element>) -> bool {
    selection.labels.iter().filter(|(_, wanted)| !wanted.is_empty()).all(|(name, wanted)| {
        let earlier = element.and_then(|element| element.earlier.as_ref()?.names.get(name));
        let value =
            earlier.map_or_else(|| label(&job.spec, name), |own| Some(own.as_str()).filter(|own| !own.is_empty()));
        let value = value.or((name == "partition").then_some(PARTITION));
        value.is_some_and(|value| value.split(',').any(|one| wanted.contains(one)))
    })
}

/// Whether an element of an admitted job matches, or those that never started.
pub(super) fn admits_element(selection: &Selection, job: &Job, element: Option<&Element>, now_ms: u64) -> bool {
    let state = state_of(job, element);
    let (start, end) = times(job, element);
    let (from, to) = selection.period.first_and_last(now_ms);
    let overlaps = |first: u64, last: Option<u64>| first <= to && last.is_none_or(|last| last >= from);
    let was_in = |wanted: &State| match (selection.period, wanted) {
        (Period::Between(..), State::Pending) => overlaps(job.submitted_ms, start.or(end)),
        (Period::Between(..), State::Running) => start.is_some_and(|start| overlaps(start, end)),
        _ => *wanted == state && end.is_none_or(|end| end <= to),
    };
    let mut ranks = start.and(element).into_iter().flat_map(|element| &element.ranks);
    overlaps(job.submitted_ms, end)
        && (job.spec.array.is_none() || admits_labels(selection, job, element))
        && selection.states.as_ref().is_none_or(|states| states.iter().any(was_in))
        && (selection.hosts.is_empty()
            || ranks.any(|rank| {
                selection.hosts.iter().any(|name| batch_api::slurm::hostlist::matches_host(name, &rank.host))
            }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use batch_api::JobId;

    #[test]
    fn states_refer_to_the_period_only_if_it_has_bounds() {
        let mut job = Job::new(JobId(1), "ann".to_owned(), 1000, batch_api::Spec::default());
        job.cancel(crate::Cancelled { why: String::new(), at_ms: 5000, cause: None });
        let admits = |state, period, now_ms| {
            let selection = Selection { states: Some(vec![state]), period, ..Selection::default() };
            admits_element(&selection, &job, None, now_ms)
        };
        let cancelled = State::Ended(batch_api::Outcome::Cancelled);
        let early = Period::Between(Some(0), Some(2000));
        assert_eq!(
            [State::Pending, State::Running, cancelled].map(|state| admits(state, early, 9000)),
            [true, false, false]
        );
        assert_eq!([305_000, 305_001].map(|now_ms| admits(cancelled, Period::Recent, now_ms)), [true, false]);
        assert!(!admits(State::Pending, Period::Recent, 9000));
    }
}
