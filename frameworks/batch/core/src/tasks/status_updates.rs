//! Handles the status updates of tasks: reconciles, kills, retries and ends elements.

use super::{
    attempts::{Attempt, RankState, TaskEnd, Verdict},
    control::REPEAT_EVERY,
    times::is_from_agent,
};
use crate::{
    Batch, Body, Element, ElementId, End, Ending, Grown, Job, Outcome, Phase, RankId, scheduler::fair_share, store::Key,
};
use proto_types::{
    AgentId, FrameworkId, KillPolicy, Rejection, RejectionKind, TaskId, TaskState, TaskStatus, reconcile::Query,
    status::Reason,
};
use std::time::Duration;

/// How often tasks are killed that should have ended: a kill may be lost with a master.
const KILL_EVERY: Duration = Duration::from_secs(10);

/// The pause after the master has refused a launch for its owner's budget. The framework learns of their other work in it.
const BUDGET_PAUSE: Duration = Duration::from_secs(2);

impl Batch {
    /// All known tasks are asked about: the master reports those that ended unnoticed, and what was stored and never launched is begun again.
    pub(crate) fn on_subscribed(&mut self, framework: FrameworkId, resumed: bool) {
        if self.view.framework.as_ref() != Some(&framework) {
            self.outbox.put(&Key::Framework, framework.as_str().as_bytes().to_vec());
            self.view.framework = Some(framework);
        }
        self.view.subscribed = true;
        if !resumed {
            // Those offers are gone.
            self.nodes.take();
            self.view.restore.note_subscription();
            // A new subscription asks for offers, unless the session has repeated an earlier suppression.
            self.asking = (self.asking != Some(false)).then_some(true);
            self.reconcile();
            // About everything that runs too: what was given up and came back meanwhile is killed.
            self.outbox.push(Body::Reconcile(Vec::new()));
        }
    }

    /// Asks about all known tasks.
    pub(crate) fn reconcile(&mut self) {
        self.reconciled = self.now.monotonic;
        let queries: Vec<Query> = self.attempts.keys().flat_map(|id| self.queries(*id)).collect();
        if !queries.is_empty() {
            self.outbox.push(Body::Reconcile(queries));
        }
    }

    fn queries(&self, id: ElementId) -> Vec<Query> {
        let ranks = self.element(id).into_iter().flat_map(|element| &element.ranks);
        let agents = ranks.map(|rank| AgentId::new(&rank.agent).ok());
        self.tasks_of(id).into_iter().zip(agents).map(|(task, agent)| Query { task, agent }).collect()
    }

    /// The tasks of the last attempt at an element.
    pub(crate) fn tasks_of(&self, id: ElementId) -> Vec<TaskId> {
        let (Some(job), Some(element)) = (self.job(id.job), self.element(id)) else { return Vec::new() };
        let task = |(rank, _)| RankId { element: id, attempt: element.attempt, rank }.task(job.spec.array.is_some());
        (0_u32..).zip(&element.ranks).map(task).collect()
    }

    pub(crate) fn on_update(&mut self, status: TaskStatus) {
        if self.awaits_evidence(&status) { self.acknowledge(status) } else { self.take_update(status) }
    }

    pub(crate) fn take_update(&mut self, status: TaskStatus) {
        let is_over = status.state.is_terminal() || status.state == TaskState::Unknown;
        let Some(id) = RankId::of(&status.task).filter(|id| self.is_current(*id)) else {
            if !is_over && status.state != TaskState::Killing {
                // Nobody wants it any more: its job has gone on without it.
                self.outbox.push(Body::Kill(vec![status.task.clone()], KillPolicy::default()));
            }
            return self.acknowledge_late(status);
        };
        if status.reason == Some(Reason::ContainerPreempted)
            && let Some(attempt) = self.attempts.get_mut(&id.element)
        {
            // Its other tasks may fail or succeed because of this one's signal, and may report that first.
            attempt.cause.take_if(|cause| cause.verdict == Verdict::Ended(Outcome::Failed));
            attempt.cause.get_or_insert_with(|| TaskEnd::of(&status));
        }
        if is_over {
            let last = TaskEnd::of(&status);
            if let Some(attempt) = self.attempts.get_mut(&id.element) {
                attempt.terminal_updates.push(status);
            }
            return self.end_rank(id, last);
        }
        let state = match status.state {
            TaskState::Running | TaskState::Killing => RankState::Running,
            TaskState::Unreachable => RankState::Unreachable(self.now.monotonic),
            _ => RankState::Launched,
        };
        // An answer to a reconciliation has no number, and may have the time of a later update.
        let has_started = status.state == TaskState::Running && status.sequence != 0;
        if let Some(attempt) = self.attempts.get_mut(&id.element).filter(|_| has_started) {
            attempt.started.get_or_insert(status.timestamp);
            self.compare_clocks(id, &status);
        }
        self.note(id, state, &status);
        self.acknowledge(status);
    }

