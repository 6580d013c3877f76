//! How events, problems and pages name a job and describe its end.

use crate::{Job, View};
use batch_api::{End, Outcome};
use proto_types::{
    subject::{Subject, SubjectKind},
    wording::count,
};

impl View {
    #[must_use]
    pub fn subject(&self, job: &Job) -> Subject {
        let name = format!("Job {}", job.id);
        Subject { framework: self.framework.clone(), name, ..Subject::new(SubjectKind::Job, job.id) }
    }
}

impl Job {
    /// The job at the start of a sentence: `Job 12 (train)`.
    #[must_use]
    pub fn display_name(&self) -> String {
        format!("Job {} ({:.60})", self.id, self.spec.title())
    }

    /// `PENDING`, `RUNNING`, `SCHEDULED` or its outcome.
    #[must_use]
    pub fn state(&self) -> &'static str {
        match self.outcome() {
            Some(outcome) => outcome.name(),
            None if self.tally.active > 0 => "RUNNING",
            None if self.spec.schedule.is_some() => "SCHEDULED",
            None => "PENDING",
        }
    }

    /// The index and end of the first element with the job's outcome. None: the job has not ended, or never started.
    pub(crate) fn worst_end(&self) -> Option<(u32, &End)> {
        let outcome = self.outcome()?;
        let mut ends = self.elements.iter().filter_map(|(index, element)| Some((*index, element.end.as_ref()?)));
        ends.find(|(_, end)| end.outcome == outcome)
    }

    /// Why the job did not complete. None: it did, or has not ended.
    #[must_use]
    pub fn why_ended(&self) -> Option<String> {
        let outcome = self.outcome().filter(|outcome| *outcome != Outcome::Completed)?;
        if let Some(cancelled) = self.cancelled.as_ref().filter(|_| outcome == Outcome::Cancelled) {
            return Some(cancelled.why.clone());
        }
        let (index, end) = self.worst_end()?;
        if self.spec.array.is_none() {
            return Some(format!("{:.300}", end.describe()));
        }
        let all = count(self.tally.total.into(), "element");
        let others = self.tally.total - self.tally.completed;
        Some(format!("{others} of {all} did not complete, such as element {index}: {:.300}", end.describe()))
    }
}
