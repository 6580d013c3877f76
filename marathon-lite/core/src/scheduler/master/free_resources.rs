//! Asks the master whether there is really no room, before a serving instance is stopped for lack of it.
//!
//! Missing offers prove nothing, because another framework may hold them for a while. The launch queue also gets its
//! list of agents this way.

use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
    scheduler::{Body, DryRun, Marathon},
};
use durable_core::dry_run::{DemandProgress, Scenario};
use proto_types::time::Monotonic;
use std::{collections::BTreeSet, time::Duration};

/// The answer lists all agents, so the master is asked at most this often.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// How long a drain waits for a stalled demand. An update does not wait, because its new instance starts at once in the
/// room of the old one.
const STALLED_WAIT: Duration = Duration::from_secs(300);

/// The open question about free resources.
#[derive(Debug, Default)]
pub(crate) struct FreeResourcesQuery {
    /// The apps and pods that wait for an answer.
    waiting: BTreeSet<PathId>,
    next_at: Monotonic,
}

impl Marathon {
    /// Whether the master has confirmed that no agent has or gets room for another instance. If it has yet to answer,
    /// the app or pod is looked at again afterwards.
    pub(crate) fn is_cluster_full(&mut self, id: &PathId) -> bool {
        let is_full = self.queue.is_full(id, self.wall());
        if is_full.is_none() {
            self.free_resources_query.waiting.insert(id.clone());
        }
        is_full == Some(true)
    }

    /// Whether an app or pod has looked for a place for a while, and there is none.
    pub(crate) fn has_no_room(&mut self, id: &PathId) -> bool {
        self.subscribed && self.queue.finds_no_room(id, self.wall()) && self.is_cluster_full(id)
    }

    pub(crate) fn ask_for_free_resources(&mut self) {
        if self.now.monotonic < self.free_resources_query.next_at {
            return;
        }
        let wants_agents = self.subscribed && self.queue.take_agent_list_request();
        if self.free_resources_query.waiting.is_empty() && !wants_agents {
            return;
        }
        self.free_resources_query.next_at = self.now.monotonic + ASK_EVERY;
        let asked = self.wall();
        self.free_resources_query.waiting.retain(|id| self.queue.awaits_answer(id, asked));
        let items = self.free_resources_query.waiting.iter().filter_map(|id| self.queue.items().get(id));
        let mut roles: BTreeSet<_> = items.map(|item| self.config.launch.role_of(&item.spec)).collect();
        if wants_agents {
            roles.extend(self.roles());
        }
        if !roles.is_empty() {
            self.outbox.push(Body::ListFreeResources { asked, roles });
        }
    }

    pub(crate) fn on_free_resources(&mut self, asked: Timestamp, mut scenario: Scenario) {
        self.on_agents(asked, &scenario);
        let now = self.wall();
        self.queue.set_agent_list(&scenario.agents, now);
        // The list may show no better agent. The declined offer would only return with the master's next tick.
        if self.subscribed && self.queue.awaits_offer(now) {
            self.outbox.push(Body::Revive);
        }
        let answered = self.free_resources_query.waiting.iter().filter(|id| self.queue.awaits_answer(id, asked));
        let specs: Vec<RunSpec> = answered.filter_map(|id| Some(self.queue.items().get(id)?.spec.clone())).collect();
        let misses_agent = self.queue.misses_agent(|agent| scenario.agents.contains_key(agent));
        let demands = std::mem::take(&mut scenario.demands);
        let with_room = DryRun { view: &self.view, config: &self.config, now }.with_room(&specs, scenario);
        for id in specs.iter().map(RunSpec::id) {
            let progress = self.view.framework.as_ref().and_then(|own| demands.get(&(own.clone(), id.to_string())));
            let gets_room = progress.is_some_and(|progress| self.is_worth_waiting(id, *progress));
            self.queue.note_room(id, with_room.contains(id) || gets_room, misses_agent, now);
            self.free_resources_query.waiting.remove(id);
            self.dirty.insert(id.clone());
        }
    }

    /// Whether old instances stay while the master collects room for a new one.
    fn is_worth_waiting(&self, id: &PathId, progress: DemandProgress) -> bool {
        !progress.is_stalled
            || (self.instances.counts(id).leaving > 0 && self.queue.search_time(id, self.wall()) < STALLED_WAIT)
    }
}
