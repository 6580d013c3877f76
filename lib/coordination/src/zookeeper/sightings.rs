//! The known leader, found by a detector or a candidate with its own session.

use super::{leader, now};
use crate::Leader;
use coordination_core::{Answer, Detection, Noticed, Paths, Request, Ticket};
use proto_types::Epoch;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use tokio::sync::watch;

/// The known state of the leadership.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sighting {
    /// The leader, if one is known.
    pub leader: Option<Leader>,
    /// Why it may be otherwise, for people.
    pub trouble: Option<String>,
}

/// Where sightings are published, from one session to the next.
#[derive(Debug, Clone, Default)]
pub(super) struct Sightings {
    sender: Arc<watch::Sender<Sighting>>,
    /// The highest epoch seen: a server that lags behind may show an older leader.
    seen: Arc<AtomicU64>,
}

impl Sightings {
    /// The present state, and every change.
    pub(super) fn subscribe(&self) -> watch::Receiver<Sighting> {
        self.sender.subscribe()
    }

    /// The leader, if one is known.
    pub(super) fn leader(&self) -> Option<Leader> {
        self.sender.borrow().leader.clone()
    }

    /// Reports a problem. The last known leader may still lead.
    pub(super) fn report(&self, why: String) {
        self.sender.send_if_modified(|sighting| {
            let trouble = Some(why);
            std::mem::replace(&mut sighting.trouble, trouble) != sighting.trouble
        });
    }

    fn publish(&self, noticed: Noticed) {
        let seen = match noticed {
            Noticed::Leader(leader) => {
                self.seen.fetch_max(leader.epoch.0, Ordering::Relaxed);
                Sighting { leader: Some(leader), trouble: None }
            }
            Noticed::Nobody => Sighting::default(),
            Noticed::Trouble(trouble) => Sighting { leader: None, trouble: Some(trouble) },
        };
        self.sender.send_if_modified(|sighting| {
            let changed = *sighting != seen;
            *sighting = seen;
            changed
        });
    }
}

/// Looks for the leader with one session.
#[derive(Debug)]
pub(super) struct Lookout {
    detection: Detection,
    sightings: Sightings,
    /// Whether this session has seen somebody lead who may still.
    sees_leader: bool,
}

/// Requests to send.
pub(super) type Requests = Vec<(Ticket, Request)>;

impl Lookout {
    /// Looks below this path.
    pub(super) fn new(path: &str, sightings: Sightings) -> Self {
        let seen = Epoch(sightings.seen.load(Ordering::Relaxed));
        Self { detection: Detection::new(Paths::new(path), leader, now()).after(seen), sightings, sees_leader: false }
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
                self.sightings.report(format!("ZooKeeper delays requests: {why}"));
                Answer::Lost
            }
            answer => answer,
        };
        let (noticed, requests) = self.detection.answered(ticket, answer, now());
        if let Some(noticed) = noticed {
            self.sees_leader = matches!(noticed, Noticed::Leader(_));
            self.sightings.publish(noticed);
        }
        requests
    }

    pub(super) const fn sees_leader(&self) -> bool {
        self.sees_leader
    }
}
