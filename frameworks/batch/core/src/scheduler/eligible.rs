//! The agents that a job may use, by its partitions, the policy's reservations, maintenance and pilots' limits.

use super::{
    maintenance::{START_MS, overlaps},
    pilot_limits::misfit,
};
use crate::View;
use batch_api::{
    Spec,
    policy::{Policy, Reservation, lists_host},
};
use proto_types::{AgentId, AgentInfo, agent::Unavailability, time::Wall};

/// The reservation that a job names. A policy without any accepts every name.
pub(crate) fn own_reservation<'a>(policy: &'a Policy, spec: &Spec) -> Option<&'a Reservation> {
    policy.reservations.get(spec.reservation()?)
}

/// The other reservations during which a job would run if it started then.
pub(crate) fn reservations_in_the_way<'a>(
    policy: &'a Policy,
    spec: &'a Spec,
    start_ms: u64,
) -> impl Iterator<Item = (&'a String, &'a Reservation)> {
    let goes_first = own_reservation(policy, spec).is_some_and(|own| own.maintenance);
    policy.reservations.iter().filter(move |(name, one)| {
        let time = Unavailability { start: Wall(one.start.0), end: Some(Wall(one.end.0)) };
        !goes_first && spec.reservation() != Some(name.as_str()) && overlaps(time, spec, start_ms)
    })
}

/// Whether the reservations let a job start on this agent at this time.
pub(crate) fn reservations_admit(policy: &Policy, spec: &Spec, agent: &AgentInfo, start_ms: u64) -> bool {
    let has_agent = |one: &Reservation| lists_host(&one.agents, &agent.hostname);
    let is_inside = |own: &Reservation| (own.start.0..last_start_ms(own)).contains(&start_ms) && has_agent(own);
    own_reservation(policy, spec).is_none_or(is_inside)
        && !reservations_in_the_way(policy, spec, start_ms).any(|(_, one)| has_agent(one))
}

/// From this time on no job of the reservation is launched, because a successor might only start after the end.
pub(crate) const fn last_start_ms(reservation: &Reservation) -> u64 {
    reservation.end.0.saturating_sub(START_MS)
}

impl View {
    /// The partitions in which a job waits. None stands for all agents.
    pub(crate) fn partitions_for<'a>(&self, spec: &'a Spec) -> Vec<Option<&'a str>> {
        let mut names = Vec::with_capacity(1);
        for name in spec.partitions().filter(|_| self.has_partitions()) {
            if !names.contains(&Some(name)) {
                names.push(Some(name));
            }
        }
        if names.is_empty() {
            names.push(None);
        }
        names
    }

    /// Whether an agent belongs to the partition, and to the job's reservation if it has one.
    pub(crate) fn is_among(&self, spec: &Spec, partition: Option<&str>, agent: &AgentInfo) -> bool {
        partition.is_none_or(|name| self.in_partition(name, agent))
            && own_reservation(&self.policy, spec).is_none_or(|own| lists_host(&own.agents, &agent.hostname))
    }

    /// Whether a job may start on an agent at this time, as a job of this partition.
    pub(crate) fn may_use(
        &self,
        spec: &Spec,
        partition: Option<&str>,
        agent: &AgentId,
        info: &AgentInfo,
        start_ms: u64,
    ) -> bool {
        self.maintenance.admits(agent, spec, start_ms)
            && self.is_fit(agent, spec)
            && partition.is_none_or(|name| self.in_partition(name, info))
            && reservations_admit(&self.policy, spec, info, start_ms)
            && misfit(spec, info).is_none()
    }
}
