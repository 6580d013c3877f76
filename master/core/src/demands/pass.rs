//! Defines the state that the stages of one planner pass share, and the small stages that begin and end a pass.

use super::{
    Planner,
    candidates::Occupancy,
    change::ClusterChange,
    earmark::{Priority, State},
    fair_shares::FairShares,
};
use crate::{
    config::TICK,
    state::{cluster::Cluster, collections::Map},
};
use proto_types::{AgentId, FrameworkId, resources::Quantities, time::Monotonic};

#[derive(Default)]
pub(super) struct Pass {
    pub(super) shares: FairShares,
    /// The resources in use on each agent that a search has visited. This cache lets a pass sum each
    /// agent's tasks only once.
    pub(super) occupancy: Map<AgentId, Occupancy>,
    /// The position in the table of agents at which the next search begins.
    pub(super) cursor: usize,
    /// How many agents, tasks and frameworks the searches have looked at. A limit on this number bounds the
    /// time of a pass.
    pub(super) steps: usize,
}

impl Planner {
    /// Begins a pass if one is due, and returns whether it has done so.
    pub(super) fn begin_pass(&mut self, now: Monotonic) -> bool {
        if now < self.next_pass {
            return false;
        }
        self.next_pass = now + TICK / 2;
        if std::mem::take(&mut self.have_roles_changed) {
            for waiting in self.lists.values_mut().flat_map(|list| list.waiting.values_mut()) {
                waiting.retry_at = now;
            }
        }
        true
    }

    /// The frameworks that have demands, or for which the planner keeps the resources of an ended task.
    pub(super) fn busy_frameworks(&self) -> Vec<FrameworkId> {
        let busy = self.lists.iter().filter(|(_, list)| !list.waiting.is_empty() || !list.places.is_empty());
        busy.map(|(id, _)| id.clone()).collect()
    }

    /// Computes the fair shares for the later stages. Skips the computation if no framework waits for resources.
    pub(super) fn divide_shares(&self, cluster: Cluster<'_>, pass: &mut Pass) -> Vec<ClusterChange> {
        let is_contested = self.demands().next().is_some()
            || (self.has_pools() && self.undeclared.values().any(|undeclared| undeclared.may_wait));
        if is_contested {
            pass.shares = FairShares::new(self, cluster);
        }
        pass.cursor = self.cursor;
        vec![ClusterChange::WeighServices(std::mem::take(&mut pass.shares.weights))]
    }

    /// Stores the results of this pass's searches. Also publishes which agents are blocked by tasks that may never end,
    /// for schedulers that choose agents themselves.
    pub(super) fn finish_search(&mut self, cluster: Cluster<'_>, pass: &Pass) -> Vec<ClusterChange> {
        self.cursor = pass.cursor;
        self.withhold_parts(&pass.shares);
        let mut changes = Vec::new();
        for (id, occupancy) in &pass.occupancy {
            if cluster.agents.get(id).is_some_and(|agent| agent.services.old != occupancy.old) {
                changes.push(ClusterChange::ShowOldTasks { agent: id.clone(), amounts: occupancy.old.clone() });
            }
        }
        changes
    }

    /// Decides for which demands the master ignores `offer_parts`, and does not offer the resources collected
    /// so far. Such offers bypass the allocator's ranking, so a framework could use them to run other tasks
    /// beyond its fair share.
    fn withhold_parts(&mut self, shares: &FairShares) {
        for (framework, list) in &mut self.lists {
            for waiting in list.waiting.values_mut().filter(|waiting| waiting.demand.offer_parts) {
                let mut collected = Quantities::default();
                let mut has_launched_others = false;
                for earmark in self.earmarks.of(waiting) {
                    collected.join(&earmark.collected());
                    has_launched_others |= list.last_launch > Some(earmark.made);
                }
                waiting.withholds_parts = waiting.earmarks.first().is_some_and(|id| id.priority > Priority::Guarantee)
                    && shares.has_competition()
                    && has_launched_others
                    && !shares.has_room_for(framework, &waiting.role, &collected);
            }
        }
    }

    /// Asks the master to try again to fill the earmarks and to offer their resources. The obstacle to an earlier
    /// attempt, such as a filter or a role's limit, can end without any change to the agent.
    pub(super) fn retry_earmarks(&mut self) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        for earmark in self.earmarks.values() {
            if earmark.state == State::Bounded {
                changes.push(ClusterChange::FillAgain(earmark.agent.clone()));
            }
            if !earmark.kept.is_empty() && (earmark.state >= State::Full || earmark.start.is_some()) {
                self.to_offer.insert(earmark.agent.clone());
            }
        }
        let demands = self.lists.values().flat_map(|list| list.waiting.values());
        for waiting in demands.filter(|waiting| waiting.demand.offer_parts) {
            for earmark in self.earmarks.of(waiting).filter(|earmark| !earmark.kept.is_empty()) {
                self.to_offer.insert(earmark.agent.clone());
            }
        }
        changes
    }
}
