//! Asking what became of tasks, until there is an answer.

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

/// When a question that an answer left out is asked again. Sooner would only ask a confused master faster.
const UNANSWERED_RETRY: Duration = Duration::from_secs(1);

/// When it is asked again about a task whose agent does not answer. Agents come back after minutes, if at all.
const UNREACHABLE_RETRY: Duration = Duration::from_secs(30);

/// Questions that wait to be asked.
#[derive(Debug, Default)]
pub(crate) struct PendingQueries {
    by_task: BTreeMap<TaskId, PendingQuery>,
    by_time: BTreeSet<(Monotonic, TaskId)>,
    everything: Option<AllTasks>,
}

/// A question about all tasks, of which one answer holds as many as fit into a message.
#[derive(Debug, Clone)]
pub(crate) struct AllTasks {
    /// Those after this one; none: from the first.
    after: Option<TaskId>,
    /// Whether the scheduler asked, and so wants the answers even if they are no news.
    wanted: bool,
}

#[derive(Debug)]
struct PendingQuery {
    agent: Option<AgentId>,
    due: Monotonic,
    /// Whether the scheduler asked, and so wants the answer even if it is no news.
    wanted: bool,
}

/// Questions under way.
#[derive(Debug, Clone)]
pub(crate) enum SentQueries {
    AllTasks(AllTasks),
    Tasks(BTreeMap<TaskId, SentQuery>),
}

/// A question under way.
#[derive(Debug, Clone)]
pub(crate) struct SentQuery {
    agent: Option<AgentId>,
    wanted: bool,
    /// The task's version when the question left; none: it was not known.
    version: Option<u64>,
}

impl SentQueries {
    pub(crate) fn call(&self) -> Call {
        match self {
            Self::AllTasks(AllTasks { after, .. }) => Call::Reconcile { queries: Vec::new(), after: after.clone() },
            Self::Tasks(tasks) => {
                let query =
                    |(task, asked): (&TaskId, &SentQuery)| Query { task: task.clone(), agent: asked.agent.clone() };
                Call::Reconcile { queries: tasks.iter().map(query).collect(), after: None }
            }
        }
    }
}

impl PendingQueries {
    pub(crate) fn ask_all(&mut self, after: Option<TaskId>, wanted: bool) {
        self.ask_on(AllTasks { after, wanted });
    }

    /// Two such questions become one, which starts where the earlier does.
    fn ask_on(&mut self, everything: AllTasks) {
        let AllTasks { after, wanted } = everything;
        self.everything = Some(match self.everything.take() {
            Some(waiting) => AllTasks { after: after.min(waiting.after), wanted: wanted || waiting.wanted },
            None => AllTasks { after, wanted },
        });
    }

    /// Asks about a task, at the earlier of this time and one set before.
    pub(crate) fn ask(&mut self, task: TaskId, agent: Option<AgentId>, due: Monotonic, wanted: bool) {
        let query = self.by_task.entry(task.clone()).or_insert(PendingQuery { agent: None, due, wanted: false });
        self.by_time.remove(&(query.due, task.clone()));
        query.due = query.due.min(due);
        query.wanted |= wanted;
        if agent.is_some() {
            query.agent = agent;
        }
        self.by_time.insert((query.due, task));
    }

    pub(crate) fn again(&mut self, asked: SentQueries, due: Monotonic) {
        match asked {
            SentQueries::AllTasks(everything) => self.ask_on(everything),
            SentQueries::Tasks(tasks) => {
                for (task, asked) in tasks {
                    self.ask(task, asked.agent, due, asked.wanted);
                }
            }
        }
    }

    pub(crate) fn next_due(&self) -> Option<Monotonic> {
        self.by_time.first().map(|(due, _)| *due)
    }

    /// The next questions that are due.
    pub(crate) fn take(&mut self, now: Monotonic, max: usize, tasks: &Tasks) -> Option<SentQueries> {
        if let Some(everything) = self.everything.take() {
            return Some(SentQueries::AllTasks(everything));
        }
        let mut taken = BTreeMap::new();
        while taken.len() < max && self.by_time.first().is_some_and(|(due, _)| *due <= now) {
            let Some((_, task)) = self.by_time.pop_first() else { break };
            let Some(PendingQuery { agent, wanted, .. }) = self.by_task.remove(&task) else { continue };
            let version = tasks.get(&task).map(|task| task.version);
            taken.insert(task, SentQuery { agent, wanted, version });
        }
        (!taken.is_empty()).then_some(SentQueries::Tasks(taken))
    }
}

