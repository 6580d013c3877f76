//! A record and its key.

use crate::{Caller, Element, Job, Phase, View};
use batch_api::{
    JobId,
    listing::{Details, Listing, Request, Row, Selection, Target, ranges},
    spec::Array,
};
use imbl::OrdMap;
use proto_types::Now;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, sync::Arc};

/// The most bytes of a text in a record. Each element of an array repeats its job's texts.
const TEXT_BYTES_MAX: usize = 4 << 10;

/// The most bytes of a set of labels.
const LABELS_BYTES_MAX: usize = 32 << 10;

/// Names a record. Every leader derives the same key, because all its parts are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordKey {
    pub job: JobId,
    /// The element's index. None: all elements that never started.
    pub index: Option<u32>,
    pub attempt: u32,
    /// In milliseconds since 1970. It tells an attempt from the cancellation of its retry.
    pub end_ms: u64,
}

/// An ended row of a listing, with its details and steps. Later releases must be able to read it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Record {
    pub request: Request,
    pub row: Row,
    /// The number of the attempt. 0 in the JSON of 0.3.
    #[serde(default)]
    pub attempt: u32,
    /// Whether its attempt began before a restore. The database reads this field, and prefers a record without it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_restored: bool,
}

impl RecordKey {
    /// The key of an element's last attempt. None: it has not ended.
    pub(super) fn of_element(job: JobId, index: u32, element: &Element) -> Option<Self> {
        Some(Self { job, index: Some(index), attempt: element.attempt, end_ms: element.end.as_ref()?.at_ms })
    }

    /// The key of the elements that were cancelled with their job before they started.
    pub(super) fn of_unstarted(job: &Job) -> Option<Self> {
        let cancelled = job.cancelled.as_ref().filter(|_| job.elements.len() < job.tally.total as usize)?;
        Some(Self { job: job.id, index: None, attempt: 0, end_ms: cancelled.at_ms })
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let [job, index, attempt, end_ms] = text.split('/').collect::<Vec<_>>()[..] else { return None };
        let index = if index.is_empty() { None } else { Some(index.parse().ok()?) };
        Some(Self { job: job.parse().ok()?, index, attempt: attempt.parse().ok()?, end_ms: end_ms.parse().ok()? })
    }
}

impl fmt::Display for RecordKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let index = self.index.map(|index| index.to_string()).unwrap_or_default();
        write!(f, "{}/{index}/{}/{}", self.job, self.attempt, self.end_ms)
    }
}

impl Record {
    /// The record that the view has for a key.
    pub(super) fn derive(view: &View, key: RecordKey, now: Now) -> Option<Self> {
        let job = view.jobs.get(&key.job)?;
        let unstarted: Vec<u32> = match key.index {
            Some(_) => Vec::new(),
            None => job.indices().filter(|index| !job.elements.contains_key(index)).collect(),
        };
        let elements = match key.index {
            _ if job.spec.array.is_none() => None,
            Some(index) => Some(Array::from(index)),
            None => Some(ranges(&unstarted).parse().ok()?),
        };
        let jobs = vec![Target { number: key.job, elements }];
        let selection = Selection { jobs, details: true, steps: true, ..Selection::default() };
        let Listing { requests, rows, .. } = view.list(&Caller::Unknown, &selection, &[], now).ok()?;
        let mut row = rows.into_iter().next()?;
        if unstarted.len() > 1 {
            // A listing has another row for the held ones.
            row.part = batch_api::listing::Part::Rest(ranges(&unstarted));
        }
        Some(Self { request: requests.into_iter().next()?, row, attempt: key.attempt, is_restored: false }.shortened())
    }

    /// Cuts the texts that the job's owner has chosen.
    fn shortened(mut self) -> Self {
        shorten(&mut self.row.name);
        shorten_labels(&mut self.request.labels);
        if let Some(details) = self.row.details.as_deref_mut() {
            let Details { command, comment, directory, input, output, error, .. } = details;
            [command, comment, directory, input, output, error].into_iter().for_each(shorten);
            let Details { dependency, features, required, excluded, explanation, labels, .. } = details;
            [dependency, features, required, excluded, explanation].into_iter().for_each(shorten);
            shorten_labels(labels);
        }
        self
    }

    /// The record that a job would have if this were the last attempt of its element.
    pub(super) fn of_attempt(job: &Job, key: RecordKey, element: Element, now: Now) -> Option<Self> {
        let mut job = job.clone();
        job.put(key.index?, Element { phase: Phase::Over, ..element });
        Self::derive(&View { jobs: OrdMap::unit(job.id, Arc::new(job)), ..View::default() }, key, now)
    }

    /// The value of a label such as `account`, or an empty text.
    #[must_use]
    pub fn label(&self, name: &str) -> &str {
        super::usage::label(&self.request, name)
    }
}

fn shorten(text: &mut String) {
    if text.len() > TEXT_BYTES_MAX {
        *text = format!("{}…", &text[..text.floor_char_boundary(TEXT_BYTES_MAX - '…'.len_utf8())]);
    }
}

fn shorten_labels(labels: &mut BTreeMap<String, String>) {
    let mut bytes = 0;
    labels.retain(|name, text| {
        shorten(text);
        bytes += name.len() + text.len();
        bytes <= LABELS_BYTES_MAX
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn keys_are_read_as_they_are_written(job: u64, index: Option<u32>, attempt: u32, end_ms: u64) {
            let key = RecordKey { job: JobId(job), index, attempt, end_ms };
            assert_eq!(RecordKey::parse(&key.to_string()), Some(key));
            assert_eq!(RecordKey::parse(&format!("{key}/1")), None);
        }
    }
}
