//! Jobs as the REST API shows them. The server writes these types, and the command line reads them.

use crate::{
    ElementCounts, End, JobId, Outcome, Spec,
    slurm::{Placeholders, Slurm},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// A job in a list.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JobSummary {
    /// The job's number.
    pub id: JobId,
    /// Its name, or else that of its program.
    pub name: String,
    /// Its owner.
    pub user: String,
    /// `PENDING`, `RUNNING`, `SCHEDULED` if it has a schedule, or its outcome, such as `COMPLETED`, `FAILED` or
    /// `TIMEOUT`.
    pub state: String,
    /// Jobs with a higher priority start first.
    pub priority: i32,
    /// When it was submitted, in milliseconds since 1970.
    pub submitted_ms: u64,
    /// When it first started, in milliseconds since 1970. Absent until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub begun_ms: Option<u64>,
    /// When its last element ended, in milliseconds since 1970. Absent until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// The number of its elements in each state.
    pub elements: ElementCounts,
    /// Why it or some of its elements wait, or why it was cancelled. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The number of failed attempts that were followed by a retry. Absent: 0.
    #[serde(default, skip_serializing_if = "super::is_zero")]
    pub failures: u32,
    /// How the last of those attempts failed. Absent if none did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<End>,
}

/// A job with everything that is known of it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JobDetail {
    /// As in a list.
    #[serde(flatten)]
    pub job: JobSummary,
    /// The framework's id, by which the master knows its tasks.
    pub framework: String,
    /// The job as it was submitted or updated. `environment` and `script` are left out for callers who may not see
    /// them.
    pub spec: Spec,
    /// The `slurm` part of its description, if it has one. It stands apart because earlier clients reject unknown
    /// fields in `spec`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slurm: Option<Box<Slurm>>,
    /// The `gres` of its description, which stands apart for the same reason. Absent: none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub gres: BTreeMap<String, u64>,
    /// The elements that have started.
    pub runs: Vec<RunDetail>,
}

/// The part of a [`JobDetail`] that has the script. Unlike [`Spec`], it accepts the fields of later releases, because a
/// task must get its script during an upgrade too.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct JobScript {
    pub spec: SpecScript,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct SpecScript {
    /// Absent if the job has no script, or the caller may not see it.
    pub script: Option<String>,
}

/// An element that has started.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RunDetail {
    /// Its index in the array; 0 without one.
    pub index: u32,
    /// `PENDING`, `STARTING`, `RUNNING`, `COMPLETING`, or its outcome.
    pub state: String,
    /// How often it was started.
    pub attempt: u32,
    /// The tasks of the last attempt.
    pub tasks: Vec<TaskDetail>,
    /// When the last attempt started, in milliseconds since 1970. If it never started, the time of `end`.
    pub begun_ms: u64,
    /// How the last attempt ended. Absent until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<End>,
    /// The file of its standard output, if it follows Slurm's conventions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub output: Option<String>,
    /// The file of its standard error, if that is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A task of an attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TaskDetail {
    /// The task's id.
    pub id: String,
    /// The id of its agent.
    pub agent: String,
    /// The hostname of its agent.
    pub host: String,
}

impl JobSummary {
    pub fn states() -> impl Iterator<Item = &'static str> {
        ["PENDING", "RUNNING", "SCHEDULED"].into_iter().chain(Outcome::ALL.map(Outcome::name))
    }

    /// Describes the job's retries, such as `3 times, last failure: exit code 1`. None if there were no retries.
    #[must_use]
    pub fn restarts(&self) -> Option<String> {
        let times = match self.failures {
            0 => return None,
            1 => "once".to_owned(),
            count => format!("{count} times"),
        };
        let last = self.last_failure.as_ref().map(|end| format!(", last failure: {}", end.describe()));
        Some(format!("{times}{}", last.unwrap_or_default()))
    }
}

impl JobDetail {
    /// The file to which a task of a run writes its standard output or error. A relative path is below the task's sandbox.
    /// None if the stream is the task's own.
    #[must_use]
    pub fn file(&self, run: &RunDetail, rank: usize, is_error: bool) -> Option<String> {
        let spec = &self.spec;
        if self.slurm.is_some() {
            return run.error.clone().filter(|_| is_error).or_else(|| run.output.clone()).filter(|_| rank == 0);
        }
        let pattern = spec.error.as_ref().filter(|_| is_error).or(spec.output.as_ref());
        let placeholders = Placeholders {
            job: self.job.id.0,
            array: spec.array.as_ref().map(|_| (self.job.id.0, run.index)),
            name: &self.job.name,
            user: &self.job.user,
            host: &run.tasks.get(rank)?.host,
            rank: rank as u32,
            ..Placeholders::default()
        };
        let name = placeholders.expand_plain(pattern.filter(|_| rank == 0 || !spec.has_launcher())?);
        Some(spec.output_path(&name))
    }
}