impl Session {
    pub(crate) fn ask_about_tasks(&mut self) {
        for (task, agent) in self.tasks.to_be_asked_about() {
            self.await_answer(&task);
            self.queries.ask(task, agent, self.now, false);
        }
    }

    pub(crate) fn on_answers(&mut self, asked: SentQueries, answers: Vec<Answer>, more: bool, incomplete: bool) {
        match asked {
            SentQueries::AllTasks(everything) => self.on_answers_about_all(everything, answers, more, incomplete),
            SentQueries::Tasks(tasks) => self.on_answers_about_tasks(tasks, answers, more),
        }
    }

    fn on_answers_about_all(&mut self, asked: AllTasks, answers: Vec<Answer>, more: bool, incomplete: bool) {
        let wanted = asked.wanted;
        let last = answers.last().map(|answer| answer.task().clone());
        self.note_page(last.clone().or_else(|| asked.after.clone()), more, incomplete);
        if more && last > asked.after {
            self.queries.ask_on(AllTasks { after: last, wanted });
        }
        for answer in answers {
            self.on_answer(answer, wanted, None);
        }
    }

    fn on_answers_about_tasks(&mut self, mut asked: BTreeMap<TaskId, SentQuery>, answers: Vec<Answer>, more: bool) {
        // Where answers were left out for want of room, those that came made room.
        let pause = if more && !answers.is_empty() { Duration::ZERO } else { UNANSWERED_RETRY };
        for answer in answers {
            let Some(SentQuery { agent, wanted, version }) = asked.remove(answer.task()) else { continue };
            match answer {
                // Without the agent, the master could only answer after all other agents have returned too.
                Answer::Recovering { task, retry_after } if agent.is_some() => {
                    self.warn_of_long_wait(&task, agent.as_ref());
                    self.queries.ask(task, agent, self.now + retry_after, wanted);
                }
                answer => self.on_answer(answer, wanted, Some(version)),
            }
        }
        self.queries.again(SentQueries::Tasks(asked), self.now + pause);
    }

    /// Takes the answer about one task. `asked_at` is the task's version when it was asked about, where that is known.
    pub(crate) fn on_answer(&mut self, answer: Answer, wanted: bool, asked_at: Option<Option<u64>>) {
        let status = match answer {
            Answer::Status(status) => status,
            Answer::Recovering { task, retry_after } => {
                let agent = self.tasks.agent_of(&task);
                self.warn_of_long_wait(&task, agent.as_ref());
                return self.queries.ask(task, agent, self.now + retry_after, wanted);
            }
        };
        self.note_answer(&status.task);
        if status.state == TaskState::Unreachable {
            // A master that does not know the task will say nothing when its agent is back without it.
            self.queries.ask(status.task.clone(), status.agent.clone(), self.now + UNREACHABLE_RETRY, false);
        }
        let Some(task) = self.tasks.get(&status.task) else { return self.deliver_answer(status) };
        if asked_at.is_some_and(|version| version != Some(task.version)) && !task.is_over() {
            // A report came in between; the answer may be older than it.
            if wanted {
                self.queries.ask(status.task, status.agent, self.now, true);
            }
            return;
        }
        match task.phase {
            Phase::Unresolved if is_absent(status.state) => self.on_never_launched(&status),
            // The question overtook the launch.
            Phase::Launching if is_absent(status.state) => {
                self.queries.ask(status.task, status.agent, self.now + UNANSWERED_RETRY, wanted);
            }
            Phase::Launching | Phase::Unresolved | Phase::Accepted => self.deliver_answer(status),
            Phase::Reported { state, .. } if state.is_terminal() => {
                if wanted && status.state == state {
                    self.deliver_updates(vec![status]);
                }
            }
            Phase::Reported { state, healthy } => {
                let same = state == status.state && healthy == status.healthy;
                if wanted || (!same && (state.may_become(status.state) || status.state == TaskState::Unknown)) {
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
            self.tasks.note(&status);
            self.kill_if_wanted(&status);
        }
        self.deliver_updates(vec![status]);
    }

    /// The kill may have been lost with the master that heard of it.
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

/// Whether the answer says that the task is not there.
fn is_absent(state: TaskState) -> bool {
    matches!(state, TaskState::Unknown | TaskState::Gone | TaskState::GoneByOperator)
}
