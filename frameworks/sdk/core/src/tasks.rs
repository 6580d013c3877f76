//! What is known of the framework's tasks.

use proto_types::{AgentId, KillPolicy, TaskId, TaskState, TaskStatus, status::MASTER_SEQUENCES};
use std::collections::{BTreeMap, VecDeque};

/// Tasks that are over and still remembered, so that a report that comes again is known as such. Fewer would let a
/// late repetition through to the scheduler as news.
const ENDED_TASKS_MAX: usize = 20_000;

/// Tasks of which nothing is known and that the scheduler wants killed. What it wants beyond is asked for once.
const PENDING_KILLS_MAX: usize = 10_000;

/// How far a task's launch has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// It was asked for; there is no verdict yet.
    Launching,
    /// Whether it was launched is unknown; the master is asked.
    Unresolved,
    /// It was accepted; there is no report yet.
    Accepted,
    /// This was the last report.
    Reported { state: TaskState, healthy: Option<bool> },
}

/// A task as the session knows it.
#[derive(Debug)]
pub(crate) struct Task {
    pub(crate) phase: Phase,
    agent: Option<AgentId>,
    /// Numbers of the last updates delivered: the agent's, the master's.
    delivered: [u64; 2],
    /// Numbers of the last updates that the scheduler is done with.
    handled: [u64; 2],
    /// Counts the reports delivered: whoever asked before one of them has an old answer.
    pub(crate) version: u64,
    /// The scheduler wants it killed; with the least time that it ever gave it.
    kill: Option<KillPolicy>,
}

/// What is to be done with an update.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// It is news.
    Deliver,
    /// The scheduler has handled it, and the acknowledgement was lost: acknowledge up to here.
    Acknowledge(u64),
    /// Another report has told the scheduler of the task's end. Acknowledge this one once that is handled.
    AfterEnd,
    /// It was delivered and is not acknowledged yet.
    Drop,
}

/// What is known of the framework's tasks.
#[derive(Debug)]
pub(crate) struct Tasks {
    by_id: BTreeMap<TaskId, Task>,
    /// Those that are over, the oldest first.
    ended: VecDeque<TaskId>,
    /// Those wanted killed before anything was heard of them: an earlier scheduler's, on agents that are away.
    pending_kills: BTreeMap<TaskId, KillPolicy>,
    max: usize,
}

impl Task {
    fn new(phase: Phase, agent: Option<AgentId>) -> Self {
        Self { phase, agent, delivered: [0; 2], handled: [0; 2], version: 0, kill: None }
    }

    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Reported { state, .. } if state.is_terminal())
    }
}

/// Which of the two ranges of numbers this belongs to.
fn sequence_range(sequence: u64) -> usize {
    usize::from(sequence >= MASTER_SEQUENCES)
}

impl Tasks {
    pub(crate) fn new(max: usize) -> Self {
        Self { by_id: BTreeMap::new(), ended: VecDeque::new(), pending_kills: BTreeMap::new(), max }
    }

    pub(crate) fn counts(&self) -> (usize, usize) {
        (self.by_id.len(), self.by_id.len() - self.ended.len())
    }

    pub(crate) fn contains(&self, task: &TaskId) -> bool {
        self.by_id.contains_key(task)
    }

    pub(crate) fn get(&self, task: &TaskId) -> Option<&Task> {
        self.by_id.get(task)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.by_id.len() - self.ended.len() >= self.max
    }

    pub(crate) fn agent_of(&self, task: &TaskId) -> Option<AgentId> {
        self.by_id.get(task)?.agent.clone()
    }

    pub(crate) fn launch(&mut self, task: TaskId, agent: Option<AgentId>) {
        self.by_id.insert(task, Task::new(Phase::Launching, agent));
    }

    /// The launch was accepted. Says how the task is to be killed if it is, now that this can be asked for.
    pub(crate) fn mark_accepted(&mut self, task: &TaskId) -> Option<KillPolicy> {
        let task = self.by_id.get_mut(task)?;
        if !matches!(task.phase, Phase::Launching | Phase::Unresolved) {
            return None;
        }
        task.phase = Phase::Accepted;
        // What was asked before says nothing of the launch.
        task.version += 1;
        task.kill
    }

    /// Forgets a task that was never launched; false if reports say otherwise.
    pub(crate) fn forget_unreported(&mut self, task: &TaskId) -> bool {
        let unreported = self.by_id.get(task).is_some_and(|task| !matches!(task.phase, Phase::Reported { .. }));
        if unreported {
            self.by_id.remove(task);
        }
        unreported
    }

    /// Nobody knows whether it was launched; false if reports say so.
    pub(crate) fn mark_unresolved(&mut self, task: &TaskId) -> bool {
        let Some(task) = self.by_id.get_mut(task) else { return false };
        let unknown = matches!(task.phase, Phase::Launching | Phase::Unresolved);
        if unknown {
            task.phase = Phase::Unresolved;
        }
        unknown
    }

