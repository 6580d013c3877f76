//! Takes room back. A scheduler that releases tasks is asked. In a reclaimable role, the master also kills.

use super::{
    earmarks::Priority,
    fair_shares::FairShares,
    victims::{ExecutorKey, Victims},
};
use crate::Master;
use proto_types::{AgentId, FrameworkId, KillPolicy, TaskKey, TaskStatus, demand::ReleaseRequest, scheduling::Event};
use std::{collections::BTreeSet, time::Duration};

/// The grace period of a task whose scheduler has let the deadline pass.
const LAST_GRACE: Duration = Duration::from_secs(1);
/// The most requests in one event. The others follow when these tasks have ended.
const REQUESTS_MAX: usize = 2000;

impl Master {
    pub(super) fn ask_for_room(&mut self, shares: &FairShares) {
        let now = self.now.monotonic;
        self.demands
            .reclaimed
            .retain(|key, _| self.frameworks.task(key).is_some_and(|task| !task.state().is_terminal()));
        let has_sources = || self.roles.iter().any(|(_, node)| node.reclaimable.is_some()) || self.demands.has_pools();
        let Victims { tasks: mut chosen, executors } = if !self.demands.earmarks.is_empty() && has_sources() {
            self.choose_victims(shares)
        } else {
            Victims::default()
        };
        self.reclaim_executors(executors);
        for worker in self.demands.undeclared.values().flat_map(|one| &one.trial.workers) {
            chosen.entry(worker.clone()).or_default();
        }
        let before = std::mem::take(&mut self.demands.victims);
        for (key, grace) in chosen {
            match grace.map(|grace| before.get(&key).copied().flatten().unwrap_or(now + grace)) {
                Some(deadline) if deadline <= now => self.reclaim(key, LAST_GRACE),
                // Its scheduler would not hear a warning, so the task gets one: SIGTERM.
                Some(deadline) if !self.demands.releases_tasks(&key.framework) => {
                    self.reclaim(key, deadline.since(now))
                }
                deadline => drop(self.demands.victims.insert(key, deadline)),
            }
        }
        let after = &self.demands.victims;
        let changed = before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key));
        for framework in changed.map(|key| key.framework.clone()).collect::<BTreeSet<_>>() {
            self.send_release_requests(&framework);
        }
    }

    /// Shuts each of these down once its tasks have had their time.
    fn reclaim_executors(&mut self, mut executors: BTreeSet<ExecutorKey>) {
        executors.retain(|(agent, framework, id)| {
            self.agents.get(agent).is_some_and(|agent| agent.link.is_some())
                && !self.has_active_tasks(agent, framework, id)
        });
        let before = std::mem::take(&mut self.demands.reclaimed_executors);
        for (agent, framework, id) in executors.difference(&before) {
            if self.on_shutdown_executor(framework, agent, id.clone()).is_ok() {
                self.note_kill(agent);
            }
        }
        self.demands.reclaimed_executors = executors;
    }

    fn note_kill(&mut self, agent: &AgentId) {
        let earmarks = self.agents.get(agent).into_iter().flat_map(|agent| &agent.earmarks);
        for id in earmarks.filter(|id| id.priority == Priority::Guarantee) {
            self.demands.earmarks[id].has_killed = true;
        }
    }

    fn reclaim(&mut self, key: TaskKey, grace: Duration) {
        if let Some(agent) = self.frameworks.task(&key).map(|task| task.agent.clone()) {
            self.note_kill(&agent);
        }
        self.demands.reclaimed.insert(key.clone(), self.now.monotonic + grace);
        self.kill(vec![key], KillPolicy { drain: Some(Duration::ZERO), grace: Some(grace) });
    }

    pub(super) fn send_release_requests(&mut self, framework: &FrameworkId) {
        if self.demands.releases_tasks(framework) {
            let own = self.demands.victims.iter().filter(|(key, _)| key.framework == *framework).take(REQUESTS_MAX);
            let requests = own.map(|(key, kill)| {
                ReleaseRequest::new(key.task.clone(), kill.map(|kill| kill.since(self.now.monotonic)))
            });
            self.send_event(framework, None, Event::Release(requests.collect()));
        }
    }

    /// An agent of 0.3, or one that has restarted, does not report that a task was reclaimed.
    pub(crate) fn note_reclaim(&self, key: &TaskKey, status: &mut TaskStatus) {
        if self.demands.reclaimed.contains_key(key) {
            status.mark_reclaimed();
        }
    }
}
