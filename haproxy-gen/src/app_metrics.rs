//! Counters of each app's traffic. Unlike HAProxy's own, they continue after a reload.

use haproxy_gen_core::load::Period;
use prometheus_client::{
    metrics::{counter::Counter, family::Family},
    registry::{Registry, Unit},
};
use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, PoisonError, atomic::AtomicU64},
};

type Labels = [(&'static str, String); 1];

#[derive(Debug, Clone, Default)]
pub(crate) struct AppMetrics {
    requests: Family<Labels, Counter>,
    responses: Family<Labels, Counter>,
    errors: Family<Labels, Counter>,
    response_time: Family<Labels, Counter<f64, AtomicU64>>,
    apps: Arc<Mutex<BTreeSet<Labels>>>,
}

impl AppMetrics {
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register("app_requests", "HTTP requests and TCP connections for an app", metrics.requests.clone());
        registry.register("app_responses", "HTTP responses, including HAProxy's own", metrics.responses.clone());
        registry.register("app_errors", "HTTP responses with a status from 500 to 599", metrics.errors.clone());
        let help = "Sum of the response times, estimated from HAProxy's moving average";
        registry.register_with_unit("app_response", help, Unit::Seconds, metrics.response_time.clone());
        metrics
    }

    /// Counts a period, and removes the series of apps that HAProxy no longer serves.
    pub(crate) fn add(&self, period: &Period) {
        let mut apps = self.apps.lock().unwrap_or_else(PoisonError::into_inner);
        let before = std::mem::take(&mut *apps);
        for (app, load) in &period.apps {
            let labels = [("app", app.to_string())];
            self.requests.get_or_create(&labels).inc_by(load.requests);
            self.responses.get_or_create(&labels).inc_by(load.responses);
            self.errors.get_or_create(&labels).inc_by(load.errors);
            self.response_time.get_or_create(&labels).inc_by(load.response_ms as f64 / 1000.0);
            apps.insert(labels);
        }
        for labels in before.difference(&apps) {
            self.requests.remove(labels);
            self.responses.remove(labels);
            self.errors.remove(labels);
            self.response_time.remove(labels);
        }
    }
}
