//! Requested and used amounts of the cluster, frameworks, apps and jobs, for Prometheus.

use super::{Usages, records::sum_record};
use crate::read_model::Snapshot;
use proffer_proto::v1;
use prometheus_client::{collector::Collector, encoding::DescriptorEncoder, metrics::MetricType};
use proto_types::subject::{Subject, SubjectKind};
use std::{cmp::Reverse, fmt, sync::Arc};

/// The most objects of one kind that have metrics. Those that requested the most cpus are chosen.
const OBJECTS_MAX: usize = 1000;

/// Reads the sums when Prometheus asks. A standby has none.
#[derive(Debug)]
pub(super) struct Metrics(pub(super) Arc<Usages>);

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Ok(model) = self.0.handle.model() else { return Ok(()) };
        encode(&mut encoder, "cluster", self.0.latest(None).as_slice())?;
        for kind in [SubjectKind::Framework, SubjectKind::App, SubjectKind::Job] {
            encode(&mut encoder, kind.name(), &self.largest(&model.snapshot(), kind))?;
        }
        Ok(())
    }
}

impl Metrics {
    fn largest(&self, snapshot: &Snapshot, kind: SubjectKind) -> Vec<v1::UsageRecord> {
        let sums = self.0.sums();
        let now = self.0.now().monotonic;
        let all = sums.beginning_at(Subject::new(kind, ""));
        let mut current: Vec<_> = all.filter(|(_, sum)| sum.track.latest.is_current(now)).collect();
        current.sort_by_key(|(_, sum)| Reverse(sum.track.latest.requested.cpus_milli));
        current.iter().take(OBJECTS_MAX).filter_map(|(key, sum)| sum_record(snapshot, Some(key), sum, now)).collect()
    }
}

fn encode(encoder: &mut DescriptorEncoder<'_>, kind: &str, records: &[v1::UsageRecord]) -> fmt::Result {
    if records.is_empty() {
        return Ok(());
    }
    for metric in v1::Usage::METRICS {
        let name = format!("proffer_{kind}_{}", metric.name);
        let help = format!("{} of the {kind}'s tasks.", metric.help);
        let mut family = encoder.encode_descriptor(&name, &help, None, MetricType::Gauge)?;
        for record in records {
            let value = (metric.value)(&record.requested.unwrap_or_default(), &record.used.unwrap_or_default());
            match (value, &record.subject) {
                (Some(value), Some(subject)) => family.encode_family(&labels(subject))?.encode_gauge(&value)?,
                (Some(value), None) => family.encode_gauge(&value)?,
                (None, _) => {}
            }
        }
    }
    Ok(())
}

fn labels(subject: &v1::Subject) -> [(&'static str, &str); 2] {
    match SubjectKind::named(&subject.kind) {
        Some(SubjectKind::App) => [("framework", &subject.framework_id), ("app", &subject.id)],
        // Prometheus uses the label `job` itself.
        Some(SubjectKind::Job) => [("framework", &subject.framework_id), ("job_id", &subject.id)],
        _ => [("framework", &subject.id), ("name", &subject.name)],
    }
}