    /// Acknowledges an update of a task that already counts as over. While other tasks of its attempt run, that end is
    /// not stored, so the acknowledgement waits for the end of the attempt.
    fn acknowledge_late(&mut self, status: TaskStatus) {
        let is_last = |id: &RankId| self.element(id.element).is_some_and(|element| element.attempt == id.attempt);
        let id =
            RankId::of(&status.task).filter(is_last).filter(|_| status.state.is_terminal() && status.sequence != 0);
        let Some(attempt) = id.and_then(|id| self.attempts.get_mut(&id.element)) else {
            return self.acknowledge(status);
        };
        attempt.terminal_updates.retain(|known| known.task != status.task || known.sequence != 0);
        attempt.terminal_updates.push(status);
    }

    /// Whether this is a task of the present attempt at an element, and not over.
    pub(crate) fn is_current(&self, id: RankId) -> bool {
        let is_last = self.element(id.element).is_some_and(|element| element.attempt == id.attempt);
        let attempt = self.attempts.get(&id.element).filter(|_| is_last);
        attempt.and_then(|attempt| attempt.ranks.get(id.rank as usize)).is_some_and(|rank| *rank != RankState::Over)
    }

    /// A task is in this state now. That all of them run is worth showing.
    fn note(&mut self, id: RankId, state: RankState, status: &TaskStatus) {
        let Some(attempt) = self.attempts.get_mut(&id.element) else { return };
        let rank = &mut attempt.ranks[id.rank as usize];
        let is_found = attempt.is_taken_over && id.rank == 0 && state == RankState::Running && *rank != state;
        // Since when it is unreachable is known from the first time.
        if !matches!((*rank, state), (RankState::Unreachable(_), RankState::Unreachable(_))) {
            *rank = state;
        }
        let runs = attempt.runs();
        if state == RankState::Running && runs && attempt.controlled.is_some() {
            // Its executors may not have had the tasks when they were told.
            self.send_control(id.element);
        }
        if let Some(element) = self.element(id.element).filter(|element| runs && element.running_ms.is_none()).cloned()
        {
            if element.is_successor {
                self.on_successor_start(id.element);
                self.store_start_later(id.element);
            }
            self.record_start(id.element, &element);
            let running_ms = Some(self.time_of(&element, status));
            self.show_element(id.element, Element { running_ms, ..element });
        }
        if is_found {
            self.want_step_file(id.element, 0);
        }
    }

    pub(crate) fn on_rejected(&mut self, task: &TaskId, rejection: &Rejection) {
        let Some(id) = RankId::of(task).filter(|id| self.is_current(*id)) else { return };
        let is_successor = self.element(id.element).is_some_and(|element| element.is_successor);
        let verdict = match rejection.kind {
            RejectionKind::OutcomeUnknown => {
                let queries = self.queries(id.element);
                return self.outbox.push(Body::Reconcile(queries));
            }
            // Its master or its agent is too old for successors. A mistake in the job shows at the first task of the chain.
            RejectionKind::Invalid | RejectionKind::Conflict if is_successor => {
                self.view.job_mut(id.element.job).into_iter().for_each(|job| job.chain_length.refuse());
                Verdict::NeverRan
            }
            RejectionKind::Invalid | RejectionKind::Unauthorized => Verdict::Impossible,
            RejectionKind::OfferGone
            | RejectionKind::Conflict
            | RejectionKind::AgentGone
            | RejectionKind::GangAborted => Verdict::NeverRan,
        };
        if rejection.kind == RejectionKind::Conflict
            && let Some(attempt) =
                self.attempts.get_mut(&id.element).filter(|_| rejection.field.ends_with(".resources"))
        {
            attempt.least_pause = BUDGET_PAUSE;
        }
        let field = if rejection.field.is_empty() { String::new() } else { format!("{}: ", rejection.field) };
        let message = format!("{field}{}", rejection.message);
        self.end_rank(id, TaskEnd { verdict, exit_code: None, signal: None, message });
    }

    /// A task is over. If it did not end well, or was the one that the others served, they end too.
    pub(crate) fn end_rank(&mut self, id: RankId, last: TaskEnd) {
        let has_launcher = self.job(id.element.job).is_some_and(|job| job.spec.has_launcher());
        let Some(attempt) = self.attempts.get_mut(&id.element) else { return };
        attempt.is_done |=
            has_launcher && id.rank == 0 && last.verdict == Verdict::Succeeded && attempt.cause.is_none();
        attempt.end(id.rank as usize, last);
        let ends = attempt.is_done || attempt.cause.is_some();
        if attempt.is_over() {
            attempt.note_machine_faults();
            attempt.note_oom_kills();
            self.finish_attempt(id.element);
        } else if ends && attempt.killed.is_none() {
            self.kill(id.element);
        }
    }