    /// Notes that the scheduler wants this task killed. False if its launch must be answered first, or it is over.
    pub(crate) fn want_killed(&mut self, task: &TaskId, policy: KillPolicy) -> bool {
        let Some(task) = self.by_id.get_mut(task) else {
            if let Some(kill) = self.pending_kills.get_mut(task) {
                *kill = kill.and(policy);
            } else if self.pending_kills.len() < PENDING_KILLS_MAX {
                self.pending_kills.insert(task.clone(), policy);
            }
            return true;
        };
        if task.has_ended() {
            return false;
        }
        task.kill = Some(task.kill.unwrap_or_default().and(policy));
        !matches!(task.phase, Phase::Launching | Phase::Unresolved)
    }

    /// Those that the scheduler wants killed and that are not over.
    pub(crate) fn to_be_killed(&self) -> Vec<(TaskId, KillPolicy)> {
        let with_policy = |(id, task): (&TaskId, &Task)| {
            let launched = matches!(task.phase, Phase::Accepted | Phase::Reported { .. });
            task.kill.filter(|_| launched && !task.has_ended()).map(|policy| (id.clone(), policy))
        };
        let pending_kills = self.pending_kills.iter().map(|(id, policy)| (id.clone(), *policy));
        self.by_id.iter().filter_map(with_policy).chain(pending_kills).collect()
    }

    pub(crate) fn kill_wanted(&self, task: &TaskId) -> Option<KillPolicy> {
        self.by_id.get(task).filter(|task| !task.has_ended())?.kill
    }

    /// Those that were launched, or may have been, and are not over.
    pub(crate) fn to_be_reconciled(&self) -> Vec<(TaskId, Option<AgentId>)> {
        let needs_reconciliation = |task: &Task| !task.has_ended() && task.phase != Phase::Launching;
        let tasks = self.by_id.iter().filter(|(_, task)| needs_reconciliation(task));
        tasks.map(|(id, task)| (id.clone(), task.agent.clone())).collect()
    }

    /// Whether the scheduler wanted a task killed of which nothing was heard yet.
    pub(crate) fn has_pending_kill(&self, task: &TaskId) -> bool {
        self.pending_kills.contains_key(task)
    }

    /// The task, which may be heard of for the first time.
    fn entry(&mut self, id: &TaskId) -> &mut Task {
        let pending_kills = &mut self.pending_kills;
        self.by_id.entry(id.clone()).or_insert_with(|| {
            let mut task = Task::new(Phase::Accepted, None);
            task.kill = pending_kills.remove(id);
            task
        })
    }

    /// Whether an update is news; if so, it is noted. `is_explicit`: the scheduler acknowledges updates itself.
    pub(crate) fn admit(&mut self, status: &TaskStatus, is_explicit: bool) -> Admission {
        let task = self.entry(&status.task);
        let index = sequence_range(status.sequence);
        if status.sequence > 0 {
            if status.sequence <= task.handled[index] {
                return Admission::Acknowledge(task.handled[index]);
            }
            if status.sequence <= task.delivered[index] {
                return Admission::Drop;
            }
            task.delivered[index] = status.sequence;
            // An answer to a reconciliation may overtake the last update. The scheduler may not have stored that end
            // yet, and the agent forgets the task once the update is acknowledged.
            let repeats_end = matches!(task.phase, Phase::Reported { state, .. } if state == status.state);
            if task.has_ended() && !(is_explicit && repeats_end) {
                return Admission::AfterEnd;
            }
        }
        self.record_status(status);
        Admission::Deliver
    }

    /// Notes a report that is delivered.
    pub(crate) fn record_status(&mut self, status: &TaskStatus) {
        let task = self.entry(&status.task);
        let had_ended = task.has_ended();
        task.phase = Phase::Reported { state: status.state, healthy: status.healthy };
        task.version += 1;
        if status.agent.is_some() {
            task.agent.clone_from(&status.agent);
        }
        if task.has_ended() && !had_ended {
            self.ended.push_back(status.task.clone());
        }
        if self.ended.len() > ENDED_TASKS_MAX
            && let Some(oldest) = self.ended.pop_front()
        {
            self.by_id.remove(&oldest);
        }
    }

    /// The scheduler is done with an update.
    pub(crate) fn mark_handled(&mut self, task: &TaskId, sequence: u64) {
        if let Some(task) = self.by_id.get_mut(task) {
            let index = sequence_range(sequence);
            task.handled[index] = task.handled[index].max(sequence);
        }
    }

    /// There is no such task.
    pub(crate) fn forget(&mut self, task: &TaskId) {
        self.pending_kills.remove(task);
        if self.by_id.get(task).is_some_and(|task| !task.has_ended()) {
            self.by_id.remove(task);
        }
    }
}
