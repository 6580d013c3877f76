//! The stored objects and their keys. The format is JSON. Missing fields have their defaults, so that the objects of
//! earlier versions can be read.

pub(crate) mod archive;
pub(crate) mod budget;
pub(crate) mod job;
pub(crate) mod recover;
pub(crate) mod restore;
mod retention;
pub(crate) mod shared;

use crate::{Element, scheduler::fair_share::Usage};
use batch_api::{ElementId, JobId};
use durable_core::RESTORED_KEY;
use serde::Serialize;
use std::fmt;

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
    /// A script or an environment that several jobs of one owner may have.
    Shared(u64),
    /// An element that was begun or is over.
    Element(ElementId),
    Usage(String),
    /// The end of the last period of other work that the usage includes.
    OtherWork,
    /// The times for which the accounting may lack usage.
    Coverage,
    /// An agent that is out of service, by its hostname.
    Node(String),
    /// The record of an attempt that its element no longer describes.
    Record(crate::accounting::RecordKey),
    /// A mail that is neither delivered nor given up, by its number.
    Mail(u64),
    /// The number of the last mail that was stored.
    LastMail,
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
                "coverage" => Some(Self::Coverage),
                "last" => Some(Self::Last),
                "last-mail" => Some(Self::LastMail),
                RESTORED_KEY => Some(Self::Restored),
                "last-restore" => Some(Self::Restore),
                _ => None,
            },
            Some(("jobs", id)) => Some(Self::Job(id.parse().ok()?)),
            Some(("scripts", id)) => Some(Self::Script(id.parse().ok()?)),
            Some(("shared", number)) => Some(Self::Shared(number.parse().ok()?)),
            Some(("records", key)) => Some(Self::Record(crate::accounting::RecordKey::parse(key)?)),
            Some(("mail", number)) => Some(Self::Mail(number.parse().ok()?)),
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
            Self::Coverage => f.write_str("coverage"),
            Self::Last => f.write_str("last"),
            Self::LastMail => f.write_str("last-mail"),
            Self::Restored => f.write_str(RESTORED_KEY),
            Self::Restore => f.write_str("last-restore"),
            Self::Job(id) => write!(f, "jobs/{id}"),
            Self::Script(id) => write!(f, "scripts/{id}"),
            Self::Shared(number) => write!(f, "shared/{number}"),
            Self::Element(ElementId { job, index }) => write!(f, "elements/{job}/{index}"),
            Self::Record(key) => write!(f, "records/{key}"),
            Self::Mail(number) => write!(f, "mail/{number}"),
            Self::Node(host) => write!(f, "nodes/{host}"),
            Self::Usage(user) => write!(f, "usage/{user}"),
        }
    }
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
