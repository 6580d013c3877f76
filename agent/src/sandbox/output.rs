//! Reads a task's output across all rotated files, from the oldest byte that is retained.

use super::files::{CHUNK_BYTES, FOLLOW_INTERVAL, ReadError, blocking, send_chunk};
use crate::read_model::Model;
use agent_executor::{
    host::safe_path,
    output::segments::{self, Piece},
};
use proffer_proto::v1::{AgentData, FileChunk};
use proto_types::files::{FileAction, FileRequest};
use std::{
    io,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

/// Bytes read at once. They are sent in several chunks.
const PIECE_BYTES: usize = 16 * CHUNK_BYTES;

/// Between looks while parts are moved, which takes some milliseconds.
const MOVE_PAUSE: Duration = Duration::from_millis(2);

/// How long parts may be moved. Afterwards the executor that did so is gone.
const MOVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends an output; a followed one until its task is over and all is sent.
pub(crate) async fn send(
    root: &Path,
    request: &FileRequest,
    model: &Model,
    to: &mpsc::Sender<AgentData>,
) -> Result<(), ReadError> {
    let follow = request.action == FileAction::Follow;
    let path = root.join(&request.path);
    let mut position = None;
    let mut left = request.length.unwrap_or(u64::MAX);
    loop {
        // This is checked first, so that output written before the task's end is still read.
        let may_grow = follow && model.may_be_active(&request.key);
        let is_starting = model.is_starting(&request.key);
        let most = usize::try_from(left).unwrap_or(PIECE_BYTES).min(PIECE_BYTES);
        let place = path.clone();
        let offset = request.offset;
        let read = blocking(move || {
            let begin = match position {
                Some(position) => position,
                None => begin(&place, offset)?,
            };
            retry_during_rotation(&place, || segments::read(&place, begin, most))
        });
        match read.await {
            Ok(Piece { from, bytes }) if !bytes.is_empty() => {
                position = Some(from + bytes.len() as u64);
                left -= bytes.len() as u64;
                send_piece(from, &bytes, to).await?;
            }
            Ok(Piece { from, .. }) => {
                position = Some(from);
                if !may_grow || left == 0 {
                    return Ok(());
                }
                wait(to).await?;
            }
            // It may not be there yet while the task is being started.
            Err(failure) if failure.is_not_found() && may_grow => wait(to).await?,
            Err(failure) if failure.is_not_found() && is_starting => return Ok(()),
            Err(failure) => return Err(failure),
        }
    }
}

async fn send_piece(from: u64, bytes: &[u8], to: &mpsc::Sender<AgentData>) -> Result<(), ReadError> {
    let mut offset = from;
    for bytes in bytes.chunks(CHUNK_BYTES) {
        offset += bytes.len() as u64;
        send_chunk(to, FileChunk { bytes: bytes.to_vec().into(), offset, ..FileChunk::default() }).await?;
    }
    Ok(())
}

async fn wait(to: &mpsc::Sender<AgentData>) -> Result<(), ReadError> {
    tokio::select! {
        () = tokio::time::sleep(FOLLOW_INTERVAL) => Ok(()),
        () = to.closed() => Err(ReadError::Closed),
    }
}

/// Where reading begins: a negative offset counts from the present end.
fn begin(path: &Path, offset: i64) -> Result<u64, ReadError> {
    if let Ok(offset) = u64::try_from(offset) {
        return Ok(offset);
    }
    let (begin, end) = retry_during_rotation(path, || segments::extent(path))?;
    Ok(end.saturating_sub(offset.unsigned_abs()).max(begin))
}

/// Tries until no parts are being moved.
fn retry_during_rotation<T>(path: &Path, mut read: impl FnMut() -> io::Result<Option<T>>) -> Result<T, ReadError> {
    let since = Instant::now();
    let name = || path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    loop {
        match read() {
            Ok(Some(read)) => return Ok(read),
            Ok(None) if since.elapsed() < MOVE_TIMEOUT => thread::sleep(MOVE_PAUSE),
            Ok(None) => return Err(ReadError::Read(name(), io::ErrorKind::TimedOut.into())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(missing(path, name())),
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                return Err(ReadError::Kind { path: name(), what: "not a regular file" });
            }
            Err(error) => return Err(ReadError::Read(name(), error)),
        }
    }
}

fn missing(path: &Path, name: String) -> ReadError {
    let sandbox = path.parent().map(PathBuf::from).unwrap_or_default();
    if safe_path::root(&sandbox).is_ok() { ReadError::NotFound(name) } else { ReadError::NoSandbox }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_proto::v1::agent_data::Data;
    use proto_types::{FrameworkId, TaskId, TaskKey, TaskState};
    use std::fs;

    /// All that is sent, and where each chunk begins.
    async fn ask(root: &Path, offset: i64, length: Option<u64>) -> Result<(Vec<u8>, Vec<u64>), ReadError> {
        let key = TaskKey { framework: FrameworkId::new("f").unwrap(), task: TaskId::new("t").unwrap() };
        let path = "stdout".to_owned();
        let request = FileRequest { key, path, action: FileAction::Follow, offset, length, whole: true };
        let (sender, mut receiver) = mpsc::channel(1);
        let gathering = tokio::spawn(async move {
            let mut all = Vec::new();
            let mut begins = Vec::new();
            while let Some(AgentData { data: Some(Data::Chunk(chunk)) }) = receiver.recv().await {
                begins.push(chunk.offset - chunk.bytes.len() as u64);
                all.extend_from_slice(&chunk.bytes);
            }
            (all, begins)
        });
        send(root, &request, &Model::empty(), &sender).await?;
        drop(sender);
        Ok(gathering.await.unwrap())
    }

    #[tokio::test]
    async fn all_parts_are_read_the_oldest_first() {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str, bytes: &[u8]| fs::write(directory.path().join(name), bytes).unwrap();
        file("stdout.2", b"one ");
        file("stdout.1", b"two ");
        file("stdout", b"three");
        // 100 bytes were written before, and removed.
        file(".stdout.parts", b"108 0\n");
        let text = async |offset, length| ask(directory.path(), offset, length).await.unwrap();
        assert_eq!(text(0, None).await, (b"one two three".to_vec(), vec![100, 104, 108]));
        assert_eq!(text(102, Some(4)).await.0, b"e tw");
        assert_eq!(text(-7, None).await, (b"o three".to_vec(), vec![106, 108]));
        assert_eq!(text(-1000, None).await.0, b"one two three");
        assert_eq!(text(113, None).await.0, b"");
    }

    #[tokio::test]
    async fn a_task_that_is_starting_has_no_output_yet() {
        let directory = tempfile::tempdir().unwrap();
        let (sender, _receiver) = mpsc::channel(1);
        let key = TaskKey { framework: FrameworkId::new("f").unwrap(), task: TaskId::new("t").unwrap() };
        let path = "stdout".to_owned();
        let action = FileAction::Read;
        let request = FileRequest { key: key.clone(), path, action, offset: 0, length: None, whole: true };
        for (state, is_ok) in [(TaskState::Staging, true), (TaskState::Running, false)] {
            let model = Model::with_task(key.clone(), state);
            assert_eq!(send(&directory.path().join("none"), &request, &model, &sender).await.is_ok(), is_ok);
        }
    }

    #[tokio::test]
    async fn it_says_what_is_missing() {
        let directory = tempfile::tempdir().unwrap();
        let failure = ask(directory.path(), 0, None).await.unwrap_err();
        assert!(matches!(failure, ReadError::NotFound(_)), "{failure}");
        let failure = ask(&directory.path().join("none"), 0, None).await.unwrap_err();
        assert!(matches!(failure, ReadError::NoSandbox), "{failure}");
        std::os::unix::fs::symlink("/etc/hostname", directory.path().join("stdout")).unwrap();
        let failure = ask(directory.path(), 0, None).await.unwrap_err();
        assert!(matches!(failure, ReadError::Kind { .. }), "{failure}");
    }
}
