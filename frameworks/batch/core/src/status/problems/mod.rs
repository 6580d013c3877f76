//! Jobs that can never start, and in `stuck` those that make no progress.
//!
//! A job whose dependency has failed is cancelled at once, unless it has `--kill-on-invalid-dep=no`.

mod cause;
mod stuck;

pub use cause::Cluster;
pub(crate) use cause::amounts;
pub(crate) use stuck::UnknownTasks;

use crate::{Job, View, dependencies::DependencyState, scheduler::placement::Shape};
use batch_api::{
    JobId,
    spec::{Condition, Dependency},
};
use cause::Cause;
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
    wording::count,
};
use std::{collections::BTreeMap, sync::Arc};

/// The most comparisons of needs with an agent in one call. The next call goes on with the rest.
const COMPARISONS_MAX: usize = 50_000;

/// The most problems that are listed one by one. One more sums up the rest.
const LISTED_MAX: usize = 20;

/// The most jobs that a problem names.
const NAMED_MAX: usize = 20;

/// Finds the jobs that can never start. It remembers its verdicts until the cluster changes.
#[derive(Debug, Default)]
pub struct ProblemChecker {
    cluster: Arc<Cluster>,
    /// Counts changes of the cluster.
    generation: u64,
    /// The policy's version, and whether there were partitions.
    policy: (u64, bool),
    verdicts: BTreeMap<Arc<Shape>, Verdict>,
    stalled_queue: Option<stuck::StalledQueue>,
}

/// Whether jobs of one shape can start.
#[derive(Debug)]
struct Verdict {
    generation: u64,
    /// None: they can.
    cause: Option<Cause>,
    /// When a change of the cluster made them impossible. Zero if they were never possible.
    since: Wall,
}

#[derive(Debug, Default)]
pub struct Findings {
    /// The problems. All jobs that one of them names have the same owner.
    pub problems: Vec<Problem>,
    /// Whether a job waits for which the description of the cluster matters.
    pub needs_cluster: bool,
    /// Whether a job looks impossible, but is newer than the description of the cluster.
    pub needs_refresh: bool,
}

/// One user's jobs that cannot start for the same reason.
struct Group<'a> {
    jobs: Vec<&'a Job>,
    cause: Cause,
    since: Wall,
    dependents: u64,
}

impl ProblemChecker {
    /// The current problems. `cluster` is the cluster as the master described it at `described`.
    pub fn check_pending(&mut self, view: &View, cluster: &Arc<Cluster>, described: Wall) -> Findings {
        if !Arc::ptr_eq(&self.cluster, cluster) {
            self.generation += u64::from(self.cluster != *cluster);
            self.cluster = Arc::clone(cluster);
        }
        let policy = (view.policy_version, view.has_partitions());
        self.generation += u64::from(std::mem::replace(&mut self.policy, policy) != policy);
        let waiting: Vec<&Job> = view.unended().filter(|job| job.tally.active == 0).collect();
        let candidates = || waiting.iter().copied().filter(|job| !job.spec.held && job.spec.schedule.is_none());
        self.update_verdicts(view, candidates(), described);
        let mut findings = Findings { needs_cluster: candidates().next().is_some(), ..Findings::default() };
        let mut groups: BTreeMap<(&str, &Shape, Option<JobId>), Group<'_>> = BTreeMap::new();
        for job in candidates() {
            let verdict = self.verdicts.get(&job.shape);
            let (cause, since, awaited) =
                match (verdict.and_then(|one| one.cause.as_ref()), awaited_schedule(view, job)) {
                    // An agent may have joined for this job.
                    (Some(_), _) if job.submitted_ms > described.0 => {
                        findings.needs_refresh = true;
                        continue;
                    }
                    (Some(cause), _) => (cause.clone(), verdict.map_or(Wall(0), |one| one.since), None),
                    (None, Some(other)) => (Cause::WaitsForSchedule(other), Wall(0), Some(other)),
                    (None, None) => match job.unmet_dependency() {
                        Some((DependencyState::Never, one)) => (Cause::Unmet(one.job), Wall(0), Some(one.job)),
                        _ => match view.barred_by_policy(job, described.0) {
                            Some(why) => (Cause::Policy(why), Wall(0), None),
                            None => continue,
                        },
                    },
                };
            let new = || Group { jobs: Vec::new(), cause, since: since.max(Wall(job.submitted_ms)), dependents: 0 };
            groups.entry((&job.user, &job.shape, awaited)).or_insert_with(new).jobs.push(job);
        }
        let mut groups: Vec<Group<'_>> = groups.into_values().collect();
        groups.sort_by_key(|group| group.jobs[0].id);
        count_dependents(&mut groups, &waiting);
        let rest = groups.split_off(groups.len().min(LISTED_MAX));
        findings.problems = groups.iter().map(|group| group.problem(view)).chain(summary(&rest)).collect();
        findings
    }

