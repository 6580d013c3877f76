//! A candidate's life: it stands in line, reads the log, begins an epoch, writes, and ends with its session.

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
    /// Another one for each candidacy.
    pub nonce: String,
    /// After so much silence ZooKeeper ends the session.
    pub session_timeout: Duration,
    /// Reads who wrote an entry; none: it is no entry.
    pub peek: fn(&[u8]) -> Option<Author>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The connection is there, for the first time or again.
    Connected,
    Disconnected,
    Answered(Ticket, Answer),
    Changed(String),
    Tick,
    /// All is read: begin an epoch with this entry, and show this to those who look for the leader.
    Begin(EncodedEntry, Vec<u8>),
    /// Write an entry. One at a time, once the epoch stands.
    Write(EncodedEntry),
    /// Everything before this entry is in a snapshot behind it.
    Prune(u64),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    Ask(Ticket, Request),
    /// It is the first in line.
    Elected,
    /// An entry of the log, in order. After [`Effect::Read`], one that was written meanwhile.
    Entry(u64, Vec<u8>),
    /// All is read: [`Input::Begin`] is next.
    Read,
    Leading,
    Written(u64),
    /// It leads, and may not show who it is to those who look for the leader. Said once for each reason.
    Unannounced {
        path: String,
        /// Why it is refused, and what to do.
        why: String,
    },
    /// ZooKeeper serves nobody who writes now, or nobody at all, for a reason that may pass. The candidacy goes on, and asks
    /// again. Said once for each reason, and again after a while.
    Delayed {
        /// Below which path something was asked for.
        path: String,
        /// Why it is not done, and what to do.
        why: String,
    },
    Ended(End),
}

/// How long the servers are left alone after they delayed a request. Some do so because they are overloaded.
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
    /// ZooKeeper did not answer for so long that another may lead.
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

