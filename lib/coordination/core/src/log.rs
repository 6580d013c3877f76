//! The fenced log. An entry can only be created at a free index.

use crate::{
    Answer, Mode, Request,
    candidacy::{End, RequestKind},
    pending::PendingRequests,
    request::{Paths, index_of},
};
use proto_types::Epoch;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The most reads, and the most removals, that are in flight at a time. That hides the round trips without flooding
/// ZooKeeper.
pub const PIPELINE_MAX: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Author {
    pub epoch: Epoch,
    /// A random value that differs for each attempt.
    pub nonce: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedEntry {
    pub author: Author,
    pub bytes: Vec<u8>,
}

/// The log, as a candidate reads it and a leader writes it.
#[derive(Debug)]
pub(crate) struct Log {
    peek: fn(&[u8]) -> Option<Author>,
    state: State,
    /// The entries that are known to exist.
    present: BTreeSet<u64>,
    /// The listed entries that have not been requested yet.
    unread: VecDeque<u64>,
    /// The requested entries that have not arrived yet.
    reading: BTreeSet<u64>,
    /// The entries that have arrived, but wait for an earlier one.
    out_of_order: BTreeMap<u64, Vec<u8>>,
    next: u64,
    /// The first entry of this epoch. It fences off earlier leaders, so it is never pruned.
    fence: Option<u64>,
    removing: BTreeSet<u64>,
    to_remove: VecDeque<u64>,
}

#[derive(Debug)]
enum State {
    Listing,
    Reading,
    /// No entry is being read or written.
    Ready,
    Writing {
        entry: EncodedEntry,
        step: WriteStep,
    },
    /// The epoch's first entry is written. A second list checks that the first list has missed no later entry.
    Verifying,
}

/// The current request for the entry that is being written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WriteStep {
    Create,
    Inspect,
}

/// The result of handling an answer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Nothing,
    /// The entries that have been read, in order, and whether the whole log has now been read.
    Entries(Vec<(u64, Vec<u8>)>, bool),
    /// The entry is safely written.
    Written,
    /// The result is unknown, so the request must be repeated later.
    Stalled,
    Ended(End),
}

impl Log {
    pub(crate) fn new(peek: fn(&[u8]) -> Option<Author>) -> Self {
        Self {
            peek,
            state: State::Listing,
            present: BTreeSet::new(),
            unread: VecDeque::new(),
            reading: BTreeSet::new(),
            out_of_order: BTreeMap::new(),
            next: 0,
            fence: None,
            removing: BTreeSet::new(),
            to_remove: VecDeque::new(),
        }
    }

    /// Sends the requests that the current state needs. Earlier requests count as lost.
    pub(crate) fn resume(&mut self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        match &mut self.state {
            State::Listing | State::Verifying => pending.ask(RequestKind::List, Request::List { path: paths.log() }),
            State::Reading => {
                let lost = std::mem::take(&mut self.reading);
                for index in lost.into_iter().rev() {
                    self.unread.push_front(index);
                }
                self.read_more(paths, pending);
            }
            State::Writing { step, .. } => {
                *step = WriteStep::Inspect;
                pending.ask(RequestKind::Write(self.next), Request::Get { path: paths.entry(self.next), watch: false });
            }
            State::Ready => {}
        }
        let lost = std::mem::take(&mut self.removing);
        self.to_remove.extend(lost);
        self.remove_more(paths, pending);
    }

    /// Sets the entry that `create` writes. The first such entry begins a new epoch.
    pub(crate) fn begin_write(&mut self, entry: EncodedEntry) {
        self.state = State::Writing { entry, step: WriteStep::Create };
    }

    /// Removes entries before this one, except the fence.
    pub(crate) fn prune(&mut self, before: u64, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        let old: Vec<u64> = self.present.range(..before).copied().filter(|index| Some(*index) != self.fence).collect();
        for index in old {
            self.present.remove(&index);
            self.to_remove.push_back(index);
        }
        self.remove_more(paths, pending);
    }

    /// The index of the next entry.
    pub(crate) fn next_index(&self) -> u64 {
        self.next
    }

    pub(crate) fn on_list(
        &mut self,
        answer: Answer,
        paths: &Paths,
        pending: &mut PendingRequests<RequestKind>,
    ) -> Step {
        if !matches!(self.state, State::Listing | State::Verifying) {
            // The list was requested twice, and the first answer has been handled.
            return Step::Nothing;
        }
        let names = match answer {
            Answer::Names(names) => names,
            Answer::Missing => return Step::Ended(End::NodeMissing { path: paths.log() }),
            Answer::Refused(why) => return Step::Ended(End::Refused { path: paths.log(), why }),
            _ => return Step::Stalled,
        };
        let listed: BTreeSet<u64> = names.iter().filter_map(|name| index_of(name)).collect();
        if matches!(self.state, State::Verifying) {
            // The first list came from a server that lagged behind, and another instance has led since.
            if listed.last().is_some_and(|last| *last >= self.next) || !listed.contains(&(self.next - 1)) {
                return Step::Ended(End::ConcurrentWriter);
            }
            self.state = State::Ready;
            return Step::Written;
        }
        self.next = listed.last().map_or(0, |last| last + 1);
        self.unread = listed.iter().copied().collect();
        self.present = listed;
        self.state = State::Reading;
        self.read_more(paths, pending);
        self.take_entries_in_order()
    }

