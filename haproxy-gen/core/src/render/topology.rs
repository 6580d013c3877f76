//! Finds the changes of a configuration that need a reload. Only servers and the contents of maps can change without
//! one.

use crate::source::Digest;
use std::{collections::BTreeMap, fmt};

/// The fingerprints of a configuration's sections, without servers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topology {
    sections: BTreeMap<String, Digest>,
}

/// A section that was added, changed or removed, which needs a reload.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    New(String),
    Different(String),
    Gone(String),
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::New(section) => write!(f, "{section} is new"),
            Self::Different(section) => write!(f, "{section} changed"),
            Self::Gone(section) => write!(f, "{section} was removed"),
        }
    }
}

impl Topology {
    pub(super) fn put(&mut self, section: String, text: &str) {
        self.sections.insert(section, Digest::of(text));
    }

    #[must_use]
    pub fn changes_since(&self, before: &Self) -> Vec<Change> {
        let mut changes = Vec::new();
        for (name, digest) in &self.sections {
            match before.sections.get(name) {
                None => changes.push(Change::New(name.clone())),
                Some(old) if old != digest => changes.push(Change::Different(name.clone())),
                Some(_) => {}
            }
        }
        let gone = before.sections.keys().filter(|name| !self.sections.contains_key(*name));
        changes.extend(gone.map(|name| Change::Gone(name.clone())));
        changes
    }

    #[must_use]
    pub fn digest(&self) -> Digest {
        Digest::of(&self.sections)
    }
}
