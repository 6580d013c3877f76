//! A candidate joins the election, reads the log, begins an epoch and writes entries, until its session ends.

use crate::{
    Answer, Author, EncodedEntry, Lease, Request, Ticket,
    announcement::{self, Announcement},
    election::{self, Election},
    log::{self, Log},
    pending::PendingRequests,
    request::Paths,
};
use proto_types::{Epoch, time::Monotonic};
use std::time::Duration;

#[derive(Debug, Clone)]
pub struct Config {
    pub paths: Paths,
    /// A random value that differs for each candidacy.
    pub nonce: String,
    /// ZooKeeper ends a session that is silent for this long.
    pub session_timeout: Duration,
    /// Reads an entry's author. It returns `None` if the bytes are not an entry.
    pub peek: fn(&[u8]) -> Option<Author>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The client has connected or reconnected.
    Connected,
    Disconnected,
    Answered(Ticket, Answer),
    Changed(String),
    Tick,
    /// Begins an epoch with this entry, and then publishes the bytes as the announcement. Send it after
    /// [`Effect::Read`].
    Begin(EncodedEntry, Vec<u8>),
    /// Writes an entry. Send it only after [`Effect::Leading`], and only one at a time.
    Write(EncodedEntry),
    /// Removes the entries before this index, because a later snapshot covers them.
    Prune(u64),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    Ask(Ticket, Request),
    /// The candidate has won the election, and now reads the log.
    Elected,
    /// The next entry of the log. After [`Effect::Read`], it is an entry that an earlier leader has written meanwhile.
    Entry(u64, Vec<u8>),
    /// The whole log has been read. The caller sends [`Input::Begin`] next.
    Read,
    Leading,
    Written(u64),
    /// The candidate leads, but ZooKeeper refuses its announcement. Each reason is reported once.
    Unannounced {
        path: String,
        /// The reason, and what to do about it.
        why: String,
    },
    /// ZooKeeper refuses writes, or all requests, for a reason that may be temporary. The candidacy continues and
    /// retries. Each reason is reported once, and again after a while.
    Delayed {
        /// The root path of the delayed request.
        path: String,
        /// The reason, and what to do about it.
        why: String,
    },
    Ended(End),
}

/// The pause after a delayed request. The servers may have delayed it because they are overloaded.
const DELAY_PAUSE: Duration = Duration::from_secs(1);

/// The same reason for a delay is reported again after this time.
const DELAY_REPORT: Duration = Duration::from_secs(60);

/// Why a candidacy is over.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum End {
    #[error("a leader of epoch {0} has taken over")]
    Superseded(Epoch),
    /// Another leader has written or removed entries while the log was read.
    #[error("another leader is changing the log")]
    ConcurrentWriter,
    /// ZooKeeper has been silent for so long that another instance may lead.
    #[error("ZooKeeper did not answer in time")]
    LeaseOver,
    #[error("ZooKeeper has ended the session")]
    SessionLost,
    #[error("{path} is gone from ZooKeeper")]
    NodeMissing { path: String },
    /// The last entry that was read or written is gone, although the session lives.
    #[error("the last change is missing in ZooKeeper, which was probably restored from a backup")]
    Restored,
    #[error("ZooKeeper refuses a request for {path}: {why}")]
    Refused { path: String, why: String },
}

/// The purpose of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// After a reconnect, checks that the session is still the one that joined the election.
    Identity,
    /// After `Identity`, checks that the last entry that was read or written still exists.
    LastEntry,
    Lease,
    Election,
    /// The watch on the candidate before this one.
    Predecessor,
    List,
    Entry(u64),
    Write(u64),
    Prune(u64),
    Announce,
}

#[derive(Debug)]
pub struct Candidacy {
    paths: Paths,
    pending: PendingRequests<RequestKind>,
    election: Election,
    log: Log,
    announcement: Option<Announcement>,
    lease: Lease,
    connection: Connection,
    is_leading: bool,
    has_ended: bool,
    needs_retry: bool,
    /// Time of the next attempt for delayed requests.
    retry_at: Monotonic,
    /// The last delay that was reported, and when.
    reported_delay: Option<(String, Monotonic)>,
    effects: Vec<Effect>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Connection {
    Broken,
    /// The client is connected, but perhaps with another session.
    Unconfirmed,
    Confirmed,
}

impl Candidacy {
    #[must_use]
    pub fn new(config: Config, now: Monotonic) -> Self {
        Self {
            pending: PendingRequests::new(now),
            election: Election::new(&config.nonce),
            log: Log::new(config.peek),
            announcement: None,
            lease: Lease::new(config.session_timeout, now),
            connection: Connection::Broken,
            is_leading: false,
            has_ended: false,
            needs_retry: false,
            retry_at: now,
            reported_delay: None,
            effects: Vec::new(),
            paths: config.paths,
        }
    }

