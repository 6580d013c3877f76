//! Recovers the process tasks of an earlier executor.

use super::{
    client::{Client, container, exit, usage},
    launcher::{Contents, RECORDS, Recorded, read_records},
};
use crate::host::procfs::{boot_ticks, kill_all_with};
use executor_core::Adoption;
use proto_types::{executor_messages::TaskLaunch, metering::Usage};
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::Path,
    sync::{Mutex, PoisonError},
    time::Duration,
};

/// What was read of a file that only grows or is replaced: the same file of the same length says the same.
#[derive(Debug, Default)]
pub(super) struct RecordsCache(Mutex<Option<((u64, u64), Contents)>>);

impl RecordsCache {
    /// What the launcher wrote of the task.
    fn of(&self, task: &str) -> Option<Recorded> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let stamp = fs::metadata(RECORDS).map_or((0, 0), |file| (file.ino(), file.len()));
        if kept.as_ref().is_none_or(|(of, _)| *of != stamp) {
            *kept = Some((stamp, read_records(Path::new("."))));
        }
        kept.as_ref().and_then(|(_, contents)| contents.tasks.get(task).cloned())
    }
}

/// Finds out what became of a task that an earlier executor had, and its usage if it has ended.
pub(crate) async fn adopt(client: &Client, launch: &TaskLaunch) -> (Adoption, Option<Usage>) {
    client.settled().await;
    let adoption = match client.reading.of(launch.task.id.as_str()) {
        Some(Recorded::Started(started)) => {
            // Hundredths of a second.
            let ran = Duration::from_millis(10 * boot_ticks().saturating_sub(started.start_ticks));
            Adoption::Running { container: container(started.pid), ran }
        }
        Some(Recorded::Exited(exited)) => return (Adoption::Exited(exit(&exited)), usage(&exited)),
        Some(Recorded::Failed(failed)) => Adoption::Lost(failed.message),
        // The launcher creates this file before each process.
        None if fs::exists(launch.sandbox.join("stdout")).is_ok_and(|exists| !exists) => Adoption::Unstarted,
        None => {
            let killed = kill_unrecorded(&launch.sandbox);
            let killed_note =
                if killed > 0 { format!("; {killed} of its processes were killed") } else { String::new() };
            Adoption::Lost(format!("its executor ended before the start was confirmed{killed_note}"))
        }
    };
    (adoption, None)
}

/// Ends processes of a sandbox of which nothing was written: what cannot be adopted must not run on.
pub(super) fn kill_unrecorded(sandbox: &Path) -> usize {
    kill_all_with("PROFFER_SANDBOX", &sandbox.display().to_string())
}
