//! The problems as metrics.

use super::StatusMonitor;
use proffer_proto::v1;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeLabelSet},
    metrics::MetricType,
};
use proto_types::problem::{ProblemKind, Severity};
use std::{collections::BTreeSet, fmt, sync::Arc};

/// The most series of `proffer_problem_subject`. The worst and newest problems come first.
const SUBJECTS_MAX: usize = 200;

/// Counts the problems at each scrape. Only the leader has them.
#[derive(Debug)]
pub(super) struct Problems(pub(super) Arc<StatusMonitor>);

#[derive(Debug, EncodeLabelSet)]
struct Labels {
    kind: &'static str,
    severity: &'static str,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
struct SubjectLabels {
    kind: String,
    severity: String,
    subject: String,
}

/// The labels for the app, machine or other object that a problem is mainly about.
fn subject_labels(problem: &v1::Problem) -> Option<SubjectLabels> {
    let subject = problem.subjects.first()?;
    let name = if subject.name.is_empty() { &subject.id } else { &subject.name };
    // The encoder escapes nothing.
    let subject = name.replace('\\', "\\\\").replace('"', "\\\"").replace(char::is_control, " ");
    Some(SubjectLabels { kind: problem.kind.clone(), severity: problem.severity.clone(), subject })
}

impl Collector for Problems {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Ok(status) = self.0.status() else { return Ok(()) };
        let help = "Current problems, as `proffer status` lists them";
        let mut metric = encoder.encode_descriptor("proffer_problems", help, None, MetricType::Gauge)?;
        for kind in ProblemKind::ALL.map(ProblemKind::name) {
            for severity in [Severity::Critical, Severity::Warning].map(Severity::name) {
                let count = status.problems.iter().filter(|one| one.kind == kind && one.severity == severity).count();
                metric
                    .encode_family(&Labels { kind, severity })?
                    .encode_gauge(&count.try_into().unwrap_or(i64::MAX))?;
            }
        }
        let help = "The app, machine or other object of a current problem";
        let mut metric = encoder.encode_descriptor("proffer_problem_subject", help, None, MetricType::Gauge)?;
        let subjects: BTreeSet<_> = status.problems.iter().filter_map(subject_labels).take(SUBJECTS_MAX).collect();
        for labels in &subjects {
            metric.encode_family(labels)?.encode_gauge(&1_i64)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_end_its_label() {
        let subject = v1::Subject { name: "a\"} 1\n\\".to_owned(), ..v1::Subject::default() };
        let labels = subject_labels(&v1::Problem { subjects: vec![subject], ..v1::Problem::default() }).unwrap();
        assert_eq!(labels.subject, r#"a\"} 1 \\"#);
    }
}
