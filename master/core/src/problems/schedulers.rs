//! Tracks the schedulers of frameworks. Reports schedulers that do not answer, that keep replacing each other, or whose
//! stored state is nearly full.

use crate::{
    effect::{FrameworkView, TaskView},
    frameworks::{stored_state::store_owner, subscribe::TAKEOVERS_KEPT},
};
use coordination_core::StoreUsage;
use proto_types::{
    FrameworkId, Now, TaskKey,
    problem::{Problem, ProblemKind, Severity},
    stored_state::STATE_BYTES_MAX,
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::{bytes, count, shell_word, span},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A framework whose failover timeout is shorter than this is meant to end with its scheduler.
/// `proffer run` is an example.
const FAILOVER_TIMEOUT_MIN: Duration = Duration::from_secs(60);

/// A working scheduler acknowledges an update within this time.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_secs(15);

/// How many times in a row a scheduler may let its offers expire without an answer. Above this number, the detector
/// reports the scheduler.
const IGNORED_OFFERS_MAX: u32 = 1;

/// The detector reports schedulers that keep replacing each other if `TAKEOVERS_KEPT` takeovers have happened within
/// this time.
const TAKEOVERS_COUNT_FOR: Duration = Duration::from_secs(180);

/// The detector warns when a framework's stored state reaches this size, which is 80% of the limit. The warning comes
/// early, because a scheduler ends if one of its writes exceeds the limit.
const STATE_BYTES_WARNED: u64 = STATE_BYTES_MAX / 5 * 4;

#[derive(Debug, Default)]
pub(super) struct Schedulers {
    frameworks: BTreeMap<FrameworkId, Scheduler>,
    unacknowledged: BTreeMap<TaskKey, Backlog>,
}

#[derive(Debug)]
pub(super) struct Scheduler {
    pub(super) view: Arc<FrameworkView>,
    /// When the scheduler last connected or disconnected.
    pub(super) since: Now,
}

/// The unacknowledged updates of a task.
#[derive(Debug)]
struct Backlog {
    updates: u32,
    sequence: u64,
    /// When the task began to have unacknowledged updates, or when the scheduler last acknowledged one of
    /// the task's updates.
    since: Now,
}

impl Scheduler {
    pub(super) fn is_long_running(&self) -> bool {
        self.view.info.failover_timeout >= FAILOVER_TIMEOUT_MIN
    }

    pub(super) fn subject(&self, id: &FrameworkId) -> Subject {
        Subject::new(SubjectKind::Framework, id).named(&self.view.info.name)
    }

    fn stuck(&self, id: &FrameworkId, severity: Severity, since: Wall, symptom: &str) -> Problem {
        Problem {
            kind: ProblemKind::SchedulerStuck,
            severity,
            since,
            subjects: vec![self.subject(id)],
            title: format!("The scheduler of {} does not answer", self.view.info.name),
            reason: format!(
                "It is connected, but {symptom}. It may be frozen or overloaded. Read its log, or restart it."
            ),
            remedy: format!("proffer why {}", shell_word(id.as_str())),
        }
    }

    fn superseding(&self, id: &FrameworkId, now: Wall) -> Option<Problem> {
        let since = *self.view.takeovers.first().filter(|_| self.view.takeovers.len() == TAKEOVERS_KEPT)?;
        let time = Duration::from_millis(now.0.saturating_sub(since.0));
        (time < TAKEOVERS_COUNT_FOR && self.view.named.is_none()).then(|| Problem {
            kind: ProblemKind::SchedulerStuck,
            severity: Severity::Critical,
            since,
            subjects: vec![self.subject(id)],
            title: format!("Two schedulers of {} keep superseding each other", self.view.info.name),
            reason: "Each restart of one ends the other. Give the framework a lasting name, so that the second waits as \
                     a standby. Or run only one at a time: for an app, set minimumHealthCapacity and maximumOverCapacity \
                     to 0."
                .to_owned(),
            remedy: format!("proffer why {}", shell_word(id.as_str())),
        })
    }

    fn full_state(&self, id: &FrameworkId) -> Option<Problem> {
        let used = self.view.named.as_ref()?.state_bytes;
        (used >= STATE_BYTES_WARNED).then(|| Problem {
            kind: ProblemKind::Storage,
            severity: Severity::Warning,
            since: self.since.wall,
            subjects: vec![self.subject(id)],
            title: format!("The stored state of {} is {} % full", self.view.info.name, used * 100 / STATE_BYTES_MAX),
            reason: format!(
                "It has {} of at most {}. A write beyond that is refused and ends its scheduler, so let it remove keys.",
                bytes(used),
                bytes(STATE_BYTES_MAX)
            ),
            remedy: format!("proffer why {}", shell_word(id.as_str())),
        })
    }
}

impl Schedulers {
    pub(super) fn get(&self, id: &FrameworkId) -> Option<&Scheduler> {
        self.frameworks.get(id)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&FrameworkId, &Scheduler)> {
        self.frameworks.iter()
    }

    pub(super) fn note_framework(&mut self, id: &FrameworkId, new: Option<&Arc<FrameworkView>>, now: Now) {
        let old = self.frameworks.remove(id);
        let Some(view) = new.filter(|view| !view.removed) else { return };
        let is_same =
            |old: &Scheduler| (old.view.connected, old.view.incarnation) == (view.connected, view.incarnation);
        let since = old.filter(is_same).map_or(now, |old| old.since);
        self.frameworks.insert(id.clone(), Scheduler { view: Arc::clone(view), since });
    }

    pub(super) fn note_task(&mut self, key: &TaskKey, new: Option<&TaskView>, now: Now) {
        let old = self.unacknowledged.remove(key);
        let Some(task) = new.filter(|task| task.unacknowledged > 0 && !is_ended_part_of_job(task)) else { return };
        let updates = task.unacknowledged;
        let sequence = task.latest.sequence;
        let is_stalled = |old: &Backlog| updates > old.updates || (updates, sequence) == (old.updates, old.sequence);
        let since = old.filter(is_stalled).map_or(now, |old| old.since);
        self.unacknowledged.insert(key.clone(), Backlog { updates, sequence, since });
    }

    pub(super) fn problems(&self, now: Now) -> Vec<Problem> {
        let is_long_ago = |since: Now| now.monotonic.since(since.monotonic) >= ACKNOWLEDGEMENT_TIMEOUT;
        let mut overdue: BTreeMap<&FrameworkId, (u64, Wall)> = BTreeMap::new();
        for (key, backlog) in self.unacknowledged.iter().filter(|(_, backlog)| is_long_ago(backlog.since)) {
            let (tasks, since) = overdue.entry(&key.framework).or_insert((0, backlog.since.wall));
            *tasks += 1;
            *since = backlog.since.wall.min(*since);
        }
        let problem = |(id, scheduler): (&FrameworkId, &Scheduler)| {
            if let Some((tasks, since)) = overdue.get(id).filter(|_| is_long_ago(scheduler.since)) {
                let severity = if scheduler.is_long_running() { Severity::Critical } else { Severity::Warning };
                let tasks = count(*tasks, "task");
                let timeout = span(ACKNOWLEDGEMENT_TIMEOUT);
                let symptom = format!("has not acknowledged the updates of {tasks} for more than {timeout}");
                return Some(scheduler.stuck(id, severity, scheduler.since.wall.max(*since), &symptom));
            }
            let symptom = "lets its offers expire without an answer";
            (scheduler.view.ignored_offers > IGNORED_OFFERS_MAX)
                .then(|| scheduler.stuck(id, Severity::Warning, now.wall, symptom))
        };
        let connected = self.frameworks.iter().filter(|(_, scheduler)| scheduler.view.connected);
        let mut problems: Vec<Problem> = connected.filter_map(problem).collect();
        for (id, scheduler) in &self.frameworks {
            problems.extend(scheduler.superseding(id, now.wall));
            problems.extend(scheduler.full_state(id));
        }
        problems.extend(self.full_store());
        problems
    }

    fn full_store(&self) -> Option<Problem> {
        let mut usage = None;
        for scheduler in self.frameworks.values() {
            let Some(named) = &scheduler.view.named else { continue };
            let usage = usage.get_or_insert_with(|| StoreUsage::new(named.store_budget));
            usage.change(store_owner(&scheduler.view.principal), 0, named.state_bytes, scheduler.since.wall);
        }
        usage?.problem("keys of named frameworks", |_| "proffer frameworks --json".to_owned())
    }
}

/// Whether the task has ended and belongs to a batch job. Such a task may stay unacknowledged for long, because the
/// batch framework acknowledges a task's end only when all tasks of the job have ended.
fn is_ended_part_of_job(task: &TaskView) -> bool {
    task.latest.state.is_terminal() && task.info.as_ref().is_some_and(|info| info.job_id().is_some())
}
