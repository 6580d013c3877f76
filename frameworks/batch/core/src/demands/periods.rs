//! Keeps other frameworks off broken nodes and off the policy's reservations.

use super::{BYTES_MAX, constraint_size, keep_within};
use crate::Batch;
use batch_api::policy::Reservation;
use proto_types::{
    Resources,
    agent::Unavailability,
    constraints::{Constraint, Predicate, Selector},
    demand::Demand,
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
};
use std::sync::Arc;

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
        let reserved = coming.into_iter().take(RESERVATIONS_MAX).filter_map(|(name, one)| period_of(name, one));
        let mut all = broken.into_iter().chain(reserved).collect();
        keep_within(&mut all, BYTES_MAX * 2 / 3);
        all
    }

    /// Periods need a permission, and the other demands must not fail with them.
    pub(crate) fn on_periods_refused(&mut self, why: &str) {
        let problem = Problem {
            kind: ProblemKind::Security,
            severity: Severity::Warning,
            since: self.now.wall,
            subjects: Vec::new(),
            title: "Other frameworks can use nodes that are reserved or down".to_owned(),
            reason: format!(
                "The master does not let the batch framework reserve agents: {why}. Give its user the permission \
                 operate, and restart the framework."
            ),
            remedy: "proffer user list".to_owned(),
        };
        if !self.demands.periods.is_empty() {
            self.view.refused_periods.get_or_insert_with(|| Arc::new(problem));
        }
    }
}

/// None without hosts, because an empty list reserves all agents.
fn period_of(name: &str, Reservation { start, end, agents, .. }: &Reservation) -> Option<Demand> {
    let period = Unavailability { start: Wall(start.0), end: Some(Wall(end.0)) };
    let mut demand = during(format!("reservation {name}"), period);
    demand.hosts = Some(agents.clone());
    (!agents.is_empty()).then_some(demand)
}

fn during(id: String, period: Unavailability) -> Demand {
    let mut demand = Demand::new(id, &Resources::default(), 1);
    demand.period = Some(period);
    demand
}

/// Outages name exact hostnames. None without hosts, because a demand without constraints reserves all agents.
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
