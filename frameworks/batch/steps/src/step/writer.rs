//! Writes a step's output in a thread, so that a reader who stops reading does not hold up signals.

use std::{
    collections::VecDeque,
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
    /// The files of the texts that are not written yet.
    waiting: VecDeque<Arc<File>>,
    is_abandoned: bool,
    errors: Arc<File>,
}

struct Text {
    file: Arc<File>,
    bytes: Vec<u8>,
    is_optional: bool,
}

impl Writer {
    pub(super) fn start() -> io::Result<Self> {
        let errors = Arc::new(io::stderr().as_fd().try_clone_to_owned()?.into());
        let (texts, unwritten) = mpsc::channel::<Text>();
        let (done, results) = unbounded_channel();
        std::thread::Builder::new().spawn(move || {
            for Text { mut file, bytes, is_optional } in unwritten {
                let result = file.write_all(&bytes);
                // The step may have ended without waiting.
                let _ = done.send(if is_optional { Ok(()) } else { result });
            }
        })?;
        Ok(Self { texts, results, waiting: VecDeque::new(), is_abandoned: false, errors })
    }

    /// Queues output of a task.
    pub(super) fn write(&mut self, file: &Arc<File>, bytes: Vec<u8>) {
        self.queue(Text { file: Arc::clone(file), bytes, is_optional: false });
    }

    /// Queues an error message. It is written with one call, because several steps may share the file.
    pub(super) fn print_error(&mut self, message: &str) {
        let bytes = format!("srun: error: {message}\n").into_bytes();
        self.queue(Text { file: Arc::clone(&self.errors), bytes, is_optional: true });
    }

    fn queue(&mut self, text: Text) {
        let file = Arc::clone(&text.file);
        if !self.is_abandoned && !text.bytes.is_empty() && self.texts.send(text).is_ok() {
            self.waiting.push_back(file);
        }
    }

    pub(super) fn has_room(&self) -> bool {
        self.waiting.len() < WAITING_MAX
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Waits until one more text is written.
    pub(super) async fn progress(&mut self) -> io::Result<()> {
        let result = self.results.recv().await;
        self.waiting.pop_front();
        result.unwrap_or(Ok(()))
    }

    /// Stops waiting for the queued texts and drops all further ones, unless a regular file holds them up: a slow file
    /// system recovers, and its file may be about to get the last output of the tasks.
    pub(super) fn abandon(&mut self) {
        if !self.waiting.front().is_some_and(|file| file.metadata().is_ok_and(|found| found.is_file())) {
            self.is_abandoned = true;
            self.waiting.clear();
        }
    }

    /// Whether output was dropped.
    pub(super) const fn is_abandoned(&self) -> bool {
        self.is_abandoned
    }
}
