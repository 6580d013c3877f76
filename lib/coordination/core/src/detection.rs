//! Finds the leader by reading its announcement.

use crate::{Answer, Request, Ticket, pending::PendingRequests, request::Paths};
use proto_types::{Epoch, time::Monotonic};
use std::time::Duration;

/// A watch can be lost without notice, so the announcement is also read at this interval.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    /// The leader's address, as `host:port`.
    pub address: String,
    pub epoch: Epoch,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Detected {
    Leader(Leader),
    Nobody,
    /// The leader cannot be determined. The text explains why to people.
    Error(String),
}

/// The purpose of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// Reads the announcement.
    ReadLeader,
    /// Watches for an announcement, after none was found.
    AwaitLeader,
}

#[derive(Debug)]
pub struct Detection {
    paths: Paths,
    parse: fn(&[u8]) -> Option<Leader>,
    pending: PendingRequests<Purpose>,
    connected: bool,
    last_read: Monotonic,
    /// The highest epoch seen so far. A server that lags behind may still show an earlier leader.
    highest_epoch: Epoch,
}

impl Detection {
    /// `parse` reads a leader's announcement.
    #[must_use]
    pub fn new(paths: Paths, parse: fn(&[u8]) -> Option<Leader>, now: Monotonic) -> Self {
        Self {
            paths,
            parse,
            pending: PendingRequests::new(now),
            connected: false,
            last_read: now,
            highest_epoch: Epoch(0),
        }
    }

    /// Ignores the leaders of epochs before this one.
    #[must_use]
    pub const fn after(mut self, seen: Epoch) -> Self {
        self.highest_epoch = seen;
        self
    }

    /// The client has connected or reconnected.
    pub fn connected(&mut self, now: Monotonic) -> Vec<(Ticket, Request)> {
        self.connected = true;
        self.pending.disconnect();
        self.read_leader(now)
    }

    /// The connection has broken. The last known leader may still lead.
    pub fn disconnected(&mut self) {
        self.connected = false;
        self.pending.disconnect();
    }

    pub fn changed(&mut self, path: &str, now: Monotonic) -> Vec<(Ticket, Request)> {
        if self.connected && path == self.paths.leader() { self.read_leader(now) } else { Vec::new() }
    }

    pub fn tick(&mut self, now: Monotonic) -> Vec<(Ticket, Request)> {
        if self.connected && now >= self.last_read + POLL_INTERVAL { self.read_leader(now) } else { Vec::new() }
    }

    pub fn answered(
        &mut self,
        ticket: Ticket,
        answer: Answer,
        now: Monotonic,
    ) -> (Option<Detected>, Vec<(Ticket, Request)>) {
        let Some((purpose, _, answer)) = self.pending.take(ticket, answer) else { return (None, Vec::new()) };
        let detected = match answer {
            Answer::Data(data) => match (self.parse)(&data) {
                Some(leader) if leader.epoch < self.highest_epoch => return (None, Vec::new()),
                Some(leader) => {
                    self.highest_epoch = leader.epoch;
                    Detected::Leader(leader)
                }
                None => Detected::Error(format!("{} holds data that this version cannot read", self.paths.leader())),
            },
            Answer::Missing if purpose == Purpose::ReadLeader => {
                self.pending.ask(Purpose::AwaitLeader, Request::Watch { path: self.paths.leader() });
                return (Some(Detected::Nobody), std::mem::take(&mut self.pending.unsent));
            }
            // A leader has announced itself between the read and the watch.
            Answer::Found => return (None, self.read_leader(now)),
            Answer::Refused(why) => {
                Detected::Error(format!("ZooKeeper refuses a request for {}: {why}", self.paths.leader()))
            }
            // Either there is still no leader and the watch is set, or the answer was lost and the next poll asks
            // again.
            _ => return (None, Vec::new()),
        };
        (Some(detected), Vec::new())
    }

    fn read_leader(&mut self, now: Monotonic) -> Vec<(Ticket, Request)> {
        self.last_read = now;
        self.pending.now = now;
        self.pending.ask(Purpose::ReadLeader, Request::Get { path: self.paths.leader(), watch: true });
        std::mem::take(&mut self.pending.unsent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_detector_follows_and_never_goes_back() {
        let read = |bytes: &[u8]| Some(Leader { address: "a".to_owned(), epoch: Epoch(u64::from(*bytes.first()?)) });
        let now = Monotonic(Duration::from_secs(1));
        let mut detection = Detection::new(Paths::new("/p"), read, now);
        let asked = detection.connected(now);
        let (detected, asked) = detection.answered(asked[0].0, Answer::Missing, now);
        assert_eq!(detected, Some(Detected::Nobody));
        assert_eq!(asked[0].1, Request::Watch { path: "/p/leader".to_owned() });
        let asked = detection.changed("/p/leader", now);
        let (detected, _) = detection.answered(asked[0].0, Answer::Data(vec![3]), now);
        assert_eq!(detected, Some(Detected::Leader(Leader { address: "a".to_owned(), epoch: Epoch(3) })));
        detection.disconnected();
        assert!(detection.tick(now + Duration::from_secs(9)).is_empty());
        let asked = detection.connected(now);
        let (detected, _) = detection.answered(asked[0].0, Answer::Data(vec![2]), now);
        assert_eq!(detected, None, "a server that lags behind");
        assert_eq!(detection.tick(now + Duration::from_secs(9)).len(), 1, "a watch may be lost");
    }

    #[test]
    fn while_nobody_leads_it_asks_once_to_hear_of_the_next_leader() {
        let now = Monotonic(Duration::from_secs(1));
        let mut detection = Detection::new(Paths::new("/p"), |_| None, now);
        let asked = detection.connected(now);
        let (detected, asked) = detection.answered(asked[0].0, Answer::Missing, now);
        assert_eq!(detected, Some(Detected::Nobody));
        assert_eq!(detection.answered(asked[0].0, Answer::Missing, now), (None, Vec::new()));
        assert_eq!(detection.changed("/p/leader", now).len(), 1);
    }
}
