//! Tells the operator what a restore means for the jobs.

use super::{LISTED_MAX, Restore};
use crate::View;
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
    wording::count,
};
use std::{collections::BTreeSet, fmt::Display};

/// The most names in one sentence.
const NAMED_MAX: usize = 10;

impl Restore {
    /// Why no job starts. None: restores have nothing to do with it.
    pub(crate) fn why(&self) -> Option<&'static str> {
        if self.is_held() {
            return Some("the queue is held after a restore; an operator releases it with `proffer backup release`");
        }
        self.is_checking
            .then_some("the batch framework has just started, and waits for the agents to report their tasks")
    }
}

impl View {
    #[must_use]
    pub fn restore_problem(&self) -> Option<Problem> {
        let record = &self.restore.record;
        let hold = record.hold.as_ref()?;
        let old = self.unended().filter(|job| job.id.0 <= record.last_kept && job.spec.schedule.is_none());
        let waiting: u64 = old.map(|job| u64::from(job.waiting_without_hold())).sum();
        let sentences = [
            Some(match record.last_kept {
                0 => "The backup has no jobs, so all jobs from before the restore are lost.".to_owned(),
                last => format!("The backup ends with job {last}, so later jobs from before the restore are lost."),
            }),
            list("Lost after they had started", "job", &hold.lost_jobs),
            list("Killed because the backup lacks them", "task", &hold.killed),
            (hold.adopted > 0)
                .then(|| format!("Taken over from the agents: {}.", count(hold.adopted, "newer attempt"))),
            list("May have run after the backup, with an unknown result", "job", &hold.repeated),
            (waiting > 0).then(|| {
                format!(
                    "The release starts {} from the backup, which may have run or been cancelled since. Cancel those \
                     that must not run twice.",
                    count(waiting, "waiting element")
                )
            }),
        ];
        Some(Problem {
            kind: ProblemKind::Restored,
            severity: Severity::Critical,
            since: Wall(hold.since_ms),
            subjects: Vec::new(),
            title: "The job queue is held after a restore".to_owned(),
            reason: sentences.into_iter().flatten().collect::<Vec<_>>().join(" "),
            remedy: "proffer backup release".to_owned(),
        })
    }
}

/// A sentence such as `Killed: task a, task b and 3 more.` None if there are no names. Without its `kind`, a job's
/// number would read like a count.
fn list(what: &str, kind: &str, names: &BTreeSet<impl Display>) -> Option<String> {
    let named: Vec<String> = names.iter().take(NAMED_MAX).map(|name| format!("{kind} {name}")).collect();
    let rest = match names.len() - named.len() {
        0 => String::new(),
        more if names.len() >= LISTED_MAX => format!(" and at least {more} more"),
        more => format!(" and {more} more"),
    };
    (!named.is_empty()).then(|| format!("{what}: {}{rest}.", named.join(", ")))
}
