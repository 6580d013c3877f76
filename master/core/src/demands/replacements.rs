//! Gives a demand the resources of the tasks that the demand replaces, as when a job preempts another job. The
//! framework only exchanges its own tasks, so it need not wait for frameworks with lower shares.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{Earmark, EarmarkId, Priority, need_of},
    pending::PendingDemand,
    placement::{Choice, EARMARKS_MAX, need_on, per_agent, tasks_in},
};
use crate::{agents::Agent, state::cluster::Cluster};
use proto_types::{AgentId, FrameworkId, Resources, Role, TaskId, TaskKey, resources::Quantities, time::Monotonic};
use std::collections::{BTreeMap, BTreeSet};

/// The resources that a framework's replaced tasks use, by role and agent.
type Replaced = BTreeMap<(Role, AgentId), Quantities>;

impl PendingDemand {
    /// How many of the demand's tasks have not yet been assigned the resources of an ended task or a replaced task.
    fn unreplaced(&self) -> u32 {
        let earmarked = self.earmarks.iter().filter(|id| id.priority == Priority::Replacement).count() as u32;
        if self.demand.all_at_once && earmarked > 0 {
            return 0;
        }
        self.demand.count.saturating_sub(earmarked + self.places)
    }

    /// Whether the demand replaces tasks, and could use the resources of those tasks now.
    fn may_replace(&self, now: Monotonic) -> bool {
        !self.demand.replaces.is_empty() && !self.demand.delayed && (self.refusals == 0 || self.retry_at <= now)
    }
}

impl Planner {
    /// Runs just before the master frees a task's resources. If a demand replaces the task, this passes the resources
    /// to the framework's replacement earmarks, so that unmet guarantees do not take them.
    pub(crate) fn leave_to_replacements(&mut self, agent: &AgentId, key: &TaskKey, resources: &Resources) {
        if self.earmarks.is_empty() {
            return;
        }
        let own: Vec<_> = self.replacements_on(agent, &key.framework).map(|(id, _)| id).collect();
        let names_task = |waiting: &PendingDemand| waiting.demand.replaces.contains(&key.task);
        if !self.earmarks.in_group(&own).filter_map(|earmark| self.demand_of(earmark)).any(names_task) {
            return;
        }
        let mut left = resources.quantities();
        for id in own {
            let earmark = &mut self.earmarks[id];
            let before = earmark.inherited.plus(&earmark.collected().minus(&earmark.inherited));
            let available = before.plus(&left);
            left = available.minus(&earmark.need);
            earmark.inherited = available.minus(&left);
        }
    }

    fn replacements_on(&self, agent: &AgentId, framework: &FrameworkId) -> impl Iterator<Item = (EarmarkId, &Earmark)> {
        let earmarks = self.earmarks.on(agent);
        earmarks.filter(|(id, earmark)| id.priority == Priority::Replacement && earmark.framework == *framework)
    }

    pub(super) fn earmark_replacements(&mut self, cluster: Cluster<'_>, framework: &FrameworkId) -> Vec<ClusterChange> {
        let now = cluster.now.monotonic;
        let mut changes = Vec::new();
        let due: Vec<_> = self.demands_of(framework).filter(|waiting| waiting.may_replace(now)).collect();
        if due.iter().all(|waiting| waiting.unreplaced() == 0) {
            return changes;
        }
        let replaced =
            replaced_room(cluster, framework, due.iter().flat_map(|waiting| &waiting.demand.replaces).collect());
        for id in due.iter().map(|waiting| waiting.demand.id.clone()).collect::<Vec<_>>() {
            let waiting = &self.lists[framework].waiting[&id];
            let choices = self.choose_replaced(cluster, framework, waiting, &replaced);
            if !choices.is_empty() {
                self.remove_earmarks(self.superseded_by(&choices, framework, waiting), &mut changes);
                if let Some(waiting) = self.demand_mut(framework, &id) {
                    waiting.obstacle = None;
                }
                self.add_chosen_earmarks(framework, &id, Priority::Replacement, choices, now, &mut changes);
            }
            let waiting = &self.lists[framework].waiting[&id];
            self.remove_earmarks(self.surplus_earmarks(cluster, waiting, &waiting.demand), &mut changes);
        }
        changes
    }

    /// Returns the existing earmarks that the new earmarks for `choices` make unnecessary. These are the demand's
    /// `small_places` on the chosen agents and, for a gang, all of its earlier earmarks.
    fn superseded_by(&self, choices: &[Choice], framework: &FrameworkId, waiting: &PendingDemand) -> Vec<EarmarkId> {
        let mut superseded = self.small_places(framework, waiting);
        superseded.retain(|id| choices.iter().any(|choice| choice.agent == self.earmarks[*id].agent));
        if waiting.demand.all_at_once {
            superseded.extend(&waiting.earmarks);
        }
        superseded
    }

