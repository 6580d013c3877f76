//! The DNS server's metrics.

use super::names::Names;
use hickory_server::proto::op::ResponseCode;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
    registry::{Registry, Unit},
};
use std::time::Duration;

/// The bounds of what takes time, in seconds: own names take microseconds, others a journey.
const SECONDS: [f64; 8] = [0.000_03, 0.000_3, 0.003, 0.01, 0.03, 0.1, 1.0, 4.0];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NameScope {
    Own,
    /// Those about which others are asked.
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Outcome {
    names: &'static str,
    code: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Part {
    names: &'static str,
}

#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    answers: Family<Outcome, Counter>,
    took: Family<Part, Histogram, fn() -> Histogram>,
    changes: Counter,
    /// The same count under its old name.
    old_changes: Gauge,
    unnamed: Gauge,
    complete: Gauge,
}

impl Metrics {
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            answers: Family::default(),
            took: Family::new_with_constructor(|| Histogram::new(SECONDS)),
            changes: Counter::default(),
            old_changes: Gauge::default(),
            unnamed: Gauge::default(),
            complete: Gauge::default(),
        };
        registry.register("proffer_dns_name_changes", "Changes to DNS names", metrics.changes.clone());
        let registry = registry.sub_registry_with_prefix("dns");
        let help = "Answers by kind of name and response code";
        registry.register("answers", help, metrics.answers.clone());
        registry.register_with_unit("answer", "Time to answer a query", Unit::Seconds, metrics.took.clone());
        registry.register("changes", "Old name of proffer_dns_name_changes_total", metrics.old_changes.clone());
        registry.register("unnamed", "Apps and agents that have no name; the log says why", metrics.unnamed.clone());
        registry.register("complete", "Whether the apps have been received from Marathon", metrics.complete.clone());
        metrics
    }

    pub(crate) fn on_answer(&self, scope: NameScope, code: ResponseCode, took: Duration) {
        let names = match scope {
            NameScope::Own => "own",
            NameScope::Other => "other",
        };
        self.answers.get_or_create(&Outcome { names, code: code.into() }).inc();
        self.took.get_or_create(&Part { names }).observe(took.as_secs_f64());
    }

    pub(crate) fn on_names(&self, names: &Names, unnamed: usize) {
        self.changes.inc_by(u64::from(names.zone.serial()).saturating_sub(self.changes.get()));
        self.old_changes.set(names.zone.serial().into());
        self.unnamed.set(i64::try_from(unnamed).unwrap_or(i64::MAX));
        self.complete.set(names.are_complete().into());
    }
}