    /// The end of the lease. Each answer from ZooKeeper extends it.
    #[must_use]
    pub fn leads_until(&self) -> Monotonic {
        self.lease.end()
    }

    pub fn handle(&mut self, now: Monotonic, input: Input) -> Vec<Effect> {
        if self.has_ended {
            return Vec::new();
        }
        self.pending.now = now;
        if self.lease.is_over(now) {
            // A late answer must not renew the lease, because the caller may already have stepped down.
            self.end(End::LeaseOver);
            return std::mem::take(&mut self.effects);
        }
        match input {
            Input::Connected => self.on_connected(),
            Input::Disconnected => {
                self.connection = Connection::Broken;
                self.pending.disconnect();
            }
            Input::Answered(ticket, answer) => self.on_answered(ticket, answer),
            Input::Changed(path) if self.connection == Connection::Confirmed => {
                self.election.on_changed(&path, &self.paths, &mut self.pending);
            }
            Input::Changed(_) => {}
            Input::Tick => self.on_tick(),
            Input::Begin(entry, announcement) => {
                self.announcement = Some(Announcement::new(announcement));
                self.write(entry);
            }
            Input::Write(entry) => self.write(entry),
            Input::Prune(before) if self.connection == Connection::Confirmed => {
                self.log.prune(before, &self.paths, &mut self.pending)
            }
            // The next snapshot removes them too.
            Input::Prune(_) => {}
        }
        let requests = self.pending.unsent.drain(..).map(|(ticket, request)| Effect::Ask(ticket, request));
        self.effects.extend(requests);
        std::mem::take(&mut self.effects)
    }

    /// The index of the next entry.
    #[must_use]
    pub fn next_index(&self) -> u64 {
        self.log.next_index()
    }

    fn on_connected(&mut self) {
        self.pending.disconnect();
        self.needs_retry = false;
        match self.election.name() {
            Some(name) => {
                self.connection = Connection::Unconfirmed;
                let path = self.paths.candidate(name);
                self.pending.ask(RequestKind::Identity, Request::Watch { path });
            }
            None => self.confirm_session(),
        }
    }

    /// A backup of ZooKeeper contains the sessions too. A leader that continued after a restore would leave a gap in the log.
    fn look_for_last_entry(&mut self) {
        match self.log.next_index().checked_sub(1) {
            Some(last) => self.pending.ask(RequestKind::LastEntry, Request::Watch { path: self.paths.entry(last) }),
            None => self.confirm_session(),
        }
    }

    fn confirm_session(&mut self) {
        self.connection = Connection::Confirmed;
        self.resume();
    }

    /// Repeats all open requests, because answers from an earlier connection are ignored.
    fn resume(&mut self) {
        self.needs_retry = false;
        if !self.election.is_won() {
            return self.election.resume(&self.paths, &mut self.pending);
        }
        self.log.resume(&self.paths, &mut self.pending);
        if let Some(announcement) = self.announcement.as_ref().filter(|_| self.is_leading) {
            announcement.resume(&self.paths, &mut self.pending);
        }
    }

    fn write(&mut self, entry: EncodedEntry) {
        self.log.begin_write(entry);
        // Otherwise `resume` writes the entry when the connection is back.
        if self.connection == Connection::Confirmed {
            self.log.create(&self.paths, &mut self.pending);
        }
    }

    fn on_tick(&mut self) {
        if self.needs_retry && self.pending.now >= self.retry_at {
            match self.connection {
                Connection::Broken => {}
                Connection::Unconfirmed => self.on_connected(),
                Connection::Confirmed => self.resume(),
            }
        }
        if self.connection == Connection::Confirmed
            && let Some(name) = self.election.name()
            && self.lease.take_due_check(self.pending.now)
        {
            let path = self.paths.candidate(name);
            self.pending.ask(RequestKind::Lease, Request::Watch { path });
        }
    }

