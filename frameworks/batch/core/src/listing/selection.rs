//! Which jobs a client wants to see.

use super::{State, describe::label, state::state_of};
use crate::{Element, Job, JobId, slurm::PARTITION, spec::Array};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    str::FromStr,
};
use utoipa::ToSchema;

/// How long `squeue` shows jobs that have ended. Slurm calls it `MinJobAge`.
pub const RECENT_SECONDS: u64 = 300;

/// Slurm lists up to this many evenly spaced indices one by one.
const LISTED_MAX: usize = 10;

/// Conditions that a row must all meet. An empty list is no condition, except in `states`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Selection {
    /// Jobs or elements.
    pub jobs: Vec<Target>,
    /// Owners.
    pub users: BTreeSet<String>,
    /// Names of jobs.
    pub names: BTreeSet<String>,
    /// Values by label, such as `partition` or `account`.
    pub labels: BTreeMap<String, BTreeSet<String>>,
    /// Hosts, of which the row must have one.
    pub hosts: BTreeSet<String>,
    /// States. Default: all.
    pub states: Option<Vec<State>>,
    /// The time in which a row must have existed.
    pub period: Period,
    /// Whether elements that never started get a row each.
    pub expand: bool,
    /// Whether rows have their details.
    pub details: bool,
    /// Whether rows have their steps.
    pub steps: bool,
}

/// The time in which a row must have existed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Period {
    #[default]
    Any,
    /// The last 300 seconds.
    Recent,
    /// From the first to the second time, in milliseconds since 1970, where null means now. The selected states then refer to
    /// this period instead of the present.
    Between(Option<u64>, Option<u64>),
}

/// A job or some of its elements. Commands write it as `12`, `12_3` or `12_[1-5]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Target {
    /// The number of a job or of one element.
    pub number: JobId,
    /// Indices in the job's array, such as `1-5`. Default: all.
    #[schema(value_type = Option<String>)]
    pub elements: Option<Array>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Invalid job id {0:.100}")]
pub struct InvalidTarget(String);

impl FromStr for Target {
    type Err = InvalidTarget;

    fn from_str(text: &str) -> Result<Self, InvalidTarget> {
        let invalid = || InvalidTarget(text.to_owned());
        let (number, elements) = text.split_once('_').unwrap_or((text, "*"));
        let elements = elements.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(elements);
        let elements = (elements != "*").then(|| elements.parse().map_err(|_| invalid())).transpose()?;
        Ok(Self { number: number.parse().map_err(|_| invalid())?, elements })
    }
}

/// Writes ascending indices as Slurm does: `1-3,7` or `0-100:5`.
#[must_use]
pub fn ranges(indices: &[u32]) -> String {
    if let [first, second, .., last] = indices
        && indices.len() > LISTED_MAX
        && second - first > 1
        && indices.windows(2).all(|pair| pair[1] - pair[0] == second - first)
    {
        return format!("{first}-{last}:{}", second - first);
    }
    let ranges = indices.chunk_by(|one, next| next - one == 1).map(|range| match range {
        [first, .., last] => format!("{first}-{last}"),
        _ => range[0].to_string(),
    });
    ranges.collect::<Vec<_>>().join(",")
}

/// When an element started and ended. Without an element, these are the times of those that never started.
pub(super) fn times(job: &Job, element: Option<&Element>) -> (Option<u64>, Option<u64>) {
    let Some(element) = element else { return (None, job.cancelled.as_ref().map(|cancelled| cancelled.at_ms)) };
    let end_ms = element.outcome().and(element.end.as_ref()).map(|end| end.at_ms);
    let runs = element.is_active() && !element.waits_on_agent();
    let has_started = runs || (end_ms.is_some() && !element.ranks.is_empty());
    (has_started.then_some(element.begun_ms), end_ms)
}

impl Selection {
    /// Whether it names no job, and a job that has ended could match.
    #[must_use]
    pub fn searches_ended_jobs(&self) -> bool {
        let has_ended = |states: &Vec<State>| states.iter().any(|state| matches!(state, State::Ended(_)));
        self.jobs.is_empty()
            && (matches!(self.period, Period::Between(..)) || self.states.as_ref().is_none_or(has_ended))
    }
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
            || ranks
                .any(|rank| selection.hosts.iter().any(|name| crate::slurm::hostlist::matches_host(name, &rank.host))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_ids_can_be_read_again() {
        for text in ["1-3,7", "1,3,5", "0-100:5", "4294967294-4294967295"] {
            let target: Target = format!("12_[{text}%2]").parse().unwrap();
            assert_eq!(ranges(&target.elements.unwrap().indices().collect::<Vec<_>>()), text);
        }
        assert!(["", "x", "12_", "12_[1", "_3"].iter().all(|text| text.parse::<Target>().is_err()));
    }

    #[test]
    fn states_refer_to_the_period_only_if_it_has_bounds() {
        let mut job = Job::new(JobId(1), "ann".to_owned(), 1000, crate::Spec::default());
        job.cancel(crate::Cancelled { why: String::new(), at_ms: 5000 });
        let admits = |state, period, now_ms| {
            let selection = Selection { states: Some(vec![state]), period, ..Selection::default() };
            admits_element(&selection, &job, None, now_ms)
        };
        let cancelled = State::Ended(crate::Outcome::Cancelled);
        let early = Period::Between(Some(0), Some(2000));
        assert_eq!(
            [State::Pending, State::Running, cancelled].map(|state| admits(state, early, 9000)),
            [true, false, false]
        );
        assert_eq!([305_000, 305_001].map(|now_ms| admits(cancelled, Period::Recent, now_ms)), [true, false]);
        assert!(!admits(State::Pending, Period::Recent, 9000));
    }
}
