//! Finding the leader by what it says of itself.

use crate::{Answer, Request, Ticket, pending::PendingRequests, request::Paths};
use proto_types::{Epoch, time::Monotonic};
use std::time::Duration;

/// A watch may be lost without a word; so it is looked again so often anyway.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    /// Where it can be reached, `host:port`.
    pub address: String,
    pub epoch: Epoch,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Detected {
    Leader(Leader),
    Nobody,
    /// It cannot be found out; why, for people.
    Error(String),
}

/// What a request is to find out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Question {
    /// Who leads.
    Who,
    /// When somebody does: nobody did.
    When,
}

#[derive(Debug)]
pub struct Detection {
    paths: Paths,
    read: fn(&[u8]) -> Option<Leader>,
    pending: PendingRequests<Question>,
    connected: bool,
    asked: Monotonic,
    /// The highest epoch seen: a server that lags behind may show an older leader.
    seen: Epoch,
}

impl Detection {
    /// Begins to look; `read` reads what a leader says of itself.
    #[must_use]
    pub fn new(paths: Paths, read: fn(&[u8]) -> Option<Leader>, now: Monotonic) -> Self {
        Self { paths, read, pending: PendingRequests::new(now), connected: false, asked: now, seen: Epoch(0) }
    }

    /// The same where somebody has led in this epoch already.
    #[must_use]
    pub const fn after(mut self, seen: Epoch) -> Self {
        self.seen = seen;
        self
    }

    /// The connection is there, for the first time or again.
    pub fn connected(&mut self, now: Monotonic) -> Vec<(Ticket, Request)> {
        self.connected = true;
        self.pending.disconnect();
        self.look(now)
    }

    /// The connection broke. Who led then may still.
    pub fn disconnected(&mut self) {
        self.connected = false;
        self.pending.disconnect();
    }

    pub fn changed(&mut self, path: &str, now: Monotonic) -> Vec<(Ticket, Request)> {
        if self.connected && path == self.paths.leader() { self.look(now) } else { Vec::new() }
    }

    pub fn tick(&mut self, now: Monotonic) -> Vec<(Ticket, Request)> {
        if self.connected && now >= self.asked + POLL_INTERVAL { self.look(now) } else { Vec::new() }
    }

    pub fn answered(
        &mut self,
        ticket: Ticket,
        answer: Answer,
        now: Monotonic,
    ) -> (Option<Detected>, Vec<(Ticket, Request)>) {
        let Some((question, _, answer)) = self.pending.take(ticket, answer) else { return (None, Vec::new()) };
        let detected = match answer {
            Answer::Data(data) => match (self.read)(&data) {
                Some(leader) if leader.epoch < self.seen => return (None, Vec::new()),
                Some(leader) => {
                    self.seen = leader.epoch;
                    Detected::Leader(leader)
                }
                None => Detected::Error(format!("{} holds data that this version cannot read", self.paths.leader())),
            },
            Answer::Missing if question == Question::Who => {
                self.pending.ask(Question::When, Request::Watch { path: self.paths.leader() });
                return (Some(Detected::Nobody), std::mem::take(&mut self.pending.new));
            }
            // It came between the two questions.
            Answer::Found => return (None, self.look(now)),
            Answer::Refused(why) => {
                Detected::Error(format!("ZooKeeper refuses a request for {}: {why}", self.paths.leader()))
            }
            // Still nobody, and the watch is set; or nobody knows, and it is looked again soon.
            _ => return (None, Vec::new()),
        };
        (Some(detected), Vec::new())
    }

    fn look(&mut self, now: Monotonic) -> Vec<(Ticket, Request)> {
        self.asked = now;
        self.pending.now = now;
        self.pending.ask(Question::Who, Request::Get { path: self.paths.leader(), watch: true });
        std::mem::take(&mut self.pending.new)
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
