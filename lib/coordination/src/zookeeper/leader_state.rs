//! Watches the leader's node, for a detector or a candidate, and publishes the current leader.

use super::{leader, now};
use crate::Leader;
use coordination_core::{Answer, Detected, Detection, Paths, Request, Ticket};
use proto_types::Epoch;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use tokio::sync::watch;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LeaderState {
    pub leader: Option<Leader>,
    /// Why it may be otherwise, for people.
    pub error: Option<String>,
}

/// Publishes the leader, from one session to the next.
#[derive(Debug, Clone, Default)]
pub(super) struct LeaderPublisher {
    sender: Arc<watch::Sender<LeaderState>>,
    /// The highest epoch seen: a server that lags behind may show an older leader.
    seen: Arc<AtomicU64>,
}

impl LeaderPublisher {
    /// The present state, and every change.
    pub(super) fn subscribe(&self) -> watch::Receiver<LeaderState> {
        self.sender.subscribe()
    }

    /// The leader, if one is known.
    pub(super) fn leader(&self) -> Option<Leader> {
        self.sender.borrow().leader.clone()
    }

    /// Reports a problem. The last known leader may still lead.
    pub(super) fn report(&self, why: String) {
        self.sender.send_if_modified(|state| {
            let error = Some(why);
            std::mem::replace(&mut state.error, error) != state.error
        });
    }

    fn publish(&self, detected: Detected) {
        let seen = match detected {
            Detected::Leader(leader) => {
                self.seen.fetch_max(leader.epoch.0, Ordering::Relaxed);
                LeaderState { leader: Some(leader), error: None }
            }
            Detected::Nobody => LeaderState::default(),
            Detected::Error(error) => LeaderState { leader: None, error: Some(error) },
        };
        self.sender.send_if_modified(|state| {
            let changed = *state != seen;
            *state = seen;
            changed
        });
    }
}

/// Looks for the leader with one session.
#[derive(Debug)]
pub(super) struct LeaderWatcher {
    detection: Detection,
    leader_state: LeaderPublisher,
    /// Whether this session has seen somebody lead who may still.
    sees_leader: bool,
}

/// Requests to send.
pub(super) type Requests = Vec<(Ticket, Request)>;

impl LeaderWatcher {
    /// Looks below this path.
    pub(super) fn new(path: &str, leader_state: LeaderPublisher) -> Self {
        let seen = Epoch(leader_state.seen.load(Ordering::Relaxed));
        Self {
            detection: Detection::new(Paths::new(path), leader, now()).after(seen),
            leader_state,
            sees_leader: false,
        }
    }

    pub(super) fn connected(&mut self) -> Requests {
        self.detection.connected(now())
    }

    pub(super) fn disconnected(&mut self) {
        self.detection.disconnected();
    }

    pub(super) fn changed(&mut self, path: &str) -> Requests {
        self.detection.changed(path, now())
    }

    pub(super) fn tick(&mut self) -> Requests {
        self.detection.tick(now())
    }

    /// Takes an answer in, and publishes what it says.
    pub(super) fn answered(&mut self, ticket: Ticket, answer: Answer) -> Requests {
        let answer = match answer {
            Answer::Delayed(why) => {
                self.leader_state.report(format!("ZooKeeper delays requests: {why}"));
                Answer::Lost
            }
            answer => answer,
        };
        let (detected, requests) = self.detection.answered(ticket, answer, now());
        if let Some(detected) = detected {
            self.sees_leader = matches!(detected, Detected::Leader(_));
            self.leader_state.publish(detected);
        }
        requests
    }

    pub(super) const fn sees_leader(&self) -> bool {
        self.sees_leader
    }
}
