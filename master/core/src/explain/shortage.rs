//! Finds out what blocks the tasks of a dry run or of a waiting demand.

use super::{Audience, count_of, list_faults};
use crate::{
    Master,
    agents::Agent,
    demands::{
        earmark::Earmark,
        holders::suits,
        placement::{need_on, tasks_in},
    },
};
use proto_types::{AgentId, FrameworkId, Resources, Role, demand::Demand, resources::Quantities, time::Wall};

/// To estimate a start time, the master examines the tasks of at most this many agents.
const TIMED_AGENTS_MAX: usize = 256;

/// The wanted tasks, which are the tasks whose waiting this module explains.
///
/// This module counts two further kinds of resources as free: resources that are on offer, and resources that the
/// master keeps for the framework of the wanted tasks.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    pub(super) master: &'a Master,
    pub(super) framework: &'a FrameworkId,
    pub(super) role: &'a Role,
    pub(super) demand: &'a Demand,
}

pub(super) struct Shortage<'a> {
    wanted: Wanted<'a>,
    /// How many of the wanted tasks do not fit on any agent.
    pub(super) missing: u32,
    /// The agents on which more of the wanted tasks would fit if running tasks ended.
    pub(super) busy: Vec<(&'a AgentId, &'a Agent)>,
    /// The agents on which the master keeps unused resources for the waiting tasks of other frameworks.
    kept: Vec<&'a AgentId>,
    /// The agents that another framework has reserved.
    reserved: Vec<&'a Agent>,
    /// The number of agents on which fewer wanted tasks fit because of other roles' guarantees.
    guaranteed: u32,
}

impl<'a> Wanted<'a> {
    /// Lists the active agents that are large enough for one task, and that the demand accepts.
    pub(super) fn agents(self) -> impl Iterator<Item = (&'a AgentId, &'a Agent)> {
        self.master.agents.starting_at(0).filter(move |(id, agent)| agent.may_be_offered() && self.suits(id, agent))
    }

    /// Describes the machine faults (conditions) of the agents that could run the tasks if they had no fault.
    pub(super) fn faults(self) -> Option<String> {
        let inactive = self.master.agents.iter().filter(|(id, agent)| !agent.may_be_offered() && self.suits(id, agent));
        list_faults(inactive.map(|(_, agent)| agent))
    }

    fn suits(self, id: &AgentId, agent: &Agent) -> bool {
        suits(self.master.as_cluster(), self.framework, self.role, self.demand, id, agent)
    }

    /// Finds out why `tasks` of the wanted tasks do not all fit. Returns `None` if they do fit. The search only
    /// examines the first `agents_max` suitable agents.
    pub(super) fn shortage(self, tasks: u32, agents_max: usize) -> Option<Shortage<'a>> {
        let busy = Vec::new();
        let kept = Vec::new();
        let reserved = Vec::new();
        let mut shortage = Shortage { wanted: self, missing: tasks, busy, kept, reserved, guaranteed: 0 };
        for (id, agent) in self.agents().take(agents_max) {
            shortage.add(id, agent);
            if shortage.missing == 0 {
                return None;
            }
        }
        Some(shortage)
    }

    fn tasks_in(self, id: &AgentId, agent: &Agent, room: &Quantities) -> u32 {
        tasks_in(&need_on(self.demand, id, agent), room).min(self.demand.per_agent.unwrap_or(u32::MAX))
    }

    fn usable(self, agent: &Agent, resources: &Resources) -> Quantities {
        agent.keepable(resources, self.role).quantities()
    }

    /// Computes how much of the resources `room` must stay free on this agent for the guarantees of other roles.
    ///
    /// The result is the larger of two amounts. The first is the part of the guarantees that the planner has assigned
    /// to this agent. The second is the part that the free resources of all other agents cannot cover.
    fn guaranteed_on(self, agent: &Agent, room: &Resources) -> Quantities {
        let Master { roles, agents, .. } = self.master;
        if !roles.has_guarantees() {
            return Quantities::default();
        }
        let mut elsewhere = agents.free.clone();
        elsewhere.subtract_unreserved(&agent.free);
        let placed = match roles.reclaimable(self.role) {
            Some(_) => Quantities::default(),
            None => agent.unused.minus(&agent.without_guarantees(agent.unused.clone(), self.role)).quantities(),
        };
        let needed = placed.plus(&roles.withheld_from(self.role).minus(&elsewhere).minus(&placed));
        // This computes the minimum of `needed` and the unreserved part of `room`. Guarantees never take reserved
        // resources.
        needed.minus(&needed.minus(&room.unreserved().quantities()))
    }

    fn earmarks_of_others(self, agent: &AgentId) -> impl Iterator<Item = &'a Earmark> + use<'a> {
        self.master
            .planner
            .earmarks()
            .on(agent)
            .map(|(_, earmark)| earmark)
            .filter(move |earmark| earmark.framework != *self.framework)
    }

    /// Lists the times at which running tasks on the agent will end. Each time is paired with how many more of the
    /// wanted tasks fit on the agent from then on.
    fn gains(self, id: &AgentId, agent: &Agent) -> Vec<(Wall, u32)> {
        let earlier = self
            .earmarks_of_others(id)
            .fold(self.guaranteed_on(agent, &agent.total), |sum, earmark| sum.plus(&earmark.need));
        let tasks = self.master.as_cluster().charged_tasks(agent);
        let mut ends: Vec<_> = tasks
            .filter_map(|(key, task)| {
                Some((self.master.planner.latest_end(self.master.as_cluster(), key, task)?, task))
            })
            .collect();
        ends.sort_by_key(|(end, _)| *end);
        let mut room = self.usable(agent, &agent.unused);
        let mut gains = Vec::new();
        for (end, task) in ends {
            let before = self.tasks_in(id, agent, &room.minus(&earlier));
            room.join(&self.usable(agent, &task.resources()));
            gains.push((end, self.tasks_in(id, agent, &room.minus(&earlier)) - before));
        }
        gains
    }
}

