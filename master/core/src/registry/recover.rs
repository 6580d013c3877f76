//! Rebuilds a master from the registry, and takes snapshots for it.

use super::adoption::Adoption;
use crate::{
    Config, Master,
    agents::{Agent, Agents, Reserved, generation::Generation, gone::GoneCause},
    allocator::{Allocator, RoundReport},
    demands::Planner,
    effect::{AgentState, output::Output},
    frameworks::{Framework, Frameworks, stored_state::store_owner},
    offers::Offers,
    roles::{Roles, Settings},
    state::{ids::IdGenerator, timers::Timers},
    tasks::history::History,
};
use coordination_core::StoreUsage;
use proto_types::{
    ClusterId, Epoch, FrameworkId, Now, Principal,
    agent::AdminState,
    registry::{Fact, RegistryChange},
    stored_state::SILENCE_TIMEOUT,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

impl Master {
    /// Builds the master for a new term from the registry's changes, which must come oldest first.
    #[must_use]
    pub fn recover(
        config: Config,
        cluster: ClusterId,
        epoch: Epoch,
        registry: impl IntoIterator<Item = RegistryChange>,
        now: Now,
    ) -> Self {
        let mut master = Self {
            store_usage: StoreUsage::new(config.store_budget),
            config,
            cluster,
            epoch,
            now,
            ids: IdGenerator::new(epoch),
            agents: Agents::default(),
            frameworks: Frameworks::default(),
            offers: Offers::default(),
            roles: Roles::default(),
            timers: Timers::default(),
            out: Output::default(),
            last_tick: None,
            last_round: RoundReport::default(),
            allocator: Allocator::default(),
            planner: Planner::default(),
            budgets: crate::budgets::Accounts::default(),
            history: History::default(),
            shared_resources: Default::default(),
            last_marked_unreachable: None,
            missing_agents: None,
            returns_needed: 0,
            unknown_users: Default::default(),
            last_removal: None,
            adoption: None,
            later_epoch: None,
            access: BTreeMap::new(),
            servers: BTreeMap::new(),
        };
        let mut remaining = BTreeMap::new();
        for change in registry {
            master.replay(change, &mut remaining);
        }
        master.migrate_reservations();
        master.agents.notices_due.clear();
        master.start_timers(&remaining);
        if !master.frameworks.with_periods.is_empty() {
            master.plan(Planner::reserve_agents);
        }
        master
    }

    fn replay(&mut self, change: RegistryChange, remaining: &mut BTreeMap<FrameworkId, Duration>) {
        match change.fact {
            Fact::ClusterAdopted { above } => {
                self.cancel_volume_removals();
                let until = self.now.monotonic + self.config.reregistration_timeout;
                match &mut self.adoption {
                    Some(adoption) => adoption.extend(above, until),
                    None => self.adoption = Some(Adoption::new(above, self.now.wall, until)),
                }
            }
            Fact::AgentAdmitted { agent: id, info } => match self.agents.change(&id) {
                Some(agent) => {
                    agent.info = info;
                    agent.principal = change.principal;
                }
                None => {
                    let agent = Agent::new(info, change.principal, AgentState::Recovered, self.now.wall);
                    self.agents.insert(id, agent);
                }
            },
            Fact::AgentMarkedUnreachable { agent: id, since } => {
                if let Some(agent) = self.agents.change(&id) {
                    agent.state = AgentState::Unreachable;
                    agent.since = since;
                    agent.marked_by = change.principal;
                }
            }
            Fact::AgentMarkedReachable { agent: id } => {
                if let Some(agent) = self.agents.change(&id) {
                    agent.state = AgentState::Recovered;
                    agent.since = self.now.wall;
                }
            }
            Fact::AgentGenerationSeen { agent: id, generation } => {
                if let Some(agent) = self.agents.change(&id) {
                    agent.generation = Generation::recovered(generation);
                }
            }
            Fact::AgentMarkedGone { agent: id, since, timed_out } => {
                self.agents.set_gone(&id, since, &change.principal, GoneCause::recovered(timed_out));
            }
            Fact::AgentForgotten { agent: id } => {
                self.agents.remove(&id);
                self.remember_forgotten_agent(&id);
            }
            Fact::AgentDeactivated { agent: id } => {
                self.agents.set_admin_state(&id, AdminState::Deactivated, &change.principal);
            }
            Fact::AgentReactivated { agent: id } => {
                self.agents.set_admin_state(&id, AdminState::Active, &change.principal)
            }
            Fact::AgentDrainBegun { agent: id, drain } => {
                self.agents.set_admin_state(&id, AdminState::Draining(drain), &change.principal);
            }
            Fact::AgentDrained { agent: id } => {
                let drain = self.agents.get(&id).and_then(|agent| agent.duty.drain()).unwrap_or_default();
                self.agents.set_admin_state(&id, AdminState::Drained(drain), &change.principal);
            }
            Fact::AgentMaintenanceScheduled { agent: id, unavailability } => {
                self.agents.set_unavailability(&id, Some(unavailability), &change.principal);
            }
            Fact::AgentMaintenanceEnded { agent: id } => self.agents.end_maintenance(&id, &change.principal),
            Fact::AgentReserved { agent: id, reservation, by_scheduler, framework } => {
                if let Some(agent) = self.agents.change(&id) {
                    let id = reservation.id.clone();
                    agent.reserve(
                        &id,
                        Some(Reserved { info: reservation, by: change.principal, by_scheduler, framework }),
                    );
                }
            }
            Fact::AgentUnreserved { agent: id, reservation } => {
                if let Some(agent) = self.agents.change(&id) {
                    agent.reserve(&reservation, None);
                }
            }
            Fact::AgentVolumesDiscarded { agent: id, volumes } => {
                if let Some(agent) = self.agents.change(&id) {
                    agent.discarded.extend(volumes);
                }
            }
            Fact::AgentVolumesWiped { agent: id, volumes } => {
                if let Some(agent) = self.agents.change(&id) {
                    for volume in &volumes {
                        agent.discarded.remove(volume);
                        agent.unreserved.remove(volume);
                    }
                }
            }
            Fact::FrameworkRegistered { info, incarnation, registered, drain_policy, periods } => {
                let Some(id) = info.id.clone() else { return };
                if !periods.is_empty() {
                    self.frameworks.with_periods.insert(id.clone());
                }
                match self.frameworks.change(&id) {
                    Some(framework) => {
                        framework.info = info;
                        framework.incarnation = incarnation;
                        framework.drain_policy = drain_policy;
                        framework.periods = periods;
                        if change.principal.is_verified() {
                            framework.pass_to_subscriber(change.principal);
                        }
                        self.frameworks.update_name_rank(&id);
                    }
                    None => {
                        let mut framework = Framework::new(info, incarnation, change.principal, registered);
                        framework.drain_policy = drain_policy;
                        framework.periods = periods;
                        self.frameworks.insert(id, framework);
                    }
                }
            }
            Fact::FrameworkNamed { framework: id, scheduler } => {
                if let Some(framework) = self.frameworks.change(&id) {
                    framework.named.get_or_insert_default().set_scheduler(scheduler);
                }
            }
            Fact::StateWritten { framework: id, version, changes } => {
                if let Some(named) = self.frameworks.change(&id).and_then(|framework| framework.named.as_mut()) {
                    named.state.apply(version, changes);
                }
            }
            Fact::FrameworkHandedOver { framework: id } => {
                if let Some(framework) = self.frameworks.change(&id) {
                    framework.first_owner = None;
                }
            }
            Fact::FrameworkDisconnected { framework, remaining: left } => drop(remaining.insert(framework, left)),
            Fact::FrameworkConnected { framework } => drop(remaining.remove(&framework)),
            Fact::FrameworkRemoved { framework } => {
                let removed = self.frameworks.remove(&framework);
                self.frameworks.has_removed_state |= removed.is_some_and(|removed| removed.named.is_some());
                self.remember_dead_framework(&framework);
            }
            Fact::AccessChanged { key, sealed } => self.apply_access_record(change.principal, key, sealed),
            Fact::ServerChanged(server) => self.apply_server_change(*server),
            Fact::RoleUpdated { role, weight_milli, limit, guarantee, reclaimable } => {
                self.roles.configure(&role, Settings { weight_milli, limit, guarantee, reclaimable }, change.principal);
            }
        }
    }

    /// Sets the timers of a new leader.
    ///
    /// Agents get up to `reregistration_timeout` to register again. A framework whose scheduler was connected gets its
    /// whole failover timeout, but at least `reregistration_timeout`. A framework that already had no scheduler only
    /// gets the rest of its failover timeout, which is in `remaining`.
    fn start_timers(&mut self, remaining: &BTreeMap<FrameworkId, Duration>) {
        let changed: Vec<_> = self.agents.iter().map(|(id, _)| id.clone()).collect();
        for id in changed {
            if let Some(agent) = self.agents.change(&id) {
                agent.recompute_total();
            }
        }
        self.await_agents();
        let unreachable: Vec<_> = self
            .agents
            .iter()
            .filter(|(_, agent)| agent.state == AgentState::Unreachable)
            .map(|(id, agent)| (id.clone(), self.gone_timeout_left(agent.since)))
            .collect();
        for (id, left) in unreachable {
            self.arm_gone_timeout(&id, left);
        }
        for id in self.agents.draining.clone() {
            self.arm_drain(&id);
        }
        let frameworks: Vec<_> =
            self.frameworks.iter().map(|(id, framework)| (id.clone(), framework.info.failover_timeout)).collect();
        for (id, timeout) in frameworks {
            // A framework that is not in `remaining` had a connected scheduler, which now has to find the new leader.
            // The scheduler gets at least as long for that as agents do, even if the failover timeout is shorter.
            let left = remaining.get(&id).copied().unwrap_or(timeout.max(self.config.reregistration_timeout));
            self.arm_failover(&id, left);
            self.subscribe_roles(&id);
            if let Some(framework) = self.frameworks.change(&id) {
                framework.is_expected = !remaining.contains_key(&id);
                self.store_usage.change(store_owner(&framework.principal), 0, framework.state_bytes(), self.now.wall);
            }
        }
        self.frameworks.expected_until = Some(self.now.monotonic + SILENCE_TIMEOUT);
        self.note_makers_of_reservations();
    }

    #[must_use]
    pub fn snapshot(&self) -> Vec<RegistryChange> {
        let mut changes = Vec::new();
        let mut push =
            |principal: &Principal, fact| changes.push(RegistryChange { principal: principal.clone(), fact });
        for fact in self.adoption.iter().flat_map(Adoption::facts).chain(self.server_facts()) {
            push(&Principal::anonymous(), fact);
        }
        for (key, (principal, sealed)) in &self.access {
            push(principal, Fact::AccessChanged { key: key.clone(), sealed: Some(Arc::clone(sealed)) });
        }
        for (role, node) in self.roles.iter() {
            let settings = node.settings();
            if settings != Settings::default() {
                push(&node.configured_by, settings.fact(role));
            }
        }
        for (id, agent) in self.agents.iter() {
            push(&agent.principal, Fact::AgentAdmitted { agent: id.clone(), info: Arc::clone(&agent.info) });
            if let Some(fact) = agent.generation.fact(id) {
                push(&Principal::anonymous(), fact);
            }
            let since = agent.since;
            match agent.state {
                AgentState::Unreachable => {
                    push(&agent.marked_by, Fact::AgentMarkedUnreachable { agent: id.clone(), since });
                }
                AgentState::Gone => {
                    for lost in agent.lost_reservations() {
                        push(&lost.by, lost.fact(id));
                    }
                    push(&agent.marked_by, agent.gone_cause.fact(id, since));
                }
                AgentState::Connected | AgentState::Disconnected | AgentState::Recovered => {}
            }
            let by = &agent.admin_state_by;
            if agent.duty == AdminState::Deactivated {
                push(by, Fact::AgentDeactivated { agent: id.clone() });
            }
            if let Some(drain) = agent.duty.drain() {
                push(by, Fact::AgentDrainBegun { agent: id.clone(), drain });
            }
            if matches!(agent.duty, AdminState::Drained(_)) {
                push(by, Fact::AgentDrained { agent: id.clone() });
            }
            if agent.state != AgentState::Gone {
                for reserved in agent.reservations.values() {
                    push(&reserved.by, reserved.fact(id));
                }
                if !agent.discarded.is_empty() {
                    let volumes = agent.discarded.iter().cloned().collect();
                    push(&Principal::anonymous(), Fact::AgentVolumesDiscarded { agent: id.clone(), volumes });
                }
            }
            if let Some(unavailability) = agent.unavailability {
                let fact = Fact::AgentMaintenanceScheduled { agent: id.clone(), unavailability };
                push(&agent.unavailability_by, fact);
            }
        }
        for (id, framework) in self.frameworks.by_name_rank() {
            for owner in framework.first_owner.iter().chain([&framework.principal]) {
                push(owner, framework.fact());
            }
            if let Some(named) = &framework.named {
                for fact in std::iter::once(named.fact(id)).chain(named.state.facts(id)) {
                    push(&framework.principal, fact);
                }
            }
            if let Some(away) = &framework.away {
                let remaining = away.deadline.since(self.now.monotonic);
                push(&framework.principal, Fact::FrameworkDisconnected { framework: id.clone(), remaining });
            }
        }
        changes
    }
}
