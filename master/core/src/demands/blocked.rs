//! Finds the demands that need an operator: services and guarantees whose room other frameworks hold.

use super::{PendingDemand, fair_shares::FairShares, victims::coverage};
use crate::{Master, effect::BlockedDemand};
use proto_types::{FrameworkId, Role, resources::Quantities};
use std::{collections::BTreeMap, time::Duration};

/// A shorter wait is normal on a busy cluster.
const BLOCKED_AFTER: Duration = Duration::from_secs(15);
/// Finding the holders looks at many agents, so it is done at this interval, and for this many demands of a framework.
const CHECK_EVERY: Duration = Duration::from_secs(2);
const SHOWN_MAX: usize = 5;
/// The same for the unmet guarantees of all schedulers without demands.
const UNMET_MAX: usize = 50;

impl Master {
    pub(super) fn show_blocked_demands(&mut self, shares: &FairShares) {
        if self.now.monotonic < self.demands.next_blocked_check {
            return;
        }
        self.demands.next_blocked_check = self.now.monotonic + CHECK_EVERY;
        let mut all = self.unmet_guarantees();
        for (id, list) in &self.demands.lists {
            let overdue = list.waiting.values().filter(|one| {
                !one.demand.delayed
                    && one.can_use_room()
                    && self.now.monotonic.since(one.progressed.max(one.since)) >= BLOCKED_AFTER
            });
            let important = overdue.filter(|one| one.demand.service || self.is_guaranteed(shares, one));
            for blocked in important.take(SHOWN_MAX).filter_map(|one| self.blocked(shares, id, one)) {
                all.entry(id.clone()).or_default().push(blocked);
            }
        }
        for id in std::mem::replace(&mut self.demands.with_blocked, all.keys().cloned().collect()) {
            all.entry(id).or_default();
        }
        for (id, blocked) in all {
            if self.frameworks.get(&id).is_some_and(|framework| *framework.blocked != *blocked)
                && let Some(framework) = self.frameworks.change(&id)
            {
                framework.blocked = blocked.into();
            }
        }
    }

    /// The guarantees that have long been neither used nor free, of the schedulers that set no demands.
    fn unmet_guarantees(&mut self) -> BTreeMap<FrameworkId, Vec<BlockedDemand>> {
        let (now, mut unmet) = (self.now.monotonic, Vec::new());
        for ((id, role), one) in &mut self.demands.undeclared {
            let lack = self.roles.unmet_guarantee(role, &self.agents.free).filter(|_| one.may_wait);
            one.unmet_since = lack.as_ref().map(|_| one.unmet_since.unwrap_or(now));
            let is_overdue = one.unmet_since.is_some_and(|since| now.since(since) >= BLOCKED_AFTER);
            unmet.extend(lack.filter(|_| is_overdue).map(|lack| (id.clone(), lack)));
        }
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for (id, (role, lack)) in unmet.into_iter().take(UNMET_MAX) {
            all.entry(id).or_default().extend(self.unmet_guarantee(role, lack));
        }
        all
    }

    /// None if no other role has any of the lacking resources, for example because an agent is lost.
    fn unmet_guarantee(&self, role: Role, lack: Quantities) -> Option<BlockedDemand> {
        let others = self.roles.clients().filter(|(other, ..)| !other.is_within(&role));
        let held = others.map(|(role, id, _, allocated)| (coverage(allocated, &lack), id, role));
        let (_, holder, holder_role) = held.max().filter(|(covered, ..)| *covered > 0)?;
        Some(BlockedDemand {
            id: None,
            role,
            resources: lack,
            holder: self.frameworks.get(holder)?.info.name.clone(),
            holder_role: holder_role.clone(),
            is_reclaimable: self.roles.reclaimable(holder_role).is_some(),
            guarantee_needed: None,
        })
    }

    fn is_guaranteed(&self, shares: &FairShares, PendingDemand { demand, role, .. }: &PendingDemand) -> bool {
        let need = demand.resources.times(if demand.all_at_once { demand.count } else { 1 });
        self.guaranteeing_role(role, &need, |role| shares.used_by(role).plus(&need)).is_some()
    }

    fn blocked(&self, shares: &FairShares, framework: &FrameworkId, waiting: &PendingDemand) -> Option<BlockedDemand> {
        let (holder, holder_role) =
            self.holders_of(framework, waiting).into_iter().find(|(holder, _)| *holder != framework)?;
        let own =
            self.demands.lists[framework].waiting.values().filter(|one| one.role == waiting.role && one.can_use_room());
        let wanted =
            own.fold(Quantities::default(), |sum, one| sum.plus(&one.demand.resources.times(one.demand.count)));
        Some(BlockedDemand {
            id: Some(waiting.demand.id.clone()),
            role: waiting.role.clone(),
            resources: waiting.demand.resources.clone(),
            holder: self.frameworks.get(holder)?.info.name.clone(),
            holder_role: holder_role.clone(),
            is_reclaimable: self.roles.reclaimable(holder_role).is_some(),
            guarantee_needed: (!self.is_guaranteed(shares, waiting))
                .then(|| shares.used_by(&waiting.role).plus(&wanted)),
        })
    }
}
