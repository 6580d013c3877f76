//! Problems, and the objects that they concern.

use crate::v1;
use proto_types::{
    problem::{Problem, ProblemKind},
    subject::Subject,
};

impl From<Subject> for v1::Subject {
    fn from(subject: Subject) -> Self {
        let framework_id = subject.framework.map(|id| id.to_string()).unwrap_or_default();
        Self { kind: subject.kind.name().to_owned(), id: subject.id, framework_id, name: subject.name }
    }
}

impl From<Problem> for v1::Problem {
    fn from(problem: Problem) -> Self {
        Self {
            kind: problem.kind.name().to_owned(),
            severity: problem.severity.name().to_owned(),
            since_ms: problem.since.0,
            subjects: problem.subjects.into_iter().map(Into::into).collect(),
            title: problem.title,
            reason: problem.reason,
            remedy: problem.remedy,
            is_symptom: matches!(problem.kind, ProblemKind::TrafficSymptom | ProblemKind::RequestsFailing),
            consequences: Vec::new(),
        }
    }
}

impl v1::Subject {
    /// Its name for people, or else its id.
    #[must_use]
    pub fn label(&self) -> &str {
        if self.name.is_empty() { &self.id } else { &self.name }
    }
}

impl v1::ClusterStatus {
    /// One problem per cause, or all problems if the master does not group them.
    #[must_use]
    pub fn problems_by_cause(&self) -> &[v1::Problem] {
        if self.causes.is_empty() { &self.problems } else { &self.causes }
    }
}
