//! Writes the core's records to the accounting database, and reads them there.

pub mod backup;
mod exchange;
mod read;
mod write;

pub(crate) use exchange::{RECORDS_PATH, RecordBatch};
pub(crate) use read::{Unread, parse};

use crate::Options;
use history::JobStore;
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
    wording::count,
};
use std::{path::PathBuf, time::Duration};
use tokio::sync::{Mutex, watch};

/// The time between two rounds of writing or copying. Records share a transaction, because each waits for the disk.
const PAUSE: Duration = Duration::from_secs(1);

/// The SQLite file in an instance's directory.
const FILE: &str = "history/accounting.sqlite";

/// It outlasts terms.
pub(crate) struct Accounting {
    pub(crate) store: JobStore,
    /// The SQLite file, also if PostgreSQL is used instead.
    file: PathBuf,
    framework: String,
    /// Held during a round of writing.
    writing: Mutex<()>,
    /// Since when writing fails, and the latest reason.
    outage: watch::Sender<Option<(Wall, String)>>,
}

impl Accounting {
    pub(crate) fn new(options: &Options) -> Result<Self, history::Error> {
        let (file, framework) = (options.instance.dir.join(FILE), &options.instance.framework_name);
        let store = JobStore::new(&file, options.instance.membership.history.as_deref(), framework)?;
        Ok(Self {
            store,
            file,
            framework: framework.clone(),
            writing: Mutex::new(()),
            outage: watch::Sender::new(None),
        })
    }

    /// The problem while this many records cannot be written.
    pub(crate) fn problem(&self, waiting: usize) -> Option<Problem> {
        let (since, why) = self.outage.borrow().clone()?;
        Some(Problem {
            kind: ProblemKind::Storage,
            severity: Severity::Warning,
            since,
            subjects: Vec::new(),
            title: "The records of ended jobs cannot be stored".to_owned(),
            reason: format!("The batch framework {why}. Jobs continue. Waiting: {}.", count(waiting as u64, "record")),
            remedy: "Start the database, or free space on its disk. The records then follow.".to_owned(),
        })
    }
}
