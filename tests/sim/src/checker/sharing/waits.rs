//! Bounds how long a demand waits for room, and how long kept room waits for a task.

use super::{Account, cpus};
use crate::{
    agents::AgentHost,
    checker::invariants::Invariant,
    kernel::hosts::AgentIndex,
    schedulers::{
        FrameworkHost,
        behaviour::{Behaviour, FILLER_MILLI_CPUS},
    },
    world::World,
};
use master_core::{config::TICK, effect::AgentState};
use proto_types::{FrameworkId, Scalar, TaskKey, agent::AdminState, demand::Demand};
use std::time::Duration;

/// This time after a subscription does not count, because a new master collects room from the start. The master also
/// keeps the places that a returning agent reports for this long.
const RECOVERY: Duration = Duration::from_secs(10);
/// Three times the length of the longest task.
const WAIT_MAX: Duration = Duration::from_secs(36);
/// A place stays for 2 s after its scheduler has acknowledged the task's end.
const UNWANTED_MAX: Duration = Duration::from_secs(5);

impl World {
    /// Counts one tick of the leader for every framework that could launch tasks.
    pub(crate) fn check_sharing(&mut self) {
        if !self.checker.sharing.is_checked {
            return;
        }
        self.note_closed_agents();
        for index in 0..self.frameworks.len() {
            let framework = &self.frameworks[index];
            let Some(id) = framework.id.clone().filter(|id| self.has_recovered(framework, id)) else { continue };
            let size = self.size_owed(framework, &id);
            let (kept, offered) = self.kept_and_offered(framework, &id);
            let Some(account) = self.checker.sharing.accounts.get_mut(&id) else { continue };
            if self.kernel.now - self.checker.sharing.reopened < RECOVERY {
                account.kept_unwanted = Duration::ZERO;
            }
            for (invariant, detail) in [
                (Invariant::NoDemandWithinItsShareStarves, account.count_wait(size)),
                (Invariant::NoRoomIsKeptForNothing, account.count_kept(kept, offered)),
            ] {
                let Some(detail) = detail else { continue };
                self.checker.violate(invariant, format!("{} {detail}", framework.name));
            }
            self.checker.age_claims(&id);
        }
    }

    fn note_closed_agents(&mut self) {
        for (index, agent) in (0..).map(AgentIndex).zip(&self.agents) {
            let view = agent.id.as_ref().filter(|_| agent.core.is_some()).and_then(|id| self.model.agents.get(id));
            if !view.is_some_and(|view| view.state == AgentState::Connected && view.duty == AdminState::Active) {
                self.checker.sharing.agent_closed(index);
            } else if self.checker.sharing.closed.remove(&index) {
                self.checker.sharing.reopened = self.kernel.now;
            }
        }
    }

    fn open_agents(&self) -> impl Iterator<Item = &AgentHost> {
        let all = (0..).map(AgentIndex).zip(&self.agents);
        all.filter(|(index, _)| !self.checker.sharing.closed.contains(index)).map(|(_, agent)| agent)
    }

    fn has_recovered(&self, framework: &FrameworkHost, id: &FrameworkId) -> bool {
        framework.scheduler.is_some_and(|index| self.scheduler(index).subscribed)
            && self.model.frameworks.get(id).is_some_and(|view| view.connected)
            && self.checker.sharing.accounts.get(id).is_some_and(|one| self.kernel.now - one.subscribed >= RECOVERY)
    }

    /// The task size of the first demand, if that is feasible and within the share. The old scheduler always waits.
    fn size_owed(&self, framework: &FrameworkHost, id: &FrameworkId) -> Option<u64> {
        let running = self.agents.iter().map(|agent| self.cpus_running(agent, |key| key.framework == *id)).sum();
        // The tasks of a machine that has died count for the share until the master gives up its agent.
        let used = cpus(&self.model.frameworks[id].used).max(running);
        // The services alone can fill one agent.
        self.open_agents().nth(1)?;
        let left = self.share_of(framework).saturating_sub(used);
        if framework.behaviour == Behaviour::Filling {
            return (!self.faults_over && FILLER_MILLI_CPUS <= left).then_some(FILLER_MILLI_CPUS);
        }
        let is_owed = |demand: &&Demand| {
            let size = cpus(&demand.resources);
            let tasks = u64::from(if demand.all_at_once { demand.count } else { 1 });
            framework.behaviour.is_durable() && size * tasks <= left && self.slots_beside_services(size) >= tasks
        };
        // Later demands may wait for the first one, by the framework's own choice.
        let first = self.checker.sharing.accounts[id].declared.demands.iter().find(|demand| !demand.delayed);
        first.filter(is_owed).map(|demand| cpus(&demand.resources))
    }

    /// An equal part of the cluster, or the guarantee if that is more.
    fn share_of(&self, framework: &FrameworkHost) -> u64 {
        let total: u64 = self.open_agents().map(|agent| cpus(&agent.info.resources.quantities())).sum();
        let guarantee = self.settings.guarantee_of_services().filter(|_| framework.behaviour == Behaviour::Marathon);
        (total / self.frameworks.len() as u64).max(guarantee.map_or(0, Scalar::milli))
    }

    /// How many tasks of this size would fit if only the services ran.
    fn slots_beside_services(&self, size: u64) -> u64 {
        let services = |agent| self.cpus_running(agent, |key| self.checker.apps.can_serve(&key.task));
        let rooms = self.open_agents().map(|agent| cpus(&agent.info.resources.quantities()) - services(agent));
        rooms.filter_map(|room| room.checked_div(size)).sum()
    }

    fn cpus_running(&self, agent: &AgentHost, counts: impl Fn(&TaskKey) -> bool) -> u64 {
        agent.machine.running().filter(|key| counts(key)).map(|key| self.checker.cpus_of(key)).sum()
    }

    /// Kept room counts for the framework's role, although the framework neither uses it nor has an offer of it.
    fn kept_and_offered(&self, framework: &FrameworkHost, id: &FrameworkId) -> (u64, u64) {
        let allocated = self.model.roles.get(&framework.role).map_or(0, |role| cpus(&role.allocated));
        let view = &self.model.frameworks[id];
        (allocated.saturating_sub(cpus(&view.used) + cpus(&view.offered)), cpus(&view.offered))
    }
}

impl Account {
    fn count_wait(&mut self, size: Option<u64>) -> Option<String> {
        let size = size?;
        let waited = self.waits.entry(size).or_default();
        *waited += TICK;
        (*waited > WAIT_MAX).then(|| format!("has waited {waited:?} for {} cpus", Scalar::from_milli(size)))
    }

    fn count_kept(&mut self, kept: u64, offered: u64) -> Option<String> {
        let wanted = self.declared.demands.iter().map(|demand| cpus(&demand.resources) * u64::from(demand.count)).sum();
        let timers = [
            (&mut self.kept_unwanted, wanted, UNWANTED_MAX, "beyond its demands"),
            (&mut self.kept_unused, 0, WAIT_MAX, "without a launch"),
        ];
        timers.into_iter().find_map(|(time, allowed, longest, why)| {
            // An offer may contain kept room, so the time stands still during an offer.
            if kept > allowed {
                *time += TICK;
            } else if kept + offered <= allowed {
                *time = Duration::ZERO;
            }
            (*time > longest).then(|| format!("keeps {} cpus {why} for {time:?}", Scalar::from_milli(kept)))
        })
    }
}
