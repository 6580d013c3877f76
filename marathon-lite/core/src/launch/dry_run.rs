//! Launches in a dry run: a separate launch queue uses simulated offers, on copies of the instances and reservations.

use super::{
    KeptForApps, LaunchQueue, MatchInput, NewInstance, QueueItem, Secrets, Settings, UNUSED_OFFERS_MAX,
    explain::{self, shortage::describe_amounts},
    matching::needs::{Accepted, Needs, amounts_of},
    offers::take,
    queue::instance_counts::InstanceCounts,
};
use crate::{
    app::{PathId, Timestamp},
    constraints::AgentView,
    instances::Instance,
    reservations::{Claim, Reservations},
    run_spec::RunSpec,
};
use durable_core::dry_run::Scenario;
use imbl::OrdMap;
use proto_types::{AgentId, FrameworkId, Resource, Resources, Role, TaskId, demand::Demand};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The most rounds of offers for one role. Each looks at all agents, and makes at most one reservation on each.
const ROUNDS_MAX: usize = 200;

/// The copies that a dry run changes.
pub(crate) struct Simulation<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) secrets: Secrets<'a>,
    pub(crate) now: Timestamp,
    pub(crate) scenario: Scenario,
    pub(crate) instances: OrdMap<PathId, OrdMap<TaskId, Arc<Instance>>>,
    pub(crate) reservations: Reservations,
}

/// What became of the instances that an app or pod wanted.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// The agent of each instance that found a place, with the resources of each of its tasks.
    pub(crate) placed: Vec<(AgentId, Vec<Resources>)>,
    /// Why the others found none. Empty if all did.
    pub(crate) reason: String,
}

#[derive(Debug, thiserror::Error)]
#[error("each instance needs {needed}, but limits and guarantees leave role {role} only {left}")]
struct OverQuota {
    role: Role,
    needed: String,
    left: String,
}

type Outcomes = BTreeMap<PathId, Outcome>;

