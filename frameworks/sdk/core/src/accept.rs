//! Checks and queues the scheduler's launches, and handles the master's verdicts.

use crate::{Session, accept_refusal::RefusedPart, calls::weigh};
use proto_types::{
    AgentId, Filters, Rejection, RejectionKind, SchedulerEvent, TaskId,
    scheduling::{ACCEPT_BYTES_MAX, ACCEPT_TASKS_MAX, Accept, Acceptance, Refusal},
    task::Launch,
    verdict::TaskVerdict,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How many times in a row the session may reject all tasks of an acceptance before it slows down the offers.
///
/// Up to this limit, the session returns the offers without a filter, so the master may offer the resources again at
/// once. Above the limit, the session uses a filter, so the master waits. Otherwise, a scheduler that keeps making the
/// same mistake would get and waste the same offer in a busy loop.
const REJECTED_ACCEPTANCES_MAX: u32 = 16;

/// A filter of zero seconds, which lets the master offer the resources again at once.
const NO_FILTER: Filters = Filters { refuse: Duration::ZERO };

impl Session {
    pub(crate) fn on_accept(&mut self, acceptances: Vec<Acceptance>, all_or_nothing: bool) {
        if !all_or_nothing {
            for acceptance in acceptances {
                self.accept_one(acceptance);
            }
            return;
        }
        let rejection = acceptances.iter().find_map(|acceptance| self.offers_gone(acceptance));
        let rejection = rejection.or_else(|| too_large(&acceptances));
        let rejection = rejection.or_else(|| {
            let mut launches = acceptances.iter().flat_map(|acceptance| &acceptance.launches);
            launches.find_map(|launch| (self.config.check)(launch).into_iter().next()).map(|(_, rejection)| rejection)
        });
        let rejection = rejection.or_else(|| {
            let mut seen = BTreeSet::new();
            let launches = acceptances.iter().flat_map(|acceptance| &acceptance.launches);
            launches.flat_map(|launch| &launch.tasks).find_map(|task| self.check_can_track(&task.id, &mut seen))
        });
        if let Some(rejection) = rejection {
            return self.reject_all(&acceptances, &rejection);
        }
        self.rejected_acceptances = 0;
        for acceptance in &acceptances {
            self.track_launches(acceptance);
        }
        self.calls.accept_separately(acceptances, true);
    }

    fn accept_one(&mut self, mut acceptance: Acceptance) {
        let rejection = self.offers_gone(&acceptance).or_else(|| too_large(std::slice::from_ref(&acceptance)));
        if let Some(rejection) = rejection {
            return self.reject_all(std::slice::from_ref(&acceptance), &rejection);
        }
        let mut seen = BTreeSet::new();
        let requested = task_ids(std::slice::from_ref(&acceptance)).count();
        let launches = std::mem::take(&mut acceptance.launches);
        acceptance.launches = launches.into_iter().filter_map(|launch| self.valid_part(launch, &mut seen)).collect();
        let remaining = task_ids(std::slice::from_ref(&acceptance)).count();
        self.rejected_acceptances =
            if remaining == 0 && requested > 0 { self.rejected_acceptances.saturating_add(1) } else { 0 };
        if remaining < requested && self.rejected_acceptances <= REJECTED_ACCEPTANCES_MAX {
            acceptance.filters = NO_FILTER;
        }
        self.track_launches(&acceptance);
        self.calls.accept(acceptance);
    }

    /// Rejects the invalid tasks of a launch, and returns a launch with the remaining tasks. If one task of a task
    /// group is invalid, the whole group is rejected.
    fn valid_part(&mut self, mut launch: Launch, seen: &mut BTreeSet<TaskId>) -> Option<Launch> {
        let mut valid = Vec::new();
        let mut refused = Vec::new();
        let mut invalid: BTreeMap<usize, Rejection> = (self.config.check)(&launch).into_iter().collect();
        for (index, task) in std::mem::take(&mut launch.tasks).into_iter().enumerate() {
            match invalid.remove(&index).or_else(|| self.check_can_track(&task.id, seen)) {
                None => valid.push(task),
                Some(rejection) => refused.push((task.id.clone(), rejection)),
            }
        }
        if launch.group
            && let Some((_, first)) = refused.first()
        {
            let first = first.clone();
            refused.extend(valid.drain(..).map(|task| (task.id.clone(), first.clone())));
        }
        for (task, rejection) in refused {
            self.deliver(SchedulerEvent::Rejected { task, rejection });
        }
        launch.tasks = valid;
        (!launch.tasks.is_empty()).then_some(launch)
    }

    /// Returns a rejection if the task's id is in use, or if the session tracks too many tasks. `seen` holds the ids of
    /// the earlier tasks in the same call.
    fn check_can_track(&self, task: &TaskId, seen: &mut BTreeSet<TaskId>) -> Option<Rejection> {
        if self.tasks.contains(task) || seen.contains(task) {
            let message = format!("task id {task} was used before; every task needs a new one");
            return Some(reject(RejectionKind::Invalid, message));
        }
        seen.insert(task.clone());
        self.tasks.is_full().then(|| {
            let message =
                format!("the scheduler already tracks {} tasks; the limit is tasks_max", self.config.tasks_max);
            reject(RejectionKind::Conflict, message)
        })
    }

    fn offers_gone(&self, acceptance: &Acceptance) -> Option<Rejection> {
        let gone = acceptance.offers.iter().find(|offer| !self.offers.contains_key(*offer))?;
        let message = format!("offer {gone} is used, declined, expired or rescinded");
        Some(reject(RejectionKind::OfferGone, message))
    }

    /// Rejects all tasks of these acceptances. Also declines their offers that are still valid, because the scheduler
    /// considers these offers used, and will not decline them itself.
    fn reject_all(&mut self, acceptances: &[Acceptance], rejection: &Rejection) {
        for task in task_ids(acceptances) {
            self.deliver(SchedulerEvent::Rejected { task: task.clone(), rejection: rejection.clone() });
        }
        self.rejected_acceptances = self.rejected_acceptances.saturating_add(1);
        let offers = acceptances.iter().flat_map(|acceptance| &acceptance.offers);
        let remaining: Vec<_> = offers.filter(|offer| self.offers.remove(*offer).is_some()).cloned().collect();
        if !remaining.is_empty() {
            let filters =
                if self.rejected_acceptances <= REJECTED_ACCEPTANCES_MAX { NO_FILTER } else { Filters::default() };
            self.calls.decline(remaining, filters);
        }
    }

    /// Marks the offers in `acceptance` as used, and starts to track the tasks that are launched on them.
    fn track_launches(&mut self, acceptance: &Acceptance) {
        let agent: Option<AgentId> = acceptance.offers.iter().filter_map(|offer| self.offers.remove(offer)).next();
        for task in acceptance.launches.iter().flat_map(|launch| &launch.tasks) {
            self.tasks.launch(task.id.clone(), agent.clone());
        }
    }

    pub(crate) fn on_verdicts(&mut self, accept: &Accept, verdicts: Vec<TaskVerdict>) {
        let mut answered = BTreeSet::new();
        let mut refused = BTreeSet::new();
        for TaskVerdict { task, result } in verdicts {
            match result {
                Ok(()) => self.on_accepted(&task),
                Err(rejection) if rejection.kind == RejectionKind::OutcomeUnknown => self.on_outcome_unknown(&task),
                Err(rejection) => {
                    self.on_rejected(&task, rejection);
                    refused.insert(task.clone());
                }
            }
            answered.insert(task);
        }
        // If the master's answer has no verdict for a task, the task may or may not have been launched. The session
        // therefore reconciles the task.
        for task in task_ids(&accept.acceptances).filter(|task| !answered.contains(*task)) {
            self.on_outcome_unknown(task);
        }
        self.decline_unused(accept, &refused);
    }

    /// Declines an offer if the master has rejected all tasks that were launched on it.
    ///
    /// The session forgot the offer when it queued the Accept. But the master may still treat the offer as unanswered,
    /// and would then not offer its resources to anyone else.
    fn decline_unused(&mut self, accept: &Accept, refused: &BTreeSet<TaskId>) {
        for acceptance in &accept.acceptances {
            let mut tasks = task_ids(std::slice::from_ref(acceptance)).peekable();
            if tasks.peek().is_some() && tasks.all(|task| refused.contains(task)) {
                self.calls.decline(acceptance.offers.clone(), NO_FILTER);
            }
        }
    }

    /// Handles an Accept that the master refused as a whole. Older masters do that if they cannot read one of the
    /// tasks.
    ///
    /// One Accept may contain unrelated launches, because the session merges them. So if the refusal names the bad
    /// part, the session rejects only that part, and sends the rest again. Otherwise, or if the Accept is
    /// all-or-nothing, the session rejects all tasks.
    pub(crate) fn on_accept_refused(&mut self, mut accept: Accept, refusal: &Refusal) {
        let (kind, field) = match refusal {
            Refusal::Unauthorized(_) => (RejectionKind::Unauthorized, String::new()),
            Refusal::Invalid { field, .. } => (RejectionKind::Invalid, field.clone()),
            _ => (RejectionKind::Invalid, String::new()),
        };
        let part = RefusedPart::read(&field).filter(|_| !accept.all_or_nothing);
        let rejection = Rejection { kind, field, message: refusal.to_string(), free: None };
        let Some(refused) = part.and_then(|part| part.take_out(&mut accept)) else {
            let tasks: BTreeSet<TaskId> = task_ids(&accept.acceptances).cloned().collect();
            for task in &tasks {
                self.on_rejected(task, rejection.clone());
            }
            return self.decline_unused(&accept, &tasks);
        };
        for task in refused {
            self.on_rejected(&task, rejection.clone());
        }
        if !accept.acceptances.is_empty() {
            self.calls.accept_separately(accept.acceptances, false);
        }
    }

    /// Deals with the unanswered Accepts after the master has started a new session for this scheduler.
    ///
    /// If an Accept was never sent, its offers are no longer valid, so its tasks are rejected.
    ///
    /// If an Accept was sent to an earlier leader, its tasks may or may not have been launched, so they are reconciled.
    ///
    /// If an Accept was sent to the current leader, it is kept for a retry. The retry is safe, because that leader
    /// remembers how it has answered the Accept.
    pub(crate) fn resolve_old_accepts(&mut self) {
        let epoch = self.epoch;
        for (accept, sent) in self.calls.take_accepts(|sent| sent != Some(epoch)) {
            for task in task_ids(&accept.acceptances) {
                match sent {
                    Some(_) => self.on_outcome_unknown(task),
                    None => {
                        let message = "the offer was rescinded when the session was replaced".to_owned();
                        self.on_rejected(task, reject(RejectionKind::OfferGone, message));
                    }
                }
            }
        }
    }

    fn on_accepted(&mut self, task: &TaskId) {
        if let Some(policy) = self.tasks.mark_accepted(task) {
            self.calls.kill(vec![task.clone()], policy);
        }
    }

    fn on_rejected(&mut self, task: &TaskId, rejection: Rejection) {
        if self.tasks.forget_unreported(task) {
            self.deliver(SchedulerEvent::Rejected { task: task.clone(), rejection });
        }
    }

    /// Handles a launch for which the session does not know whether it has succeeded. The session asks the master for
    /// the task's state, and tells the scheduler nothing until the master answers.
    fn on_outcome_unknown(&mut self, task: &TaskId) {
        if self.tasks.mark_unresolved(task) {
            self.queries.ask(task.clone(), self.tasks.agent_of(task), self.now, false);
        }
    }
}

fn task_ids(acceptances: &[Acceptance]) -> impl Iterator<Item = &TaskId> {
    let launches = acceptances.iter().flat_map(|acceptance| &acceptance.launches);
    launches.flat_map(|launch| &launch.tasks).map(|task| &task.id)
}

/// Returns a rejection if the acceptances do not fit into one Accept.
fn too_large(acceptances: &[Acceptance]) -> Option<Rejection> {
    let bytes = acceptances.iter().map(weigh).sum::<usize>();
    let tasks = task_ids(acceptances).count();
    (bytes > ACCEPT_BYTES_MAX || tasks > ACCEPT_TASKS_MAX).then(|| {
        let message = format!(
            "the {tasks} tasks take about {bytes} bytes; one Accept may have at most {ACCEPT_TASKS_MAX} tasks and \
             {ACCEPT_BYTES_MAX} bytes, so launch on fewer offers at a time"
        );
        reject(RejectionKind::Invalid, message)
    })
}

fn reject(kind: RejectionKind, message: String) -> Rejection {
    Rejection { kind, field: String::new(), message, free: None }
}
