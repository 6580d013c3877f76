//! The Prometheus metrics of the server. There is no global registry.
//!
//! What happens is counted where it happens; how much there is of what is read from the view when somebody asks.

mod apps;

use crate::leader::term::Term;
use apps::AppMetrics;
use axum::http::StatusCode;
use framework_durable::{
    Leadership,
    metrics::{TermMetrics, gauge},
};
use prometheus_client::{
    encoding::{DescriptorEncoder, EncodeLabelSet},
    metrics::{MetricType, counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
    registry::{Registry, Unit},
};
use std::{
    collections::BTreeMap,
    fmt,
    sync::Arc,
    time::{Duration, Instant},
};

/// The bounds of what takes time, in seconds.
const SECONDS: [f64; 10] = [0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0];

#[derive(Debug)]
pub(crate) struct Metrics {
    /// When this process began.
    pub(crate) started: Instant,
    /// Terms begun.
    pub(crate) terms: Counter,
    /// Inputs of the core.
    pub(crate) inputs: Counter,
    commits: Counter,
    commit_seconds: Histogram,
    responses: Family<Status, Counter>,
    effects_held: Gauge,
    requests_waiting: Gauge,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Status {
    status: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Condition {
    condition: &'static str,
}

impl Metrics {
    /// What is counted, and where it is shown.
    pub(crate) fn new(leadership: &Arc<Leadership<Term>>) -> (Arc<Self>, Arc<Registry>) {
        let metrics = Self {
            started: Instant::now(),
            terms: Counter::default(),
            inputs: Counter::default(),
            commits: Counter::default(),
            commit_seconds: Histogram::new(SECONDS),
            responses: Family::default(),
            effects_held: Gauge::default(),
            requests_waiting: Gauge::default(),
        };
        let mut registry = Registry::default();
        let marathon = registry.sub_registry_with_prefix("marathon");
        marathon.register("terms", "Leadership terms started by this process", metrics.terms.clone());
        marathon.register("inputs", "Inputs processed", metrics.inputs.clone());
        marathon.register("commits", "Batches written to the store", metrics.commits.clone());
        let help = "Time to store a batch";
        marathon.register_with_unit("commit", help, Unit::Seconds, metrics.commit_seconds.clone());
        marathon.register("http_responses", "Responses by status code", metrics.responses.clone());
        marathon.register("effects_held", "Actions that wait until a change is stored", metrics.effects_held.clone());
        marathon.register("requests_waiting", "Requests waiting for a response", metrics.requests_waiting.clone());
        marathon.register_collector(TermMetrics::new(leadership, of_term));
        registry.register_collector(Box::new(AppMetrics(Arc::clone(leadership))));
        (Arc::new(metrics), Arc::new(registry))
    }

    /// A batch was stored.
    pub(crate) fn on_commit(&self, took: Duration) {
        self.commits.inc();
        self.commit_seconds.observe(took.as_secs_f64());
    }

    /// A request was answered.
    pub(crate) fn on_response(&self, status: StatusCode) {
        self.responses.get_or_create(&Status { status: status.as_u16() }).inc();
    }

    /// So much waits.
    pub(crate) fn show_queues(&self, effects: usize, requests: usize) {
        self.effects_held.set(narrow(effects));
        self.requests_waiting.set(narrow(requests));
    }
}

fn narrow(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

fn of_term(encoder: &mut DescriptorEncoder<'_>, term: &Term) -> fmt::Result {
    framework_durable::metrics::store_gauges(encoder, &term.store_usage())?;
    gauge(encoder, "inputs_waiting", "Messages in the driver's queue", term.waiting())?;
    let view = term.view();
    gauge(encoder, "apps", "Defined apps", view.root.apps_len())?;
    gauge(encoder, "deployments", "Deployments in progress", view.deployments.len())?;
    gauge(encoder, "queue", "Apps that wait to be launched", view.queue.len())?;
    let mut conditions: BTreeMap<&'static str, usize> = BTreeMap::new();
    for instance in view.instances.values().flat_map(|instances| instances.values()) {
        *conditions.entry(instance.condition.name()).or_default() += 1;
    }
    let mut metric = encoder.encode_descriptor("instances", "Instances by condition", None, MetricType::Gauge)?;
    for (condition, count) in conditions {
        metric.encode_family(&Condition { condition })?.encode_gauge(&narrow(count))?;
    }
    Ok(())
}
