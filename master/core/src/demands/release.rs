//! Takes resources back from running tasks. The master asks cooperating frameworks (pools) to end tasks, and kills
//! tasks of reclaimable roles.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{EarmarkId, Priority},
    fair_shares::FairShares,
    victims::{ExecutorKey, Victims},
};
use crate::state::cluster::Cluster;
use proto_types::{AgentId, FrameworkId, TaskKey, demand::ReleaseRequest, time::Monotonic};
use std::{collections::BTreeSet, time::Duration};

/// The grace period when the master kills a task because the scheduler did not end the task by the deadline.
const LAST_GRACE: Duration = Duration::from_secs(1);
/// One event asks a scheduler to end at most this many tasks. The remaining requests follow when those
/// tasks have ended.
const REQUESTS_MAX: usize = 2000;

impl Planner {
    /// Chooses the tasks that must end to free resources for earmarks. Each pass chooses from scratch, so the master
    /// withdraws a request as soon as the task's resources are no longer needed.
    pub(super) fn take_room_back(&mut self, cluster: Cluster<'_>, shares: &FairShares) -> Vec<ClusterChange> {
        let now = cluster.now.monotonic;
        self.review_trials(cluster, shares);
        self.reclaimed.retain(|key, _| cluster.frameworks.task(key).is_some_and(|task| !task.state().is_terminal()));
        let has_sources = || cluster.roles.iter().any(|(_, node)| node.reclaimable.is_some()) || self.has_pools();
        let Victims { mut tasks, executors } = if !self.earmarks.is_empty() && has_sources() {
            self.choose_victims(cluster, shares)
        } else {
            Victims::default()
        };
        let mut changes = Vec::new();
        self.reclaim_executors(cluster, executors, &mut changes);
        for worker in self.undeclared.values().flat_map(|scheduler| &scheduler.trial.workers) {
            tasks.entry(worker.clone()).or_default();
        }
        let before = std::mem::take(&mut self.victims);
        for (key, grace) in tasks {
            let earlier_deadline = before.get(&key).copied().flatten();
            match grace.map(|grace| earlier_deadline.unwrap_or(now + grace)) {
                Some(deadline) if deadline <= now => changes.push(self.reclaim(cluster, key, LAST_GRACE)),
                // This scheduler does not end tasks on request. So the master starts the kill now, and the task has the
                // time until the deadline to react to SIGTERM.
                Some(deadline) if !self.releases_tasks(&key.framework) => {
                    changes.push(self.reclaim(cluster, key, deadline.since(now)));
                }
                deadline => _ = self.victims.insert(key, deadline),
            }
        }
        let changed = before.keys().chain(self.victims.keys()).filter(|key| before.get(*key) != self.victims.get(*key));
        for framework in changed.map(|key| &key.framework).collect::<BTreeSet<_>>() {
            changes.extend(self.request_releases(framework, now));
        }
        changes
    }

    /// Shuts down each of the `executors` as soon as it has no active tasks left.
    fn reclaim_executors(
        &mut self,
        cluster: Cluster<'_>,
        mut executors: BTreeSet<ExecutorKey>,
        changes: &mut Vec<ClusterChange>,
    ) {
        executors.retain(|(agent, framework, id)| {
            cluster.agents.get(agent).is_some_and(|agent| agent.link.is_some())
                && !cluster.has_active_tasks(agent, framework, id)
        });
        let before = std::mem::take(&mut self.reclaimed_executors);
        for executor in executors.difference(&before) {
            self.note_kill(&executor.0);
            changes.push(ClusterChange::ShutDownExecutor(executor.clone()));
        }
        self.reclaimed_executors = executors;
    }

    fn note_kill(&mut self, agent: &AgentId) {
        let guaranteed = self.earmarks.ids_on(agent).filter(|id| id.priority == Priority::Guarantee);
        for id in guaranteed.collect::<Vec<_>>() {
            self.earmarks[id].has_killed = true;
        }
    }

    fn reclaim(&mut self, cluster: Cluster<'_>, key: TaskKey, grace: Duration) -> ClusterChange {
        if let Some(task) = cluster.frameworks.task(&key) {
            self.note_kill(&task.agent);
        }
        self.reclaimed.insert(key.clone(), cluster.now.monotonic + grace);
        ClusterChange::Kill { task: key, grace }
    }

    /// Sends the current requests to end tasks again, because a new session has not received the earlier events.
    pub(super) fn repeat_release_requests(&self, cluster: Cluster<'_>, framework: &FrameworkId) -> Vec<ClusterChange> {
        if !self.victims.keys().any(|key| key.framework == *framework) {
            return Vec::new();
        }
        self.request_releases(framework, cluster.now.monotonic).into_iter().collect()
    }

    /// Builds the event that lists all tasks which the framework should end. Returns `None` if the framework's
    /// scheduler would not understand the event.
    fn request_releases(&self, framework: &FrameworkId, now: Monotonic) -> Option<ClusterChange> {
        if !self.releases_tasks(framework) {
            return None;
        }
        let mut requests = Vec::new();
        for (key, kill) in self.victims.iter().filter(|(key, _)| key.framework == *framework).take(REQUESTS_MAX) {
            requests.push(ReleaseRequest::new(key.task.clone(), kill.map(|kill| kill.since(now))));
        }
        Some(ClusterChange::RequestReleases { framework: framework.clone(), requests })
    }

    /// Whether the master is killing the task to meet a guarantee.
    pub(crate) fn is_reclaimed(&self, key: &TaskKey) -> bool {
        self.reclaimed.contains_key(key)
    }

    #[cfg(test)]
    pub(crate) fn is_asked_to_end(&self, key: &TaskKey) -> bool {
        self.victims.contains_key(key)
    }

    /// Whether the master has told, or will tell, a task or executor to stop on any agent of these earmarks.
    pub(super) fn awaits_victims(&self, cluster: Cluster<'_>, group: &[EarmarkId]) -> bool {
        self.earmarks.in_group(group).any(|earmark| self.has_victims_on(cluster, &earmark.agent))
    }

    fn has_victims_on(&self, cluster: Cluster<'_>, id: &AgentId) -> bool {
        if self.reclaimed_executors.iter().any(|(agent, ..)| agent == id) {
            return true;
        }
        let has_deadline = |key| self.victims.get(key).is_some_and(Option::is_some);
        cluster.agents.get(id).is_some_and(|agent| {
            cluster.charged_tasks(agent).any(|(key, task)| agent.is_stopping(key, task) || has_deadline(key))
        })
    }
}
