//! Follows the engine's log of a container into its sandbox, however often engine or executor start anew.

use super::{Batch, Cursor, Output, timestamp};
use crate::{
    docker::{
        error::{Error, status},
        state,
    },
    host::safe_path::open_regular,
    output::retention::Rotation,
};
use bollard::{Docker, container::LogOutput, query_parameters::LogsOptionsBuilder};
use futures::StreamExt;
use proto_types::retry::Backoff;
use std::{
    fs::OpenOptions,
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{
    sync::watch,
    task::AbortHandle,
    time::{sleep, timeout},
};

/// Messages written together, if they are there.
const BATCH_MESSAGES: usize = 256;
/// Bytes written together at most, but for the last message: files are rotated between writes.
const BATCH_BYTES: usize = 64 << 10;
/// How long the end of a container waits for the rest of its output while nothing more of it comes.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How long it waits in all. Engines pass output on line by line, which is slower than many programs write. A container that
/// was killed waits no longer than [`STALL_TIMEOUT`], because others may want its place.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(600);
/// The message that replaces missing output.
const GIVEN_UP: &[u8] =
    b"proffer: the rest of the output is missing: the container engine did not pass it on in time\n";
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));

#[derive(Debug)]
pub(crate) struct Follow {
    complete: watch::Receiver<bool>,
    writes: Arc<AtomicU64>,
    sandbox: PathBuf,
    task: AbortHandle,
}

/// The output that is not in the files yet.
pub(crate) struct PendingOutput {
    /// Becomes true when there is none.
    complete: watch::Receiver<bool>,
    writes: Arc<AtomicU64>,
}

/// Where one pass over the log leaves out what is written already.
struct Resume {
    from: [Cursor; 2],
    seen: [u64; 2],
    caught_up: [bool; 2],
}

enum Interrupted {
    Engine(bollard::errors::Error),
    Files(io::Error),
}

impl Follow {
    /// Follows from where the output stands.
    pub(crate) fn new(docker: Docker, id: String, sandbox: PathBuf, rotation: Rotation) -> Self {
        let (done, complete) = watch::channel(false);
        let writes = Arc::new(AtomicU64::new(0));
        let counted = Arc::clone(&writes);
        let directory = sandbox.clone();
        let task = tokio::spawn(async move {
            follow(&docker, &id, (&sandbox, rotation), &counted).await;
            // Nobody may wait.
            let _ = done.send(true);
        });
        Self { complete, writes, sandbox: directory, task: task.abort_handle() }
    }

    /// The output that arrives after the container has ended.
    pub(crate) fn rest(&self) -> PendingOutput {
        PendingOutput { complete: self.complete.clone(), writes: Arc::clone(&self.writes) }
    }

    /// Follows no longer, and says so where people see it.
    pub(crate) fn give_up(self) {
        self.task.abort();
        let path = self.sandbox.join("stderr");
        let said = open_regular(&path, OpenOptions::new().append(true)).and_then(|mut file| file.write_all(GIVEN_UP));
        if let Err(error) = said {
            tracing::warn!(path = %path.display(), %error, "cannot record that output is missing");
        }
    }
}

impl PendingOutput {
    /// Waits until all output is in the files; false: it is given up.
    pub(crate) async fn wait(self, was_killed: bool) -> bool {
        self.wait_within(STALL_TIMEOUT, if was_killed { STALL_TIMEOUT } else { DRAIN_TIMEOUT }).await
    }

    async fn wait_within(mut self, stall: Duration, most: Duration) -> bool {
        let since = Instant::now();
        let mut before = self.writes.load(Ordering::Relaxed);
        while timeout(stall, self.complete.wait_for(|complete| *complete)).await.is_err() {
            let now = self.writes.load(Ordering::Relaxed);
            if now == before || since.elapsed() >= most {
                return false;
            }
            before = now;
        }
        true
    }
}

impl Drop for Follow {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Resume {
    fn new(from: [Cursor; 2]) -> Self {
        Self { from, seen: [0; 2], caught_up: from.map(|cursor| cursor.count == 0) }
    }

