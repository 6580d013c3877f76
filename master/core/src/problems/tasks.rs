//! Tasks that take too long to start or to stop.

use super::{SUBJECTS_MAX, agents::Agents, names, schedulers::Schedulers};
use crate::effect::TaskView;
use proto_types::{
    FrameworkId, Now, TaskKey, TaskState,
    problem::{Problem, ProblemKind, Severity},
    subject::Subject,
    wording::{count, shell_word, span},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// A task should start within this time. A killed task should end within its drain time, plus its grace
/// period, plus this time.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A task that may have to download an image or files should start within this time.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(5 * 60);

#[derive(Debug, Default)]
pub(super) struct Tasks(BTreeMap<TaskKey, Watched>);

#[derive(Debug)]
struct Watched {
    view: Arc<TaskView>,
    phase: Phase,
    since: Now,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Starting,
    Stopping,
}

impl Phase {
    fn of(task: &TaskView) -> Option<Self> {
        match task.latest.state {
            state if state.is_terminal() || state == TaskState::Unreachable || task.is_waiting => None,
            state if state == TaskState::Killing || task.kill.is_some() => Some(Self::Stopping),
            TaskState::Staging | TaskState::Starting if !task.latest.awaits_owner() => Some(Self::Starting),
            _ => None,
        }
    }
}

impl Watched {
    fn timeout(&self) -> Duration {
        let info = self.view.info.as_deref();
        match self.phase {
            Phase::Starting => {
                let has_downloads = info.is_none_or(|info| info.container.is_some() || !info.command.uris.is_empty());
                if has_downloads || !self.view.executor.is_built_in() { DOWNLOAD_TIMEOUT } else { TIMEOUT }
            }
            Phase::Stopping => {
                let policy =
                    self.view.kill.unwrap_or_default().or(info.map(|info| info.kill_policy).unwrap_or_default());
                [policy.drain, policy.grace].into_iter().flatten().fold(TIMEOUT, Duration::saturating_add)
            }
        }
    }
}

impl Tasks {
    pub(super) fn note(&mut self, key: &TaskKey, new: Option<&Arc<TaskView>>, now: Now) {
        let old = self.0.remove(key);
        let Some((view, phase)) = new.and_then(|view| Some((view, Phase::of(view)?))) else { return };
        // A second kill may set a shorter drain time or grace period. Measured from the first kill, the task could then
        // look overdue at once. So the time counts from now if the kill policy has changed.
        let since = old.filter(|old| old.phase == phase && old.view.kill == view.kill).map_or(now, |old| old.since);
        self.0.insert(key.clone(), Watched { view: Arc::clone(view), phase, since });
    }

    /// Returns one problem for each framework with tasks that do not start, and one for each framework with tasks that
    /// do not stop. Tasks on a disconnected agent are left out, because the detector already reports that agent.
    pub(super) fn problems(&self, agents: &Agents, schedulers: &Schedulers, now: Now) -> Vec<Problem> {
        let mut groups: BTreeMap<(&FrameworkId, Phase), Vec<(&TaskKey, &Watched)>> = BTreeMap::new();
        for (key, task) in &self.0 {
            if now.monotonic.since(task.since.monotonic) >= task.timeout() && !agents.is_away(&task.view.agent) {
                groups.entry((&key.framework, task.phase)).or_default().push((key, task));
            }
        }
        let name = |id| schedulers.get(id).map_or(FrameworkId::as_str(id), |scheduler| &scheduler.view.info.name);
        groups.into_iter().filter_map(|((framework, _), tasks)| problem(name(framework), &tasks)).collect()
    }
}

fn problem(framework: &str, tasks: &[(&TaskKey, &Watched)]) -> Option<Problem> {
    let (key, oldest) = tasks.iter().min_by_key(|(_, task)| task.since.monotonic)?;
    let (verb, state, advice) = match oldest.phase {
        Phase::Starting => ("start", "has been starting", "A download, the Docker engine or the executor may hang."),
        Phase::Stopping => ("stop", "has been stopping", "Its processes, the Docker engine or the executor may hang."),
    };
    let hosts: BTreeSet<&str> = tasks.iter().map(|(_, task)| task.view.hostname.as_str()).collect();
    let (title, others) = match tasks.len() as u64 {
        1 => (format!("Task {} of {framework} does not {verb}", key.task), String::new()),
        stuck => (
            format!("{} of {framework} do not {verb}", count(stuck, "task")),
            format!(" The tasks are on {}.", names(hosts.into_iter())),
        ),
    };
    let task = &key.task;
    let host = &oldest.view.hostname;
    let timeout = span(oldest.timeout());
    Some(Problem {
        kind: ProblemKind::TaskStuck,
        severity: Severity::Warning,
        since: oldest.since.wall,
        subjects: tasks.iter().take(SUBJECTS_MAX).map(|(key, _)| Subject::task(key)).collect(),
        title,
        reason: format!("{task} {state} on {host} for more than {timeout}. {advice}{others}"),
        remedy: format!("proffer why {}", shell_word(&key.to_string())),
    })
}
