//! Tells the master what the framework waits for. Ticks do this, because a full cluster has no rounds.

pub(crate) mod agents;
mod layout;
mod periods;
mod preemptors;
mod waiting;

use crate::{
    Batch, Body, Job, View,
    scheduler::{placement::Shape, queue::GroupId, round::Turn},
};
use agents::ListedAgent;
use batch_api::{ANONYMOUS, JobId};
use proto_types::{
    AgentId, AgentInfo,
    constraints::{Constraint, Predicate},
    demand::{DEMANDS_MAX, Demand},
    resources::Quantities,
    time::{Monotonic, Wall},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The master refuses a list above 256 KiB.
const BYTES_MAX: usize = 240 << 10;

/// Demands are compared with the agents again after this time.
const REFRESH: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct Demands {
    /// Whether the next tick builds the list again.
    pub(crate) is_changed: bool,
    /// None: this leader has sent no list yet.
    stated: Option<Vec<Demand>>,
    first_list_due: Option<Monotonic>,
    waiting: BTreeMap<(GroupId, Arc<Shape>), waiting::Entry>,
    periods: Vec<Demand>,
    periods_expire: Monotonic,
    /// The master's latest list. Empty: it has not arrived.
    agents: BTreeMap<AgentId, ListedAgent>,
}

/// The demand that stands for a job and for equal ones behind it.
#[derive(Debug)]
pub(crate) struct DemandName {
    id: String,
    job: JobId,
    shape: Arc<Shape>,
}

impl Demands {
    pub(crate) fn id_of(&self, turn: &Turn) -> Option<&str> {
        self.waiting.get(&(turn.id, Arc::clone(&turn.shape))).map(|entry| entry.id.as_str())
    }

    pub(crate) fn set_agents(&mut self, agents: BTreeMap<AgentId, ListedAgent>) {
        if self.agents != agents {
            self.agents = agents;
            self.invalidate();
        }
    }

    /// The agents, or the rules for their use, have changed.
    pub(crate) fn invalidate(&mut self) {
        self.periods_expire = Monotonic::default();
        self.waiting.values_mut().for_each(|entry| entry.expires = Monotonic::default());
    }
}

impl View {
    /// The id of the demand that stands for a waiting job. None if the job is too far back in the queue.
    #[must_use]
    pub fn demand_of(&self, job: &Job) -> Option<&str> {
        let own = self.demands.iter().find(|name| name.job == job.id);
        own.or_else(|| self.demands.iter().find(|name| name.shape == job.shape)).map(|name| name.id.as_str())
    }

    /// The ids of the demands, the most important first.
    pub fn demand_ids(&self) -> impl Iterator<Item = &str> {
        self.demands.iter().map(|name| name.id.as_str())
    }

    /// When the room that the master keeps for the job is enough at the latest. Equal jobs behind it have no such time.
    #[must_use]
    pub fn latest_start(&self, job: JobId) -> Option<Wall> {
        self.starts.get(&self.demands.iter().find(|name| name.job == job)?.id).copied()
    }
}

impl Batch {
    pub(crate) fn needs_agents(&self) -> bool {
        !self.holds_offers && !self.queue.is_empty()
    }

    pub(crate) fn state_demands_on_tick(&mut self) {
        if self.view.subscribed && self.demands.is_changed && !self.awaits_queue() {
            self.state_demands();
        }
    }

    /// A new leader queues its jobs only after some checks. A list without them would free their kept room.
    /// The master forgets the former list after 10 s, so the wait is shorter.
    fn awaits_queue(&mut self) -> bool {
        self.demands.stated.is_none()
            && self.now.monotonic < *self.demands.first_list_due.get_or_insert(self.now.monotonic + REFRESH)
            && self.queue.is_empty()
            && self.view.unended().any(|job| job.tally.waiting() > 0)
    }

    /// A command that reserves or frees agents is answered after the call that tells the master.
    pub(crate) fn state_changed_periods(&mut self) {
        let is_invalidated = self.demands.periods_expire == Monotonic::default();
        if self.view.subscribed
            && is_invalidated
            && self.periods() != self.demands.periods
            && !(self.view.restore.is_checking() && self.awaits_queue())
        {
            self.state_demands();
            // The queue may still change because of the command.
            self.demands.is_changed = true;
        }
    }

    pub(crate) fn state_demands(&mut self) {
        self.demands.is_changed = false;
        if self.now.monotonic >= self.demands.periods_expire {
            self.demands.periods = self.periods();
            self.demands.periods_expire = self.now.monotonic + REFRESH;
        }
        self.view.refused_periods.take_if(|_| self.demands.periods.is_empty());
        let mut all = if self.view.refused_periods.is_some() { Vec::new() } else { self.demands.periods.clone() };
        all.extend(self.demands_of_preemptors());
        all.extend(self.demands_of_queue());
        keep_within(&mut all, BYTES_MAX);
        if self.demands.stated.as_ref() != Some(&all) {
            self.demands.stated = Some(all.clone());
            self.outbox.push(Body::SetDemands(all));
        }
    }

    /// The agents that the master has listed or offered.
    fn all_agents(&self) -> impl Iterator<Item = (&AgentId, &AgentInfo)> {
        let offered = self.known_agents.iter().filter(|(id, _)| !self.demands.agents.contains_key(*id));
        self.demands.agents.iter().map(|(id, one)| (id, &one.info)).chain(offered).map(|(id, info)| (id, &**info))
    }
}

/// The user in whose share the master counts the job.
fn owner_of(job: &Job) -> Option<String> {
    (job.user != ANONYMOUS).then(|| job.user.clone())
}

/// Drops the demands for which the earlier ones leave no room in the call.
fn keep_within(demands: &mut Vec<Demand>, mut bytes: usize) {
    demands.retain(|demand| {
        let left = bytes.checked_sub(size(demand));
        bytes = left.unwrap_or(bytes);
        left.is_some()
    });
    demands.truncate(DEMANDS_MAX);
}

/// An upper bound of a demand's bytes in the call.
fn size(demand: &Demand) -> usize {
    let agents = demand.agents.iter().chain(&demand.excluded_agents).map(|agent| agent.as_str().len() + 4);
    let tasks = demand.replaces.iter().map(|task| task.as_str().len() + 4);
    let amounts = |all: &Quantities| all.iter().map(|(name, _)| name.to_string().len() + 24).sum::<usize>();
    let by_agent = demand.resources_by_agent.iter().map(|(agent, all)| agent.as_str().len() + 8 + amounts(all));
    let resources = by_agent.chain([amounts(&demand.resources)]);
    let hosts = demand.constraints.iter().flatten().map(constraint_size).chain(demand.hosts.as_ref().map(String::len));
    let owner = demand.owner.as_ref().map_or(0, |owner| owner.len() + 4);
    80 + demand.id.len() + owner + agents.chain(tasks).chain(resources).chain(hosts).sum::<usize>()
}

/// The same for a constraint on the hostname.
const fn constraint_size(constraint: &Constraint) -> usize {
    match &constraint.predicate {
        Predicate::Equals(text) | Predicate::NotEquals(text) => text.len() + 12,
        Predicate::Exists | Predicate::NotExists => 12,
    }
}
