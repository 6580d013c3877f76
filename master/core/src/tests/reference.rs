//! A slow allocator that computes everything from tasks and offers for each decision. The real one must agree with it.

use crate::{
    Master,
    roles::{Node, Settings, ancestors},
};
use proto_types::{
    AgentId, FrameworkId, Offer, Resource, ResourceName, Resources, Role, Scalar,
    resources::{Limits, Quantities},
};
use std::collections::{BTreeMap, BTreeSet};

/// Resources that a framework has, or would get, in a role.
type Holding = (Role, FrameworkId, Resources);

pub(super) struct Reference {
    total: Resources,
    roles: BTreeMap<Role, Settings>,
    free: BTreeMap<AgentId, Resources>,
    holdings: Vec<Holding>,
    /// The user who has started each framework.
    owners: BTreeMap<(Role, FrameworkId), String>,
    offers: Vec<Offer>,
}

impl Reference {
    /// Copies the state before a round.
    pub(super) fn of(master: &Master) -> Self {
        let mut total = Resources::default();
        let mut holdings = Vec::new();
        let mut hold = |role: &Role, id: &FrameworkId, resources: &Resources| {
            holdings.push((role.clone(), id.clone(), resources.clone()))
        };
        for (_, agent) in master.agents.iter().filter(|(_, agent)| agent.counts()) {
            total.add(&agent.total);
            for executor in agent.executors.values() {
                hold(&executor.role, &executor.framework, &executor.info.resources);
            }
            for (key, orphan) in &agent.orphans {
                hold(&orphan.role, &key.framework, &orphan.resources);
            }
        }
        for (id, framework) in master.frameworks.iter() {
            for task in framework.tasks.values().filter(|task| task.is_active()) {
                hold(&task.role, id, &task.resources());
            }
        }
        for offer in master.offers.iter() {
            hold(&offer.role, &offer.framework, &offer.resources);
        }
        let owners = master.roles.clients().filter_map(|(role, id, slot, _)| {
            Some(((role.clone(), id.clone()), master.roles.owner_at(slot)?.to_owned()))
        });
        Self {
            owners: owners.collect(),
            total,
            roles: master.roles.iter().map(|(role, node)| (role.clone(), Node::settings(node))).collect(),
            free: master.agents.iter().map(|(id, agent)| (id.clone(), agent.offerable())).collect(),
            holdings,
            offers: master.offers.iter().map(|offer| Offer::clone(offer)).collect(),
        }
    }

    /// Checks that each offer of a round is the one that the reference would make next, and that no offer is missing.
    /// The real allocator may visit the agents in any order.
    pub(super) fn judge(mut self, master: &Master, made: &[&Offer]) {
        for offer in made {
            let holding = (offer.role.clone(), offer.framework.clone(), offer.resources.clone());
            assert_eq!(
                Some(&holding),
                self.next_offer(master, &offer.agent, Some(offer)).as_ref(),
                "offer {}",
                offer.id
            );
            self.free.get_mut(&offer.agent).unwrap().subtract(&offer.resources).unwrap();
            self.holdings.push(holding);
            self.offers.push(Offer::clone(offer));
        }
        if !master.wants_allocation() {
            for (agent, _) in self.free.iter().filter(|(_, free)| !free.is_empty()) {
                assert_eq!(self.next_offer(master, agent, None), None, "an offer of {agent} is missing");
            }
        }
    }

    fn next_offer(&self, master: &Master, agent: &AgentId, made: Option<&Offer>) -> Option<Holding> {
        let mut possible = Vec::new();
        for (id, framework) in master.frameworks.iter().filter(|(_, framework)| framework.is_connected()) {
            for role in framework.info.roles.iter().filter(|role| !framework.suppressed.contains(*role)) {
                possible
                    .extend(self.offer(master, agent, id, role).map(|resources| (role.clone(), id.clone(), resources)));
            }
        }
        // If a scheduler has let offers expire, the real allocator may skip it on this agent, so that it is offered
        // each agent in turn. Such a scheduler only counts as a candidate here if it really got the offer.
        possible.retain(|(role, id, _)| {
            let silent = master.frameworks.get(id).is_some_and(|framework| framework.expiry.unanswered() > 0);
            !silent || made.is_none_or(|made| made.framework == *id && made.role == *role)
        });
        possible.into_iter().min_by_key(|(role, id, _)| self.rank(master, agent, role, id))
    }

