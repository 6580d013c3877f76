//! Handles demands that reserve whole agents for one framework during a period, such as the advance reservations of the
//! batch framework. The masters store these demands. Otherwise, other frameworks could fill the reserved agents after a
//! failover, before the reserving scheduler has found the new leader.

use super::{Planner, change::ClusterChange};
use crate::state::cluster::Cluster;
use proto_types::{AgentId, FrameworkId, agent::Unavailability, demand::Demand, time::Wall};

/// The reservation of an agent takes effect this many milliseconds before the period begins. From then on, other
/// frameworks only get the agent for tasks that end before the period.
const LEAD_MS: u64 = 600_000;

struct Period<'a> {
    framework: &'a FrameworkId,
    demand: &'a Demand,
    times: Unavailability,
}

impl Period<'_> {
    fn reserved_from(&self) -> Wall {
        Wall(self.times.start.0.saturating_sub(LEAD_MS))
    }

    fn reserves_at(&self, now: Wall) -> bool {
        self.reserved_from() <= now && self.times.end.is_none_or(|end| now < end)
    }
}

fn periods(cluster: Cluster<'_>) -> Vec<Period<'_>> {
    let mut periods = Vec::new();
    for framework in &cluster.frameworks.with_periods {
        for demand in cluster.frameworks.get(framework).into_iter().flat_map(|found| &found.periods) {
            if let Some(times) = demand.period {
                periods.push(Period { framework, demand, times });
            }
        }
    }
    periods
}

pub(super) fn store_if_changed(cluster: Cluster<'_>, id: &FrameworkId, periods: Vec<Demand>) -> Option<ClusterChange> {
    let has_changed = cluster.frameworks.get(id)?.periods != periods;
    has_changed.then(|| ClusterChange::StorePeriods { framework: id.clone(), periods })
}

impl Planner {
    /// Whether the reservation for a period has begun or ended since `reserve_agents` last ran.
    pub(super) fn has_period_changed(&self, now: Wall) -> bool {
        self.next_period_change.is_some_and(|change| change <= now)
    }

    pub(crate) fn reserve_agents(&mut self, cluster: Cluster<'_>) -> Vec<ClusterChange> {
        let periods = periods(cluster);
        let times = periods.iter().flat_map(|period| [Some(period.reserved_from()), period.times.end]).flatten();
        self.next_period_change = times.filter(|time| *time > cluster.now.wall).min();
        cluster.agents.iter().filter_map(|(id, _)| self.reserve(cluster, &periods, id)).collect()
    }

    /// Decides again whether a period reserves this agent. The agent has just registered, so its attributes
    /// may have changed.
    pub(crate) fn reserve_agent(&mut self, cluster: Cluster<'_>, id: &AgentId) -> Vec<ClusterChange> {
        self.reserve(cluster, &periods(cluster), id).into_iter().collect()
    }

    /// Reserves the agent for the earliest period that is in effect and whose demand accepts the agent. Returns `None`
    /// if the agent's reservation stays the same.
    fn reserve(&mut self, cluster: Cluster<'_>, periods: &[Period<'_>], id: &AgentId) -> Option<ClusterChange> {
        let agent = cluster.agents.get(id)?;
        let current = periods.iter().filter(|period| period.reserves_at(cluster.now.wall));
        let period =
            current.filter(|period| period.demand.admits(id, &agent.info)).min_by_key(|period| period.reserved_from());
        match period {
            Some(period) => self.period_starts.insert(id.clone(), period.times.start),
            None => self.period_starts.remove(id),
        };
        let reserved_for = period.map(|period| (period.framework.clone(), period.demand.id.clone()));
        (agent.reserved_for != reserved_for).then(|| ClusterChange::Reserve { agent: id.clone(), reserved_for })
    }
}
