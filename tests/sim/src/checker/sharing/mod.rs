//! The invariants of a shared cluster. Only CPUs are scarce there, so all amounts are thousandths of a CPU.

mod claims;
mod waits;

use super::Checker;
use crate::kernel::{hosts::AgentIndex, time::Time};
use claims::Claim;
use proto_types::{
    AgentInfo, FrameworkId, ResourceName, TaskKey,
    demand::{Demand, SetDemands},
    resources::Quantities,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// What frameworks wait for, and the room that is owed to them.
#[derive(Debug, Default)]
pub struct SharingHistory {
    /// How many instances were replaced.
    pub replacements: u64,
    /// How many demands started after tasks were stopped for them.
    pub preemptions: u64,
    pub(crate) is_checked: bool,
    accounts: BTreeMap<FrameworkId, Account>,
    claims: Vec<Claim>,
    /// The tasks that leave room to claims. They may outlast their own claim, and then leave it to others.
    ending: BTreeMap<TaskKey, AgentIndex>,
    /// The agents that are down or out of service.
    closed: BTreeSet<AgentIndex>,
    /// When one of them has last returned.
    reopened: Time,
}

#[derive(Debug, Default)]
struct Account {
    subscribed: Time,
    declared: SetDemands,
    /// How long it has waited within its share, by the size of the task.
    waits: BTreeMap<u64, Duration>,
    /// How long the master has kept room for it without a launch, and how long more room than it demands.
    kept_unused: Duration,
    kept_unwanted: Duration,
}

fn cpus(amounts: &Quantities) -> u64 {
    amounts.get(&ResourceName::Cpus).milli()
}

impl SharingHistory {
    pub(super) fn subscribed(&mut self, now: Time, framework: &FrameworkId) {
        let account = self.accounts.entry(framework.clone()).or_default();
        account.subscribed = now;
        account.declared.version = 0;
        // The recovery is not watched, so room that is kept after it may be other room.
        account.kept_unwanted = Duration::ZERO;
    }

    /// The room on this agent is lost, and gangs lose all theirs with it. So waits begin anew.
    pub(crate) fn agent_closed(&mut self, agent: AgentIndex) {
        if self.closed.insert(agent) {
            self.drop_claims_on(agent);
            for account in self.accounts.values_mut() {
                account.waits = BTreeMap::new();
                account.kept_unused = Duration::ZERO;
            }
        }
    }

    pub(super) fn demands_set(&mut self, framework: &FrameworkId, call: &SetDemands) {
        let account = self.accounts.entry(framework.clone()).or_default();
        if self.is_checked && account.declared.version <= call.version {
            account.declared = call.clone();
            self.drop_withdrawn_claims(framework, &call.demands);
        }
    }

    fn demands(&self) -> impl Iterator<Item = (&FrameworkId, &Demand)> {
        self.accounts.iter().flat_map(|(id, account)| account.declared.demands.iter().map(move |demand| (id, demand)))
    }
}

impl Checker {
    fn cpus_of(&self, key: &TaskKey) -> u64 {
        cpus(&self.evidence.resources(key).quantities())
    }

    pub(super) fn shared_task_started(&mut self, agent: AgentIndex, key: &TaskKey, info: &AgentInfo) {
        let size = self.cpus_of(key);
        if let Some(account) = self.sharing.accounts.get_mut(&key.framework) {
            account.waits.remove(&size);
            account.kept_unused = Duration::ZERO;
        }
        self.check_claims(agent, key, info);
        self.sharing.settle_claims(&key.framework, size);
    }
}