    pub(crate) fn on_entry(
        &mut self,
        index: u64,
        answer: Answer,
        paths: &Paths,
        pending: &mut PendingRequests<RequestKind>,
    ) -> Step {
        if !self.reading.contains(&index) {
            return Step::Nothing;
        }
        match answer {
            Answer::Data(bytes) => {
                self.reading.remove(&index);
                self.out_of_order.insert(index, bytes);
                self.read_more(paths, pending);
                self.take_entries_in_order()
            }
            // Only a leader removes entries, so another instance leads.
            Answer::Missing => Step::Ended(End::ConcurrentWriter),
            Answer::Refused(why) => Step::Ended(End::Refused { path: paths.entry(index), why }),
            _ => Step::Stalled,
        }
    }

    pub(crate) fn on_written(
        &mut self,
        index: u64,
        answer: Answer,
        paths: &Paths,
        pending: &mut PendingRequests<RequestKind>,
    ) -> Step {
        let next = self.next;
        let State::Writing { entry, step } = &mut self.state else { return Step::Nothing };
        if index != next {
            // The answer is for an earlier entry, which is already written.
            return Step::Nothing;
        }
        match (*step, answer) {
            (_, Answer::Created(_)) => self.on_stored(paths, pending),
            (WriteStep::Create, Answer::Taken) => {
                *step = WriteStep::Inspect;
                pending.ask(RequestKind::Write(self.next), Request::Get { path: paths.entry(self.next), watch: false });
                Step::Nothing
            }
            (WriteStep::Inspect, Answer::Missing) => {
                *step = WriteStep::Create;
                self.create(paths, pending);
                Step::Nothing
            }
            (WriteStep::Inspect, Answer::Data(bytes)) => {
                let own = entry.author;
                match (self.peek)(&bytes) {
                    Some(author) if author == own => self.on_stored(paths, pending),
                    Some(author) if author.epoch < own.epoch && self.fence.is_none() => {
                        self.add_late_entry(bytes, paths, pending)
                    }
                    Some(author) => Step::Ended(End::Superseded(author.epoch)),
                    None => Step::Ended(End::ConcurrentWriter),
                }
            }
            (WriteStep::Create, Answer::Missing) => Step::Ended(End::NodeMissing { path: paths.log() }),
            (_, Answer::Refused(why)) => Step::Ended(End::Refused { path: paths.entry(self.next), why }),
            (_, Answer::Lost) => Step::Stalled,
            _ => Step::Nothing,
        }
    }

    pub(crate) fn on_removed(
        &mut self,
        index: u64,
        answer: &Answer,
        paths: &Paths,
        pending: &mut PendingRequests<RequestKind>,
    ) {
        if self.removing.remove(&index) && *answer == Answer::Lost {
            self.to_remove.push_back(index);
        } else {
            self.remove_more(paths, pending);
        }
    }

    /// Handles a successful write. An epoch's first entry only counts once a list shows that it is the last in the log.
    fn on_stored(&mut self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) -> Step {
        self.present.insert(self.next);
        let is_first = self.fence.is_none();
        self.fence = self.fence.or(Some(self.next));
        self.next += 1;
        if is_first {
            self.state = State::Verifying;
            pending.ask(RequestKind::List, Request::List { path: paths.log() });
            return Step::Nothing;
        }
        self.state = State::Ready;
        Step::Written
    }

    /// A leader of an earlier epoch has written another entry after the log was read.
    fn add_late_entry(&mut self, bytes: Vec<u8>, paths: &Paths, pending: &mut PendingRequests<RequestKind>) -> Step {
        let index = self.next;
        self.present.insert(index);
        self.next += 1;
        if let State::Writing { step, .. } = &mut self.state {
            *step = WriteStep::Create;
        }
        self.create(paths, pending);
        Step::Entries(vec![(index, bytes)], false)
    }

    /// Asks ZooKeeper to create the entry from `begin_write`.
    pub(crate) fn create(&self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        if let State::Writing { entry, .. } = &self.state {
            let path = paths.entry(self.next);
            let data = entry.bytes.clone();
            pending.ask(RequestKind::Write(self.next), Request::Create { path, data, mode: Mode::Persistent });
        }
    }

    fn read_more(&mut self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        while self.reading.len() < PIPELINE_MAX
            && let Some(index) = self.unread.pop_front()
        {
            self.reading.insert(index);
            pending.ask(RequestKind::Entry(index), Request::Get { path: paths.entry(index), watch: false });
        }
    }

    fn take_entries_in_order(&mut self) -> Step {
        let first_missing = self.reading.first().copied().unwrap_or(u64::MAX);
        let later = self.out_of_order.split_off(&first_missing);
        let entries: Vec<_> = std::mem::replace(&mut self.out_of_order, later).into_iter().collect();
        let is_complete = self.reading.is_empty() && self.unread.is_empty();
        if is_complete {
            self.state = State::Ready;
        }
        if entries.is_empty() && !is_complete { Step::Nothing } else { Step::Entries(entries, is_complete) }
    }

    fn remove_more(&mut self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        while self.removing.len() < PIPELINE_MAX
            && let Some(index) = self.to_remove.pop_front()
        {
            self.removing.insert(index);
            pending.ask(RequestKind::Prune(index), Request::Delete { path: paths.entry(index) });
        }
    }
}
