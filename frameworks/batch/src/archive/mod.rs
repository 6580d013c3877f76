//! Ended jobs that have left the store: moves them to the archive, and finds them there.

mod read;
mod write;

pub(crate) use read::ArchiveReader;

use crate::Options;
use history::JobArchive;
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
};
use std::{collections::BTreeMap, time::Instant};
use tokio::sync::watch;

/// The SQLite file in an instance's directory.
const FILE: &str = "history/archive.sqlite";

/// Where standbys exchange jobs with the leader.
pub(crate) const PATH: &str = "/v1/accounting/archive";

/// It outlasts terms.
pub(crate) struct Archive {
    pub(crate) file: JobArchive,
    /// By the id of each standby's file: up to which position it has this one, and when it has said so.
    copies: watch::Sender<BTreeMap<String, (u64, Instant)>>,
    /// Since when writing fails, and the latest reason.
    outage: watch::Sender<Option<(Wall, String)>>,
}

impl Archive {
    pub(crate) fn new(options: &Options) -> Result<Self, history::Error> {
        let file = JobArchive::new(&options.instance.dir.join(FILE))?;
        Ok(Self { file, copies: watch::Sender::default(), outage: watch::Sender::default() })
    }

    pub(crate) fn problem(&self) -> Option<Problem> {
        let (since, why) = self.outage.borrow().clone()?;
        Some(Problem {
            kind: ProblemKind::Storage,
            severity: Severity::Warning,
            since,
            subjects: Vec::new(),
            title: "Ended jobs cannot move to the archive".to_owned(),
            reason: format!("The batch framework {why}. They stay in the store, and new jobs wait once that is full."),
            remedy: "Free space on the disk of the batch framework's directory.".to_owned(),
        })
    }
}