/// What a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// After the connection broke: is this still the session that stands in line?
    Identity,
    /// After that: is the last entry that was read or written still there?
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
    link: Link,
    is_leading: bool,
    over: bool,
    stalled: bool,
    /// Time of the next attempt for delayed requests.
    resumes: Monotonic,
    /// The last delay that was reported, and when.
    delay: Option<(String, Monotonic)>,
    effects: Vec<Effect>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Link {
    Broken,
    /// Connected, but perhaps with another session.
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
            link: Link::Broken,
            is_leading: false,
            over: false,
            stalled: false,
            resumes: now,
            delay: None,
            effects: Vec::new(),
            paths: config.paths,
        }
    }

    /// Until when the leader may believe that it leads, unless ZooKeeper answers before.
    #[must_use]
    pub fn leads_until(&self) -> Monotonic {
        self.lease.end()
    }

    pub fn handle(&mut self, now: Monotonic, input: Input) -> Vec<Effect> {
        if self.over {
            return Vec::new();
        }
        self.pending.now = now;
        if self.lease.is_over(now) {
            // No late answer makes it good again: whoever looked at the lease has stepped down.
            self.end(End::LeaseOver);
            return std::mem::take(&mut self.effects);
        }
        match input {
            Input::Connected => self.on_connected(),
            Input::Disconnected => {
                self.link = Link::Broken;
                self.pending.disconnect();
            }
            Input::Answered(ticket, answer) => self.on_answered(ticket, answer),
            Input::Changed(path) if self.link == Link::Confirmed => {
                self.election.on_changed(&path, &self.paths, &mut self.pending);
            }
            Input::Changed(_) => {}
            Input::Tick => self.on_tick(),
            Input::Begin(entry, announcement) => {
                self.announcement = Some(Announcement::new(announcement));
                self.write(entry);
            }
            Input::Write(entry) => self.write(entry),
            Input::Prune(before) if self.link == Link::Confirmed => {
                self.log.prune(before, &self.paths, &mut self.pending)
            }
            // The next snapshot removes them too.
            Input::Prune(_) => {}
        }
        let asked = self.pending.new.drain(..).map(|(ticket, request)| Effect::Ask(ticket, request));
        self.effects.extend(asked);
        std::mem::take(&mut self.effects)
    }

    /// Where the next entry goes.
    #[must_use]
    pub fn next_index(&self) -> u64 {
        self.log.next()
    }

    fn on_connected(&mut self) {
        self.pending.disconnect();
        self.stalled = false;
        match self.election.name() {
            Some(name) => {
                self.link = Link::Unconfirmed;
                let path = self.paths.candidate(name);
                self.pending.ask(RequestKind::Identity, Request::Watch { path });
            }
            None => self.confirm_session(),
        }
    }

    /// A backup of ZooKeeper contains the sessions too. A leader that continued after a restore would leave a gap in the log.
    fn look_for_last_entry(&mut self) {
        match self.log.next().checked_sub(1) {
            Some(last) => self.pending.ask(RequestKind::LastEntry, Request::Watch { path: self.paths.entry(last) }),
            None => self.confirm_session(),
        }
    }

    fn confirm_session(&mut self) {
        self.link = Link::Confirmed;
        self.resume();
    }

    /// Everything that was under way is asked for again: what was asked over the connection before is not answered.
    fn resume(&mut self) {
        self.stalled = false;
        if !self.election.is_won() {
            return self.election.resume(&self.paths, &mut self.pending);
        }
        self.log.resume(&self.paths, &mut self.pending);
        if let Some(announcement) = self.announcement.as_ref().filter(|_| self.is_leading) {
            announcement.resume(&self.paths, &mut self.pending);
        }
    }

    fn write(&mut self, entry: EncodedEntry) {
        self.log.take(entry);
        // Else it is asked for when the connection is back.
        if self.link == Link::Confirmed {
            self.log.create(&self.paths, &mut self.pending);
        }
    }

    fn on_tick(&mut self) {
        if self.stalled && self.pending.now >= self.resumes {
            match self.link {
                Link::Broken => {}
                Link::Unconfirmed => self.on_connected(),
                Link::Confirmed => self.resume(),
            }
        }
        if self.link == Link::Confirmed
            && let Some(name) = self.election.name()
            && self.lease.wants_request(self.pending.now)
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
                _ => self.stalled = true,
            },
            RequestKind::LastEntry => match answer {
                Answer::Found => self.confirm_session(),
                Answer::Missing => self.end(End::Restored),
                Answer::Refused(why) => self.end(End::Refused { path: self.paths.log(), why }),
                _ => self.stalled = true,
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

    /// A request was not done, for a reason that may pass.
    fn on_delayed(&mut self, why: String) {
        let now = self.pending.now;
        self.resumes = now + DELAY_PAUSE;
        if self.delay.as_ref().is_none_or(|(said, when)| *said != why || now >= *when + DELAY_REPORT) {
            self.delay = Some((why.clone(), now));
            self.effects.push(Effect::Delayed { path: self.paths.root().to_owned(), why });
        }
    }

    fn on_announce(&mut self, answer: Answer) {
        let Some(announcement) = &mut self.announcement else { return };
        match announcement.on_answer(answer, &self.paths, &mut self.pending) {
            announcement::Step::Nothing => {}
            announcement::Step::Stalled => self.stalled = true,
            announcement::Step::Refused(why) => {
                self.effects.push(Effect::Unannounced { path: self.paths.leader(), why });
            }
        }
    }

    /// The session lives. A lost watch is no harm: it is looked again who is before this one, and who is announced.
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
            election::Step::Stalled => self.stalled = true,
            election::Step::Ended(end) => self.end(end),
        }
    }

    fn on_log(&mut self, step: log::Step) {
        match step {
            log::Step::Nothing => {}
            log::Step::Entries(entries, all) => {
                self.effects.extend(entries.into_iter().map(|(index, bytes)| Effect::Entry(index, bytes)));
                if all {
                    self.effects.push(Effect::Read);
                }
            }
            log::Step::Written if self.is_leading => self.effects.push(Effect::Written(self.log.next() - 1)),
            log::Step::Written => {
                self.is_leading = true;
                self.effects.push(Effect::Leading);
                if let Some(announcement) = &self.announcement {
                    announcement.resume(&self.paths, &mut self.pending);
                }
            }
            log::Step::Stalled => self.stalled = true,
            log::Step::Ended(end) => self.end(end),
        }
    }

    fn end(&mut self, end: End) {
        self.over = true;
        self.pending.new.clear();
        self.effects.push(Effect::Ended(end));
    }
}
