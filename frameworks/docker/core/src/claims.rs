//! Follows the tasks that claim resources for containers, and ends those that belong to none.
//!
//! A claim that is launched at a container's creation has its key as id. Later ones add a dot and random digits.

use crate::{
    Action, Claim, ClaimState, Container, Key, Pool, Refusal,
    containers::{SETTLE, StopNews},
    store::Object,
};
use proto_types::{
    AgentId, Rejection, RejectionKind, TaskId, TaskState, TaskStatus, reconcile::Query, time::Monotonic,
};
use std::{collections::BTreeMap, ops::Bound, time::Duration};

/// The time after which a kill, or a request to an engine, is repeated.
pub(crate) const REPEAT_AFTER: Duration = Duration::from_secs(10);

const RECONCILE_EVERY: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub(crate) struct Claims {
    /// The tasks that are not the claim of any container.
    orphans: BTreeMap<TaskId, Orphan>,
    reconciled_at: Monotonic,
}

#[derive(Debug)]
struct Orphan {
    agent: AgentId,
    kill_at: Monotonic,
    is_killed: bool,
}

impl Claims {
    pub(crate) fn add_orphan(&mut self, task: TaskId, agent: AgentId, kill_at: Monotonic) {
        self.orphans.entry(task).or_insert(Orphan { agent, kill_at, is_killed: false });
    }
}

pub(crate) fn key_of(task: &TaskId) -> Key {
    Key(task.as_str().split('.').next().unwrap_or_default().to_owned())
}

/// The pause after a number of failures in a row.
pub(crate) fn backoff(failures: u32, longest: Duration) -> Duration {
    (Duration::from_millis(100) * 2_u32.pow(failures.min(16))).min(longest)
}

impl Pool {
    /// The state of the claim that this task is.
    fn claim_state(&self, key: &Key, task: &TaskId) -> Option<ClaimState> {
        self.view.containers.get(key)?.claim.as_ref().filter(|claim| claim.task == *task).map(|claim| claim.state)
    }

    fn set_claim_state(&mut self, key: &Key, state: ClaimState) {
        self.change(key, |container| container.claim.iter_mut().for_each(|claim| claim.state = state));
    }

    pub(crate) fn on_update(&mut self, status: TaskStatus) {
        let key = key_of(&status.task);
        let now = self.now.monotonic;
        let has_ended = status.state.is_terminal() || status.state == TaskState::Unknown;
        if let Some(news) = StopNews::of_update(&status)
            && self.claim_state(&key, &status.task).is_some()
        {
            self.note_stop(&key, news);
        }
        match (self.claim_state(&key, &status.task), status.state) {
            _ if has_ended => {
                let why = if status.message.is_empty() { status.state.name() } else { &status.message };
                self.on_task_end(&status.task, (status.state != TaskState::Finished).then_some(why));
            }
            (None, _) => {
                if let Some(agent) = &status.agent {
                    self.claims.add_orphan(status.task.clone(), agent.clone(), now + REPEAT_AFTER);
                    self.containers.to_review.insert(key);
                }
            }
            (Some(ClaimState::Launched), TaskState::Starting | TaskState::Running) => {
                let progress = self.containers.progress.entry(key.clone()).or_default();
                progress.failures = (0, String::new());
                self.change(&key, |container| container.replaces = None);
                self.note_gpus(&key, &status);
                self.set_claim_state(&key, ClaimState::Held);
            }
            (Some(ClaimState::Launched | ClaimState::Held), TaskState::Killing) => {
                self.containers.progress.entry(key.clone()).or_default().kill_at = now + REPEAT_AFTER;
                self.set_claim_state(&key, ClaimState::Ending);
            }
            _ => {}
        }
        if let (TaskState::GoneByOperator, Some(agent)) = (status.state, &status.agent) {
            self.on_agent_gone(agent);
        }
        if status.sequence != 0 {
            self.outbox.push(Action::Acknowledge(Box::new(status)));
        }
    }

