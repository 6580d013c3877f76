//! The driver's counters and histograms. They last over all terms.

use master_core::RoundReport;
use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge, histogram::Histogram},
    registry::{Registry, Unit},
};
use std::time::Duration;

/// The bounds of what takes time, in seconds.
const SECONDS: [f64; 11] = [0.0001, 0.0003, 0.001, 0.003, 0.01, 0.03, 0.1, 0.2, 0.3, 1.0, 3.0];

/// The bounds of how much a round looks at.
const AGENTS: [f64; 8] = [1.0, 3.0, 10.0, 30.0, 100.0, 1000.0, 10_000.0, 100_000.0];

#[derive(Debug)]
pub(crate) struct Metrics {
    pub(crate) inputs: Counter,
    pub(crate) events: Counter,
    writes: Counter,
    write_seconds: Histogram,
    rounds: Counter,
    round_seconds: Histogram,
    round_agents: Histogram,
    offers_made: Counter,
    effects_held: Gauge,
    changes_pending: Gauge,
    pub(crate) terms: Counter,
}

impl Metrics {
    pub(crate) fn new() -> Self {
        Self {
            inputs: Counter::default(),
            events: Counter::default(),
            writes: Counter::default(),
            write_seconds: Histogram::new(SECONDS),
            rounds: Counter::default(),
            round_seconds: Histogram::new(SECONDS),
            round_agents: Histogram::new(AGENTS),
            offers_made: Counter::default(),
            effects_held: Gauge::default(),
            changes_pending: Gauge::default(),
            terms: Counter::default(),
        }
    }

    pub(crate) fn register(&self, master: &mut Registry) {
        master.register("terms", "Times this process became the leader", self.terms.clone());
        master.register("inputs", "Inputs processed", self.inputs.clone());
        master.register("events", "Events sent to schedulers", self.events.clone());
        master.register(
            "effects_held",
            "Messages and other actions that wait for a write to the registry",
            self.effects_held.clone(),
        );
        master.register("registry_writes", "Batches written to the registry", self.writes.clone());
        let help = "Time to write a batch to the registry";
        master.register_with_unit("registry_write", help, Unit::Seconds, self.write_seconds.clone());
        master.register("registry_pending", "Changes queued for writing", self.changes_pending.clone());
        master.register("allocation_rounds", "Allocation rounds", self.rounds.clone());
        let help = "Duration of an allocation round";
        master.register_with_unit("allocation_round", help, Unit::Seconds, self.round_seconds.clone());
        master.register("allocation_round_agents", "Agents examined by allocation rounds", self.round_agents.clone());
        master.register("offers_made", "Offers made", self.offers_made.clone());
    }

    pub(crate) fn on_round(&self, report: RoundReport, cost: Duration) {
        self.rounds.inc();
        self.round_seconds.observe(cost.as_secs_f64());
        self.round_agents.observe(report.agents as f64);
        self.offers_made.inc_by(report.offers as u64);
    }

    pub(crate) fn on_written(&self, took: Duration) {
        self.writes.inc();
        self.write_seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn show_queues(&self, effects_held: usize, changes_pending: usize) {
        self.effects_held.set(effects_held.try_into().unwrap_or(i64::MAX));
        self.changes_pending.set(changes_pending.try_into().unwrap_or(i64::MAX));
    }
}