impl<'a> Shortage<'a> {
    fn add(&mut self, id: &'a AgentId, agent: &'a Agent) {
        let wanted = self.wanted;
        // Skip an agent in a partition that is closed to the user. The framework's explanation already
        // names such partitions.
        if wanted.master.budgets.closed_partition(wanted.framework, agent).is_some() {
            return;
        }
        if !agent.is_open_to(wanted.framework) {
            return self.reserved.push(agent);
        }
        let kept =
            wanted.earmarks_of_others(id).fold(Quantities::default(), |sum, earmark| sum.plus(&earmark.collected()));
        let unused = wanted.usable(agent, &agent.unused);
        let rooms =
            [unused.minus(&kept), unused.minus(&kept).minus(&wanted.guaranteed_on(agent, &agent.unused)), unused];
        let [unkept, allowed, unused] = rooms.map(|room| wanted.tasks_in(id, agent, &room));
        self.missing = self.missing.saturating_sub(allowed);
        self.guaranteed += u32::from(allowed < unkept);
        if unkept < unused {
            self.kept.push(id);
        }
        if unused < wanted.tasks_in(id, agent, &wanted.usable(agent, &agent.total)) {
            self.busy.push((id, agent));
        }
    }

    /// Says why the wanted tasks may not use resources that are free.
    pub(super) fn rules(&self, audience: &Audience) -> Vec<String> {
        let master = self.wanted.master;
        let kept = master.explain_kept(self.kept.iter().flat_map(|id| self.wanted.earmarks_of_others(id)), audience);
        let guaranteed = (self.guaranteed > 0)
            .then(|| format!("the free room on {} is guaranteed to other roles", count_of(self.guaranteed)));
        let reserved = master.explain_reserved(&self.reserved, audience);
        kept.map(|line| line.message).into_iter().chain(guaranteed).chain(reserved).collect()
    }

    /// Returns the time by which enough running tasks will have ended for all wanted tasks to fit. This assumes that no
    /// other work takes the freed resources.
    ///
    /// The time follows from the time limits of the running tasks. Returns `None` if too few of those tasks have a time
    /// limit.
    pub(super) fn end(&self) -> Option<Wall> {
        let agents = self.busy.iter().take(TIMED_AGENTS_MAX);
        let mut gains: Vec<_> = agents.flat_map(|(id, agent)| self.wanted.gains(id, agent)).collect();
        gains.sort_unstable();
        let mut missing = self.missing;
        gains.into_iter().find_map(|(time, tasks)| {
            missing = missing.saturating_sub(tasks);
            (missing == 0).then_some(time)
        })
    }
}
