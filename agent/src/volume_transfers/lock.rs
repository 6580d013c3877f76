//! Keeps tasks, wipes and other transfers away from a volume during its transfer.
//!
//! The driver passes the locked volumes to the core before it handles events. So a launch is either refused, or the
//! check after the locking sees its task. The locks are outside the core, because they must outlive the driver's term.

use crate::event::Event;
use proto_types::VolumeId;
use std::{collections::BTreeSet, io, time::Duration};
use tokio::sync::{mpsc, oneshot, watch};

/// How long a transfer waits for another one, which may be cleaning up after an interruption.
const WAIT_MAX: Duration = Duration::from_secs(3);

pub(crate) type LockedVolumes = watch::Receiver<BTreeSet<VolumeId>>;

#[derive(Debug, Clone)]
pub(crate) struct Locks {
    locked: watch::Sender<BTreeSet<VolumeId>>,
    events: mpsc::Sender<Event>,
}

/// Unlocks the volume when it is dropped.
pub(super) struct Lock {
    locked: watch::Sender<BTreeSet<VolumeId>>,
    volume: VolumeId,
}

impl Locks {
    pub(crate) fn new(events: mpsc::Sender<Event>) -> Self {
        Self { locked: watch::Sender::default(), events }
    }

    pub(crate) fn subscribe(&self) -> LockedVolumes {
        self.locked.subscribe()
    }

    pub(super) async fn take(&self, volume: &VolumeId) -> io::Result<Lock> {
        let mut locked = self.subscribe();
        let _ = tokio::time::timeout(WAIT_MAX, locked.wait_for(|locked| !locked.contains(volume))).await;
        if !self.locked.send_if_modified(|locked| locked.insert(volume.clone())) {
            return Err(io::Error::other("another export or import uses the volume; try again when it has ended"));
        }
        let lock = Lock { locked: self.locked.clone(), volume: volume.clone() };
        let (answer, conflict) = oneshot::channel();
        let _ = self.events.send(Event::CheckTransfer(volume.clone(), answer)).await;
        match conflict.await {
            Ok(None) => Ok(lock),
            Ok(Some(conflict)) => Err(io::Error::other(conflict)),
            Err(_) => Err(io::Error::other("the agent is stopping, or cannot write its journal; try again later")),
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.locked.send_if_modified(|locked| locked.remove(&self.volume));
    }
}
