//! Frees resources on trial for a scheduler that sets no demands. The master asks pools (frameworks that end tasks on
//! request) to end some tasks, and then checks whether the scheduler uses the resources. The first trial asks for one
//! task. The number doubles after each trial whose resources the scheduler has used.

use super::{
    Planner,
    fair_shares::FairShares,
    timing::{ANSWER_TIME, PAUSE},
    victims::{Losses, keeps_guarantees},
};
use crate::{state::cluster::Cluster, tasks::Task};
use proto_types::{FrameworkId, Role, TaskId, TaskKey, resources::Quantities, time::Monotonic};
use std::collections::BTreeSet;

/// One pass searches for tasks to end for at most this many schedulers, because each search may visit every task of
/// every pool. Further schedulers wait for the next pass.
const SEARCHES_MAX: usize = 4;
const DOUBLINGS_MAX: u32 = 8;

#[derive(Debug, Default)]
pub(super) struct Trial {
    /// The tasks that this trial has asked their pools to end, and that are still running.
    pub(super) workers: Vec<TaskKey>,
    /// The resources that the scheduler used when this trial began. This is `None` between trials.
    used_before: Option<Quantities>,
    /// When the planner checks the result of the current trial. Between trials, this is when the next trial may begin.
    due: Monotonic,
    /// In how many consecutive trials the scheduler has used the freed resources.
    successes: u32,
    /// In how many consecutive trials the scheduler has left the freed resources unused.
    failures: u32,
}

impl Trial {
    fn begin(&mut self, workers: Vec<TaskKey>, used: Quantities, now: Monotonic) {
        if workers.is_empty() {
            self.successes = 0;
        }
        self.used_before = (!workers.is_empty()).then_some(used);
        self.due = now + ANSWER_TIME;
        self.workers = workers;
    }

    fn judge(&mut self, used: &Quantities, now: Monotonic) {
        let Some(before) = self.used_before.take() else { return };
        if used.fits_in(&before) {
            self.due = now + PAUSE.pause_after(self.failures);
            self.successes = 0;
            self.failures = self.failures.saturating_add(1);
        } else {
            self.successes = DOUBLINGS_MAX.min(self.successes + 1);
            self.failures = 0;
        }
    }
}

impl Planner {
    /// Checks the result of each trial whose requested tasks have ended, and begins new trials.
    pub(super) fn review_trials(&mut self, cluster: Cluster<'_>, shares: &FairShares) {
        let now = cluster.now.monotonic;
        let mut schedulers = std::mem::take(&mut self.undeclared);
        let mut asked: BTreeSet<TaskKey> =
            schedulers.values().flat_map(|scheduler| scheduler.trial.workers.iter().cloned()).collect();
        let mut searches = 0;
        for ((id, role), scheduler) in &mut schedulers {
            let trial = &mut scheduler.trial;
            if !trial.workers.is_empty() {
                trial.workers.retain(|key| scheduler.may_wait && self.is_releasable(cluster, shares, key));
                trial.due = now + ANSWER_TIME;
            } else if trial.due <= now && scheduler.may_wait && searches < SEARCHES_MAX {
                let used = shares.used_in(id, role);
                trial.judge(&used, now);
                if trial.due <= now {
                    let workers = self.workers_for(cluster, shares, id, role, &asked, 1 << trial.successes);
                    asked.extend(workers.iter().cloned());
                    trial.begin(workers, used, now);
                    searches += 1;
                }
            }
        }
        self.undeclared = schedulers;
    }

    /// Whether the task's framework ends tasks on request and is above its fair share.
    pub(super) fn is_releasable(&self, cluster: Cluster<'_>, shares: &FairShares, key: &TaskKey) -> bool {
        self.releases_tasks(&key.framework)
            && cluster.frameworks.task(key).is_some_and(|task| {
                task.charged && shares.is_above(&key.framework, &task.role, &task.resources().quantities())
            })
    }

    /// Chooses up to `most` tasks that pools should end for the framework `id`, in addition to the tasks in `asked`. A
    /// task qualifies only if the cluster does not have that much free anyway, and the framework's fair share allows
    /// the task's resources.
    fn workers_for(
        &self,
        cluster: Cluster<'_>,
        shares: &FairShares,
        id: &FrameworkId,
        role: &Role,
        asked: &BTreeSet<TaskKey>,
        most: usize,
    ) -> Vec<TaskKey> {
        let leaving: BTreeSet<&TaskKey> = asked.iter().chain(self.victims.keys()).collect();
        let mut losses = Losses::default();
        for key in &leaving {
            if let Some(task) = cluster.frameworks.task(key) {
                losses.add(&key.framework, &task.role, &task.resources());
            }
        }
        let free = cluster.agents.free.minus(&cluster.roles.withheld_from(role));
        let mut chosen = Vec::new();
        let mut gained = Quantities::default();
        for (pool, task, worker) in self.workers_above_share(cluster, shares) {
            let key = TaskKey { framework: pool.clone(), task: task.clone() };
            let amounts = worker.resources().quantities();
            let lost = losses.of_member(pool, &worker.role);
            // For example, a pool whose fair share is 6.5 tasks gives up its seventh task, provided that the receiving
            // framework stays within its own fair share.
            let rounds_share_down = lost.is_empty()
                && shares.is_above(pool, &worker.role, &amounts)
                && shares.has_room_for(id, role, &gained.plus(&amounts));
            if !leaving.contains(&key)
                && !amounts.fits_in(&free)
                && (rounds_share_down || shares.can_spare(pool, &worker.role, &lost.plus(&amounts)))
                && shares.may_claim(id, role, &gained, &amounts)
                && keeps_guarantees(cluster.roles, shares, &worker.role, role, |above| {
                    losses.of_role(above).plus(&amounts)
                })
                && wants_room_of(cluster, id, role, worker)
            {
                losses.add(pool, &worker.role, &worker.resources());
                gained.join(&amounts);
                chosen.push(key);
            }
            if chosen.len() == most {
                break;
            }
        }
        chosen
    }

    /// The tasks of every pool that is above its fair share in at least one of its roles.
    fn workers_above_share<'a>(
        &'a self,
        cluster: Cluster<'a>,
        shares: &'a FairShares,
    ) -> impl Iterator<Item = (&'a FrameworkId, &'a TaskId, &'a Task)> {
        let pools = self.pools().filter_map(move |id| Some((id, cluster.frameworks.get(id)?)));
        let above = pools.filter(|(id, pool)| pool.info.roles.iter().any(|role| shares.is_above(id, role, &pool.used)));
        let tasks = above.flat_map(|(id, pool)| pool.tasks.iter().map(move |(task, worker)| (id, task, &**worker)));
        tasks.filter(|(.., worker)| worker.charged && worker.keep_place().is_none())
    }
}

/// Whether the framework `id` would be offered the resources of `worker` if that task ended.
fn wants_room_of(cluster: Cluster<'_>, id: &FrameworkId, role: &Role, worker: &Task) -> bool {
    let constraints = cluster.frameworks.get(id).and_then(|framework| framework.wants.constraints.get(role));
    cluster.agents.get(&worker.agent).is_some_and(|agent| {
        cluster.may_use(agent, id)
            && constraints.is_none_or(|constraints| constraints.admits_agent(&agent.info))
            && !agent.keepable(&worker.resources(), role).is_empty()
    })
}
