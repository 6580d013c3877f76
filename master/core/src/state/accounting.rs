//! Tracks which resources each agent, framework and role has in use or on offer. These sums always change together, and
//! only in this module.

use crate::{
    Master, agents::volumes::borrowed_by, budgets::Booking, demands::guarantees::count_offer, effect::ServiceUse,
    roles::slots::Slot, tasks::Task,
};
use proto_types::{
    AgentId, FrameworkId, Offer, OfferId, Resources, Role, TaskInfo, TaskKey, VolumeId, resources::Quantities,
    scheduling::Event,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Collects the resources of one agent's tasks before the master charges them. A registration or a launch can have many
/// tasks, so the master charges one sum for each framework and role.
#[derive(Debug, Default)]
pub(crate) struct Charges(BTreeMap<(FrameworkId, Role), Charge>);

#[derive(Debug, Default)]
struct Charge {
    resources: Resources,
    borrowed: Vec<VolumeId>,
    tasks: u32,
    owned: Vec<Arc<TaskInfo>>,
    services: Vec<Arc<TaskInfo>>,
}

impl Charges {
    pub(crate) fn add(&mut self, framework: &FrameworkId, task: &mut Task) {
        if std::mem::replace(&mut task.charged, true) {
            return;
        }
        let charge = self.0.entry((framework.clone(), task.role.clone())).or_default();
        if let Some(info) = &task.info {
            charge.resources.add(&info.resources);
            charge.borrowed.extend(info.borrowed_volumes().cloned());
        }
        charge.tasks += 1;
        charge.owned.extend(task.owned_info());
        charge.services.extend(task.service_info());
    }
}

impl ServiceUse {
    pub(super) fn count(&mut self, task: &TaskInfo, change: fn(&mut Quantities, &Resources)) {
        change(&mut self.all, &task.resources);
        // A task with `on_every_agent` may run even beside a job that has asked for the whole agent. Users must not be
        // able to claim that privilege. So the option only counts if the task also has an `app_id`, which users cannot
        // set.
        if task.options.on_every_agent && task.options.app_id.is_some() {
            change(&mut self.on_every_agent, &task.resources);
        }
    }
}

impl Master {
    /// Records that tasks or an executor of the framework now use these resources of the agent.
    pub(crate) fn charge(&mut self, agent: &AgentId, framework: &FrameworkId, role: &Role, resources: &Resources) {
        if let Some(agent) = self.agents.change(agent) {
            agent.used.add(resources);
        }
        if let Some(found) = self.frameworks.change(framework) {
            found.used.add(resources);
            // A task may run in a role to which its framework no longer subscribes. The master records a framework's
            // user only for the subscribed roles. So record the user for this role here.
            if let Some(user) = found.principal.user().filter(|_| !found.info.roles.contains(role)) {
                self.roles.set_owner(role, framework, Some(user));
            }
        }
        self.budgets.book_framework(framework, resources, Booking::Add, self.now.wall);
        self.roles.allocate(role, framework, resources);
        self.agents.account(agent);
    }

    /// Reverses [`Master::charge`].
    pub(crate) fn discharge(&mut self, agent: &AgentId, framework: &FrameworkId, role: &Role, resources: &Resources) {
        if let Some(agent) = self.agents.change(agent) {
            agent.used.saturating_subtract(resources);
        }
        if let Some(framework) = self.frameworks.change(framework) {
            framework.used.subtract(resources);
        }
        self.budgets.book_framework(framework, resources, Booking::Subtract, self.now.wall);
        self.roles.release(role, framework, resources);
        self.agents.account(agent);
    }

    pub(crate) fn charge_tasks(&mut self, agent: &AgentId, charges: Charges) {
        for ((framework, role), Charge { resources, borrowed, tasks, owned, services }) in charges.0 {
            if let Some(framework) = self.frameworks.change(&framework) {
                framework.active_tasks += tasks;
                for task in &services {
                    framework.services.entry(role.clone()).or_default().add(&task.resources);
                }
            }
            if let Some(agent) = self.agents.change(agent) {
                agent.active_tasks += tasks;
                agent.borrowed.add(&borrowed);
                for task in &services {
                    agent.services.count(task, Quantities::add);
                }
            }
            self.charge(agent, &framework, &role, &resources);
            self.count_for_owners(&framework, &role, &owned, Booking::Add);
        }
    }

    /// A service runs tasks on behalf of users. This adds the resources of each task to the budget and the share of the
    /// task's owner, or subtracts them, as `booking` says.
    pub(crate) fn count_for_owners(
        &mut self,
        service: &FrameworkId,
        role: &Role,
        tasks: &[Arc<TaskInfo>],
        booking: Booking,
    ) {
        let change = if booking == Booking::Add { Quantities::add } else { Quantities::subtract };
        for task in tasks {
            self.budgets.book_task(service, task, booking, self.now.wall);
            if let Some(owner) = task.owner() {
                self.roles.count_for_owner(role, service, owner, |amounts| change(amounts, &task.resources));
            }
        }
    }

    /// Releases a task's resources, because the task has ended or the task's agent is unreachable.
    pub(crate) fn discharge_task(&mut self, key: &TaskKey) {
        let Some(task) = self.frameworks.change_task(key) else { return };
        if !std::mem::replace(&mut task.charged, false) {
            return;
        }
        let agent = task.agent.clone();
        let role = task.role.clone();
        let resources = task.resources();
        let borrowed = borrowed_by(task.info.as_deref());
        let owned = task.owned_info();
        let service = task.service_info();
        let length = self.now.wall.0.saturating_sub(task.started.0);
        if service.is_some() {
            self.plan(|planner, cluster| planner.keep_place_of(cluster, key));
        } else {
            self.planner.note_task_length(Duration::from_millis(length));
        }
        self.planner.leave_to_replacements(&agent, key, &resources);
        if let Some(framework) = self.frameworks.change(&key.framework) {
            framework.active_tasks -= 1;
            if let Some((task, sum)) = service.as_ref().zip(framework.services.get_mut(&role)) {
                sum.subtract(&task.resources);
            }
        }
        if let Some(agent) = self.agents.change(&agent) {
            agent.active_tasks -= 1;
            agent.borrowed.remove(&borrowed);
            if let Some(task) = &service {
                agent.services.count(task, Quantities::subtract);
            }
            if Duration::from_millis(length) >= self.config.keep_room_for {
                agent.services.old = agent.services.old.minus(&resources.quantities());
            }
        }
        self.count_for_owners(&key.framework, &role, owned.as_slice(), Booking::Subtract);
        self.discharge(&agent, &key.framework, &role, &resources);
    }

    /// Records that the resources which the master keeps on an agent for the framework's waiting tasks have changed.
    /// The amount was `before`, and is now `after`.
    ///
    /// Kept resources count as allocated to the framework's role.
    pub(crate) fn account_kept(
        &mut self,
        agent: &AgentId,
        framework: &FrameworkId,
        role: &Role,
        before: &Resources,
        after: &Resources,
    ) {
        self.agents.account_after(agent, |agent| {
            agent.kept.saturating_subtract(before);
            agent.kept.add(after);
        });
        self.roles.allocate(role, framework, after);
        self.roles.release(role, framework, before);
    }

    /// Counts a new offer's resources as offered for the agent, the framework and the role. `slot` is the
    /// framework's entry in the ranking of the offer's role. The master publishes the framework's new view
    /// later, when it sends the offer.
    pub(crate) fn hold(&mut self, offer: &Offer, slot: Slot) {
        self.agents.account_after(&offer.agent, |agent| {
            agent.offered.add(&offer.resources);
            count_offer(&mut agent.guarantees, offer, Quantities::add_unreserved);
            agent.offers.push(offer.id.clone());
        });
        self.frameworks.select(self.roles.framework_at(slot));
        if let Some(framework) = self.frameworks.change_unseen(&offer.framework) {
            framework.offered.add(&offer.resources);
            framework.offers.insert(offer.id.clone());
        }
        self.roles.allocate_to(&offer.role, slot, &offer.resources);
    }

    pub(crate) fn release_offer(&mut self, id: &OfferId) -> Option<Arc<Offer>> {
        let offer = self.offers.remove(id)?;
        self.agents.account_after(&offer.agent, |agent| {
            agent.offered.saturating_subtract(&offer.resources);
            count_offer(&mut agent.guarantees, &offer, Quantities::subtract_unreserved);
            agent.offers.retain(|other| other != id);
        });
        if let Some(framework) = self.frameworks.change(&offer.framework) {
            let had_room = framework.has_credit() && self.budgets.room_for_offers(framework).is_empty();
            framework.offered.subtract(&offer.resources);
            framework.offers.remove(id);
            if !had_room {
                self.frameworks.dirty.insert(offer.framework.clone());
            }
        }
        self.roles.release(&offer.role, &offer.framework, &offer.resources);
        self.out.push(None, crate::Body::Changed(crate::Change::OfferRemoved(id.clone())));
        Some(offer)
    }

    pub(crate) fn rescind(&mut self, ids: impl IntoIterator<Item = OfferId>) {
        let mut by_framework: BTreeMap<FrameworkId, Vec<OfferId>> = BTreeMap::new();
        for id in ids {
            if let Some(offer) = self.release_offer(&id) {
                by_framework.entry(offer.framework.clone()).or_default().push(id);
            }
        }
        for (framework, offers) in by_framework {
            self.send_event(&framework, None, Event::Rescinded(offers));
        }
    }
}
