//! Publishes which demands are waiting for resources, if an operator or the scheduler of a service should
//! know about the wait.

use super::{
    Planner,
    change::ClusterChange,
    fair_shares::FairShares,
    pending::{Obstacle, PendingDemand},
    priority::guaranteeing_role,
    timing::REPEAT_EVERY,
    victims::coverage,
};
use crate::{
    effect::{BlockedDemand, DemandProgress, LongWait, Waits},
    state::cluster::Cluster,
};
use proto_types::{FrameworkId, ResourceName, Role, resources::Quantities, time::Monotonic};
use std::{collections::BTreeMap, time::Duration};

/// The master reports a waiting service, or a waiting demand that a guarantee covers, after this time.
const BLOCKED_AFTER: Duration = Duration::from_secs(15);
/// The master reports any other waiting demand after this time. It can report the demand earlier if resources stay idle
/// for the demand.
const LONG_AFTER: Duration = Duration::from_secs(300);
/// A demand counts as passed over if the tasks that started during its wait exceed this many times the number of
/// running tasks.
const TURNOVERS: u64 = 3;
/// If kept resources stay idle for a demand, the master can report the demand after [`crate::Config::keep_room_for`]
/// divided by this number.
const IDLE_DIVISOR: u32 = 6;
/// The master reports at most this many demands per framework, because finding the tasks that block a
/// demand visits many agents.
const SHOWN_MAX: usize = 5;
/// The master reports at most this many unmet guarantees of schedulers without demands, because finding the blocking
/// framework is costly.
const UNMET_MAX: usize = 50;

impl PendingDemand {
    fn waited(&self, now: Monotonic) -> Duration {
        now.since(self.progressed.max(self.since))
    }
}

