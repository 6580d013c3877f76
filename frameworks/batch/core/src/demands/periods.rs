//! Keeps other frameworks off broken nodes and off the policy's reservations.

use super::{BYTES_MAX, constraint_size, keep_within};
use crate::{
    Batch,
    policy::{ALL_AGENTS, Reservation, lists_host},
    slurm::hostlist,
};
use proto_types::{
    Resources,
    agent::Unavailability,
    constraints::{Constraint, Predicate, Selector},
    demand::Demand,
    time::Wall,
};
use std::collections::BTreeSet;

/// The master learns of this many reservations, the earliest first.
const RESERVATIONS_MAX: usize = 48;

/// The hostnames of one demand end after this many bytes.
const HOSTS_BYTES_MAX: usize = BYTES_MAX / 2;

impl Batch {
    pub(super) fn periods(&self) -> Vec<Demand> {
        let always = Unavailability { start: Wall(0), end: None };
        let broken = on_hosts(during("nodes out of service".to_owned(), always), self.view.broken_hosts().cloned());
        let mut coming: Vec<_> =
            self.view.policy.reservations.iter().filter(|(_, one)| one.end.0 > self.now.wall.0).collect();
        coming.sort_by_key(|(_, one)| one.start.0);
        let reserved = coming.into_iter().take(RESERVATIONS_MAX).filter_map(|(name, one)| self.period_of(name, one));
        let mut all = broken.into_iter().chain(reserved).collect();
        keep_within(&mut all, BYTES_MAX * 2 / 3);
        all
    }

    fn period_of(&self, name: &str, reservation: &Reservation) -> Option<Demand> {
        let Reservation { start, end, agents, .. } = reservation;
        let period = Unavailability { start: Wall(start.0), end: Some(Wall(end.0)) };
        let demand = during(format!("reservation {name}"), period);
        if agents.eq_ignore_ascii_case(ALL_AGENTS) {
            return Some(demand);
        }
        // The master compares whole hostnames, but the list may lack their domains.
        let hosts = self.all_agents().map(|(_, info)| &info.hostname);
        let present: BTreeSet<&String> = hosts.filter(|host| lists_host(agents, host)).collect();
        let absent = hostlist::expand(agents).unwrap_or_default().into_iter().filter(|name| !present.contains(name));
        on_hosts(demand, present.iter().copied().cloned().chain(absent))
    }
}

fn during(id: String, period: Unavailability) -> Demand {
    let mut demand = Demand::new(id, &Resources::default(), 1);
    demand.period = Some(period);
    demand
}

/// None without hosts, because a demand without constraints reserves all agents.
fn on_hosts(mut demand: Demand, hosts: impl Iterator<Item = String>) -> Option<Demand> {
    let mut bytes = 0;
    for host in hosts {
        let constraint = Constraint { selector: Selector::Hostname, predicate: Predicate::Equals(host) };
        bytes += constraint_size(&constraint);
        if bytes > HOSTS_BYTES_MAX {
            break;
        }
        demand.constraints.push(vec![constraint]);
    }
    demand.constraints.sort_unstable();
    (!demand.constraints.is_empty()).then_some(demand)
}
