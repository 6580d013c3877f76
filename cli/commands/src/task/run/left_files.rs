//! Looks whether the tasks of `proffer run` have left files in their sandboxes.

use proffer_framework::operator::{FileWanted, Operator};
use std::time::Duration;
use tokio::time::timeout;

/// The result of the tasks is known by now, and a note is not worth a long wait.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The first of these sandboxes that has files, as FRAMEWORK/TASK.
pub(super) async fn first_task(mut operator: Operator, sandboxes: &[FileWanted]) -> Option<String> {
    let search = async {
        for sandbox in sandboxes {
            if operator.has_files(sandbox).await.unwrap_or(false) {
                return Some(format!("{}/{}", sandbox.framework, sandbox.task));
            }
        }
        None
    };
    timeout(TIMEOUT, search).await.ok()?
}
