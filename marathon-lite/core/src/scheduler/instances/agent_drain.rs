//! Moves instances off draining agents. An instance stops when its replacement serves.
//!
//! Nothing here is stored. The master names the draining agents to every new leader, and the rest follows from the
//! instances.

use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
    scheduler::Marathon,
};
use proto_types::{AgentId, agent::Drain, drain::AgentNotices, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Instances are stopped this long before a drain's deadline, so that they can shut down before the master kills them.
const DEADLINE_LEAD: Duration = Duration::from_secs(10);

/// How often it is checked whether deadlines are near or replacements find no room.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The drains that the master has announced.
#[derive(Debug, Default)]
pub(crate) struct Drains {
    /// Each drain, with the time at which its instances stop even without a replacement.
    agents: BTreeMap<AgentId, (Drain, Option<Timestamp>)>,
    /// The apps and pods that had instances to move since the last check.
    moving: BTreeSet<PathId>,
    checked: Monotonic,
}

impl Drains {
    pub(crate) fn contains(&self, agent: &AgentId) -> bool {
        self.agents.contains_key(agent)
    }

    fn is_due(&self, agent: &AgentId, now: Timestamp) -> bool {
        self.agents.get(agent).and_then(|(_, stop_at)| *stop_at).is_some_and(|stop_at| stop_at <= now)
    }
}

impl Marathon {
    pub(crate) fn on_agent_notices(&mut self, all: AgentNotices) {
        if all.snapshot {
            let named: BTreeSet<&AgentId> = all.notices.iter().map(|notice| &notice.agent).collect();
            let ended: Vec<AgentId> = self.drains.agents.keys().filter(|id| !named.contains(id)).cloned().collect();
            ended.iter().for_each(|agent| self.end_agent_drain(agent));
        }
        for notice in all.notices {
            self.follow_agent(&notice.agent, &notice.agent_info);
            match notice.drain {
                Some(drain) => self.begin_agent_drain(&notice.agent, drain),
                None => self.end_agent_drain(&notice.agent),
            }
        }
    }

    fn begin_agent_drain(&mut self, agent: &AgentId, drain: Drain) {
        if self.drains.agents.get(agent).is_some_and(|(known, _)| *known == drain) {
            return;
        }
        let now = self.wall();
        let stop_at = drain.deadline.map(|deadline| {
            let left = Timestamp::from_millis(deadline.0).since(now);
            // Replacements get at least half of a short drain.
            now.after(left - DEADLINE_LEAD.min(left / 2))
        });
        self.drains.agents.insert(agent.clone(), (drain, stop_at));
        self.queue.agent_gone(agent);
        self.mark_instances(agent, Some(drain));
    }

    pub(crate) fn end_agent_drain(&mut self, agent: &AgentId) {
        if self.drains.agents.remove(agent).is_some() {
            self.mark_instances(agent, None);
        }
    }

    fn mark_instances(&mut self, agent: &AgentId, drain: Option<Drain>) {
        for instance in self.instances.on_agent(agent).cloned().collect::<Vec<_>>() {
            let is_job = || self.spec_of(&instance).is_some_and(|spec| spec.run_once().is_some());
            let has_to_go = drain.is_some_and(|drain| !(drain.let_jobs_finish && is_job()));
            if instance.on_draining_agent != has_to_go {
                self.instances.set_draining(&instance, has_to_go);
                self.dirty.insert(instance.app.clone());
            }
        }
    }

    pub(crate) fn watch_drains(&mut self) {
        if self.now.monotonic >= self.drains.checked + CHECK_EVERY {
            self.drains.checked = self.now.monotonic;
            self.dirty.append(&mut self.drains.moving);
        }
    }

    /// Stops the instances on draining agents that are replaced or cannot wait any longer.
    pub(crate) fn stop_leaving(&mut self, spec: &RunSpec) {
        let id = spec.id();
        let now = self.wall();
        if self.instances.counts(id).leaving == 0 {
            return;
        }
        self.drains.moving.insert(id.clone());
        // A new leader does not trust the stored health until it has heard from the instances.
        let is_informed = !self.must_delay_stops(id);
        let leaving = self.instances.of_app(id).filter(|one| one.is_leaving()).cloned();
        let (at_once, others): (Vec<_>, Vec<_>) =
            leaving.partition(|one| self.drains.is_due(&one.agent, now) || (is_informed && !one.serves()));
        at_once.iter().for_each(|instance| self.stop(&instance.id));
        if is_informed {
            let count = self.stoppable_count(spec) as usize;
            others.iter().take(count).for_each(|instance| self.stop(&instance.id));
        }
    }

    /// How many of the serving instances on draining agents can stop now.
    fn stoppable_count(&mut self, spec: &RunSpec) -> u32 {
        let wanted = self.needed(spec);
        let counts = self.instances.counts(spec.id());
        let (minimum, maximum) = spec.drain_bounds(wanted);
        let starting = self.instances.of_app(spec.id()).filter(|instance| instance.has_yet_to_serve()).count() as u32;
        let replaced = if maximum > wanted { (counts.wanted() - starting).saturating_sub(wanted) } else { u32::MAX };
        let spare = self.trusted_count(spec).saturating_sub(minimum).min(replaced);
        let is_settled = counts.stopping == 0 && starting == 0;
        if spec.is_exclusive() || spec.is_every_agent() {
            counts.leaving
        } else if spare > 0 || !is_settled || self.is_fallback_untried(spec.id()) || !self.has_no_room(spec.id()) {
            spare
        } else if counts.wanted() >= wanted {
            // The instance itself may be in the way, through a constraint on its rack or the limit of its role.
            1
        } else {
            counts.leaving
        }
    }

    /// How many instances may be launched beside those that still run on draining agents.
    pub(crate) fn launch_limit(&self, spec: &RunSpec) -> u32 {
        if self.instances.counts(spec.id()).leaving == 0 {
            return u32::MAX;
        }
        let (_, maximum) = spec.drain_bounds(self.needed(spec));
        maximum.saturating_sub(self.placed(spec))
    }
}