    /// Brings the verdicts on these jobs up to date, and forgets all others.
    fn update_verdicts<'a>(&mut self, view: &View, jobs: impl Iterator<Item = &'a Job>, described: Wall) {
        let mut earlier = std::mem::take(&mut self.verdicts);
        let mut comparisons = 0;
        for job in jobs {
            if self.verdicts.contains_key(&job.shape) {
                continue;
            }
            let mut verdict = earlier.remove(&job.shape);
            let is_current = verdict.as_ref().is_some_and(|verdict| verdict.generation == self.generation);
            if !is_current && comparisons < COMPARISONS_MAX && !self.cluster.agents.is_empty() {
                comparisons += self.cluster.agents.len();
                let since = verdict.map_or(Wall(0), |before| before.cause.map_or(described, |_| before.since));
                verdict = Some(Verdict { generation: self.generation, cause: self.cluster.cause(view, job), since });
            }
            let verdict = verdict.filter(|_| !self.cluster.agents.is_empty());
            self.verdicts.extend(verdict.map(|verdict| (Arc::clone(&job.shape), verdict)));
        }
    }
}

/// The scheduled job whose success this job waits for. A scheduled job only submits others, so it never succeeds.
fn awaited_schedule(view: &View, job: &Job) -> Option<JobId> {
    let dependency = job.blocking_dependency()?;
    let is_scheduled = view.jobs.get(&dependency.job)?.spec.schedule.is_some();
    (is_scheduled && dependency.condition == Condition::AfterOk).then_some(dependency.job)
}

impl Job {
    /// The dependency that keeps the job from starting, unless another one may do in its place.
    fn blocking_dependency(&self) -> Option<Dependency> {
        let (_, dependency) = self.unmet_dependency()?;
        (!self.spec.dependency.any || self.spec.dependency.jobs.len() == 1).then_some(dependency)
    }
}

/// Counts the jobs that wait for those of each group, directly or through others.
fn count_dependents(groups: &mut [Group<'_>], waiting: &[&Job]) {
    let members = groups.iter().enumerate().flat_map(|(at, group)| group.jobs.iter().map(move |job| (job.id, at)));
    let mut blocked: BTreeMap<JobId, usize> = members.collect();
    for job in waiting {
        let group = job.blocking_dependency().and_then(|dependency| blocked.get(&dependency.job).copied());
        if let Some(at) = group.filter(|_| !blocked.contains_key(&job.id)) {
            blocked.insert(job.id, at);
            groups[at].dependents += 1;
        }
    }
}

impl Group<'_> {
    fn problem(&self, view: &View) -> Problem {
        let first = self.jobs[0];
        let named = &self.jobs[..self.jobs.len().min(NAMED_MAX)];
        let title = match self.jobs.len() as u64 - 1 {
            0 => format!("{} can never start", first.display_name()),
            more => format!("{} and {} can never start", first.display_name(), count(more, "similar job")),
        };
        let dependents = match self.dependents {
            0 => String::new(),
            1 => " 1 other job is blocked by this.".to_owned(),
            more => format!(" {more} other jobs are blocked by this."),
        };
        let ids: Vec<String> = named.iter().map(|job| job.id.to_string()).collect();
        Problem {
            kind: ProblemKind::JobCannotStart,
            severity: Severity::Warning,
            since: self.since,
            subjects: named.iter().map(|job| view.subject(job)).collect(),
            title,
            reason: format!("{}{dependents}", self.cause.reason()),
            remedy: self.cause.remedy(&ids),
        }
    }
}

/// One problem for all groups that are not listed.
fn summary(groups: &[Group<'_>]) -> Option<Problem> {
    let first = groups.first()?;
    let jobs = count(groups.iter().map(|group| group.jobs.len() as u64).sum(), "more job");
    Some(Problem {
        kind: ProblemKind::JobCannotStart,
        severity: Severity::Warning,
        since: first.since,
        subjects: Vec::new(),
        title: format!("{jobs} can never start"),
        reason: format!("The oldest is job {}. {}", first.jobs[0].id, first.cause.reason()),
        remedy: "squeue --states=PENDING".to_owned(),
    })
}
