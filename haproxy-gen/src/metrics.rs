//! haproxy-gen's metrics.

use crate::{app_metrics::AppMetrics, status::Status};
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
    registry::{Registry, Unit},
};
use std::time::Duration;

/// The bounds of what takes time, in seconds.
const SECONDS: [f64; 8] = [0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Outcome {
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct State {
    state: &'static str,
}

#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    pub(crate) apps: AppMetrics,
    rounds: Histogram,
    loads: Family<Outcome, Counter>,
    commands: Family<Outcome, Counter>,
    error: Gauge,
    services: Gauge,
    servers: Family<State, Gauge>,
    left_out: Gauge,
    down: Gauge,
    old_workers: Gauge,
    broken_certificates: Gauge,
    expiry: Gauge,
}

impl Metrics {
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            apps: AppMetrics::register(registry),
            rounds: Histogram::new(SECONDS),
            loads: Family::default(),
            commands: Family::default(),
            error: Gauge::default(),
            services: Gauge::default(),
            servers: Family::default(),
            left_out: Gauge::default(),
            down: Gauge::default(),
            old_workers: Gauge::default(),
            broken_certificates: Gauge::default(),
            expiry: Gauge::default(),
        };
        let help = "Time to compare HAProxy with the desired state and update it";
        registry.register_with_unit("round", help, Unit::Seconds, metrics.rounds.clone());
        registry.register("loads", "Starts and reloads of HAProxy", metrics.loads.clone());
        registry.register("commands", "Runtime API commands that changed HAProxy", metrics.commands.clone());
        registry.register("trouble", "Whether an error prevents updating HAProxy", metrics.error.clone());
        registry.register("services", "Services that get traffic", metrics.services.clone());
        registry.register("servers", "Servers of all services", metrics.servers.clone());
        registry.register("left_out", "Apps and ports that are left out; /status says why", metrics.left_out.clone());
        registry.register("services_down", "Services that have no working server", metrics.down.clone());
        let help = "HAProxy workers from before a reload that still have connections";
        registry.register("old_workers", help, metrics.old_workers.clone());
        let help = "Certificate files whose current content cannot be used";
        registry.register("certificates_broken", help, metrics.broken_certificates.clone());
        let help =
            "Unix time at which the first site certificate expires, or 0 if there is none. Those by ACME are left out";
        registry.register_with_unit("certificate_expiry_timestamp", help, Unit::Seconds, metrics.expiry.clone());
        for outcome in ["done", "failed"] {
            let _ = (
                metrics.loads.get_or_create(&Outcome { outcome }),
                metrics.commands.get_or_create(&Outcome { outcome }),
            );
        }
        metrics
    }

    pub(crate) fn on_round(&self, took: Duration) {
        self.rounds.observe(took.as_secs_f64());
    }

    pub(crate) fn on_load(&self, is_done: bool) {
        let outcome = if is_done { "done" } else { "failed" };
        self.loads.get_or_create(&Outcome { outcome }).inc();
    }

    pub(crate) fn on_commands(&self, all: usize, failed: usize) {
        self.commands.get_or_create(&Outcome { outcome: "done" }).inc_by((all - failed) as u64);
        self.commands.get_or_create(&Outcome { outcome: "failed" }).inc_by(failed as u64);
    }

    pub(crate) fn on_status(&self, status: &Status) {
        let sum = |count: fn(&crate::status::Service) -> usize| narrow(status.services.iter().map(count).sum());
        self.error.set(i64::from(status.error.is_some()));
        self.services.set(narrow(status.services.len()));
        self.servers.get_or_create(&State { state: "ready" }).set(sum(|service| service.ready));
        self.servers.get_or_create(&State { state: "draining" }).set(sum(|service| service.draining));
        self.left_out.set(narrow(status.reports.iter().filter(|report| report.is_left_out).count()));
        self.down.set(narrow(status.outages.iter().filter(|outage| outage.working == 0).count()));
        self.old_workers.set(narrow(status.old_workers.len()));
        self.broken_certificates.set(narrow(status.certificates.iter().filter(|file| file.fault.is_some()).count()));
        // A certificate by ACME may live for only a few days. It is a problem once its renewal is overdue.
        let validities =
            status.certificates.iter().filter(|file| !file.by_acme).filter_map(|file| file.served.as_ref()?.validity);
        self.expiry.set(validities.map(|validity| (validity.expires_ms / 1000).cast_signed()).min().unwrap_or(0));
    }
}

fn narrow(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}
