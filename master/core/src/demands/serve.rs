//! Makes earmarks, which keep resources for waiting tasks. The demands are served in fair order.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{Priority, need_of},
    fair_shares::FairShares,
    pass::Pass,
    pending::{Obstacle, PendingDemand, Right},
    placement::{Choice, EARMARKS_MAX, Search},
    priority::{Claim, guaranteeing_role},
    sources::rank_of,
    timing::UPDATE_TIME,
};
use crate::state::cluster::Cluster;
use proto_types::{FrameworkId, Role, resources::Quantities};
use std::time::Duration;

/// A pass begins no further search after this many steps. Each visited agent, task or framework is one step.
const STEPS_MAX: usize = 20_000;
/// After a search finds nothing, the demand waits this long for each step that the search took. So one costly demand
/// cannot use up the steps of every pass.
const RETRY_PER_STEP: Duration = Duration::from_millis(2);

/// The earmarks that a demand gets.
struct Grant {
    priority: Priority,
    choices: Vec<Choice>,
}

impl Planner {
    /// Removes the earmarks that were made for a fair share, but that the role's guarantee would now cover. Later in
    /// the same pass, `serve` makes those earmarks again with the higher priority of a guarantee.
    pub(super) fn remove_newly_guaranteed(&mut self, cluster: Cluster<'_>, shares: &FairShares) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        if !cluster.roles.has_guarantees() {
            return changes;
        }
        let mut guaranteed = Vec::new();
        for group in self.demands().flat_map(|(_, waiting)| waiting.groups()) {
            let first = &self.earmarks[group[0]];
            if group[0].priority <= Priority::Guarantee || first.is_ready() {
                continue;
            }
            let need = need_of(self.earmarks.in_group(&group));
            let used_then = |role: &Role| shares.guarantee_used_by(role).plus(&need);
            if guaranteeing_role(cluster.roles, &first.role, &need, used_then).is_some() {
                guaranteed.push(group[0]);
            }
        }
        self.remove_earmarks(guaranteed, &mut changes);
        changes
    }

    /// Returns the demands that need more earmarks, each as a framework and a position in that framework's list. The
    /// first demand of every framework comes before the second demand of any framework. Within each such round, the
    /// framework with the smallest fraction of its fair share comes first.
    pub(super) fn demands_in_fair_order(&self, cluster: Cluster<'_>, shares: &FairShares) -> Vec<(FrameworkId, usize)> {
        let now = cluster.now.monotonic;
        let has_competition = shares.has_competition();
        let mut ranked = Vec::new();
        for (framework, list) in &self.lists {
            let mut turn = 0;
            for (index, waiting) in list.waiting.values().enumerate() {
                let is_due = waiting.missing() > 0
                    && waiting.earmarks.len() < EARMARKS_MAX as usize
                    && waiting.is_overdue(now)
                    && waiting.retry_at <= now
                    && (has_competition || now.since(waiting.progressed) >= UPDATE_TIME)
                    && cluster.roles.active_slot(&waiting.role, framework).is_some();
                if is_due {
                    ranked.push((turn, shares.rank(framework, &waiting.role), waiting.since, framework, index));
                    turn += 1;
                }
            }
        }
        ranked.sort_unstable();
        ranked.into_iter().map(|(.., framework, index)| (framework.clone(), index)).collect()
    }

    /// Makes earmarks for one demand, or records why the demand gets no earmark.
    pub(super) fn serve(
        &mut self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        framework: &FrameworkId,
        index: usize,
    ) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        if pass.steps >= STEPS_MAX {
            return changes;
        }
        let now = cluster.now.monotonic;
        let steps_before = pass.steps;
        let waiting = &self.lists[framework].waiting[index];
        let id = waiting.demand.id.clone();
        let grant = if waiting.demand.all_at_once || waiting.demand.whole_agents {
            self.grant_as_one(cluster, pass, framework, waiting)
        } else {
            self.grant_by_task(cluster, pass, framework, waiting)
        };
        let Some(waiting) = self.demand_mut(framework, &id) else {
            debug_assert!(false, "a search does not change the demands");
            return changes;
        };
        match grant {
            Ok(Grant { priority, choices }) => {
                waiting.obstacle = None;
                waiting.right.get_or_insert(Right::new(now));
                pass.shares.claim(framework, waiting, &total_need(&choices), priority);
                self.add_chosen_earmarks(framework, &id, priority, choices, now, &mut changes);
            }
            Err(obstacle) => {
                let has_earmarks = !waiting.earmarks.is_empty();
                waiting.obstacle = if has_earmarks { None } else { Some(obstacle) };
                if !has_earmarks && waiting.right.is_some() {
                    waiting.right = Some(Right::new(now));
                }
                waiting.retry_at = now + RETRY_PER_STEP * (pass.steps - steps_before) as u32;
            }
        }
        changes
    }

    /// Chooses agents for as many of the demand's tasks as can get earmarks of the same priority. For example, if a
    /// guarantee covers three of five tasks, the other two wait for a later pass.
    fn grant_by_task(
        &self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        framework: &FrameworkId,
        waiting: &PendingDemand,
    ) -> Result<Grant, Obstacle> {
        let size = &waiting.demand.resources;
        let priority_after = |earlier: u32| {
            self.priority(
                cluster,
                &pass.shares,
                Claim { framework, waiting, earlier: &size.times(earlier), need: size },
            )
        };
        let first = priority_after(0);
        let most = waiting.missing().min(EARMARKS_MAX - waiting.earmarks.len() as u32);
        let (priority, tasks) = match first {
            // The fair shares ignore a demand that fits no agent, so its framework can seem to have its full share. The
            // demand must still search, to notice when an agent fits. Success only clears `NoAgents`, because `first?`
            // below returns the error.
            Err(Obstacle::FairShare | Obstacle::Turn) if waiting.obstacle == Some(Obstacle::NoAgents) => {
                (Priority::FairShare, 1)
            }
            _ => (first?, (1..most).find(|earlier| priority_after(*earlier) != first).unwrap_or(most)),
        };
        let rank = rank_of(&pass.shares, framework, waiting, priority, &Quantities::default());
        let search = Search { framework, waiting, priority, rank, comparison: None };
        let choices = self.choose_agents(cluster, pass, &search, tasks)?;
        if choices.is_empty() {
            return Err(Obstacle::NoAgents);
        }
        Ok(Grant { priority: first?, choices })
    }

    /// Chooses agents for a gang, or for a task that needs a whole agent. The needed resources depend on the chosen
    /// agents, so this decides the priority a second time after the search.
    fn grant_as_one(
        &self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        framework: &FrameworkId,
        waiting: &PendingDemand,
    ) -> Result<Grant, Obstacle> {
        let tasks = waiting.tasks_at_once();
        let nothing = Quantities::default();
        let claim = Claim { framework, waiting, earlier: &nothing, need: &waiting.demand.resources.times(tasks) };
        let expected = match self.priority(cluster, &pass.shares, claim) {
            Err(Obstacle::FairShare | Obstacle::Turn) => Priority::FairShare,
            expected => expected?,
        };
        let rank = rank_of(&pass.shares, framework, waiting, expected, &nothing);
        let search = Search { framework, waiting, priority: expected, rank, comparison: None };
        let choices = self.choose_agents(cluster, pass, &search, tasks)?;
        if choices.is_empty() {
            return Err(Obstacle::NoAgents);
        }
        let is_free_gang = waiting.demand.all_at_once && choices.iter().all(|choice| choice.is_free);
        let priority = match self.priority(cluster, &pass.shares, Claim { need: &total_need(&choices), ..claim }) {
            // A gang may earmark free resources even beyond its fair share. It needs offers of all its agents at once,
            // and ordinary offers may never arrive together.
            Err(Obstacle::FairShare | Obstacle::Turn) if is_free_gang => Priority::FairShare,
            priority => priority?,
        };
        Ok(Grant { priority, choices })
    }
}

fn total_need(choices: &[Choice]) -> Quantities {
    let mut total = Quantities::default();
    for choice in choices {
        total.join(&choice.need.times(choice.tasks));
    }
    total
}
