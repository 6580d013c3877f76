//! Shows the waits that an operator or a service's scheduler should know of.

use super::{
    Obstacle, PendingDemand, earmarks::State, fair_shares::FairShares, timing::REPEAT_EVERY, victims::coverage,
};
use crate::{
    Master,
    effect::{BlockedDemand, DemandProgress, LongWait, Waits},
};
use proto_types::{FrameworkId, ResourceName, Role, resources::Quantities};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Nobody is told of a shorter wait of a service, and of other work.
const BLOCKED_AFTER: Duration = Duration::from_secs(15);
const LONG_AFTER: Duration = Duration::from_secs(300);
/// Work counts as passed when this many times the running tasks have started meanwhile.
const TURNOVERS: u64 = 3;
/// Idle room is shown after this part of the time for which it is kept at most.
const IDLE_PART: u32 = 6;
/// Finding the holders looks at many agents, so it is done for this many demands of a framework.
const SHOWN_MAX: usize = 5;
/// The same for the unmet guarantees of all schedulers without demands.
const UNMET_MAX: usize = 50;
const HOLDING_AGENTS_MAX: usize = 64;

impl Master {
    pub(super) fn show_waits(&mut self, shares: &FairShares) {
        if self.now.monotonic < self.demands.next_wait_check {
            return;
        }
        self.demands.next_wait_check = self.now.monotonic + REPEAT_EVERY;
        let mut all = self.unmet_guarantees();
        let running = self.roles.clients().filter_map(|(_, id, ..)| Some((id, self.frameworks.get(id)?.active_tasks)));
        let running = running.collect::<BTreeMap<_, _>>().into_values().map(u64::from).sum();
        for (id, list) in self.demands.lists.iter().filter(|(_, list)| !list.waiting.is_empty()) {
            let due = || list.waiting.values().filter(|one| !one.demand.delayed);
            let overdue = || due().filter(|one| self.waited(one) >= BLOCKED_AFTER);
            let is_important = |one: &&PendingDemand| one.demand.service || self.is_guaranteed(shares, one);
            let important = overdue().filter(|one| one.can_use_room()).filter(is_important).take(SHOWN_MAX);
            let waits = all.entry(id.clone()).or_default();
            waits.blocked.extend(important.filter_map(|one| self.blocked(shares, id, one)));
            let is_new = |one: &&PendingDemand| waits.blocked.iter().all(|it| it.id.as_ref() != Some(&one.demand.id));
            let long = overdue().take(SHOWN_MAX).filter(is_new).filter_map(|one| self.long_wait(one, running));
            waits.long = long.collect();
            waits.progress = due().filter(|one| one.demand.service).filter_map(|one| self.progress_of(one)).collect();
        }
        for id in std::mem::replace(&mut self.demands.with_waits, all.keys().cloned().collect()) {
            all.entry(id).or_default();
        }
        for (id, waits) in all {
            if self.frameworks.get(&id).is_some_and(|framework| *framework.waits != waits)
                && let Some(framework) = self.frameworks.change(&id)
            {
                framework.waits = Arc::new(waits);
            }
        }
    }

    fn waited(&self, waiting: &PendingDemand) -> Duration {
        self.now.monotonic.since(waiting.progressed.max(waiting.since))
    }

    /// While the master is collecting room for a service, its scheduler keeps old instances running.
    fn progress_of(&self, waiting: &PendingDemand) -> Option<DemandProgress> {
        let is_collecting = !waiting.earmarks.is_empty() || waiting.obstacle == Some(Obstacle::LongTasks);
        let has_victims =
            || waiting.earmarks.iter().any(|id| self.demands.earmarks[id].has_killed || self.awaits_victims(&[*id]));
        // More room does not help a demand that has left its room unused.
        (is_collecting && waiting.refusals == 0).then(|| DemandProgress {
            id: waiting.demand.id.clone(),
            is_stalled: self.waited(waiting) >= BLOCKED_AFTER && !has_victims(),
        })
    }

    fn long_wait(&self, waiting: &PendingDemand, running: u64) -> Option<LongWait> {
        let (waited, passed_by) = (self.waited(waiting), self.demands.launched - waiting.launched_before);
        let idle = waiting
            .earmarks
            .iter()
            .fold(Quantities::default(), |sum, id| sum.plus(&self.demands.earmarks[id].collected()));
        let is_passed = waited >= LONG_AFTER && passed_by > TURNOVERS * running;
        let is_idle = !idle.is_empty() && waited >= self.config.keep_room_for / IDLE_PART;
        let is_long = match waiting.obstacle {
            None | Some(Obstacle::Unused | Obstacle::Turn) => {
                (is_idle && waited >= self.config.keep_room_for)
                    || ((is_passed || is_idle) && self.promised_start(waiting).is_none())
            }
            // On a cluster that is simply full, nobody has passed it.
            Some(Obstacle::LongTasks) => passed_by > 0 || self.agents.free.get(&ResourceName::Cpus).milli() >= 1000,
            Some(_) => false,
        };
        is_long.then(|| LongWait {
            id: waiting.demand.id.clone(),
            waited,
            passed_by,
            idle,
            holder: self.oldest_holder(waiting).and_then(|id| Some(self.frameworks.get(id)?.info.name.clone())),
            given_up_after: (waiting.obstacle == Some(Obstacle::LongTasks)).then_some(self.config.keep_room_for),
        })
    }

    /// The framework of the oldest task that is no service, on the agents that the demand waits for.
    fn oldest_holder(&self, waiting: &PendingDemand) -> Option<&FrameworkId> {
        let earmarks = waiting.earmarks.iter().map(|id| &self.demands.earmarks[id]);
        let earmarked =
            earmarks.filter(|one| one.state < State::Returning).filter_map(|one| self.agents.get(&one.agent));
        let all = self.agents.iter().take_while(|_| waiting.earmarks.is_empty());
        let others = all.filter(|(id, agent)| waiting.demand.admits(id, &agent.info)).map(|(_, agent)| agent);
        let tasks = earmarked.chain(others).take(HOLDING_AGENTS_MAX).flat_map(|agent| self.charged_tasks(agent));
        let oldest = tasks.filter(|(_, task)| task.keep_place().is_none()).min_by_key(|(_, task)| task.started);
        oldest.map(|(key, _)| &key.framework)
    }

    /// The guarantees that have long been neither used nor free, of the schedulers that set no demands.
    fn unmet_guarantees(&mut self) -> BTreeMap<FrameworkId, Waits> {
        let (now, mut unmet) = (self.now.monotonic, Vec::new());
        for ((id, role), one) in &mut self.demands.undeclared {
            let lack = self.roles.unmet_guarantee(role, &self.agents.free).filter(|_| one.may_wait);
            one.unmet_since = lack.as_ref().map(|_| one.unmet_since.unwrap_or(now));
            let is_overdue = one.unmet_since.is_some_and(|since| now.since(since) >= BLOCKED_AFTER);
            unmet.extend(lack.filter(|_| is_overdue).map(|lack| (id.clone(), lack)));
        }
        let mut all = BTreeMap::<_, Waits>::new();
        for (id, (role, lack)) in unmet.into_iter().take(UNMET_MAX) {
            all.entry(id).or_default().blocked.extend(self.unmet_guarantee(role, lack));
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