impl Simulation<'_> {
    /// Launches a number of instances of each app or pod, as far as there is room.
    pub(crate) fn launch(&mut self, wanted: &[(RunSpec, u32)], next_id: &mut dyn FnMut(&PathId) -> TaskId) -> Outcomes {
        let mut queues: BTreeMap<Role, LaunchQueue> = BTreeMap::new();
        for (spec, count) in wanted {
            let queue = queues.entry(self.settings.role_of(spec)).or_insert_with(|| self.empty_queue());
            queue.want(spec, *count, self.now);
            for attached in self.reservations.next_attached(spec, spec.instances() as usize, self.now) {
                self.reservations.put(attached);
            }
        }
        let mut outcomes = Outcomes::new();
        // One role after the other, because their offers would contain the same resources.
        for (role, mut queue) in queues {
            let is_cut_short = (0..ROUNDS_MAX)
                .all(|_| self.round(&mut queue, &role, next_id, &mut outcomes) && !queue.items.is_empty());
            for (id, item) in &queue.items {
                let outcome = outcomes.entry(id.clone()).or_default();
                if is_cut_short {
                    outcome.reason = format!("a dry run stops after {ROUNDS_MAX} rounds of offers");
                } else if outcome.reason.is_empty() {
                    outcome.reason = self.reason(item);
                }
            }
        }
        outcomes
    }

    /// Describes new instances beside the `existing` ones, so that the master can explain their room.
    pub(crate) fn demand(&self, spec: &RunSpec, count: u32, existing: &OrdMap<TaskId, Arc<Instance>>) -> Demand {
        let needs = Needs::new(spec, self.settings);
        let mut tally = InstanceCounts::new(spec);
        tally.update(existing);
        let agents = self.scenario.agents.iter();
        let refused = agents
            .filter(|(_, one)| tally.rules.evaluate(&AgentView::from(&*one.info), &tally.placed).broken.is_some());
        let is_alone = needs.one_per_agent || !needs.fixed_ports.is_empty();
        let mut demand = Demand::new(spec.id().as_str(), &Resources::default(), count as usize);
        demand.role = Some(self.settings.role_of(spec));
        demand.resources = needs.size();
        demand.excluded_agents = refused.map(|(id, _)| id.clone()).collect();
        demand.per_agent = if is_alone { Some(1) } else { tally.rules.per_agent() };
        demand
    }

    /// Counts an instance as one that has to move off a draining agent.
    pub(crate) fn mark_leaving(&mut self, instance: &Instance) {
        let leaving = Arc::new(Instance { on_draining_agent: true, ..instance.clone() });
        self.instances.entry(instance.app.clone()).or_default().insert(instance.id.clone(), leaving);
    }

    /// Forgets an instance. Its resources stay in use.
    pub(crate) fn remove(&mut self, instance: &Instance) {
        if let Some(instances) = self.instances.get_mut(&instance.app) {
            instances.remove(&instance.id);
        }
    }

    /// Ends an instance that was launched from `spec`, and frees its resources or its reservation.
    pub(crate) fn end(&mut self, instance: &Instance, spec: &RunSpec) {
        self.remove(instance);
        let role = self.settings.role_of(spec);
        let held = match instance.reservation.as_ref().and_then(|reservation| self.reservations.get(reservation)) {
            Some(reservation) => reservation.claim(spec, &role).info.makes(),
            None => self.held(instance, spec, &role),
        };
        self.give_back(&role, &instance.agent, &held);
    }

    /// The resources of an instance without data. They are not stored, so they are chosen as for a launch.
    fn held(&self, instance: &Instance, spec: &RunSpec, role: &Role) -> Resources {
        let chosen = self.scenario.agents.get(&instance.agent).and_then(|vacancy| {
            let mut used = vacancy.info.resources.usable_by(role).minus(&vacancy.free);
            take::take(&mut used, &spec.resources(), &instance.host_ports, Accepted::of(spec, self.settings))
        });
        let amounts = || amounts_of(spec).into_iter().map(|(name, amount)| Resource::scalar(name, amount)).collect();
        chosen.unwrap_or_else(amounts)
    }

    fn empty_queue(&self) -> LaunchQueue {
        // All agents are offered at once, so waiting brings no better one.
        let mut queue =
            LaunchQueue::new(Settings { preference_timeout: Duration::ZERO, ..self.settings.clone() }, BTreeMap::new());
        for (agent, vacancy) in &self.scenario.agents {
            queue.ports.see(agent, &vacancy.info.resources.ports());
        }
        queue
    }

    /// Offers everything once. Returns whether anything was launched or a reservation was made.
    fn round(
        &mut self,
        queue: &mut LaunchQueue,
        role: &Role,
        next_id: &mut dyn FnMut(&PathId) -> TaskId,
        outcomes: &mut Outcomes,
    ) -> bool {
        let Ok(framework) = FrameworkId::new("dry-run") else { return false };
        let input = MatchInput {
            now: self.now,
            instances: &self.instances,
            reservations: &self.reservations,
            // Rebalancing may return to an agent that has been repaired.
            restarts: &OrdMap::new(),
            secrets: self.secrets,
            may_use: &|_, _| true,
        };
        let uses = queue.use_offers(self.scenario.offers(&framework, role), &KeptForApps::new(), &input, next_id);
        let mut has_changed = false;
        for one in uses {
            if let Some(claim) = one.claim {
                let outcome = outcomes.entry(claim.reservation.placeholder.app.clone()).or_default();
                has_changed |=
                    self.make_reservation(role, claim).map_err(|reason| outcome.reason = reason.to_string()).is_ok();
            }
            for new in one.launched {
                let outcome = outcomes.entry(new.instance.app.clone()).or_default();
                has_changed = true;
                match self.start(role, new) {
                    Ok(place) => outcome.placed.push(place),
                    Err(reason) => outcome.reason = reason.to_string(),
                }
            }
        }
        has_changed
    }

    fn start(&mut self, role: &Role, new: NewInstance) -> Result<(AgentId, Vec<Resources>), OverQuota> {
        let NewInstance { instance, tasks, .. } = new;
        self.take(role, &instance.agent, &tasks.iter().flat_map(|task| task.resources.iter().cloned()).collect())?;
        let place = (instance.agent.clone(), tasks.iter().map(|task| task.resources.clone()).collect());
        self.instances.entry(instance.app.clone()).or_default().insert(instance.id.clone(), Arc::new(instance));
        Ok(place)
    }

    /// Makes or changes a reservation, as the master would.
    fn make_reservation(&mut self, role: &Role, Claim { reservation, info }: Claim) -> Result<(), OverQuota> {
        let is_of_reservation = |resource: &&Resource| {
            resource.kind.reservation.as_ref().is_some_and(|reserved| reserved.id.as_ref() == Some(&reservation.id))
        };
        let free = self.scenario.agents.get(reservation.agent()).into_iter().flat_map(|vacancy| vacancy.free.iter());
        let before: Resources = free.filter(is_of_reservation).cloned().collect();
        let had = before.as_registered();
        let needs = info.needs();
        self.take(role, reservation.agent(), &needs.minus(&had))?;
        self.give_back(role, reservation.agent(), &had.minus(&needs));
        self.scenario.take(reservation.agent(), &before);
        self.scenario.release(reservation.agent(), &info.makes());
        self.reservations.put(reservation);
        Ok(())
    }

    /// Takes resources of an agent, unless the role may not have them.
    fn take(&mut self, role: &Role, agent: &AgentId, resources: &Resources) -> Result<(), OverQuota> {
        if let Some(headroom) = self.scenario.headrooms.get_mut(role) {
            let needed = resources.unreserved().quantities();
            if !headroom.admit(&needed) {
                let needed = describe_amounts(needed.iter());
                let left = describe_amounts(headroom.iter());
                return Err(OverQuota { role: role.clone(), needed, left });
            }
            *headroom =
                headroom.iter().map(|(name, most)| (name.clone(), most.saturating_sub(needed.get(name)))).collect();
        }
        self.scenario.take(agent, resources);
        Ok(())
    }

    fn give_back(&mut self, role: &Role, agent: &AgentId, resources: &Resources) {
        if let Some(headroom) = self.scenario.headrooms.get_mut(role) {
            let freed = resources.unreserved().quantities();
            *headroom = headroom.iter().map(|(name, most)| (name.clone(), *most + freed.get(name))).collect();
        }
        self.scenario.release(agent, resources);
    }

    fn reason(&self, item: &QueueItem) -> String {
        let lacking = || explain::agents(item).join("; ");
        match (&item.blocked, self.scenario.agents.len()) {
            (Some(why), _) => why.clone(),
            (None, 0) if self.scenario.without.is_empty() => "no agent is active".to_owned(),
            (None, 0) => "no other agent is active".to_owned(),
            (None, ..=UNUSED_OFFERS_MAX) => lacking(),
            (None, agents) => format!("it fits on none of {agents} agents; in a sample of them, {}", lacking()),
        }
    }
}
