//! Takes room back. A scheduler that releases tasks is asked. In a reclaimable role, the master also kills.

use super::{earmarks::Priority, fair_shares::FairShares};
use crate::Master;
use proto_types::{FrameworkId, KillPolicy, TaskKey, TaskStatus, demand::ReleaseRequest, scheduling::Event};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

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
        let mut chosen = if !self.demands.earmarks.is_empty() && has_sources() {
            self.choose_victims(shares)
        } else {
            BTreeMap::new()
        };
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

    fn reclaim(&mut self, key: TaskKey, grace: Duration) {
        let agent = self.frameworks.task(&key).and_then(|task| self.agents.get(&task.agent));
        for id in agent.into_iter().flat_map(|agent| &agent.earmarks).filter(|id| id.priority == Priority::Guarantee) {
            self.demands.earmarks[id].has_killed = true;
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
