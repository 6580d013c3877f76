//! The settings of a task's health check.

use super::TaskBuilder;
use proto_types::health::{HealthCheck, Probe};
use std::{collections::BTreeMap, time::Duration};

impl TaskBuilder {
    /// Sets the health check. Use this if the `healthy_` methods lack an option that you need.
    #[must_use]
    pub fn health_check(mut self, check: HealthCheck) -> Self {
        self.health_check = Some(check);
        self
    }

    /// Sets a health check that runs a shell command at this interval. The task is healthy while the command succeeds.
    #[must_use]
    pub fn healthy_while(self, line: impl Into<String>, interval: Duration) -> Self {
        let probe = Probe::Command { command: vec![line.into()], shell: true, environment: BTreeMap::new() };
        self.probe(probe, interval)
    }

    /// Sets a health check that sends a GET request for `path` to 127.0.0.1 once per `interval`. The task is healthy
    /// while the HTTP status is between 200 and 399.
    #[must_use]
    pub fn healthy_over_http(self, port: u16, path: impl Into<String>, interval: Duration) -> Self {
        self.probe(Probe::Http { scheme: "http".to_owned(), port, path: path.into() }, interval)
    }

    /// Sets a health check that connects to this port of 127.0.0.1 at this interval.
    #[must_use]
    pub fn healthy_over_tcp(self, port: u16, interval: Duration) -> Self {
        self.probe(Probe::Tcp { port }, interval)
    }

    fn probe(self, probe: Probe, interval: Duration) -> Self {
        self.health_check(HealthCheck {
            probe,
            delay: Duration::ZERO,
            interval,
            timeout: Duration::from_secs(20),
            grace_period: Duration::from_secs(10),
            consecutive_failures: 3,
        })
    }
}
