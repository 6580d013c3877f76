//! Keeps the persistent volumes of apps and pods.
//!
//! **Architecture invariant:** the master is asked for its list of volumes before every change of a reservation. The
//! stored state may be older than the data, and then a claim would make an empty volume, or remove one that it omits.

mod attach;
mod commands;
mod expire;
mod fit;
mod follow;
mod list;
mod reserve;
mod restore;
mod rows;

pub use commands::{Replaced, VolumeCommand};
pub(crate) use expire::warning_time;
pub(crate) use fit::VolumeAgents;
pub use rows::VolumeRow;

use super::RequestId;
use crate::app::PathId;
use access::Identity;
use proto_types::{OfferId, ReservationId, ReservationInfo, TaskId, TaskStatus, time::Monotonic};
use std::collections::{BTreeMap, BTreeSet};

/// The work on volumes that is under way. None of it is stored.
#[derive(Debug, Default)]
pub(crate) struct VolumeWork {
    /// What waits for the list that the master was asked for. None: no answer is outstanding.
    asked: Option<AfterList>,
    /// What waits for the list after that. None: no further list is needed.
    next: Option<AfterList>,
    listed_at: Monotonic,
    aged_at: Monotonic,
    /// Offers that are kept from others until the master has answered a claim.
    held: BTreeMap<ReservationId, Vec<OfferId>>,
    /// The requests that are answered when the master has made their reservation.
    creating: BTreeMap<ReservationId, RequestId>,
    /// The reservations for which the master may set aside something else than it should.
    unsettled: BTreeSet<ReservationId>,
    /// Resident apps and pods in the launch queue.
    waiting: BTreeSet<PathId>,
    /// Whether this leader began with a restored store.
    began_restored: bool,
    /// The last updates of tasks that the backup lacks, and that may be adopted.
    unknown_tasks: BTreeMap<TaskId, TaskStatus>,
    /// The reservations that were detached in the backup, and are found until it is clear that no app has moved to them.
    detached_in_backup: BTreeSet<ReservationId>,
    /// Whether this leader began with an empty store.
    began_empty: bool,
}

#[derive(Debug, Default)]
struct AfterList {
    claims: BTreeMap<ReservationId, ReservationInfo>,
    unknown_tasks: BTreeSet<TaskId>,
    commands: Vec<(Option<Identity>, RequestId, VolumeCommand)>,
}

impl VolumeWork {
    /// Has the master asked for a new list.
    fn request_list(&mut self) -> &mut AfterList {
        self.next.get_or_insert_default()
    }

    /// Returns whether a claim for this reservation had not been sent yet.
    fn cancel_claim(&mut self, id: &ReservationId) -> bool {
        self.asked.iter_mut().chain(&mut self.next).filter_map(|work| work.claims.remove(id)).count() > 0
    }
}
