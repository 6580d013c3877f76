//! Asks pools to release workers for a scheduler that sets no demands: first one, and twice as many whenever the
//! scheduler has used the last ones.

use super::{
    fair_shares::FairShares,
    timing::{ANSWER_TIME, PAUSE},
    victims::Losses,
};
use crate::{Master, tasks::Task};
use proto_types::{FrameworkId, Role, TaskKey, resources::Quantities, time::Monotonic};
use std::collections::BTreeSet;

/// Each search may look at all workers, so further schedulers wait for the next pass.
const SEARCHES_MAX: usize = 4;
const DOUBLINGS_MAX: u32 = 8;

#[derive(Debug, Default)]
pub(super) struct Trial {
    /// The workers that are asked to end and still run.
    pub(super) workers: Vec<TaskKey>,
    /// What the scheduler used when they were asked. None between trials.
    used_before: Option<Quantities>,
    /// When the present trial is judged, or the next one may begin.
    due: Monotonic,
    /// How many trials in a row the scheduler has used, and how many it has not.
    successes: u32,
    failures: u32,
}

impl Trial {
    fn begin(&mut self, workers: Vec<TaskKey>, used: Quantities, now: Monotonic) {
        if workers.is_empty() {
            self.successes = 0;
        }
        (self.used_before, self.due) = ((!workers.is_empty()).then_some(used), now + ANSWER_TIME);
        self.workers = workers;
    }

    fn judge(&mut self, used: &Quantities, now: Monotonic) {
        let Some(before) = self.used_before.take() else { return };
        if used.fits_in(&before) {
            self.due = now + PAUSE.pause_after(self.failures);
            (self.successes, self.failures) = (0, self.failures.saturating_add(1));
        } else {
            (self.successes, self.failures) = (DOUBLINGS_MAX.min(self.successes + 1), 0);
        }
    }
}

impl Master {
    pub(super) fn review_trials(&mut self, shares: &FairShares) {
        let (now, mut all) = (self.now.monotonic, std::mem::take(&mut self.demands.undeclared));
        let mut asked: BTreeSet<TaskKey> = all.values().flat_map(|one| one.trial.workers.iter().cloned()).collect();
        let mut searches = 0;
        for ((id, role), one) in &mut all {
            let trial = &mut one.trial;
            if !trial.workers.is_empty() {
                trial.workers.retain(|key| one.may_wait && self.is_releasable(shares, key));
                trial.due = now + ANSWER_TIME;
            } else if trial.due <= now && one.may_wait && searches < SEARCHES_MAX {
                let used = shares.used_in(id, role);
                trial.judge(&used, now);
                if trial.due <= now {
                    trial.begin(self.workers_for(shares, (id, role), &asked, 1 << trial.successes), used, now);
                    asked.extend(trial.workers.iter().cloned());
                    searches += 1;
                }
            }
        }
        self.demands.undeclared = all;
    }

    /// Whether the task's pool is above its share, and would release it on request.
    pub(super) fn is_releasable(&self, shares: &FairShares, key: &TaskKey) -> bool {
        self.frameworks.task(key).filter(|_| self.demands.releases_tasks(&key.framework)).is_some_and(|task| {
            task.charged && shares.is_above(&key.framework, &task.role, &task.resources().quantities())
        })
    }

    /// Workers that their pools can spare beside the `asked` ones, and whose room the framework lacks and may have.
    fn workers_for(
        &self,
        shares: &FairShares,
        (id, role): (&FrameworkId, &Role),
        asked: &BTreeSet<TaskKey>,
        most: usize,
    ) -> Vec<TaskKey> {
        let leaving: BTreeSet<&TaskKey> = asked.iter().chain(self.demands.victims.keys()).collect();
        let mut losses = Losses::default();
        for (key, task) in leaving.iter().filter_map(|key| Some((*key, self.frameworks.task(key)?))) {
            losses.count(&key.framework, task, Quantities::add);
        }
        let free = self.agents.free.minus(&self.roles.withheld_from(role));
        let pools = self.demands.pools().filter_map(|pool| Some((pool, self.frameworks.get(pool)?)));
        let above = pools.filter(|(pool, one)| one.info.roles.iter().any(|own| shares.is_above(pool, own, &one.used)));
        let workers = above.flat_map(|(pool, one)| one.tasks.iter().map(move |(task, worker)| (pool, task, worker)));
        let (mut chosen, mut gained) = (Vec::new(), Quantities::default());
        for (pool, task, worker) in workers.filter(|(.., worker)| worker.charged && worker.keep_place().is_none()) {
            let (key, amounts) =
                (TaskKey { framework: pool.clone(), task: task.clone() }, worker.resources().quantities());
            let lost = losses.of_member(pool, &worker.role);
            // A pool with a share of 6.5 workers gives up its seventh, if the framework stays within its own share.
            let is_odd = lost.is_empty()
                && shares.is_above(pool, &worker.role, &amounts)
                && shares.has_room_for(id, role, &gained.plus(&amounts));
            if !leaving.contains(&key)
                && !amounts.fits_in(&free)
                && (is_odd || shares.can_spare(pool, &worker.role, &lost.plus(&amounts)))
                && shares.may_claim(id, role, &gained, &amounts)
                && self.keeps_guarantees(shares, &worker.role, role, |above| losses.of_role(above).plus(&amounts))
                && self.wants_room_of(id, role, worker)
            {
                losses.count(pool, worker, Quantities::add);
                gained.join(&amounts);
                chosen.push(key);
            }
            if chosen.len() == most {
                break;
            }
        }
        chosen
    }

    fn wants_room_of(&self, id: &FrameworkId, role: &Role, worker: &Task) -> bool {
        let constraints = self.frameworks.get(id).and_then(|one| one.wants.constraints.get(role));
        self.agents.get(&worker.agent).is_some_and(|agent| {
            self.may_use(agent, id)
                && constraints.is_none_or(|all| all.admits_agent(&agent.info))
                && !agent.keepable(&worker.resources(), role).is_empty()
        })
    }
}
