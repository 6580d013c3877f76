//! Jobs whose tasks are unknown or unreachable, and a queue that does not move.

use super::{NAMED_MAX, ProblemChecker};
use crate::{Batch, Job, View, tasks::attempts::RankState};
use batch_api::JobId;
use imbl::OrdMap;
use proto_types::{
    Now,
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::{count, span},
};
use std::{collections::BTreeSet, time::Duration};

/// After a restart of an agent, a master or this framework, the state of a task is known again within this time.
const UNKNOWN_TIMEOUT: Duration = Duration::from_secs(30);

/// If no job runs, a job that fits starts within this time.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The tasks of a job whose state has been unknown for too long.
#[derive(Debug, Clone)]
pub(crate) struct UnknownTasks {
    since: Wall,
    tasks: u64,
    /// The agent of one of them.
    agent: String,
    host: String,
}

/// No job runs, although one may start.
#[derive(Debug, Clone, Copy)]
pub(super) struct StalledQueue {
    /// The oldest such job, and how many of its elements wait.
    first: (JobId, u32),
    since: Now,
}

impl Batch {
    /// Shows which jobs have tasks that have been unknown or unreachable for too long.
    pub(crate) fn find_unknown_tasks(&mut self) {
        let mut unknown_tasks: OrdMap<JobId, UnknownTasks> = OrdMap::new();
        for (id, attempt) in &self.attempts {
            for (number, rank) in attempt.ranks.iter().enumerate() {
                let (RankState::Unknown(since) | RankState::Unreachable(since)) = *rank else { continue };
                let lasted = self.now.monotonic.since(since);
                if lasted < UNKNOWN_TIMEOUT {
                    continue;
                }
                let first = || {
                    let began = Wall(self.now.wall.0.saturating_sub(u64::try_from(lasted.as_millis()).unwrap_or(0)));
                    let place = self.element(*id).and_then(|element| element.ranks.get(number));
                    let since = self.view.unknown_tasks.get(&id.job).map_or(began, |earlier| earlier.since);
                    let (agent, host) =
                        place.map(|place| (place.agent.clone(), place.host.clone())).unwrap_or_default();
                    UnknownTasks { since, tasks: 0, agent, host }
                };
                unknown_tasks.entry(id.job).or_insert_with(first).tasks += 1;
            }
        }
        self.view.unknown_tasks = unknown_tasks;
    }
}

impl View {
    /// Why a job may no longer be running, although its state says so. `away` has the ids of the agents that do not
    /// answer. None: there is no reason to doubt it.
    #[must_use]
    pub fn why_unreachable(&self, job: &Job, away: &BTreeSet<String>) -> Option<String> {
        let on_agent = || {
            let mut ranks =
                job.elements.values().filter(|element| element.is_active()).flat_map(|element| &element.ranks);
            ranks.find(|rank| away.contains(&rank.agent)).map(|rank| &rank.host)
        };
        let host = (job.tally.active > 0 && !away.is_empty()).then(on_agent).flatten();
        let host = host.or(self.unknown_tasks.get(&job.id).map(|unknown| &unknown.host))?;
        Some(format!("agent {host} is unreachable, so the job may no longer be running"))
    }
}

impl ProblemChecker {
    /// The problems of jobs that make no progress, and of refused periods. It leaves out jobs that the latest
    /// examination found impossible.
    pub fn stuck(&mut self, view: &View, now: Now) -> Vec<Problem> {
        let refused = view.refused_periods.as_deref().cloned();
        unknown_tasks_problem(view).into_iter().chain(self.stalled_queue(view, now)).chain(refused).collect()
    }

    fn stalled_queue(&mut self, view: &View, now: Now) -> Option<Problem> {
        let earlier = self.stalled_queue.take();
        // A queue that is held after a restore is a problem of its own.
        if view.unended().any(|job| job.tally.active > 0) || view.restore_problem().is_some() {
            return None;
        }
        let is_possible = |job: &Job| self.verdicts.get(&job.shape).is_none_or(|verdict| verdict.cause.is_none());
        let may_start = |job: &Job| job.may_start(now.wall.0) && view.held_by_policy(job, now.wall.0).is_none();
        let ready: Vec<&Job> = view.unended().filter(|job| may_start(job) && is_possible(job)).collect();
        let oldest = ready.first()?;
        let first = (oldest.id, oldest.tally.waiting());
        let since = earlier.filter(|earlier| earlier.first == first).map_or(now, |earlier| earlier.since);
        self.stalled_queue = Some(StalledQueue { first, since });
        (now.monotonic.since(since.monotonic) >= START_TIMEOUT).then(|| Problem {
            kind: ProblemKind::JobStuck,
            severity: Severity::Warning,
            since: since.wall,
            subjects: ready.iter().take(NAMED_MAX).map(|job| view.subject(job)).collect(),
            title: "The job queue does not move".to_owned(),
            reason: format!(
                "No job is running, and {} could not start for more than {}. Agents may be missing or have maintenance, \
                 or other frameworks use their resources.",
                count(ready.len() as u64, "job"),
                span(START_TIMEOUT)
            ),
            remedy: format!("proffer job show {}", oldest.id),
        })
    }
}

fn unknown_tasks_problem(view: &View) -> Option<Problem> {
    let (id, oldest) = view.unknown_tasks.iter().min_by_key(|(_, unknown)| unknown.since)?;
    let job = view.jobs.get(id)?;
    let title = match view.unknown_tasks.len() as u64 - 1 {
        0 => format!("{} may no longer be running", job.display_name()),
        more => format!("{} and {} may no longer be running", job.display_name(), count(more, "other job")),
    };
    let jobs = view.unknown_tasks.keys().filter_map(|id| view.jobs.get(id));
    let agent = Subject::new(SubjectKind::Agent, &oldest.agent).named(&oldest.host);
    Some(Problem {
        kind: ProblemKind::JobStuck,
        severity: Severity::Warning,
        since: oldest.since,
        subjects: jobs.take(NAMED_MAX - 1).map(|job| view.subject(job)).chain([agent]).collect(),
        title,
        reason: format!(
            "The state of {} has been unknown for more than {}, for example on {}. Start the agent again, or mark it \
             as gone if its machine will not return.",
            count(view.unknown_tasks.values().map(|unknown| unknown.tasks).sum(), "task"),
            span(UNKNOWN_TIMEOUT),
            oldest.host
        ),
        remedy: format!("proffer job show {id}"),
    })
}