    pub(crate) fn on_rejected(&mut self, task: &TaskId, rejection: &Rejection) {
        let key = key_of(task);
        if rejection.kind == RejectionKind::OutcomeUnknown {
            let agent = self.view.containers.get(&key).map(|container| container.agent.clone());
            return self.outbox.push(Action::Reconcile(vec![Query { task: task.clone(), agent }]));
        }
        let is_final = matches!(rejection.kind, RejectionKind::Invalid | RejectionKind::Unauthorized);
        if is_final && self.claim_state(&key, task).is_some() {
            let message = format!("the master has refused the container's claim: {}", rejection.message);
            self.refuse_starts(&key, &Refusal::Unavailable(message));
        }
        self.on_task_end(task, Some(&rejection.message));
    }

    fn on_task_end(&mut self, task: &TaskId, failure: Option<&str>) {
        let key = key_of(task);
        let now = self.now.monotonic;
        self.claims.orphans.remove(task);
        let Some(state) = self.claim_state(&key, task) else {
            return failure.into_iter().for_each(|why| self.on_executor_task_failed(task, why));
        };
        let progress = self.containers.progress.entry(key.clone()).or_default();
        if let (ClaimState::Launched, Some(why)) = (state, failure) {
            progress.failures = (progress.failures.0.saturating_add(1), why.to_owned());
            progress.claim_from = now + backoff(progress.failures.0, Duration::from_secs(30));
        }
        progress.starting_until = progress.starting_until.min(now + SETTLE);
        self.expect_replacement(&key, task);
        self.change(&key, |container| container.claim = None);
    }

    /// Kills the container's claim, if it has one.
    pub(crate) fn release_claim(&mut self, key: &Key) {
        let Some(claim) = self.view.containers.get(key).and_then(|container| container.claim.as_ref()) else { return };
        self.outbox.push(Action::Kill(claim.task.clone()));
        self.containers.progress.entry(key.clone()).or_default().kill_at = self.now.monotonic + REPEAT_AFTER;
        self.set_claim_state(key, ClaimState::Ending);
        // The next leader must not allow a start under this claim.
        self.unsaved.now(Object::Container(key.clone()));
    }

    /// Makes a task the container's claim again if it was launched for it, as before a restore. Says whether it has.
    pub(crate) fn adopt_orphan(&mut self, container: &Container) -> bool {
        let key = &container.key;
        let following = self.claims.orphans.range::<str, _>((Bound::Included(key.0.as_str()), Bound::Unbounded));
        let found = following.take_while(|(task, _)| key_of(task) == *key).find(|(_, orphan)| !orphan.is_killed);
        let Some(task) = found.map(|(task, _)| task.clone()) else { return false };
        self.claims.orphans.remove(&task);
        self.change(key, |container| {
            container.claim = Some(Claim { task, state: ClaimState::Held, lacks_ports: false, stop: None })
        });
        true
    }

    /// Kills orphans that are due, and reconciles from time to time.
    pub(crate) fn check_tasks(&mut self) {
        let now = self.now.monotonic;
        for (task, orphan) in self.claims.orphans.iter_mut().filter(|(_, orphan)| orphan.kill_at <= now) {
            // A kill stops the task's container. So it waits until the agent has said that none runs.
            let is_current = self.view.nodes.get(&orphan.agent).is_some_and(|node| node.is_reporting());
            let is_active = self.view.containers.get(&key_of(task)).is_some_and(|container| container.is_active());
            orphan.kill_at = now + REPEAT_AFTER;
            if is_current && !is_active {
                orphan.is_killed = true;
                self.outbox.push(Action::Kill(task.clone()));
            }
        }
        if self.view.subscribed && now >= self.claims.reconciled_at + RECONCILE_EVERY {
            self.reconcile();
        }
    }

    /// Asks for the tasks that the master knows, and for those that it may not know.
    pub(crate) fn reconcile(&mut self) {
        self.claims.reconciled_at = self.now.monotonic;
        let claims =
            self.view.containers.values().filter_map(|found| Some((&found.claim.as_ref()?.task, &found.agent)));
        let orphans = self.claims.orphans.iter().map(|(task, orphan)| (task, &orphan.agent));
        let query = |(task, agent): (&TaskId, &AgentId)| Query { task: task.clone(), agent: Some(agent.clone()) };
        let queries: Vec<Query> = claims.chain(orphans).map(query).collect();
        if !queries.is_empty() {
            self.outbox.push(Action::Reconcile(queries));
        }
        self.outbox.push(Action::Reconcile(Vec::new()));
    }
}