impl Planner {
    pub(super) fn show_waits(&mut self, cluster: Cluster<'_>, shares: &FairShares) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        if cluster.now.monotonic < self.next_wait_check {
            return changes;
        }
        self.next_wait_check = cluster.now.monotonic + REPEAT_EVERY;
        let mut by_framework = self.unmet_guarantees(cluster);
        let running = running_tasks(cluster);
        for (id, _) in self.lists.iter().filter(|(_, list)| !list.waiting.is_empty()) {
            self.add_waits(cluster, shares, id, running, by_framework.entry(id.clone()).or_default());
        }
        // If a framework has stopped waiting, the master publishes an empty list of waits for it once.
        for id in std::mem::replace(&mut self.with_waits, by_framework.keys().cloned().collect()) {
            by_framework.entry(id).or_default();
        }
        for (framework, waits) in by_framework {
            if cluster.frameworks.get(&framework).is_some_and(|shown| *shown.waits != waits) {
                changes.push(ClusterChange::ShowWaits { framework, waits });
            }
        }
        changes
    }

    fn add_waits(&self, cluster: Cluster<'_>, shares: &FairShares, id: &FrameworkId, running: u64, waits: &mut Waits) {
        let due = || self.demands_of(id).filter(|waiting| !waiting.demand.delayed);
        let overdue = || due().filter(|waiting| waiting.waited(cluster.now.monotonic) >= BLOCKED_AFTER);
        let is_important = |waiting: &&PendingDemand| {
            waiting.can_use_room() && (waiting.demand.service || is_guaranteed(cluster, shares, waiting))
        };
        for waiting in overdue().filter(is_important).take(SHOWN_MAX) {
            waits.blocked.extend(self.blocked(cluster, shares, id, waiting));
        }
        for waiting in overdue().take(SHOWN_MAX) {
            if waits.blocked.iter().all(|blocked| blocked.id.as_ref() != Some(&waiting.demand.id)) {
                waits.long.extend(self.long_wait(cluster, waiting, running));
            }
        }
        for waiting in due().filter(|waiting| waiting.demand.service) {
            waits.progress.extend(self.progress_of(cluster, waiting));
        }
    }

    /// Returns the progress of a service's demand, or `None` if the master is not collecting resources for the demand.
    /// While the master is collecting, the service's scheduler keeps its old instances running.
    fn progress_of(&self, cluster: Cluster<'_>, waiting: &PendingDemand) -> Option<DemandProgress> {
        let is_collecting = !waiting.earmarks.is_empty() || waiting.obstacle == Some(Obstacle::LongTasks);
        // More resources do not help if the scheduler has already left this demand's earmarked resources unused.
        if !is_collecting || waiting.refusals > 0 {
            return None;
        }
        let has_victims = |id: &_| self.earmarks[*id].has_killed || self.awaits_victims(cluster, &[*id]);
        let is_stalled =
            waiting.waited(cluster.now.monotonic) >= BLOCKED_AFTER && !waiting.earmarks.iter().any(has_victims);
        Some(DemandProgress { id: waiting.demand.id.clone(), is_stalled })
    }

    fn long_wait(&self, cluster: Cluster<'_>, waiting: &PendingDemand, running: u64) -> Option<LongWait> {
        let keep_room_for = cluster.config.keep_room_for;
        let waited = waiting.waited(cluster.now.monotonic);
        let passed_by = self.launched - waiting.launched_before;
        let idle = self.earmarks.of(waiting).fold(Quantities::default(), |sum, earmark| sum.plus(&earmark.collected()));
        let is_passed = waited >= LONG_AFTER && passed_by > TURNOVERS * running;
        let is_idle = !idle.is_empty() && waited >= keep_room_for / IDLE_DIVISOR;
        let is_long = match waiting.obstacle {
            None | Some(Obstacle::Unused | Obstacle::Turn) => {
                (is_idle && waited >= keep_room_for)
                    || ((is_passed || is_idle) && self.promised_start(cluster, waiting).is_none())
            }
            // The wait is no problem if the cluster is full and no task has started meanwhile.
            Some(Obstacle::LongTasks) => passed_by > 0 || cluster.agents.free.get(&ResourceName::Cpus).milli() >= 1000,
            Some(_) => false,
        };
        if !is_long {
            return None;
        }
        let holder = self.oldest_holder(cluster, waiting).and_then(|id| cluster.frameworks.get(id));
        Some(LongWait {
            id: waiting.demand.id.clone(),
            waited,
            passed_by,
            idle,
            holder: holder.map(|framework| framework.info.name.clone()),
            given_up_after: (waiting.obstacle == Some(Obstacle::LongTasks)).then_some(keep_room_for),
        })
    }

    /// Finds the schedulers that set no demands, and whose role has been unable to get its whole guarantee for at least
    /// `BLOCKED_AFTER`.
    fn unmet_guarantees(&mut self, cluster: Cluster<'_>) -> BTreeMap<FrameworkId, Waits> {
        let now = cluster.now.monotonic;
        let mut by_framework = BTreeMap::<_, Waits>::new();
        let mut shown = 0;
        for ((id, role), scheduler) in &mut self.undeclared {
            let unmet = cluster.roles.unmet_guarantee(role, &cluster.agents.free).filter(|_| scheduler.may_wait);
            let Some((unmet_role, lack)) = unmet else {
                scheduler.unmet_since = None;
                continue;
            };
            let since = *scheduler.unmet_since.get_or_insert(now);
            if now.since(since) >= BLOCKED_AFTER && shown < UNMET_MAX {
                shown += 1;
                by_framework.entry(id.clone()).or_default().blocked.extend(unmet_guarantee(cluster, unmet_role, lack));
            }
        }
        by_framework
    }

    /// Describes which other framework blocks the demand. Returns `None` if only the framework's own tasks
    /// block the demand.
    fn blocked(
        &self,
        cluster: Cluster<'_>,
        shares: &FairShares,
        framework: &FrameworkId,
        waiting: &PendingDemand,
    ) -> Option<BlockedDemand> {
        let holders = self.holders_of(cluster, framework, waiting);
        let (holder, holder_role) = holders.into_iter().find(|(holder, _)| *holder != framework)?;
        let mut wanted = shares.used_by(&waiting.role);
        for other in self.demands_of(framework).filter(|other| other.role == waiting.role && other.can_use_room()) {
            wanted.join(&other.demand.resources.times(other.demand.count));
        }
        Some(BlockedDemand {
            id: Some(waiting.demand.id.clone()),
            role: waiting.role.clone(),
            resources: waiting.demand.resources.clone(),
            holder: cluster.frameworks.get(holder)?.info.name.clone(),
            holder_role: holder_role.clone(),
            is_reclaimable: cluster.roles.reclaimable(holder_role).is_some(),
            guarantee_needed: (!is_guaranteed(cluster, shares, waiting)).then_some(wanted),
        })
    }
}

/// Counts the active tasks of all frameworks that have a role.
fn running_tasks(cluster: Cluster<'_>) -> u64 {
    let frameworks =
        cluster.roles.clients().filter_map(|(_, id, ..)| Some((id, cluster.frameworks.get(id)?.active_tasks)));
    // A framework with several roles counts once.
    frameworks.collect::<BTreeMap<_, _>>().into_values().map(u64::from).sum()
}

/// Describes which framework holds the resources that the role's guarantee lacks. Returns `None` if no other role holds
/// any of those resources, for example because an agent is lost.
fn unmet_guarantee(cluster: Cluster<'_>, role: Role, lack: Quantities) -> Option<BlockedDemand> {
    let others = cluster.roles.clients().filter(|(other, ..)| !other.is_within(&role));
    let held = others.map(|(role, id, _, allocated)| (coverage(allocated, &lack), id, role));
    let (_, holder, holder_role) = held.max().filter(|(covered, ..)| *covered > 0)?;
    Some(BlockedDemand {
        id: None,
        role,
        resources: lack,
        holder: cluster.frameworks.get(holder)?.info.name.clone(),
        holder_role: holder_role.clone(),
        is_reclaimable: cluster.roles.reclaimable(holder_role).is_some(),
        guarantee_needed: None,
    })
}

fn is_guaranteed(cluster: Cluster<'_>, shares: &FairShares, waiting: &PendingDemand) -> bool {
    let need = waiting.demand.resources.times(waiting.tasks_at_once());
    guaranteeing_role(cluster.roles, &waiting.role, &need, |role| shares.used_by(role).plus(&need)).is_some()
}
