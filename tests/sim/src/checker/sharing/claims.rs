//! Room goes to the work that it was freed for: a place to the replacement, and a victim's room to the demand.

use super::{SharingHistory, cpus};
use crate::{
    checker::{Checker, TaskRecord, invariants::Invariant},
    kernel::hosts::AgentIndex,
};
use master_core::config::TICK;
use proto_types::{AgentInfo, FrameworkId, TaskId, TaskKey, demand::Demand, link::AgentLaunch};
use std::{collections::BTreeSet, time::Duration};

/// Covers the grace time or launch delay, and the wait for ports that are on offer to others.
const START_WITHIN: Duration = Duration::from_secs(20);

/// Room on one agent that belongs to a framework's next task of some size.
#[derive(Debug)]
pub(super) struct Claim {
    framework: FrameworkId,
    /// None for a place.
    demand: Option<String>,
    size: u64,
    agent: AgentIndex,
    /// The tasks that leave the room.
    sources: BTreeSet<TaskKey>,
    waited: Duration,
}

impl Claim {
    fn invariant(&self) -> Invariant {
        match self.demand {
            Some(_) => Invariant::AVictimsRoomReachesTheDemand,
            None => Invariant::AReplacementGetsItsPlace,
        }
    }

    fn describe(&self) -> String {
        let sources: Vec<String> = self.sources.iter().map(ToString::to_string).collect();
        let purpose = self.demand.as_deref().unwrap_or("its replacement");
        format!("the room of {} on {}, which is for {purpose}", sources.join(" and "), self.agent)
    }
}

impl SharingHistory {
    /// Places outlive a master, but demands and their room don't.
    pub(in crate::checker) fn term_begun(&mut self) {
        self.claims.retain(|claim| claim.demand.is_none());
    }

    pub(super) fn drop_claims_on(&mut self, agent: AgentIndex) {
        self.claims.retain(|claim| claim.agent != agent);
    }

    pub(super) fn drop_withdrawn_claims(&mut self, framework: &FrameworkId, demands: &[Demand]) {
        let is_withdrawn = |id: &String| demands.iter().all(|demand| demand.id != *id);
        self.claims.retain(|claim| claim.framework != *framework || !claim.demand.as_ref().is_some_and(is_withdrawn));
    }

    /// A framework has used its room even if the task never starts, as on an agent that has just crashed.
    pub(in crate::checker) fn master_launches(&mut self, launch: &AgentLaunch) {
        for task in &launch.launch.tasks {
            self.settle_claims(&launch.framework, cpus(&task.resources.quantities()));
        }
    }

    pub(super) fn settle_claims(&mut self, framework: &FrameworkId, size: u64) {
        for claim in self.claims.extract_if(.., |claim| claim.framework == *framework && claim.size == size) {
            self.replacements += u64::from(claim.demand.is_none());
            self.preemptions += u64::from(claim.demand.is_some());
        }
    }
}

impl Checker {
    /// An instance of a service is about to exit by itself.
    pub fn instance_exits(&mut self, key: &TaskKey) {
        // Each place has its own time, and a crash loop leaves one after the other.
        if let Some(account) = self.sharing.accounts.get_mut(&key.framework) {
            account.kept_unwanted = Duration::ZERO;
        }
        self.add_claim(key, key.framework.clone(), None, self.cpus_of(key));
    }

    /// The master has an agent kill tasks, on its own or for a scheduler.
    pub(in crate::checker) fn master_kills(&mut self, framework: &FrameworkId, tasks: &[TaskId], on_its_own: bool) {
        for task in tasks {
            let key = TaskKey { framework: framework.clone(), task: task.clone() };
            if on_its_own { self.task_reclaimed(&key) } else { self.task_preempted(&key) }
        }
    }

    /// The master stops a task on its own, which it may only do for a waiting service.
    fn task_reclaimed(&mut self, key: &TaskKey) {
        let services = self.sharing.demands().filter(|(_, demand)| demand.service && !demand.delayed);
        match services.enumerate().last() {
            // With several, nobody but the master knows for which one the task stops.
            Some((1.., _)) => {}
            Some((_, (id, demand))) => {
                self.add_claim(key, id.clone(), Some(demand.id.clone()), cpus(&demand.resources))
            }
            None if self.sharing.is_checked => {
                self.violate(
                    Invariant::AVictimsRoomReachesTheDemand,
                    format!("{key} is stopped, and no service waits"),
                );
            }
            None => {}
        }
    }

    /// A scheduler stops a task, perhaps for one of its demands.
    fn task_preempted(&mut self, key: &TaskKey) {
        let found = self.sharing.demands().find(|(id, one)| **id == key.framework && one.replaces.contains(&key.task));
        if let Some((id, demand)) = found {
            self.add_claim(key, id.clone(), Some(demand.id.clone()), cpus(&demand.resources));
        }
    }

    fn add_claim(&mut self, source: &TaskKey, framework: FrameworkId, demand: Option<String>, size: u64) {
        let record = self.evidence.tasks.get(source).filter(|record| self.sharing.is_checked && record.runs());
        let Some(agent) = record.and_then(|record| record.started).filter(|agent| !self.sharing.closed.contains(agent))
        else {
            return;
        };
        self.sharing.ending.insert(source.clone(), agent);
        let claims = &mut self.sharing.claims;
        match claims.iter_mut().find(|one| one.agent == agent && one.framework == framework && one.demand == demand) {
            Some(claim) => claim.sources.extend([source.clone()]),
            None => {
                let sources = [source.clone()].into();
                claims.push(Claim { framework, demand, size, agent, sources, waited: Duration::ZERO });
            }
        }
    }

    /// A task has started. The room that other frameworks claim on its agent must still be free, or about to be.
    pub(super) fn check_claims(&mut self, agent: AgentIndex, key: &TaskKey, info: &AgentInfo) {
        self.sharing.ending.retain(|task, _| self.evidence.tasks.get(task).is_some_and(TaskRecord::runs));
        let mut claims = self.sharing.claims.iter().filter(|claim| claim.agent == agent);
        let ending = self.sharing.ending.iter().filter(|(_, on)| **on == agent);
        let ending: u64 = ending.map(|(task, _)| self.cpus_of(task)).sum();
        let room = ending + cpus(&info.resources.minus(self.evidence.used_on(agent)).quantities());
        let owed = |claim: &Claim| claim.size.min(claim.sources.iter().map(|task| self.cpus_of(task)).sum());
        if let Some(claim) = claims.find(|claim| claim.framework != key.framework && owed(claim) > room) {
            self.violate(claim.invariant(), format!("{key} takes {}", claim.describe()));
        }
    }

    /// One more tick has passed in which the framework could have used its room.
    pub(super) fn age_claims(&mut self, framework: &FrameworkId) {
        // An app may wait for the kill of an instance whose agent is down.
        let delayed = self.sharing.demands().filter(|(_, demand)| demand.delayed && !self.sharing.closed.is_empty());
        let named: BTreeSet<TaskId> = delayed.flat_map(|(_, demand)| demand.replaces.iter().cloned()).collect();
        let own = self.sharing.claims.iter_mut().filter(|claim| claim.framework == *framework);
        own.filter(|claim| claim.sources.iter().all(|key| !named.contains(&key.task)))
            .for_each(|claim| claim.waited += TICK);
        if let Some(claim) = self.sharing.claims.iter().find(|claim| claim.waited > START_WITHIN) {
            self.violate(claim.invariant(), format!("nothing has started in {}", claim.describe()));
        }
    }
}
