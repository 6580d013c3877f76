//! The stored objects and their keys. The format is JSON. Missing fields have their defaults, so that the objects of
//! earlier versions can be read.

pub(crate) mod recover;
pub(crate) mod restore;
mod retention;

use crate::{
    Cancelled, Element, ElementId, Job, JobId, Spec, listing::ranges, scheduler::fair_share::Usage, spec::PLACEHOLDER,
};
use durable_core::RESTORED_KEY;
use serde::{Deserialize, Serialize};
use std::{borrow::Cow, fmt};

/// The key of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Key {
    Framework,
    Last,
    Restored,
    Restore,
    Policy,
    AgentPartitions,
    /// A job, without its elements.
    Job(JobId),
    /// The script of a job, if it is long. It is written once.
    Script(JobId),
    /// An element that was begun or is over.
    Element(ElementId),
    Usage(String),
    /// The end of the last period of other work that the usage includes.
    OtherWork,
    /// An agent that is out of service, by its hostname.
    Node(String),
    /// The record of an attempt that its element no longer describes.
    Record(crate::accounting::RecordKey),
}

/// A job as it is stored.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredJob<'a> {
    pub(crate) user: Cow<'a, str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) submitter: Option<Cow<'a, str>>,
    pub(crate) submitted_ms: u64,
    pub(crate) spec: Cow<'a, Spec>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cancelled: Option<Cancelled>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cancelled_by: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) next_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) last_run: Option<JobId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) submission: Option<String>,
    /// The indices of the elements that are held by themselves.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) held_elements: String,
    /// Whether an administrator holds the whole job.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) admin_held: bool,
    /// The indices of the elements that an administrator holds by themselves.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) admin_held_elements: String,
}

impl Key {
    /// What a key means; none: a later version wrote it, for something that this one does not have.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text.split_once('/') {
            None => match text {
                "framework" => Some(Self::Framework),
                "policy" => Some(Self::Policy),
                "agent-partitions" => Some(Self::AgentPartitions),
                "other-work" => Some(Self::OtherWork),
                "last" => Some(Self::Last),
                RESTORED_KEY => Some(Self::Restored),
                "last-restore" => Some(Self::Restore),
                _ => None,
            },
            Some(("jobs", id)) => Some(Self::Job(id.parse().ok()?)),
            Some(("scripts", id)) => Some(Self::Script(id.parse().ok()?)),
            Some(("records", key)) => Some(Self::Record(crate::accounting::RecordKey::parse(key)?)),
            Some(("nodes", host)) => Some(Self::Node(host.to_owned())),
            Some(("usage", user)) => Some(Self::Usage(user.to_owned())),
            Some(("elements", rest)) => {
                let (job, index) = rest.split_once('/')?;
                Some(Self::Element(ElementId { job: job.parse().ok()?, index: index.parse().ok()? }))
            }
            Some(_) => None,
        }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Framework => f.write_str("framework"),
            Self::Policy => f.write_str("policy"),
            Self::AgentPartitions => f.write_str("agent-partitions"),
            Self::OtherWork => f.write_str("other-work"),
            Self::Last => f.write_str("last"),
            Self::Restored => f.write_str(RESTORED_KEY),
            Self::Restore => f.write_str("last-restore"),
            Self::Job(id) => write!(f, "jobs/{id}"),
            Self::Script(id) => write!(f, "scripts/{id}"),
            Self::Element(ElementId { job, index }) => write!(f, "elements/{job}/{index}"),
            Self::Record(key) => write!(f, "records/{key}"),
            Self::Node(host) => write!(f, "nodes/{host}"),
            Self::Usage(user) => write!(f, "usage/{user}"),
        }
    }
}

pub(crate) fn job(job: &Job) -> Vec<u8> {
    let spec = match job.spec.long_script() {
        Some(_) => Cow::Owned(Spec { script: Some(PLACEHOLDER.to_owned()), ..Spec::clone(&job.spec) }),
        None => Cow::Borrowed(&*job.spec),
    };
    json(&StoredJob {
        user: Cow::Borrowed(&job.user),
        submitter: job.submitter.as_deref().map(Cow::Borrowed),
        submitted_ms: job.submitted_ms,
        spec,
        cancelled: job.cancelled.clone(),
        cancelled_by: job.cancelled_by,
        next_ms: job.next_ms,
        last_run: job.last_run,
        submission: job.submission.clone(),
        held_elements: ranges(&job.held_elements.iter().copied().collect::<Vec<_>>()),
        admin_held: job.admin_holds.all,
        admin_held_elements: ranges(&job.admin_holds.elements.iter().copied().collect::<Vec<_>>()),
    })
}

pub(crate) fn element(element: &Element) -> Vec<u8> {
    json(element)
}

pub(crate) fn usage(usage: Usage) -> Vec<u8> {
    json(&usage)
}

pub(crate) fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).unwrap_or_else(|_| unreachable!("all names are texts, and all numbers finite"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_as_they_are_written() {
        let element = ElementId { job: JobId(7), index: 3 };
        for key in [Key::Framework, Key::Last, Key::Job(JobId(7)), Key::Element(element), Key::Usage("ann".to_owned())]
        {
            assert_eq!(Key::parse(&key.to_string()), Some(key));
        }
        assert_eq!(Key::parse("later/7"), None);
    }
}
