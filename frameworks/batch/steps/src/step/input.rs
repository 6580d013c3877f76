//! Gives each task a copy of the step's standard input, at the task's own pace.

use super::events::Event;
use nix::sys::signal::{SigSet, Signal};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io::{ErrorKind, Read},
    sync::mpsc::{SyncSender, sync_channel},
};
use tokio::sync::mpsc;

/// Bytes of input in one chunk.
const CHUNK_BYTES: usize = 64 << 10;

/// The fastest task may be so many bytes ahead of the slowest. In most MPI programs, only rank 0 reads at all.
const AHEAD_BYTES_MAX: usize = 256 << 20;

/// The input that some task has not received yet.
pub(super) struct Input {
    /// Asks the reading thread for one more chunk.
    requests: SyncSender<()>,
    is_requested: bool,
    /// The chunks, each with the number of tasks that still need it.
    chunks: VecDeque<(Vec<u8>, usize)>,
    /// The number of the first of them.
    first: usize,
    bytes: usize,
    /// The number of each rank's next chunk.
    next: BTreeMap<usize, usize>,
    /// The ranks that wait for a chunk which has not been read yet.
    waiting: BTreeSet<usize>,
}

impl Input {
    /// Starts a thread that reads the source on demand.
    pub(super) fn start(mut source: Box<dyn Read + Send>, ranks: Vec<usize>, events: mpsc::Sender<Event>) -> Self {
        let (requests, requested) = sync_channel(1);
        std::thread::spawn(move || {
            // In the background of a terminal, reading then fails instead of stopping the process.
            let _ = SigSet::from(Signal::SIGTTIN).thread_block();
            let mut buffer = vec![0; CHUNK_BYTES];
            for () in requested {
                let mut reads = std::iter::repeat_with(|| source.read(&mut buffer));
                let read = reads.find(|read| !read.as_ref().is_err_and(|error| error.kind() == ErrorKind::Interrupted));
                let count = read.and_then(Result::ok).unwrap_or(0);
                let _ = events.blocking_send(Event::Input(buffer[..count].to_vec()));
            }
        });
        let next = ranks.into_iter().map(|rank| (rank, 0)).collect();
        Self {
            requests,
            is_requested: false,
            chunks: VecDeque::new(),
            first: 0,
            bytes: 0,
            next,
            waiting: BTreeSet::new(),
        }
    }

    /// Adds a chunk from the thread. Returns the ranks that wait for it.
    pub(super) fn push(&mut self, chunk: Vec<u8>) -> BTreeSet<usize> {
        self.is_requested = false;
        self.bytes += chunk.len();
        self.chunks.push_back((chunk, self.next.len()));
        std::mem::take(&mut self.waiting)
    }

    /// The next chunk for a rank. If there is none yet, a later [`Self::push`] returns the rank.
    pub(super) fn take(&mut self, rank: usize) -> Option<Vec<u8>> {
        let next = self.next.get_mut(&rank)?;
        let chunk = self.chunks.get_mut(*next - self.first).map(|(chunk, readers)| {
            *next += 1;
            *readers -= 1;
            chunk.clone()
        });
        self.waiting.extend(chunk.is_none().then_some(rank));
        self.advance();
        chunk
    }

    /// Removes a rank that has exited.
    pub(super) fn remove(&mut self, rank: usize) {
        if let Some(next) = self.next.remove(&rank) {
            self.chunks.range_mut(next - self.first..).for_each(|(_, readers)| *readers -= 1);
            self.waiting.remove(&rank);
            self.advance();
        }
    }

    fn advance(&mut self) {
        while let Some((chunk, _)) = self.chunks.pop_front_if(|(_, readers)| *readers == 0) {
            self.first += 1;
            self.bytes -= chunk.len();
        }
        if !self.is_requested && !self.waiting.is_empty() && self.bytes < AHEAD_BYTES_MAX {
            self.is_requested = self.requests.try_send(()).is_ok();
        }
    }
}
