//! Decides whether later jobs may use the room that the master keeps for the first waiting job.
//!
//! While only jobs are in the way, the backfill reservation decides, because it knows the queue. If other frameworks
//! compete for the room, the job keeps whatever the master has collected for it.

use super::{
    nodes::Node,
    placement::{Needs, NodeResources, is_whole},
    round::{Round, Turn},
};
use crate::Batch;
use batch_api::{JobId, Spec};
use proto_types::{ResourceName, Scalar, resources::Quantities, time::Monotonic};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// How long a sign of competition counts.
const REMEMBER: Duration = Duration::from_secs(30);

/// A competing job's room is not offered in parts for this long, so that the master can lend it to short work.
const WITHOUT_PARTS: Duration = Duration::from_secs(5);

/// The offers for a gang on this many agents may arrive in several events.
const LARGE_GANG: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Competition {
    /// The jobs that compete with other frameworks, and when a round last saw that.
    jobs: BTreeMap<JobId, Monotonic>,
    /// Backfill reservations are unreliable until then, because one has lost room.
    unreliable_until: Monotonic,
}

impl Competition {
    pub(super) fn jobs(&self, now: Monotonic) -> impl Iterator<Item = JobId> {
        self.jobs.iter().filter(move |(_, seen)| now < **seen + REMEMBER).map(|(job, _)| *job)
    }

    pub(crate) fn wants_parts(&self, job: JobId, now: Monotonic) -> bool {
        self.jobs.get(&job).is_none_or(|seen| now >= *seen + WITHOUT_PARTS)
    }

    /// Declined room has not come back. That is expected while the master offers no parts.
    pub(super) fn note_loss(&mut self, now: Monotonic) {
        if self.jobs(now).next().is_none() {
            self.unreliable_until = now + REMEMBER;
        }
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.jobs.remove(&job);
    }
}

impl Batch {
    pub(super) fn protect_kept_room(&mut self, round: &mut Round, turn: &Turn, (spec, needs): (&Spec, &Needs<'_>)) {
        let Some(id) = self.demands.id_of(turn) else { return };
        let now = self.now.monotonic;
        let has_cpus = |(_, node): &(usize, &Node)| {
            node.declined.is_none() && node.packing.left().scalar(&ResourceName::Cpus) > Scalar::ZERO
        };
        let parts = round.nodes.iter().enumerate().filter(has_cpus).map(|(index, node)| (node.kept_for(id), index));
        let parts: Vec<(Quantities, usize)> = parts.filter(|(kept, _)| !kept.is_empty()).collect();
        if parts.is_empty() {
            return;
        }
        let competes = now < self.competition.unreliable_until
            || parts.iter().any(|(_, index)| self.are_others_in_the_way(&round.nodes[*index], needs))
            || !self.waits_only_for_jobs(round, turn, (spec, needs));
        let awaits_more = needs.tasks > 1 && parts.len() >= LARGE_GANG;
        for (kept, index) in parts {
            let node = &mut round.nodes[index];
            node.is_awaited |= awaits_more;
            if competes {
                node.protected.join(&kept);
                self.competition.jobs.insert(turn.job, now);
            }
        }
    }

    /// Tells the master which demand the tasks just launched serve, so that they use up no other demand's room.
    pub(super) fn name_demand(&self, round: &mut Round, turn: &Turn, places: &[(usize, u32)]) {
        for (index, _) in places {
            let node = &mut round.nodes[*index];
            let id = (!node.kept.is_empty()).then(|| self.demands.id_of(turn)).flatten();
            let own = node
                .launched
                .iter_mut()
                .rev()
                .take_while(|task| id.is_some() && task.options.job_id == Some(turn.job.0));
            own.for_each(|task| Arc::make_mut(task).options.demand_id = id.map(str::to_owned));
        }
    }

    /// Whether the job has a backfill reservation, or would have one without those of overlapping partitions.
    fn waits_only_for_jobs(&self, round: &Round, turn: &Turn, element: (&Spec, &Needs<'_>)) -> bool {
        let alone = || self.reserve(&round.nodes, &[], element, turn.group.partition.as_deref());
        round.reservations.iter().any(|one| one.job == turn.job && !one.reservation.is_partial)
            || (round.reservations.iter().any(|one| one.job != turn.job)
                && alone().is_some_and(|found| !found.is_partial))
    }

    /// Whether fewer tasks fit after the end of all jobs on the agent than on the empty agent.
    fn are_others_in_the_way(&self, node: &Node, needs: &Needs<'_>) -> bool {
        let info = &*node.info;
        let free = &self.used_on(&node.agent).plus(&node.packing.left().quantities());
        needs.fits(&NodeResources { info, free, is_whole: is_whole(info, free) }) < needs.fits_empty(info)
    }
}
