//! Schedulers that set no demands, such as those of earlier releases. Nobody knows what they wait for, so no task is
//! killed for them. Instead, their guarantees are not lent, and pools release workers to them on trial.

use super::fair_shares::FairShares;
use crate::{Master, roles::ancestors, tasks::Task};
use proto_types::{FrameworkId, Role, TaskKey, resources::Quantities, retry::Backoff, time::Monotonic};
use std::{collections::BTreeSet, time::Duration};

/// How long a scheduler has to use the room of released workers.
const USE_WITHIN: Duration = Duration::from_secs(2);
/// The pause after a scheduler has left that room unused. An idle one then costs a pool few restarts.
const PAUSE: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(600));

/// What the master knows of a scheduler that takes offers in a role, but sets no demands.
#[derive(Debug, Default)]
pub(super) struct Undeclared {
    /// The workers that are asked to end for it and still run.
    pub(super) workers: Vec<TaskKey>,
    /// What it used when they were asked. None between trials.
    used_before: Option<Quantities>,
    /// When the present trial is judged, or the next one may begin.
    due: Monotonic,
    /// How many trials in a row it has used, and how many it has not.
    successes: u32,
    failures: u32,
    /// Since when the guarantee of its role is neither used nor free.
    pub(super) unmet_since: Option<Monotonic>,
}

impl Undeclared {
    fn judge_trial(&mut self, used: &Quantities, now: Monotonic) {
        let Some(before) = self.used_before.take() else { return };
        if used.fits_in(&before) {
            self.due = now + PAUSE.pause_after(self.failures);
            (self.successes, self.failures) = (0, self.failures.saturating_add(1));
        } else {
            (self.successes, self.failures) = (self.successes.saturating_add(1), 0);
        }
    }
}

impl Master {
    /// Finds these schedulers, and the guarantees that they could not take back.
    pub(super) fn find_undeclared(&mut self) {
        let is_relevant = self.roles.has_guarantees() || self.demands.has_pools();
        let clients = self.roles.clients().take_while(|_| is_relevant);
        let (mut before, mut unlent) = (std::mem::take(&mut self.demands.undeclared), BTreeSet::new());
        for (role, id, ..) in clients {
            if self.demands.are_declared_by(id) || self.frameworks.get(id).is_none_or(|one| one.removed) {
                continue;
            }
            unlent.extend(ancestors(role).filter(|above| self.roles.has_guarantee(above)));
            let may_declare = self.demands.lists.get(id).is_some_and(|list| self.now.monotonic < list.declare_by);
            if !may_declare && self.roles.active_slot(role, id).is_some() {
                let key = (id.clone(), role.clone());
                let known = before.remove(&key).unwrap_or_default();
                self.demands.undeclared.insert(key, known);
            }
        }
        self.roles.set_unlent(unlent);
    }

    /// Asks for one worker of a pool above its share, and for twice as many whenever the scheduler has used the last ones.
    pub(super) fn review_trials(&mut self, shares: &FairShares) {
        let (now, mut all) = (self.now.monotonic, std::mem::take(&mut self.demands.undeclared));
        let mut asked: BTreeSet<TaskKey> = all.values().flat_map(|one| one.workers.iter().cloned()).collect();
        for ((id, role), one) in &mut all {
            if !one.workers.is_empty() {
                one.workers.retain(|key| self.is_releasable(shares, key));
                one.due = now + USE_WITHIN;
            } else if one.due <= now {
                let used = shares.used_in(id, role);
                one.judge_trial(&used, now);
                if one.due <= now {
                    one.workers = self.workers_for(shares, (id, role), &asked, 1 << one.successes.min(8));
                    (one.used_before, one.due) = ((!one.workers.is_empty()).then_some(used), now + USE_WITHIN);
                    asked.extend(one.workers.iter().cloned());
                }
            }
        }
        self.demands.undeclared = all;
    }

    fn is_releasable(&self, shares: &FairShares, key: &TaskKey) -> bool {
        self.frameworks.task(key).is_some_and(|task| {
            task.charged && shares.is_above(&key.framework, &task.role, &task.resources().quantities())
        })
    }

    /// Workers that their pools can spare beside the `asked` ones, and whose room the framework may have.
    fn workers_for(
        &self,
        shares: &FairShares,
        (id, role): (&FrameworkId, &Role),
        asked: &BTreeSet<TaskKey>,
        most: usize,
    ) -> Vec<TaskKey> {
        let (mut chosen, mut gained) = (Vec::new(), Quantities::default());
        for (pool, framework) in self.demands.pools().filter_map(|pool| Some((pool, self.frameworks.get(pool)?))) {
            let workers = framework.tasks.iter().filter(|(_, task)| task.charged && task.keep_place().is_none());
            let (leaving, staying): (Vec<_>, Vec<_>) = workers
                .map(|(task, worker)| (TaskKey { framework: pool.clone(), task: task.clone() }, worker))
                .partition(|(key, _)| asked.contains(key) || self.demands.victims.contains_key(key));
            let mut lost = Quantities::default();
            leaving.iter().for_each(|(_, worker)| lost.add(&worker.resources()));
            for (key, worker) in staying {
                let amounts = worker.resources().quantities();
                if chosen.len() < most
                    && shares.can_spare(pool, &worker.role, &lost.plus(&amounts))
                    && shares.may_claim(id, role, &gained, &amounts)
                    && self.keeps_guarantees(shares, &worker.role, role, |_| lost.plus(&amounts))
                    && self.wants_room_of(id, role, worker)
                {
                    lost.join(&amounts);
                    gained.join(&amounts);
                    chosen.push(key);
                }
            }
        }
        chosen
    }

    fn wants_room_of(&self, id: &FrameworkId, role: &Role, worker: &Task) -> bool {
        let constraints = self.frameworks.get(id).and_then(|one| one.wants.constraints.get(role));
        self.agents.get(&worker.agent).is_some_and(|agent| {
            agent.is_open_to(id)
                && constraints.is_none_or(|all| all.admits_agent(&agent.info))
                && !agent.keepable(&worker.resources(), role).is_empty()
        })
    }
}
