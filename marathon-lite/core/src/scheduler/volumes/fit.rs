//! Refuses a change with which an instance could not start beside its data. The old instance would be stopped first.

use crate::{
    app::PathId,
    constraints::{AgentView, Placed, Rules},
    group::Root,
    json::Refusal,
    launch::{growth, unmet_need},
    reservations::Status,
    run_spec::RunSpec,
    scheduler::{Edit, Marathon, View, deploys},
};
use access::Identity;
use durable_core::dry_run::Scenario;
use proto_types::{AgentId, ResourceName, Role, Scalar, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// What was free on an agent counts for this long. An older description is left over from an earlier edit.
const FREE_VALID_FOR: Duration = Duration::from_secs(10);

/// The agents with volumes, as the master described them before the latest edit that concerned one.
#[derive(Debug, Default)]
pub(crate) struct VolumeAgents {
    pub(crate) scenario: Scenario,
    pub(crate) described_at: Monotonic,
}

impl View {
    /// The agents with volumes in use, if this edit may change how an app or pod with one runs.
    #[must_use]
    pub fn volume_agents_for(&self, caller: &Identity, edit: &Edit) -> BTreeSet<AgentId> {
        let attached =
            || self.reservations.iter().filter(|one| one.status == Status::Attached).map(|one| &one.placeholder);
        let only_scales =
            edit.body().and_then(|body| body.as_object()).is_some_and(|body| body.keys().eq(["instances"]));
        let only_removes = matches!(edit, Edit::DeleteApp(_) | Edit::DeletePod(_) | Edit::DeleteGroup(_));
        if attached().next().is_none() || only_scales || only_removes {
            return BTreeSet::new();
        }
        let named = edit.named();
        let named: BTreeSet<&PathId> = named.specs.iter().chain(&named.groups).collect();
        let is_named =
            |app: &PathId| std::iter::successors(Some(app.clone()), PathId::parent).any(|id| named.contains(&id));
        let is_touched = attached().any(|instance| is_named(&instance.app) && deploys(caller, &instance.app).is_ok());
        attached().filter(|_| is_touched).map(|instance| instance.agent.clone()).collect()
    }
}

/// The field that cannot work, and the reason.
type Unmet = (String, String);

/// How much more than now the apps of one edit need, on each agent and in each role.
#[derive(Default)]
struct Growth {
    on_agents: BTreeMap<(AgentId, ResourceName), Scalar>,
    in_roles: BTreeMap<(Role, ResourceName), Scalar>,
}

impl Growth {
    fn add(&mut self, more: &[(ResourceName, Scalar)], agent: &AgentId, role: &Role, room: &Scenario) -> Option<Unmet> {
        let free = room.agents.get(agent)?.free.unreserved();
        more.iter().find_map(|(name, more)| {
            let add = |sum: &mut Scalar| {
                *sum = Scalar::from_milli(sum.milli().saturating_add(more.milli()));
                *sum
            };
            let on_agent = add(self.on_agents.entry((agent.clone(), name.clone())).or_default());
            let in_role = add(self.in_roles.entry((role.clone(), name.clone())).or_default());
            let free = free.scalar(name);
            let headroom = room.headrooms.get(role).and_then(|all| all.get(name));
            let why = if on_agent > free {
                format!("the change needs {on_agent} {name} more, and the agent has {free} free; stop other work there first")
            } else {
                let left = headroom.filter(|left| in_role > *left)?;
                format!("the change needs {in_role} {name} more, but limits and guarantees leave role {role} only {left}")
            };
            Some((format!("/{name}"), why))
        })
    }
}

impl Marathon {
    /// Agents that the master has not described count as large enough.
    pub(crate) fn check_volume_agents(&self, target: &Root) -> Result<(), Refusal> {
        let mut total = Growth::default();
        for id in self.view.reservations.apps() {
            let Some((old, new)) = RunSpec::find(&self.view.root, id).zip(RunSpec::find(target, id)) else { continue };
            if new.instances() > 0 && new.config_version() != old.config_version() {
                self.check_conditions(&new)?;
            }
            if new.instances() > 0 && !new.runs_the_same_as(&old) {
                self.check_change(&old, &new, target, &mut total)?;
            }
        }
        Ok(())
    }

    fn is_description_recent(&self) -> bool {
        self.now.monotonic.since(self.volume_agents.described_at) < FREE_VALID_FOR
    }

    /// A broken agent would not even start an unchanged instance again.
    fn check_conditions(&self, spec: &RunSpec) -> Result<(), Refusal> {
        let attached = self.view.reservations.having(spec.id(), Status::Attached);
        let mut unfit = attached.filter_map(|one| self.volume_agents.scenario.unfit.get(&one.placeholder.agent));
        let found = unfit.find_map(|agent| Some((&agent.hostname, spec.condition_against(&agent.conditions)?)));
        let Some((host, condition)) = found.filter(|_| self.is_description_recent()) else { return Ok(()) };
        let id = spec.id();
        let title = condition.kind.title();
        let why = &condition.message;
        Err(Refusal::invalid(
            "/",
            format!("{id} could not start on {host}, where its volume is: the agent {title}. {why}"),
        ))
    }

    fn check_change(&self, old: &RunSpec, new: &RunSpec, target: &Root, total: &mut Growth) -> Result<(), Refusal> {
        let id = new.id();
        let role = self.view.settings.role_of(new);
        let room = &self.volume_agents.scenario;
        let is_recent = self.is_description_recent();
        let mut counts: BTreeMap<&AgentId, u64> = BTreeMap::new();
        for reservation in self.view.reservations.having(id, Status::Attached) {
            *counts.entry(&reservation.placeholder.agent).or_default() += 1;
        }
        let old_rules = Rules::new(old.constraints());
        let new_rules = Rules::new(new.constraints());
        let mut old_placed = Placed::new(&old_rules);
        let mut new_placed = Placed::new(&new_rules);
        for (agent, count) in counts {
            let Some(described) = room.agents.get(agent) else { continue };
            let place = AgentView::from(&*described.info);
            let was_excluded = first_broken(&old_rules, &mut old_placed, &place, count).is_some();
            let broken = first_broken(&new_rules, &mut new_placed, &place, count).filter(|_| !was_excluded);
            let is_taken = |port| self.keeps_port(agent, port, id, target);
            let unmet = broken
                .map(|index| (constraints_field(new), why_excluded(new, index)))
                .or_else(|| unmet_need(old, new, &described.info.resources, is_taken))
                .or_else(|| total.add(&growth(old, new, count), agent, &role, room).filter(|_| is_recent));
            if let Some((field, why)) = unmet {
                let host = &described.info.hostname;
                return Err(Refusal::invalid(
                    field,
                    format!("{id} could not start on {host}, where its volume is: {why}"),
                ));
            }
        }
        Ok(())
    }

    /// Whether another app than `changed` has this port of an agent, and is not about to give it up.
    fn keeps_port(&self, agent: &AgentId, port: u16, changed: &PathId, target: &Root) -> bool {
        let stays = |id: &PathId| {
            let both = RunSpec::find(&self.view.root, id).zip(RunSpec::find(target, id));
            id != changed
                && both.is_some_and(|(old, new)| new.runs_the_same_as(&old) && new.instances() >= old.instances())
        };
        let mut instances = self.view.instances.values().flat_map(|of_app| of_app.values());
        instances.any(|one| one.agent == *agent && one.host_ports.contains(&port) && stays(&one.app))
    }
}

/// Places `count` instances on an agent, and returns the index of the first constraint that this breaks.
fn first_broken(rules: &Rules, placed: &mut Placed, place: &AgentView<'_>, count: u64) -> Option<usize> {
    (0..count).find_map(|_| {
        let broken = rules.evaluate(place, placed).broken;
        placed.add(rules, place, true);
        Some(broken?.index)
    })
}

fn constraints_field(spec: &RunSpec) -> String {
    if spec.is_pod() { "/scheduling/placement/constraints" } else { "/constraints" }.to_owned()
}

fn why_excluded(spec: &RunSpec, index: usize) -> String {
    let constraint = crate::app::render::constraint(&spec.constraints()[index]);
    format!("the constraint {constraint} excludes that agent; scale to 0 and move the volume first")
}
