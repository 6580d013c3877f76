//! What is measured of a source.

use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};

#[derive(Debug, Clone, Default)]
pub struct SourceMetrics {
    pub(super) events: Counter,
    pub(super) answers: Counter,
    pub(super) failures: Counter,
    pub(super) missed: Counter,
    pub(super) up: Gauge,
    pub(super) apps: Gauge,
}

impl SourceMetrics {
    #[must_use]
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let source = registry.sub_registry_with_prefix("source");
        source.register("up", "Whether Marathon is reachable", metrics.up.clone());
        source.register("apps", "Known apps", metrics.apps.clone());
        source.register("events", "Events received", metrics.events.clone());
        source.register("answers", "Successful requests to Marathon", metrics.answers.clone());
        source.register("failures", "Failed requests to Marathon", metrics.failures.clone());
        let help = "App changes that the event stream missed and a full update found";
        source.register("missed_changes", help, metrics.missed.clone());
        metrics
    }
}
