//! The events of jobs, for the cluster's history. An array is one job, so its elements have no events of their own.

use crate::{Batch, Body, Element, Job};
use access::Kind;
use batch_api::{ANONYMOUS, ElementId, End, JobId, Outcome, slurm::hostlist};
use proto_types::{
    subject::Subject,
    time::Wall,
    wording::{count, span},
};
use std::time::Duration;

/// The least time between two events about retries in one array, in milliseconds.
const RETRY_PAUSE_MS: u64 = 60_000;

/// The kinds of events, in the order in which they happen.
const KINDS: [&str; 5] = ["job_submitted", "job_started", "job_retried", "job_requeued", "job_ended"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Its id. A later leader that notices the same thing gives it the same id.
    pub id: String,
    pub at: Wall,
    /// `job_submitted`, `job_started`, `job_retried`, `job_requeued` or `job_ended`.
    pub kind: &'static str,
    pub subject: Subject,
    pub summary: String,
    pub is_failure: bool,
    /// The principal of the job's owner. Empty: nobody in particular.
    pub owner: String,
    /// Further facts, such as `state` and `exit_code`.
    pub details: Vec<(&'static str, String)>,
}

impl Batch {
    /// Records that a job was submitted.
    pub(crate) fn record_submission(&mut self, job: &Job) {
        let size = job.spec.array.as_ref().map(|array| format!(" with {}", count(array.count().into(), "element")));
        let what = format!("was submitted by {}{}", job.user, size.unwrap_or_default());
        self.record(self.event(job, "job_submitted", 0, &what));
    }

    /// Records that the first element of an array is launched.
    pub(crate) fn record_array_start(&mut self, id: JobId) {
        let Some(job) = self.job(id).filter(|job| job.spec.array.is_some() && job.begun_ms.is_none()) else { return };
        let what = format!("started after waiting {}", between(job.submitted_ms, self.now.wall.0));
        self.record(self.event(job, "job_started", 0, &what));
    }

    /// Records that all tasks of a job without an array run.
    pub(crate) fn record_start(&mut self, id: ElementId, element: &Element) {
        let Some(job) = self.job(id.job).filter(|job| job.spec.array.is_none()) else { return };
        let mut hosts: Vec<&str> = element.ranks.iter().map(|rank| rank.host.as_str()).collect();
        hosts.dedup();
        let hosts = hostlist::compress(&hosts);
        let what = match element.restarts() {
            0 => format!("started on {hosts:.200} after waiting {}", between(job.submitted_ms, element.begun_ms)),
            _ => format!("started again on {hosts:.200}"),
        };
        // The start of a short task is reported together with its end.
        let at = Wall(element.begun_ms);
        self.record(Event { at, ..self.event(job, "job_started", element.attempt.into(), &what) });
    }

    /// Records that an element will run again after this time, because it failed or lost its agent.
    pub(crate) fn record_retry(&mut self, id: ElementId, element: &Element, wait: Duration) {
        let (Some(job), Some(end)) = (self.view.jobs.get(&id.job), &element.end) else { return };
        let now = self.now.wall.0;
        if job.spec.array.is_some() {
            if self.retries_recorded.get(&id.job).is_some_and(|last| now < last + RETRY_PAUSE_MS) {
                return;
            }
            self.retries_recorded.insert(id.job, now);
        }
        let part = if job.spec.array.is_some() { format!("element {} ", id.index) } else { String::new() };
        let (kind, next) = match end.outcome {
            Outcome::NodeFail | Outcome::Preempted => ("job_requeued", "is requeued".to_owned()),
            _ => ("job_retried", format!("is retried in {}", span(wait))),
        };
        let what = format!("{part}ended as {} and {next}: {:.300}", end.outcome.name(), end.describe());
        let event = self.event(job, kind, u64::from(id.index) << 32 | u64::from(element.attempt), &what);
        self.record(Event { is_failure: true, details: details(end.outcome, Some(end)), ..event });
    }

    /// Records that somebody has requeued so many elements of a job.
    pub(crate) fn record_requeue(&mut self, job: &Job, elements: u32) {
        let part = job.spec.array.as_ref().map(|_| format!(" ({})", count(elements.into(), "element")));
        let what = format!("was requeued on request{}", part.unwrap_or_default());
        self.record(self.event(job, "job_requeued", self.now.wall.0, &what));
    }

    /// Records that a job has ended.
    pub(crate) fn record_end(&mut self, job: &Job) {
        self.notify_end(job);
        self.retries_recorded.remove(&job.id);
        self.account_unstarted(job);
        let (Some(outcome), Some(ended_ms)) = (job.outcome(), job.ended_ms()) else { return };
        let took = job.start_ms().map(|start| format!(" after {}", between(start, ended_ms))).unwrap_or_default();
        let why = job.why_ended().map(|why| format!(": {why}")).unwrap_or_default();
        let event = self.event(job, "job_ended", ended_ms, &format!("ended as {}{took}{why}", outcome.name()));
        let is_failure = !matches!(outcome, Outcome::Completed | Outcome::Cancelled);
        self.record(Event { is_failure, details: details(outcome, job.worst_end().map(|(_, end)| end)), ..event });
    }

    /// An event whose `number` tells it from others of its kind and job.
    fn event(&self, job: &Job, kind: &'static str, number: u64, what: &str) -> Event {
        let framework = self.view.framework.as_ref().map_or("", |framework| framework.as_str());
        // The history orders events of the same millisecond by their ids.
        let stage = KINDS.iter().position(|known| *known == kind).unwrap_or_default();
        Event {
            // The time tells jobs apart whose number was used again after a restore.
            id: format!("job/{framework}/{}/{}/{stage}/{number}", job.id, job.submitted_ms),
            at: self.now.wall,
            kind,
            subject: self.view.subject(job),
            summary: format!("{} {what}", job.display_name()),
            is_failure: false,
            owner: principal(&job.user),
            details: Vec::new(),
        }
    }

    fn record(&mut self, event: Event) {
        self.outbox.push(Body::Record(Box::new(event)));
    }
}

/// The reverse of [`batch_api::owner`].
fn principal(owner: &str) -> String {
    match owner {
        ANONYMOUS => String::new(),
        _ if owner.contains(':') => owner.to_owned(),
        user => Kind::User.join(user),
    }
}

fn between(from_ms: u64, to_ms: u64) -> String {
    span(Duration::from_millis(to_ms.saturating_sub(from_ms)))
}

fn details(outcome: Outcome, end: Option<&End>) -> Vec<(&'static str, String)> {
    let numbers = [("exit_code", end.and_then(|end| end.exit_code)), ("signal", end.and_then(|end| end.signal))];
    let numbers = numbers.into_iter().filter_map(|(name, number)| Some((name, number?.to_string())));
    numbers.chain([("state", outcome.name().to_owned())]).collect()
}
