//! Reads the files of steps that the core asks for from the sandboxes of jobs.

use crate::{driver::Message, term::Term};
use batch_api::slurm::STEP_FILE;
use batch_core::{Input, slurm::StepFile};
use proffer_framework::operator::{FileWanted, OperatorError};
use std::{sync::Arc, time::Duration};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

/// The most files that are read at a time.
const READS_MAX: usize = 8;

/// Only the end of a larger file is read.
const BYTES_MAX: usize = 32 << 20;
const LINES_MAX: usize = 100_000;

/// After this time, a record gets only the steps that are known.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The time between two looks at the view, which may change thousands of times per second.
const PAUSE: Duration = Duration::from_millis(200);

/// Reads in the background until the term ends.
pub(crate) fn supply(term: &Arc<Term>) {
    let over = term.over();
    let term = Arc::clone(term);
    tokio::spawn(over.run_until_cancelled_owned(async move {
        loop {
            if start_reads(&term).join_all().await.is_empty() {
                sleep(PAUSE).await;
            }
        }
    }));
}

/// Ended attempts go first, because their records wait.
fn start_reads(term: &Arc<Term>) -> JoinSet<()> {
    let view = term.view();
    let (ended, running): (Vec<_>, Vec<_>) =
        view.step_files().filter(|_| view.subscribed).partition(|file| file.key.end_ms > 0);
    ended.into_iter().chain(running).take(READS_MAX).map(|file| deliver(Arc::clone(term), file.clone())).collect()
}

async fn deliver(term: Arc<Term>, file: StepFile) {
    let key = file.key;
    let mut bytes = Vec::new();
    // A job without steps has no file, so only the loss of the master is a reason to try again.
    let is_read = matches!(timeout(TIMEOUT, Box::pin(read(&term, file, &mut bytes))).await, Ok(Ok(())));
    if !is_read && !term.view().subscribed {
        return;
    }
    let steps = bytes
        .rsplit(|byte| *byte == b'\n')
        .take(LINES_MAX)
        .filter_map(|line| serde_json::from_slice(line).ok())
        .collect();
    term.inbox().put(Message::Input(Input::StepFile(key, steps))).await;
    let mut views = term.views();
    drop(timeout(TIMEOUT, views.wait_for(|view| view.step_files().all(|file| file.key != key))).await);
}

async fn read(term: &Term, file: StepFile, bytes: &mut Vec<u8>) -> Result<(), OperatorError> {
    let wanted = FileWanted {
        framework: term.view().framework.as_ref().map(ToString::to_string).unwrap_or_default(),
        task: file.task.to_string(),
        agent: file.agent,
        path: STEP_FILE.to_owned(),
        offset: -(BYTES_MAX as i64),
    };
    let mut chunks = term.operator.clone().read_file(&wanted).await?;
    while bytes.len() < BYTES_MAX
        && let Some(chunk) = chunks.next().await?
    {
        bytes.extend_from_slice(&chunk.bytes);
    }
    Ok(())
}