    /// Asks the tasks of an element to end that are not over.
    pub(crate) fn kill(&mut self, id: ElementId) {
        let (tasks, policy) = (self.tasks_of(id), self.kill_policy(id));
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        attempt.killed = Some(self.now.monotonic);
        let left = tasks.into_iter().zip(&attempt.ranks).filter(|(_, rank)| **rank != RankState::Over);
        let left: Vec<TaskId> = left.map(|(task, _)| task).collect();
        self.outbox.push(Body::Kill(left, policy));
    }

    /// Kills again what should have ended by now, and repeats the changes of running attempts.
    pub(crate) fn kill_again(&mut self) {
        let before = self.now.monotonic;
        let is_due = |attempt: &Attempt| attempt.killed.is_some_and(|killed| before >= killed + KILL_EVERY);
        let repeats = |attempt: &Attempt| attempt.controlled.is_some_and(|sent| before >= sent + REPEAT_EVERY);
        let due = self.attempts.iter().filter(|(_, one)| is_due(one) || repeats(one));
        for (id, kills) in due.map(|(id, one)| (*id, is_due(one))).collect::<Vec<_>>() {
            self.send_control(id);
            if kills {
                self.kill(id);
            }
        }
        self.drop_held_successors_again();
    }

    /// Tasks whose agents have not answered for too long count as lost.
    pub(crate) fn give_up_lost(&mut self) {
        let (now, lost_after) = (self.now.monotonic, self.config.lost_after);
        let is_lost = |rank: &RankState| matches!(rank, RankState::Unreachable(since) if now >= *since + lost_after);
        let lost: Vec<RankId> = self
            .attempts
            .iter()
            .flat_map(|(id, attempt)| {
                let number = self.element(*id).map_or(0, |element| element.attempt);
                let ranks = (0_u32..).zip(&attempt.ranks).filter(|(_, rank)| is_lost(rank));
                ranks.map(move |(rank, _)| RankId { element: *id, attempt: number, rank })
            })
            .collect();
        for id in lost {
            let host = self.element(id.element).and_then(|one| one.ranks.get(id.rank as usize)).map(|rank| &rank.host);
            let message = format!("agent {} did not answer for too long", host.map_or("", |host| host));
            self.end_rank(id, TaskEnd::lost(message));
        }
    }

    /// All tasks of an attempt are over: the element is, or it is tried again.
    fn finish_attempt(&mut self, id: ElementId) {
        if self.element(id).is_some_and(Element::waits_on_agent) {
            self.on_successor_start(id);
        }
        let (Some(attempt), Some(mut element)) = (self.attempts.remove(&id), self.element(id).cloned()) else { return };
        let (now, end_ms) = (self.now.wall.0, self.end_of(&element, &attempt));
        let chain_started = self.leave_chain(id.job, &attempt);
        self.update_chain_length(id, &mut element, &attempt, chain_started, end_ms);
        let may_lack_steps = attempt.is_taken_over || element.may_lack_steps(end_ms, now);
        if may_lack_steps && attempt.terminal_updates.iter().any(is_from_agent) {
            self.want_step_file(id, end_ms);
        }
        let Some(job) = self.job(id.job).cloned() else { return };
        self.end_share(&job.for_element(Some(&element)), &attempt, end_ms.saturating_sub(element.begun_ms));
        let is_unasked = element.phase == Phase::Active { ending: None } || element.preemption().is_some();
        let verdict = attempt.cause.as_ref().map_or(Verdict::Succeeded, |cause| cause.verdict);
        let failure = attempt
            .start_failure
            .as_deref()
            .filter(|_| attempt.is_script_unstarted && verdict == Verdict::Ended(Outcome::Failed));
        let tries_elsewhere = failure.is_some_and(|why| self.note_start_failure(&job.spec, &element, why));
        let verdict = if tries_elsewhere { Verdict::NeverRan } else { verdict };
        let is_unstarted = verdict == Verdict::NeverRan || (element.is_successor && attempt.was_killed_unstarted());
        // Attempts that count as unstarted are not limited.
        let is_unstarted = is_unstarted && element.running_ms.is_none() && !tries_elsewhere;
        element.unstarted += u32::from(is_unstarted);
        let (outcome, wait, grown) = self.next_step(&job, &mut element, verdict);
        let cause =
            attempt.cause.unwrap_or(TaskEnd { verdict, exit_code: Some(0), signal: None, message: String::new() });
        let (exit_code, signal, message) = (cause.exit_code, cause.signal, cause.message);
        let hint = exit_code.and_then(|code| crate::tasks::explain_exit(&job.spec, code));
        let message = attempt.start_failure.or_else(|| Some(format!("{message}; {}", hint?))).unwrap_or(message);
        let by = element.preemption().filter(|_| outcome == Outcome::Preempted).map(|preempted| preempted.by);
        let message = by.map_or(message, |by| format!("preempted by job {by}"));
        self.view.statistics.note_end(outcome);
        element.end = Some(End { outcome, at_ms: end_ms, exit_code, signal, message });
        element.consumed = crate::ResourceUsage::of(attempt.terminal_updates.iter());
        if !attempt.is_followed {
            self.free(id, &element.spec_for_attempt(&job.spec), &element);
        }
        element.grown = grown.or(element.grown);
        if is_unstarted && element.is_successor {
            element.ranks.clear();
        }
        self.count_end(id);
        // While it is shared, changing the job would copy it.
        drop(job);
        match wait {
            Some(wait) => {
                if is_unasked && !is_unstarted {
                    self.record_retry(id, &element, wait);
                }
                let wait = u64::try_from(wait.max(attempt.least_pause).as_millis()).unwrap_or(u64::MAX);
                self.retry_at(id, element, now.saturating_add(wait));
            }
            None => self.put_element(id, Element { phase: Phase::Over, ..element }),
        }
        attempt.terminal_updates.into_iter().for_each(|status| self.acknowledge(status));
    }

