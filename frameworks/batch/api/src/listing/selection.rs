//! Which jobs a client wants to see.

use super::State;
use crate::{JobId, spec::Array};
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

impl Selection {
    /// Whether it names no job, and a job that has ended could match.
    #[must_use]
    pub fn searches_ended_jobs(&self) -> bool {
        let has_ended = |states: &Vec<State>| states.iter().any(|state| matches!(state, State::Ended(_)));
        self.jobs.is_empty()
            && (matches!(self.period, Period::Between(..)) || self.states.as_ref().is_none_or(has_ended))
    }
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

impl Period {
    /// Its first and last millisecond since 1970.
    #[must_use]
    pub fn first_and_last(self, now_ms: u64) -> (u64, u64) {
        match self {
            Self::Any => (0, u64::MAX),
            Self::Recent => (now_ms.saturating_sub(RECENT_SECONDS * 1000), u64::MAX),
            Self::Between(from, to) => (from.unwrap_or(now_ms), to.unwrap_or(u64::MAX)),
        }
    }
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
}
