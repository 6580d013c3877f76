//! The number of problems as a metric.

use super::StatusMonitor;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeLabelSet},
    metrics::MetricType,
};
use proto_types::problem::{ProblemKind, Severity};
use std::{fmt, sync::Arc};

/// Counts the problems at each scrape. Only the leader has them.
#[derive(Debug)]
pub(super) struct Problems(pub(super) Arc<StatusMonitor>);

#[derive(Debug, EncodeLabelSet)]
struct Labels {
    kind: &'static str,
    severity: &'static str,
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
        Ok(())
    }
}