    /// The outcome of an attempt that is over, the time until the next one if there is one, and its larger request.
    fn next_step(
        &self,
        job: &Job,
        element: &mut Element,
        verdict: Verdict,
    ) -> (Outcome, Option<Duration>, Option<Grown>) {
        let ending = match element.phase {
            Phase::Active { ending } => ending,
            Phase::Waiting { .. } | Phase::Over => None,
        };
        // A task only succeeds before its signal arrives. With several, the signal to another may have ended it.
        let was_done = verdict == Verdict::Succeeded && element.ranks.len() == 1;
        let stopped = if element.preemption().is_some() { Outcome::Preempted } else { Outcome::Cancelled };
        let (outcome, wait) = match (ending.filter(|_| stopped == Outcome::Cancelled || !was_done), verdict) {
            (Some(Ending::Cancelled), _) => (stopped, None),
            (Some(Ending::Requeued), _) => (stopped, Some(Duration::ZERO)),
            (_, Verdict::Succeeded) => (Outcome::Completed, None),
            (_, Verdict::NeverRan) => (Outcome::NodeFail, Some(Duration::ZERO)),
            (_, Verdict::Lost | Verdict::Killed) => (Outcome::NodeFail, job.spec.requeue.then_some(Duration::ZERO)),
            (_, Verdict::Reclaimed) => {
                (Outcome::Preempted, (job.spec.requeue && !job.is_interactive()).then_some(Duration::ZERO))
            }
            (_, Verdict::Impossible) => (Outcome::Failed, None),
            (_, Verdict::Ended(outcome)) => {
                let grown = self.grow(job, element, outcome);
                if outcome == Outcome::Timeout && grown.is_none() {
                    return (outcome, None, None);
                }
                element.failures += 1;
                let again = grown.is_some() || element.failures <= job.spec.retries;
                return (outcome, again.then(|| job.spec.retry_delay(element.failures)), grown);
            }
        };
        (outcome, wait, None)
    }

    /// What reconciliation answers has no number, and nobody waits for its acknowledgement.
    fn acknowledge(&mut self, status: TaskStatus) {
        if status.sequence != 0 {
            self.outbox.push(Body::Acknowledge(status));
        }
    }
}

impl Attempt {
    /// The last attempt of an element, before any of its tasks has reported.
    pub(crate) fn of(element: &Element, spec: &crate::Spec) -> Self {
        let (each, per_node) = spec.needs();
        let (each, per_node) = (fair_share::cost(&each), fair_share::cost(&per_node));
        let cost = |rank: &crate::Rank| {
            let cpus = if spec.lacks_cpus() { rank.cpus.max(rank.slots) } else { rank.cpus };
            // The record also has what depends on the agent.
            let recorded = fair_share::cost_of_amounts(cpus.into(), rank.mem.into(), rank.gpus.into());
            (each * f64::from(spec.pieces_at(rank))).max(per_node).max(recorded)
        };
        let controlled = element.control.as_ref().map(|_| proto_types::time::Monotonic::default());
        Self { controlled, ..Self::new(element.ranks.len(), element.ranks.iter().map(cost).sum()) }
    }
}
