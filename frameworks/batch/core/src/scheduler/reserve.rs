//! Keeps a place for the first job of a partition that has none.

use super::{
    backfill::{NEVER, Reservation},
    nodes::Node,
    placement::Needs,
    round::{PartitionReservation, RESERVATIONS_TRIED, Round},
};
use crate::Batch;
use batch_api::{JobId, Spec};
use proto_types::AgentId;
use std::{collections::BTreeSet, sync::Arc};

impl Batch {
    /// Gives a job the backfill reservation of a partition. Returns false if no place can be foreseen.
    pub(super) fn keep_place(
        &mut self,
        round: &mut Round,
        job: JobId,
        (spec, needs): (&Spec, &Needs<'_>),
        partition: Option<&Arc<str>>,
    ) -> bool {
        let name = partition.map(Arc::as_ref);
        let Some(reservation) = self.reserve(&round.nodes, &round.reservations, (spec, needs), name) else {
            self.view.reserved.remove(name.unwrap_or_default());
            return false;
        };
        let at_ms = Some(reservation.at_ms).filter(|at| *at != NEVER);
        self.view.reserved.insert(name.unwrap_or_default().to_owned(), (job, at_ms));
        round.reservations.push(PartitionReservation { job, partition: partition.cloned(), reservation });
        true
    }

    /// Finds a reservation on agents that the job may use then, and that are not kept for another partition's job.
    pub(super) fn reserve(
        &self,
        nodes: &[Node],
        others: &[PartitionReservation],
        (spec, needs): (&Spec, &Needs<'_>),
        partition: Option<&str>,
    ) -> Option<Reservation> {
        let now_ms = self.now.wall.0;
        let closed_at = |start_ms| -> BTreeSet<AgentId> {
            // Without a policy, a round does not look at all agents.
            if partition.is_none()
                && others.is_empty()
                && self.view.policy.reservations.is_empty()
                && self.view.outages.is_empty()
                && !self.view.has_unfit_agents()
            {
                return self.view.maintenance.closed(spec, start_ms);
            }
            let agents = self.known_agents.iter().filter(|(agent, info)| {
                !self.view.is_in_service(&info.hostname)
                    || !self.view.may_use(spec, partition, agent, info, start_ms)
                    || others.iter().any(|other| other.reservation.needs(agent))
            });
            agents.map(|(agent, _)| agent.clone()).collect()
        };
        let mut closed = closed_at(now_ms);
        // Lent room goes back to the demand for which the master keeps it.
        closed.extend(nodes.iter().filter(|node| node.deadline_ms.is_some()).map(|node| node.agent.clone()));
        for _ in 0..RESERVATIONS_TRIED {
            let found = if closed.is_empty() {
                Reservation::find(needs, nodes, &self.known_agents, self.end_times())
            } else {
                let nodes: Vec<Node> = nodes.iter().filter(|node| !closed.contains(&node.agent)).cloned().collect();
                let mut known = self.known_agents.clone();
                known.retain(|agent, _| !closed.contains(agent));
                let coming = self.end_times().filter(|end_time| !closed.contains(&end_time.agent));
                Reservation::find(needs, &nodes, &known, coming)
            }?;
            // By the time that the reservation starts, it may be too late for more agents.
            let start_ms = if found.at_ms == NEVER { now_ms } else { found.at_ms.max(now_ms) };
            let too_late = closed_at(start_ms);
            if !too_late.iter().any(|agent| found.needs(agent)) {
                return Some(found);
            }
            closed.extend(too_late);
        }
        None
    }
}