    fn on_answered(&mut self, ticket: Ticket, answer: Answer) {
        let Some((purpose, sent, answer)) = self.pending.take(ticket, answer) else { return };
        if !matches!(answer, Answer::Lost) {
            self.lease.renew(sent);
        }
        let answer = match answer {
            Answer::Delayed(why) => {
                self.on_delayed(why);
                Answer::Lost
            }
            other => other,
        };
        match purpose {
            RequestKind::Identity => match answer {
                Answer::Found => self.look_for_last_entry(),
                Answer::Missing => self.end(End::SessionLost),
                Answer::Refused(why) => self.end(End::Refused { path: self.paths.election(), why }),
                _ => self.needs_retry = true,
            },
            RequestKind::LastEntry => match answer {
                Answer::Found => self.confirm_session(),
                Answer::Missing => self.end(End::Restored),
                Answer::Refused(why) => self.end(End::Refused { path: self.paths.log(), why }),
                _ => self.needs_retry = true,
            },
            RequestKind::Lease => self.on_lease(&answer),
            RequestKind::Predecessor if matches!(answer, Answer::Missing) => {
                self.election.on_predecessor_missing(&self.paths, &mut self.pending);
            }
            RequestKind::Election | RequestKind::Predecessor => {
                let step = self.election.on_answer(answer, &self.paths, &mut self.pending);
                self.on_election(step);
            }
            RequestKind::List => {
                let step = self.log.on_list(answer, &self.paths, &mut self.pending);
                self.on_log(step);
            }
            RequestKind::Entry(index) => {
                let step = self.log.on_entry(index, answer, &self.paths, &mut self.pending);
                self.on_log(step);
            }
            RequestKind::Write(index) => {
                let step = self.log.on_written(index, answer, &self.paths, &mut self.pending);
                self.on_log(step);
            }
            RequestKind::Prune(index) => self.log.on_removed(index, &answer, &self.paths, &mut self.pending),
            RequestKind::Announce => self.on_announce(answer),
        }
    }

    /// ZooKeeper has not carried out a request, for a reason that may be temporary.
    fn on_delayed(&mut self, why: String) {
        let now = self.pending.now;
        self.retry_at = now + DELAY_PAUSE;
        if self.reported_delay.as_ref().is_none_or(|(reported, when)| *reported != why || now >= *when + DELAY_REPORT) {
            self.reported_delay = Some((why.clone(), now));
            self.effects.push(Effect::Delayed { path: self.paths.root().to_owned(), why });
        }
    }

    fn on_announce(&mut self, answer: Answer) {
        let Some(announcement) = &mut self.announcement else { return };
        match announcement.on_answer(answer, &self.paths, &mut self.pending) {
            announcement::Step::Nothing => {}
            announcement::Step::Stalled => self.needs_retry = true,
            announcement::Step::Refused(why) => {
                self.effects.push(Effect::Unannounced { path: self.paths.leader(), why });
            }
        }
    }

    /// Handles the periodic check of the session. It also checks the predecessor or the announcement again, so a lost
    /// watch does no harm.
    fn on_lease(&mut self, answer: &Answer) {
        match answer {
            Answer::Missing => self.end(End::SessionLost),
            Answer::Found if !self.election.is_won() => self.election.resume(&self.paths, &mut self.pending),
            Answer::Found => {
                if let Some(announcement) = self.announcement.as_mut().filter(|_| self.is_leading) {
                    announcement.check(&self.paths, &mut self.pending);
                }
            }
            _ => {}
        }
    }

    fn on_election(&mut self, step: election::Step) {
        match step {
            election::Step::Nothing => {}
            election::Step::Elected => {
                self.effects.push(Effect::Elected);
                self.log.resume(&self.paths, &mut self.pending);
            }
            election::Step::Stalled => self.needs_retry = true,
            election::Step::Ended(end) => self.end(end),
        }
    }

    fn on_log(&mut self, step: log::Step) {
        match step {
            log::Step::Nothing => {}
            log::Step::Entries(entries, is_complete) => {
                self.effects.extend(entries.into_iter().map(|(index, bytes)| Effect::Entry(index, bytes)));
                if is_complete {
                    self.effects.push(Effect::Read);
                }
            }
            log::Step::Written if self.is_leading => self.effects.push(Effect::Written(self.log.next_index() - 1)),
            log::Step::Written => {
                self.is_leading = true;
                self.effects.push(Effect::Leading);
                if let Some(announcement) = &self.announcement {
                    announcement.resume(&self.paths, &mut self.pending);
                }
            }
            log::Step::Stalled => self.needs_retry = true,
            log::Step::Ended(end) => self.end(end),
        }
    }

    fn end(&mut self, end: End) {
        self.has_ended = true;
        self.pending.unsent.clear();
        self.effects.push(Effect::Ended(end));
    }
}
