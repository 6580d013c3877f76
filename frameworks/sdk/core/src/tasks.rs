//! Tracks the state of the framework's tasks.

use proto_types::{AgentId, KillPolicy, TaskId, TaskState, TaskStatus, status::MASTER_SEQUENCES};
use std::collections::{BTreeMap, VecDeque};

/// How many ended tasks the session remembers in order to detect duplicate updates. If a duplicate arrives for a task
/// that the session has forgotten, the scheduler gets that update a second time.
const ENDED_TASKS_MAX: usize = 20_000;

/// The scheduler may kill tasks that the session does not track. The session remembers up to this many such kills, so
/// that it can repeat them. Any further kills are sent once, and never repeated.
const PENDING_KILLS_MAX: usize = 10_000;

/// The progress of a task's launch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The launch is queued or sent, and the master has not accepted or rejected it yet.
    Launching,
    /// The outcome of the launch is unknown, so the session reconciles the task.
    Unresolved,
    /// The master accepted the launch, but no status has arrived yet.
    Accepted,
    /// A status has arrived. The fields hold the values from the latest status.
    Reported { state: TaskState, healthy: Option<bool> },
}

/// A task as the session knows it.
#[derive(Debug)]
pub(crate) struct Task {
    pub(crate) phase: Phase,
    agent: Option<AgentId>,
    /// The sequence numbers of the last updates that the session delivered to the scheduler. Index 0 is for updates
    /// from the agent, and index 1 is for updates from the master.
    delivered: [u64; 2],
    /// The sequence numbers of the last updates that the scheduler has handled. Index 0 is for updates from the agent,
    /// and index 1 is for updates from the master.
    handled: [u64; 2],
    /// A counter that grows with each change of the task. If the counter has grown since a reconciliation query was
    /// sent, the answer to that query may be outdated.
    pub(crate) version: u64,
    /// If the scheduler has asked to kill the task, this is the policy for the kill. If the scheduler has asked several
    /// times, the shortest drain time and the shortest grace period apply.
    kill: Option<KillPolicy>,
}

/// What the session does with an update.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The update is new, so the scheduler gets it.
    Deliver,
    /// The scheduler has already handled the update, but the acknowledgement was lost. The session sends the
    /// acknowledgement again, up to this sequence number.
    Acknowledge(u64),
    /// An earlier status has already told the scheduler that the task has ended, so the scheduler does not get this
    /// update. The session acknowledges the update once the scheduler has handled the earlier status.
    AfterEnd,
    /// The update is a duplicate that the session ignores. The scheduler has already received the update, but has not
    /// finished handling it, so it cannot be acknowledged yet.
    Drop,
}

/// The tasks that the session tracks.
#[derive(Debug)]
pub(crate) struct Tasks {
    by_id: BTreeMap<TaskId, Task>,
    /// The ended tasks, oldest first.
    ended: VecDeque<TaskId>,
    /// The scheduler's kills of tasks that the session does not track yet. An example is a task that an earlier
    /// scheduler launched, and whose agent is disconnected.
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

/// Returns 0 if the sequence number belongs to an update from the agent, and 1 if it belongs to an update from the
/// master.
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

    /// Records that the master has accepted the task's launch.
    ///
    /// The scheduler may have asked to kill the task while the launch was pending. That kill was held back. In this
    /// case, the function returns the kill's policy, and the caller must send the kill now.
    pub(crate) fn mark_accepted(&mut self, task: &TaskId) -> Option<KillPolicy> {
        let task = self.by_id.get_mut(task)?;
        if !matches!(task.phase, Phase::Launching | Phase::Unresolved) {
            return None;
        }
        task.phase = Phase::Accepted;
        // A reconciliation query may have reached the master before the launch did. Its answer would wrongly say that
        // the task is unknown. Raise the version, so that the session discards that answer as outdated.
        task.version += 1;
        task.kill
    }

    /// Forgets a task whose launch has failed, and returns whether the task was removed. If the task already has a
    /// status update, it was launched after all, so the session keeps it.
    pub(crate) fn forget_unreported(&mut self, task: &TaskId) -> bool {
        let unreported = self.by_id.get(task).is_some_and(|task| !matches!(task.phase, Phase::Reported { .. }));
        if unreported {
            self.by_id.remove(task);
        }
        unreported
    }

    /// Records that the session does not know whether the task's launch has succeeded. Returns true if the caller must
    /// reconcile the task.
    ///
    /// Returns false if the session does not track the task, or already knows that the launch has succeeded.
    pub(crate) fn mark_unresolved(&mut self, task: &TaskId) -> bool {
        let Some(task) = self.by_id.get_mut(task) else { return false };
        let unknown = matches!(task.phase, Phase::Launching | Phase::Unresolved);
        if unknown {
            task.phase = Phase::Unresolved;
        }
        unknown
    }

    /// Records that the scheduler wants to kill this task. Returns true if the caller should send the kill now. Returns
    /// false if the task has ended, or if the master has not accepted the task's launch yet.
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

    /// The tasks that the scheduler has asked to kill, and that have not ended yet.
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

    /// The tasks that may have been launched and have not ended.
    pub(crate) fn to_be_reconciled(&self) -> Vec<(TaskId, Option<AgentId>)> {
        let needs_reconciliation = |task: &Task| !task.has_ended() && task.phase != Phase::Launching;
        let tasks = self.by_id.iter().filter(|(_, task)| needs_reconciliation(task));
        tasks.map(|(id, task)| (id.clone(), task.agent.clone())).collect()
    }

    /// Whether the scheduler asked to kill this task at a time when the session did not track the task.
    pub(crate) fn has_pending_kill(&self, task: &TaskId) -> bool {
        self.pending_kills.contains_key(task)
    }

    /// Returns the task's entry, and creates it if the task is new.
    fn entry(&mut self, id: &TaskId) -> &mut Task {
        let pending_kills = &mut self.pending_kills;
        self.by_id.entry(id.clone()).or_insert_with(|| {
            let mut task = Task::new(Phase::Accepted, None);
            task.kill = pending_kills.remove(id);
            task
        })
    }

    /// Decides what to do with a status update, and records the update if it is new. `is_explicit` says whether the
    /// scheduler acknowledges updates itself.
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
            // The scheduler may already know from a reconciliation that the task has ended. The session then normally
            // acknowledges the terminal update without delivering it.
            //
            // With explicit acknowledgements, the session delivers the update anyway, so that the scheduler chooses
            // when to acknowledge it. That matters because the agent forgets the task after the acknowledgement, and
            // the scheduler may need to store the task's end first.
            let repeats_end = matches!(task.phase, Phase::Reported { state, .. } if state == status.state);
            if task.has_ended() && !(is_explicit && repeats_end) {
                return Admission::AfterEnd;
            }
        }
        self.record_status(status);
        Admission::Deliver
    }

    /// Records a status that the session is about to deliver to the scheduler.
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

    /// Records that the scheduler has handled an update.
    pub(crate) fn mark_handled(&mut self, task: &TaskId, sequence: u64) {
        if let Some(task) = self.by_id.get_mut(task) {
            let index = sequence_range(sequence);
            task.handled[index] = task.handled[index].max(sequence);
        }
    }

    /// Forgets a task that the master does not know. If the task has ended, the session keeps its entry, so that
    /// duplicate updates are still detected.
    pub(crate) fn forget(&mut self, task: &TaskId) {
        self.pending_kills.remove(task);
        if self.by_id.get(task).is_some_and(|task| !task.has_ended()) {
            self.by_id.remove(task);
        }
    }
}
