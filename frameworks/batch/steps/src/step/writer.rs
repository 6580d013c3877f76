//! Writes a step's output in a thread, so that a reader who stops reading does not hold up signals.

use std::{
    fs::File,
    io::{self, Write},
    os::fd::AsFd,
    sync::{Arc, mpsc},
};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

/// The step takes no more output from its tasks while so many texts wait. This bounds both channels.
const WAITING_MAX: usize = 16;

/// Writes texts in their order.
pub(super) struct Writer {
    texts: mpsc::Sender<Text>,
    results: UnboundedReceiver<io::Result<()>>,
    waiting: usize,
    is_abandoned: bool,
    /// Standard error of this process.
    errors: Arc<File>,
}

struct Text {
    file: Arc<File>,
    bytes: Vec<u8>,
    /// Whether the step goes on if the text cannot be written.
    is_optional: bool,
}

impl Writer {
    pub(super) fn start() -> io::Result<Self> {
        let errors = Arc::new(io::stderr().as_fd().try_clone_to_owned()?.into());
        let ((texts, unwritten), (done, results)) = (mpsc::channel::<Text>(), unbounded_channel());
        std::thread::Builder::new().spawn(move || {
            for Text { mut file, bytes, is_optional } in unwritten {
                let result = file.write_all(&bytes);
                // The step may have ended without waiting.
                let _ = done.send(if is_optional { Ok(()) } else { result });
            }
        })?;
        Ok(Self { texts, results, waiting: 0, is_abandoned: false, errors })
    }

    /// Queues output of a task.
    pub(super) fn write(&mut self, file: &Arc<File>, bytes: Vec<u8>) {
        self.queue(Text { file: Arc::clone(file), bytes, is_optional: false });
    }

    /// Queues an error message. It is written with one call, because several steps may share the file.
    pub(super) fn complain(&mut self, message: &str) {
        let bytes = format!("srun: error: {message}\n").into_bytes();
        self.queue(Text { file: Arc::clone(&self.errors), bytes, is_optional: true });
    }

    fn queue(&mut self, text: Text) {
        if !self.is_abandoned && !text.bytes.is_empty() && self.texts.send(text).is_ok() {
            self.waiting += 1;
        }
    }

    pub(super) const fn has_room(&self) -> bool {
        self.waiting < WAITING_MAX
    }

    pub(super) const fn is_busy(&self) -> bool {
        self.waiting > 0
    }

    /// Waits until one more text is written.
    pub(super) async fn progress(&mut self) -> io::Result<()> {
        let result = self.results.recv().await;
        self.waiting -= 1;
        result.unwrap_or(Ok(()))
    }

    /// Stops waiting for the queued texts, and drops all further ones.
    pub(super) const fn abandon(&mut self) {
        (self.is_abandoned, self.waiting) = (true, 0);
    }
}