    /// Returns the places (earmarks for the resources of ended tasks) that the demand replaces, but cannot start in. A
    /// new earmark has to combine such a place with more resources.
    fn small_places(&self, framework: &FrameworkId, waiting: &PendingDemand) -> Vec<EarmarkId> {
        let is_small = |place: &Earmark| waiting.names(place) && !waiting.can_start_in(&place.need);
        self.lists[framework].places.iter().copied().filter(|id| is_small(&self.earmarks[*id])).collect()
    }

    /// The resources on the agent that a new replacement earmark may not take. Some are needed by earlier earmarks for
    /// ended or replaced tasks, and the others have been collected for other frameworks' guarantees.
    fn not_for_replacement(&self, agent: &AgentId, framework: &FrameworkId) -> Quantities {
        let mut taken = Quantities::default();
        for (id, earmark) in self.earmarks.on(agent) {
            match id.priority {
                Priority::Place | Priority::Replacement => taken.join(&earmark.need),
                Priority::Guarantee if earmark.framework != *framework => taken.join(&earmark.collected()),
                _ => {}
            }
        }
        taken
    }

    /// Chooses the agents on which the demand's tasks will fit once the replaced tasks have ended. A gang may also use
    /// the other agents that its demand lists.
    fn choose_replaced(
        &self,
        cluster: Cluster<'_>,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        replaced: &Replaced,
    ) -> Vec<Choice> {
        let PendingDemand { demand, role, .. } = waiting;
        let of_demand = replaced_room(cluster, framework, demand.replaces.iter().collect());
        let places = self.small_places(framework, waiting);
        let mut own: BTreeSet<&AgentId> = self.earmarks.in_group(&places).map(|place| &place.agent).collect();
        own.extend(of_demand.keys().filter(|(task_role, _)| task_role == role).map(|(_, agent)| agent));
        let mut missing = waiting.unreplaced();
        let mut choices = Vec::new();
        if own.is_empty() || missing == 0 {
            return choices;
        }
        let further = demand.agents.iter().filter(|id| demand.all_at_once && !own.contains(id));
        for id in own.iter().copied().chain(further) {
            let is_usable = |agent: &&Agent| cluster.may_use(agent, framework) && demand.admits(id, &agent.info);
            let Some(agent) = cluster.agents.get(id).filter(is_usable) else { continue };
            let mut freed = replaced.get(&(role.clone(), id.clone())).cloned().unwrap_or_default();
            freed.join(&need_of(self.earmarks.in_group(&places).filter(|place| place.agent == *id)));
            let tasks = self.replacements_that_fit(cluster, framework, waiting, id, agent, &freed).min(missing);
            if tasks > 0 {
                missing -= tasks;
                let need = need_on(demand, id, agent);
                choices.push(Choice {
                    agent: id.clone(),
                    need,
                    tasks,
                    is_free: false,
                    moves_guarantees: true,
                    displaced: Vec::new(),
                });
            }
        }
        if demand.all_at_once && missing > 0 { Vec::new() } else { choices }
    }

    /// How many more of the demand's tasks fit into `freed` plus the agent's unused resources. If the framework is
    /// paused for leaving kept resources unused, its new tasks must fit into `freed` alone.
    fn replacements_that_fit(
        &self,
        cluster: Cluster<'_>,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        id: &AgentId,
        agent: &Agent,
        freed: &Quantities,
    ) -> u32 {
        let demand = &waiting.demand;
        let need = need_on(demand, id, agent);
        let room = freed.plus(&agent.keepable(&agent.unused, &waiting.role).quantities());
        let mut tasks = tasks_in(&need, &room.minus(&self.not_for_replacement(id, framework)));
        if cluster.now.monotonic < self.lists[framework].paused_until {
            let earmarked = need_of(self.replacements_on(id, framework).map(|(_, earmark)| earmark));
            tasks = tasks.min(tasks_in(&need, &freed.minus(&earmarked)));
        }
        let here = self.replacements_on(id, framework).filter(|(id, _)| waiting.earmarks.contains(id)).count() as u32;
        let mut most = per_agent(demand);
        if !demand.all_at_once {
            most = most.min(here + EARMARKS_MAX.saturating_sub(self.earmarks.count_on(id) as u32));
        }
        tasks.min(most.saturating_sub(here))
    }
}

fn replaced_room(cluster: Cluster<'_>, framework: &FrameworkId, ids: BTreeSet<&TaskId>) -> Replaced {
    let mut replaced = Replaced::new();
    for task in ids.into_iter().filter_map(|id| cluster.frameworks.get(framework)?.tasks.get(id)) {
        if task.charged {
            replaced.entry((task.role.clone(), task.agent.clone())).or_default().add(&task.resources());
        }
    }
    replaced
}
