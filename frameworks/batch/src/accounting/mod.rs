//! Writes the core's records to the accounting database, and reads them there.

pub mod backup;
mod read;
mod write;

pub(crate) use read::{Unread, parse};

use crate::Options;
use history::JobStore;
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
    wording::count,
};
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio::sync::{Mutex, watch};

/// The time between two rounds of writing or copying. Records share a transaction, because each waits for the disk.
const PAUSE: Duration = Duration::from_secs(1);

/// Where standbys exchange records with the leader.
pub(crate) const RECORDS_PATH: &str = "/v1/accounting/records";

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
        let file = options.instance.dir.join(FILE);
        let framework = &options.instance.framework_name;
        let store = JobStore::new(&file, options.instance.membership.history.as_deref(), framework)?;
        Ok(Self {
            store,
            file,
            framework: framework.clone(),
            writing: Mutex::new(()),
            outage: watch::Sender::new(None),
        })
    }

    /// With PostgreSQL, copies the records of an earlier SQLite file there. It tries until that has worked.
    pub(crate) async fn hand_over_file(self: Arc<Self>) {
        let mut is_logged = false;
        while !self.store.is_local() && self.file.exists() {
            let copied = async { Box::pin(self.store.pull(&JobStore::new(&self.file, None, &self.framework)?)).await };
            let Err(error) = copied.await else { return };
            if !std::mem::replace(&mut is_logged, true) {
                tracing::warn!(%error, "cannot copy the records of jobs; trying again");
            }
            tokio::time::sleep(PAUSE).await;
        }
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
