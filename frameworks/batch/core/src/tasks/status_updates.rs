//! Handles the status updates of tasks: reconciles, kills, retries and ends elements.

use super::{
    attempts::{Attempt, RankState},
    control::REPEAT_EVERY,
    task_end::{TaskEnd, Verdict, is_exit_before_epilog},
};
use crate::{Batch, Body, Element, scheduler::fair_share, store::Key};
use batch_api::{ElementId, RankId};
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
            self.wants_offers = (self.wants_offers != Some(false)).then_some(true);
            self.reconcile();
            // About everything that runs too: what was given up and came back meanwhile is killed.
            self.outbox.push(Body::Reconcile(Vec::new()));
        }
    }

    /// Asks about all known tasks.
    pub(crate) fn reconcile(&mut self) {
        self.last_reconcile = self.now.monotonic;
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
        if is_exit_before_epilog(&status) {
            return self.note_exit(status);
        }
        let is_over = status.state.is_terminal() || status.state == TaskState::Unknown;
        let Some(id) = RankId::of(&status.task).filter(|id| self.is_current(*id)) else {
            if !is_over && status.state != TaskState::Killing {
                // Nobody wants it any more: its job has gone on without it.
                self.outbox.push(Body::Kill(vec![status.task.clone()], KillPolicy::default()));
            }
            return self.acknowledge_late(status);
        };
        if is_over {
            let end = self.end_in(id, &status);
            if let Some(attempt) = self.attempts.get_mut(&id.element) {
                attempt.terminal_updates.push(status);
            }
            return self.end_rank(id, end);
        }
        if status.reason == Some(Reason::ContainerPreempted) {
            let notice = self.end_in(id, &status);
            if let Some(attempt) = self.attempts.get_mut(&id.element) {
                attempt.ends.add_notice(notice);
            }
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

    /// A task's program has exited, and the task keeps its resources for the epilog. That exit is not stored, so the
    /// acknowledgement waits for the end of the attempt.
    fn note_exit(&mut self, status: TaskStatus) {
        let Some(id) = self.in_running_attempt(&status.task) else { return self.acknowledge(status) };
        let end = self.end_in(id, &status);
        if self.is_current(id) {
            self.note(id, RankState::Running, &status);
        }
        if let Some(attempt) = self.attempts.get_mut(&id.element) {
            attempt.ends.add(id.rank as usize, end);
            attempt.exit_updates.insert(id.rank, status);
        }
    }

    /// The rank of a task, if its attempt has not ended.
    fn in_running_attempt(&self, task: &TaskId) -> Option<RankId> {
        let id = RankId::of(task)?;
        let is_last = self.element(id.element)?.attempt == id.attempt;
        (is_last && (id.rank as usize) < self.attempts.get(&id.element)?.ranks.len()).then_some(id)
    }

    /// Acknowledges an update of a task that already counts as over. While other tasks of its attempt run, that end is
    /// not stored, so the acknowledgement waits for the end of the attempt.
    fn acknowledge_late(&mut self, status: TaskStatus) {
        let id = self.in_running_attempt(&status.task).filter(|_| status.state.is_terminal());
        let Some(id) = id else { return self.acknowledge(status) };
        let end = self.end_in(id, &status);
        let Some(attempt) = self.attempts.get_mut(&id.element) else { return };
        attempt.end(id.rank as usize, end);
        if status.sequence != 0 {
            attempt.terminal_updates.retain(|known| known.task != status.task);
            attempt.terminal_updates.push(status);
        }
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
            self.update_element_in_view(id.element, Element { running_ms, ..element });
            self.notify_start(id.element);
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
        self.conclude_end(id, verdict, message);
    }

    /// A task is over. If it did not end well, or was the one that the others served, they end too.
    pub(crate) fn end_rank(&mut self, id: RankId, end: TaskEnd) {
        let has_launcher = self.job(id.element.job).is_some_and(|job| job.spec.has_launcher());
        let Some(attempt) = self.attempts.get_mut(&id.element) else { return };
        attempt.end(id.rank as usize, end);
        if attempt.is_over() {
            self.finish_attempt(id.element);
        } else if attempt.killed.is_none() && attempt.ends.ends_attempt(has_launcher) {
            self.kill(id.element);
        }
    }

    /// Ends a task for which no update will come.
    pub(crate) fn conclude_end(&mut self, id: RankId, verdict: Verdict, message: String) {
        self.end_rank(id, TaskEnd::concluded(verdict, message, self.now.wall.0));
    }

    /// Asks the tasks of an element to end that are not over.
    pub(crate) fn kill(&mut self, id: ElementId) {
        let tasks = self.tasks_of(id);
        let policy = self.kill_policy(id);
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
        let now = self.now.monotonic;
        let lost_after = self.config.lost_after;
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
            self.conclude_end(id, Verdict::Lost, message);
        }
    }

    /// What reconciliation answers has no number, and nobody waits for its acknowledgement.
    pub(super) fn acknowledge(&mut self, status: TaskStatus) {
        if status.sequence != 0 {
            self.outbox.push(Body::Acknowledge(status));
        }
    }
}

impl Attempt {
    /// The last attempt of an element, before any of its tasks has reported.
    pub(crate) fn of(element: &Element, spec: &batch_api::Spec) -> Self {
        let (each, per_node) = spec.needs();
        let each = fair_share::cost(&each);
        let per_node = fair_share::cost(&per_node);
        let cost = |rank: &crate::Rank| {
            let cpus = if spec.lacks_cpus() { rank.cpus.max(rank.slots) } else { rank.cpus };
            // The record also has what depends on the agent.
            let recorded = fair_share::cost_of_amounts(cpus.into(), rank.mem.into(), rank.gpus.into());
            (each * f64::from(rank.pieces(spec))).max(per_node).max(recorded)
        };
        let controlled = element.control.as_ref().map(|_| proto_types::time::Monotonic::default());
        Self { controlled, ..Self::new(element.ranks.len(), element.ranks.iter().map(cost).sum()) }
    }
}
