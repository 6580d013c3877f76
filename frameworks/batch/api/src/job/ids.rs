//! The ids of jobs, elements and tasks.

use proto_types::TaskId;
use serde::{Deserialize, Serialize};
use std::{fmt, num::ParseIntError, str::FromStr};
use utoipa::ToSchema;

/// A job's number. Jobs are counted from 1, and no number is used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema)]
#[serde(transparent)]
pub struct JobId(pub u64);

impl fmt::Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for JobId {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        text.parse().map(Self)
    }
}

/// One run of a job, which may be tried several times: `12`, or `12_3` if the job has an array.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ElementId {
    pub job: JobId,
    /// The index in its array; 0 without one.
    pub index: u32,
}

/// One task of one attempt: `12.1.0` or `12_3.1.0`. Attempts are counted from 1, ranks from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RankId {
    pub element: ElementId,
    pub attempt: u32,
    pub rank: u32,
}

impl RankId {
    #[must_use]
    pub fn task(self, has_array: bool) -> TaskId {
        let Self { element: ElementId { job, index }, attempt, rank } = self;
        let index = if has_array { format!("_{index}") } else { String::new() };
        TaskId::new(format!("{job}{index}.{attempt}.{rank}")).unwrap_or_else(|_| unreachable!("numbers make an id"))
    }

    /// Reads the id of a task. None if the task does not belong to a job.
    #[must_use]
    pub fn of(task: &TaskId) -> Option<Self> {
        let mut parts = task.as_str().split('.');
        let element = parts.next()?;
        let attempt = parts.next()?;
        let rank = parts.next()?;
        let (job, index) = element.split_once('_').unwrap_or((element, "0"));
        let element = ElementId { job: job.parse().ok()?, index: index.parse().ok()? };
        let id = Self { element, attempt: attempt.parse().ok()?, rank: rank.parse().ok()? };
        parts.next().is_none().then_some(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_are_known_by_their_ids() {
        let id = RankId { element: ElementId { job: JobId(12), index: 3 }, attempt: 1, rank: 7 };
        assert_eq!(id.task(true).as_str(), "12_3.1.7");
        assert_eq!(RankId::of(&id.task(true)), Some(id));
        let alone = RankId { element: ElementId { job: JobId(12), index: 0 }, attempt: 2, rank: 0 };
        assert_eq!(alone.task(false).as_str(), "12.2.0");
        assert_eq!(RankId::of(&alone.task(false)), Some(alone));
        for other in ["12", "12.1", "a.1.0", "12.1.0.0", "12_x.1.0"] {
            assert_eq!(RankId::of(&TaskId::new(other).unwrap()), None, "{other}");
        }
    }
}