    fn offer(&self, master: &Master, agent: &AgentId, id: &FrameworkId, role: &Role) -> Option<Resources> {
        let mut usable = self.free[agent].usable_by(role);
        let parts = &master.agents.get(agent)?.guarantees;
        for part in parts.iter().filter(|part| !role.is_within(&part.role)) {
            let nearest =
                |offer: &Offer| ancestors(&offer.role).find(|above| parts.iter().any(|part| part.role == *above));
            let own =
                self.offers.iter().filter(|offer| offer.agent == *agent && nearest(offer).as_ref() == Some(&part.role));
            let kept =
                own.fold(part.amounts.clone(), |kept, offer| kept.minus(&offer.resources.unreserved().quantities()));
            usable = usable.minus(&kept.iter().map(|(name, amount)| Resource::scalar(name.clone(), *amount)).collect());
        }
        let resources = usable.shrunk_to(&self.room(master, role));
        let agent = master.agents.get(agent)?;
        let framework = master.frameworks.get(id)?;
        let constraints = framework.wants.constraints.get(role).cloned().unwrap_or_default();
        let worthwhile = !constraints.minimum.is_empty()
            || resources.scalar(&ResourceName::Cpus).milli() >= 10
            || resources.scalar(&ResourceName::Mem).milli() >= 32_000;
        let credit = framework.expiry.credit(framework.wants.credit.offers) as usize;
        let wanted = framework.expiry.until().is_none()
            && master.budgets.closed_partition(id, agent).is_none()
            && self.offers.iter().filter(|offer| offer.framework == *id).count() < credit
            && constraints.admits_agent(&agent.info)
            && constraints.admits_amounts(&resources)
            && agent.filtered(id, role, &resources).is_none();
        (worthwhile && wanted).then_some(resources)
    }

    /// Returns the framework's sort key. For each entry on the path from the root down to the framework, the key has
    /// the entry's share and the time since when it has waited.
    fn rank(&self, master: &Master, agent: &AgentId, role: &Role, id: &FrameworkId) -> Vec<(u128, u64)> {
        let share = |counts: &dyn Fn(&Holding) -> bool| self.share(&self.held(counts), agent);
        let mut shares = vec![share(&|held| held.0 == *role && held.1 == *id)];
        if let Some(owner) = self.owners.get(&(role.clone(), id.clone())) {
            shares.push(self.share(&self.held_by(master, role, owner), agent));
        }
        shares.push(share(&|held| held.0 == *role));
        for above in ancestors(role) {
            shares.push(share(&|held| held.0.is_within(&above)) * 1000 / u128::from(self.roles[&above].weight_milli));
        }
        let ranking = master.roles.ranking();
        let slot = master.roles.active_slot(role, id).unwrap();
        let waits = ranking.ancestors(slot).map(|slot| ranking.waits_since(slot));
        let mut rank: Vec<_> = shares.into_iter().zip(waits).collect();
        rank.reverse();
        rank
    }

    fn held(&self, counts: impl Fn(&Holding) -> bool) -> Resources {
        self.holdings.iter().filter(|held| counts(held)).flat_map(|held| held.2.iter().cloned()).collect()
    }

    fn held_by(&self, master: &Master, role: &Role, owner: &String) -> Resources {
        let mut held =
            self.held(|held| held.0 == *role && self.owners.get(&(role.clone(), held.1.clone())) == Some(owner));
        let tasks = master.frameworks.iter().flat_map(|(_, framework)| framework.tasks.values());
        let jobs = tasks.filter(|task| task.is_active() && task.role == *role).filter_map(|task| task.owned_info());
        for job in jobs.filter(|job| job.owner() == Some(owner)) {
            held.add(&job.resources);
        }
        held
    }

    fn share(&self, held: &Resources, agent: &AgentId) -> u128 {
        let counts = |name: &ResourceName| *name != ResourceName::Gpus || self.free[agent].scalar(name) > Scalar::ZERO;
        let fraction = |(name, total): &(ResourceName, Scalar)| {
            u128::from(held.scalar(name).milli()) * 10_u128.pow(12) / u128::from(total.milli())
        };
        self.total.quantities().iter().filter(|(name, _)| counts(name)).map(fraction).max().unwrap_or(0)
    }

    fn room(&self, master: &Master, role: &Role) -> Limits {
        let mut room = Limits::default();
        for above in ancestors(role) {
            for (name, limit) in self.roles[&above].limit.iter() {
                room.tighten(
                    name,
                    limit.saturating_sub(self.consumed(&above).get(name) + master.roles.missing().get(name)),
                );
            }
        }
        let line: BTreeSet<Role> = ancestors(role).collect();
        let beside = |other: &Role| !line.contains(other) && other.parent().is_none_or(|parent| line.contains(&parent));
        for (name, needed) in self.need(&beside).iter() {
            let free: Scalar = self.free.values().map(|free| free.unreserved().scalar(name)).sum();
            room.tighten(name, free.saturating_sub(*needed));
        }
        room
    }

    /// Computes the resources that must stay free for the guarantees of these roles and their subroles.
    fn need(&self, counts: &dyn Fn(&Role) -> bool) -> Quantities {
        let mut need = Quantities::default();
        for (role, settings) in self.roles.iter().filter(|(role, _)| counts(role)) {
            let below = self.need(&|other| other.parent().as_ref() == Some(role));
            need.join(&below);
            if !settings.guarantee.is_empty() {
                need.join(&settings.guarantee.minus(&self.consumed(role)).minus(&below));
            }
        }
        need
    }

    /// Sums the role's resources, including its idle reservations.
    fn consumed(&self, role: &Role) -> Quantities {
        let reserved = |resources: &Resources| {
            let own = resources
                .iter()
                .filter(|resource| resource.kind.reservation.as_ref().is_some_and(|of| of.role.is_within(role)));
            own.cloned().collect::<Resources>().quantities()
        };
        let mut consumed = reserved(&self.total).minus(&reserved(&self.held(|_| true)));
        consumed.add(&self.held(|held| held.0.is_within(role)));
        consumed
    }
}
