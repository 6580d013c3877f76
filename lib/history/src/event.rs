//! One event of the cluster's history, and the limits on its parts.

mod filter;
mod shares;
mod table;

use std::collections::BTreeMap;

pub use self::filter::{Audience, EventFilter};
use crate::{MESSAGE_BYTES_MAX, OBJECT_BYTES_MAX, TEXT_BYTES_MAX, sql::record::fit};

const SUBJECTS_MAX: usize = 64;
const DETAILS_MAX: usize = 32;
const OUTPUT_BYTES_MAX: usize = 16 * 1024;

/// One thing that happened.
///
/// Texts are cut like those of an [`Entry`](crate::Entry). Only 64 subjects and 32 details are kept.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Event {
    /// Unique in all databases. [`Log::record`](crate::Log::record) sets it if it is empty.
    pub id: String,
    /// Milliseconds since the Unix epoch. [`Log::record`](crate::Log::record) sets it if it is 0.
    pub time_ms: u64,
    /// A fixed word, such as `task_ended`.
    pub kind: String,
    /// The objects in whose history it appears, the main one first.
    pub subjects: Vec<Subject>,
    pub summary: String,
    pub is_failure: bool,
    /// Who caused it. May be empty.
    pub principal: String,
    /// The principal that owns the task or job. May be empty.
    pub owner: String,
    pub details: BTreeMap<String, String>,
    /// The last lines of a task's output.
    pub output: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subject {
    /// Its sort, such as `agent`.
    pub kind: String,
    pub id: String,
    /// The id of its framework. Empty: it has none, or the framework is not known.
    pub framework: String,
    /// Its name for people. May be empty.
    pub name: String,
}

impl Event {
    /// The kind of a task's end. Most events are of this kind, so searches for the others have their own index.
    pub const TASK_ENDED: &'static str = "task_ended";

    /// The kind of an event that only carries the output and further details of another one. Searches merge the two,
    /// whichever was stored first.
    pub const TASK_OUTPUT: &'static str = "task_output";

    /// The id of such an event is the other event's id with this suffix.
    pub const OUTPUT_SUFFIX: &'static str = "/output";

    fn truncated(self) -> Self {
        let detail = |(name, value)| (fit(name, TEXT_BYTES_MAX), fit(value, OBJECT_BYTES_MAX));
        Self {
            id: fit(self.id, TEXT_BYTES_MAX),
            time_ms: crate::sql::record::signed(self.time_ms).unsigned_abs(),
            kind: fit(self.kind, TEXT_BYTES_MAX),
            subjects: self.subjects.into_iter().take(SUBJECTS_MAX).map(Subject::truncated).collect(),
            summary: fit(self.summary, MESSAGE_BYTES_MAX),
            is_failure: self.is_failure,
            principal: fit(self.principal, TEXT_BYTES_MAX),
            owner: fit(self.owner, TEXT_BYTES_MAX),
            details: self.details.into_iter().take(DETAILS_MAX).map(detail).collect(),
            output: fit(self.output, OUTPUT_BYTES_MAX),
        }
    }
}

impl Subject {
    fn truncated(self) -> Self {
        Self {
            kind: fit(self.kind, TEXT_BYTES_MAX),
            id: fit(self.id, OBJECT_BYTES_MAX),
            framework: fit(self.framework, TEXT_BYTES_MAX),
            name: fit(self.name, TEXT_BYTES_MAX),
        }
    }

    fn texts(&self) -> [&String; 4] {
        [&self.kind, &self.id, &self.framework, &self.name]
    }
}
