//! Asks the master for the states of tasks, and retries until the master answers.

use crate::{
    Session,
    tasks::{Phase, Tasks},
};
use proto_types::{
    AgentId, Rejection, RejectionKind, SchedulerEvent, TaskId, TaskState, TaskStatus,
    reconcile::{Answer, Query},
    scheduling::Call,
    time::Monotonic,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The delay before the session repeats a query that the master left unanswered.
const UNANSWERED_RETRY: Duration = Duration::from_secs(1);

/// The delay between queries about an unreachable task. Agents take minutes to come back, if they ever do.
const UNREACHABLE_RETRY: Duration = Duration::from_secs(30);

/// The reconciliation queries that the session has not sent yet.
#[derive(Debug, Default)]
pub(crate) struct PendingQueries {
    by_task: BTreeMap<TaskId, PendingQuery>,
    by_time: BTreeSet<(Monotonic, TaskId)>,
    all_tasks: Option<AllTasks>,
}

/// A query for all tasks. The master sends the answer in pages.
#[derive(Debug, Clone)]
pub(crate) struct AllTasks {
    /// The page starts after this task, or at the first task if this is `None`.
    after: Option<TaskId>,
    /// Whether the scheduler made the query, rather than the session. If so, the scheduler gets the answers even for
    /// tasks whose state has not changed.
    is_requested: bool,
}

#[derive(Debug)]
struct PendingQuery {
    agent: Option<AgentId>,
    due: Monotonic,
    /// Whether the scheduler made the query, rather than the session. If so, the scheduler gets the answer even if the
    /// task's state has not changed.
    is_requested: bool,
}

/// The queries of one Reconcile call.
#[derive(Debug, Clone)]
pub(crate) enum SentQueries {
    AllTasks(AllTasks),
    Tasks(BTreeMap<TaskId, SentQuery>),
}

/// A sent query about one task.
#[derive(Debug, Clone)]
pub(crate) struct SentQuery {
    agent: Option<AgentId>,
    is_requested: bool,
    /// The task's change counter (`Task::version`) at the time when the query was sent. This is `None` if the session
    /// did not track the task at that time.
    version: Option<u64>,
}

impl SentQueries {
    pub(crate) fn call(&self) -> Call {
        match self {
            Self::AllTasks(AllTasks { after, .. }) => Call::Reconcile { queries: Vec::new(), after: after.clone() },
            Self::Tasks(tasks) => {
                let query =
                    |(task, sent): (&TaskId, &SentQuery)| Query { task: task.clone(), agent: sent.agent.clone() };
                Call::Reconcile { queries: tasks.iter().map(query).collect(), after: None }
            }
        }
    }
}

impl PendingQueries {
    pub(crate) fn ask_all(&mut self, after: Option<TaskId>, is_requested: bool) {
        self.merge_all_tasks(AllTasks { after, is_requested });
    }

    /// Queues a query for all tasks. If such a query is already queued, the two are merged into one query that starts
    /// at the earlier of the two positions in the task list.
    fn merge_all_tasks(&mut self, all_tasks: AllTasks) {
        let AllTasks { after, is_requested } = all_tasks;
        self.all_tasks = Some(match self.all_tasks.take() {
            Some(waiting) => {
                AllTasks { after: after.min(waiting.after), is_requested: is_requested || waiting.is_requested }
            }
            None => AllTasks { after, is_requested },
        });
    }

    /// Queues a query about a task. If a query about that task is already queued, the two are merged, and the earlier
    /// due time applies.
    pub(crate) fn ask(&mut self, task: TaskId, agent: Option<AgentId>, due: Monotonic, is_requested: bool) {
        let query = self.by_task.entry(task.clone()).or_insert(PendingQuery { agent: None, due, is_requested: false });
        self.by_time.remove(&(query.due, task.clone()));
        query.due = query.due.min(due);
        query.is_requested |= is_requested;
        if agent.is_some() {
            query.agent = agent;
        }
        self.by_time.insert((query.due, task));
    }

    pub(crate) fn retry(&mut self, sent: SentQueries, due: Monotonic) {
        match sent {
            SentQueries::AllTasks(all_tasks) => self.merge_all_tasks(all_tasks),
            SentQueries::Tasks(tasks) => {
                for (task, sent) in tasks {
                    self.ask(task, sent.agent, due, sent.is_requested);
                }
            }
        }
    }

    pub(crate) fn next_due(&self) -> Option<Monotonic> {
        self.by_time.first().map(|(due, _)| *due)
    }

    /// Removes and returns the next queries that are due. A query for all tasks comes first.
    pub(crate) fn take(&mut self, now: Monotonic, max: usize, tasks: &Tasks) -> Option<SentQueries> {
        if let Some(all_tasks) = self.all_tasks.take() {
            return Some(SentQueries::AllTasks(all_tasks));
        }
        let mut taken = BTreeMap::new();
        while taken.len() < max && self.by_time.first().is_some_and(|(due, _)| *due <= now) {
            let Some((_, task)) = self.by_time.pop_first() else {
                debug_assert!(false, "the loop's condition has seen a first query");
                break;
            };
            let Some(PendingQuery { agent, is_requested, .. }) = self.by_task.remove(&task) else {
                debug_assert!(false, "both indexes have the same queries");
                continue;
            };
            let version = tasks.get(&task).map(|task| task.version);
            taken.insert(task, SentQuery { agent, is_requested, version });
        }
        (!taken.is_empty()).then_some(SentQueries::Tasks(taken))
    }
}

impl Session {
    pub(crate) fn reconcile_known_tasks(&mut self) {
        for (task, agent) in self.tasks.to_be_reconciled() {
            self.await_answer(&task);
            self.queries.ask(task, agent, self.now, false);
        }
    }

    pub(crate) fn on_answers(&mut self, sent: SentQueries, answers: Vec<Answer>, more: bool, incomplete: bool) {
        match sent {
            SentQueries::AllTasks(all_tasks) => self.on_answers_about_all(all_tasks, answers, more, incomplete),
            SentQueries::Tasks(tasks) => self.on_answers_about_tasks(tasks, answers, more),
        }
    }

    fn on_answers_about_all(&mut self, sent: AllTasks, answers: Vec<Answer>, more: bool, incomplete: bool) {
        let is_requested = sent.is_requested;
        let last = answers.last().map(|answer| answer.task().clone());
        self.record_page(last.clone().or_else(|| sent.after.clone()), more, incomplete);
        if more && last > sent.after {
            self.queries.merge_all_tasks(AllTasks { after: last, is_requested });
        }
        for answer in answers {
            self.on_answer(answer, is_requested, None);
        }
    }

    fn on_answers_about_tasks(&mut self, mut sent: BTreeMap<TaskId, SentQuery>, answers: Vec<Answer>, more: bool) {
        // If the master has left some queries unanswered only because its reply was full, ask again at once. Otherwise,
        // wait before the retry.
        let pause = if more && !answers.is_empty() { Duration::ZERO } else { UNANSWERED_RETRY };
        for answer in answers {
            let Some(SentQuery { agent, is_requested, version }) = sent.remove(answer.task()) else { continue };
            match answer {
                // The master does not know the task's state yet, so ask again later, and name the same agent. Without
                // an agent in the query, the master could only answer once all of its agents have reconnected.
                Answer::Recovering { task, retry_after } if agent.is_some() => {
                    self.warn_of_long_wait(&task, agent.as_ref());
                    self.queries.ask(task, agent, self.now + retry_after, is_requested);
                }
                answer => self.on_answer(answer, is_requested, Some(version)),
            }
        }
        self.queries.retry(SentQueries::Tasks(sent), self.now + pause);
    }

    /// Handles the master's answer about one task.
    ///
    /// If the session has asked about this specific task, `version_when_sent` holds the [`SentQuery::version`] of that
    /// query. It is `None` if the answer is part of a list of all tasks, or of the reply to a Kill.
    pub(crate) fn on_answer(&mut self, answer: Answer, is_requested: bool, version_when_sent: Option<Option<u64>>) {
        let status = match answer {
            Answer::Status(status) => status,
            Answer::Recovering { task, retry_after } => {
                let agent = self.tasks.agent_of(&task);
                self.warn_of_long_wait(&task, agent.as_ref());
                return self.queries.ask(task, agent, self.now + retry_after, is_requested);
            }
        };
        self.note_answer(&status.task);
        if status.state == TaskState::Unreachable {
            // Keep asking about an unreachable task, because an update may never come. Suppose that the master has no
            // record of the task, and the agent returns without the task. Then neither of them knows the task, so
            // neither sends an update.
            self.queries.ask(status.task.clone(), status.agent.clone(), self.now + UNREACHABLE_RETRY, false);
        }
        let Some(task) = self.tasks.get(&status.task) else { return self.deliver_answer(status) };
        if version_when_sent.is_some_and(|version| version != Some(task.version)) && !task.has_ended() {
            // The task has changed since the query was sent, so the answer may be outdated.
            if is_requested {
                self.queries.ask(status.task, status.agent, self.now, true);
            }
            return;
        }
        match task.phase {
            Phase::Unresolved if is_absent(status.state) => self.on_never_launched(&status),
            // The query reached the master before the launch did, so ask again later.
            Phase::Launching if is_absent(status.state) => {
                self.queries.ask(status.task, status.agent, self.now + UNANSWERED_RETRY, is_requested);
            }
            Phase::Launching | Phase::Unresolved | Phase::Accepted => self.deliver_answer(status),
            Phase::Reported { state, .. } if state.is_terminal() => {
                if is_requested && status.state == state {
                    self.deliver_updates(vec![status]);
                }
            }
            Phase::Reported { state, healthy } => {
                let is_unchanged = state == status.state && healthy == status.healthy;
                if is_requested
                    || (!is_unchanged && (state.may_become(status.state) || status.state == TaskState::Unknown))
                {
                    self.deliver_answer(status);
                } else {
                    self.kill_if_wanted(&status);
                }
            }
        }
    }

    fn deliver_answer(&mut self, status: TaskStatus) {
        if status.state == TaskState::Unknown {
            self.tasks.forget(&status.task);
        } else {
            self.tasks.record_status(&status);
            self.kill_if_wanted(&status);
        }
        self.deliver_updates(vec![status]);
    }

    /// If the scheduler has killed this task, sends the kill again, because the first kill may have been lost in a
    /// failover.
    pub(crate) fn kill_if_wanted(&mut self, status: &TaskStatus) {
        if status.state != TaskState::Killing
            && let Some(policy) = self.tasks.kill_wanted(&status.task)
        {
            self.calls.kill(vec![status.task.clone()], policy);
        }
    }

    fn on_never_launched(&mut self, status: &TaskStatus) {
        if self.tasks.forget_unreported(&status.task) {
            let message = "the master changed during the launch, and the new master does not know the task".to_owned();
            let rejection = Rejection { kind: RejectionKind::OfferGone, field: String::new(), message, free: None };
            self.deliver(SchedulerEvent::Rejected { task: status.task.clone(), rejection });
        }
    }
}

/// Whether this state means that the task does not exist on any agent.
fn is_absent(state: TaskState) -> bool {
    matches!(state, TaskState::Unknown | TaskState::Gone | TaskState::GoneByOperator)
}