    /// Whether a message is new.
    fn admits(&mut self, stream: usize, stamp: i64) -> bool {
        if self.caught_up[stream] {
            return true;
        }
        let from = self.from[stream];
        if stamp < from.stamp {
            return false;
        }
        if stamp == from.stamp && self.seen[stream] < from.count {
            self.seen[stream] += 1;
            return false;
        }
        self.caught_up[stream] = true;
        true
    }
}

async fn follow(docker: &Docker, id: &str, (sandbox, rotation): (&Path, Rotation), writes: &AtomicU64) {
    let mut backoff = BACKOFF;
    let mut output = None;
    loop {
        match attempt(docker, id, (sandbox, rotation), &mut output, writes).await {
            Ok(true) => return,
            Ok(false) => backoff.reset(),
            Err(Interrupted::Engine(error)) if status(&error) == Some(404) => return,
            Err(Interrupted::Engine(error)) => tracing::debug!(container = id, %error, "log interrupted"),
            Err(Interrupted::Files(error)) => {
                tracing::warn!(container = id, sandbox = %sandbox.display(), %error, "cannot write the output");
            }
        }
        sleep(backoff.next_pause()).await;
    }
}

/// One connection to the log. True: the container has ended, and all it said is written.
async fn attempt(
    docker: &Docker,
    id: &str,
    (sandbox, rotation): (&Path, Rotation),
    kept: &mut Option<Output>,
    writes: &AtomicU64,
) -> Result<bool, Interrupted> {
    let mut output = match kept.take() {
        Some(output) => output,
        None => {
            let sandbox = sandbox.to_owned();
            blocking(move || Output::open(&sandbox, rotation)).await?
        }
    };
    output = pass(docker, id, output, true, writes).await?;
    let running = match state::state(docker, id).await {
        Ok(state) => state.running,
        Err(Error::Gone(_)) => return Ok(true),
        Err(_) => true,
    };
    if running {
        *kept = Some(output);
        return Ok(false);
    }
    // The engine may end a followed log before its last messages are in it; a plain reading has them all.
    pass(docker, id, output, false, writes).await?;
    Ok(true)
}

async fn pass(
    docker: &Docker,
    id: &str,
    mut output: Output,
    follow: bool,
    writes: &AtomicU64,
) -> Result<Output, Interrupted> {
    let cursors = output.cursors();
    let last = cursors.iter().map(|cursor| cursor.stamp).max().unwrap_or_default();
    // A second earlier: the two streams are stamped apart and may be out of order between them.
    let since = i32::try_from(last / 1_000_000_000).map_or(0, |seconds| (seconds - 1).max(0));
    let options =
        LogsOptionsBuilder::default().follow(follow).stdout(true).stderr(true).timestamps(true).since(since).build();
    let mut resume = Resume::new(cursors);
    let mut batches = Box::pin(docker.logs(id, Some(options)).ready_chunks(BATCH_MESSAGES));
    while let Some(messages) = batches.next().await {
        let mut batch = Batch { cursors: output.cursors(), ..Batch::default() };
        let mut interrupted = None;
        for message in messages {
            match message {
                Ok(message) => add(&mut batch, &mut resume, &message),
                Err(error) => interrupted = Some(Interrupted::Engine(error)),
            }
            if batch.bytes.iter().any(|bytes| bytes.len() >= BATCH_BYTES) {
                (output, batch) = write(output, batch).await?;
            }
        }
        output = write(output, batch).await?.0;
        writes.fetch_add(1, Ordering::Relaxed);
        if let Some(interrupted) = interrupted {
            return Err(interrupted);
        }
    }
    Ok(output)
}

/// Writes what there is; then there is an empty batch.
async fn write(mut output: Output, mut batch: Batch) -> Result<(Output, Batch), Interrupted> {
    if batch.cursors == output.cursors() {
        return Ok((output, batch));
    }
    let work = move || {
        output.append(&batch)?;
        batch.bytes.iter_mut().for_each(Vec::clear);
        Ok((output, batch))
    };
    blocking(work).await
}

fn add(batch: &mut Batch, resume: &mut Resume, message: &LogOutput) {
    let (stream, bytes) = match message {
        LogOutput::StdOut { message } => (0, message),
        LogOutput::StdErr { message } => (1, message),
        // The rest of a message that was cut off; it comes again.
        LogOutput::StdIn { .. } | LogOutput::Console { .. } => return,
    };
    let Some((stamp, text)) = timestamp::split(bytes) else {
        tracing::warn!("a log message has no timestamp");
        return;
    };
    if !resume.admits(stream, stamp) {
        return;
    }
    let cursor = &mut batch.cursors[stream];
    // The parts of a long line have one time, and some engines lose the line's end with the last part.
    if cursor.open && cursor.stamp != stamp {
        batch.bytes[stream].push(b'\n');
    }
    batch.bytes[stream].extend_from_slice(text);
    let count = if cursor.stamp == stamp { cursor.count + 1 } else { 1 };
    *cursor = Cursor { stamp, count, open: !text.ends_with(b"\n") };
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> Result<T, Interrupted> {
    let result = tokio::task::spawn_blocking(work).await;
    result.map_err(io::Error::other).and_then(|result| result).map_err(Interrupted::Files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn output_that_stalls_is_given_up_with_a_note() {
        let sandbox = tempfile::tempdir().unwrap();
        std::fs::write(sandbox.path().join("stderr"), "").unwrap();
        let (_done, complete) = watch::channel(false);
        let task = tokio::spawn(std::future::pending::<()>()).abort_handle();
        let follow = Follow { complete, writes: Arc::default(), sandbox: sandbox.path().to_owned(), task };
        assert!(!follow.rest().wait_within(Duration::from_millis(1), DRAIN_TIMEOUT).await);
        follow.give_up();
        assert_eq!(std::fs::read(sandbox.path().join("stderr")).unwrap(), GIVEN_UP);
    }

    #[test]
    fn a_second_reading_adds_only_what_is_new() {
        let log = [(0, 5), (0, 7), (1, 6), (0, 7), (0, 7), (1, 9), (0, 8)];
        for written in 0..=log.len() {
            let mut cursors = [Cursor::default(); 2];
            for (stream, stamp) in &log[..written] {
                let cursor: &mut Cursor = &mut cursors[*stream];
                let count = if cursor.stamp == *stamp { cursor.count + 1 } else { 1 };
                *cursor = Cursor { stamp: *stamp, count, open: false };
            }
            let mut resume = Resume::new(cursors);
            let new: Vec<_> = log.into_iter().filter(|(stream, stamp)| resume.admits(*stream, *stamp)).collect();
            assert_eq!(new, log[written..]);
        }
    }

    #[test]
    fn the_end_of_a_line_in_parts_is_put_back() {
        let mut batch = Batch::default();
        let mut resume = Resume::new(batch.cursors);
        for (second, text) in [(1, "one\n"), (2, "two "), (2, "parts"), (3, "three\n"), (4, "in parts\n"), (5, "open")]
        {
            let message = format!("1970-01-01T00:00:0{second}Z {text}").into();
            add(&mut batch, &mut resume, &LogOutput::StdOut { message });
        }
        assert_eq!(batch.bytes[0], b"one\ntwo parts\nthree\nin parts\nopen");
        assert_eq!(batch.cursors[0], Cursor { stamp: 5_000_000_000, count: 1, open: true });
    }
}
