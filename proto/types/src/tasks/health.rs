//! Health checks, which executors run beside their tasks.

use std::{collections::BTreeMap, time::Duration};

/// How the executor checks a task's health, and when it kills an unhealthy task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HealthCheck {
    /// The test that each check runs.
    pub probe: Probe,
    /// The time from the task's start to the first probe. Mesos's default is 15 s.
    pub delay: Duration,
    /// The time between the starts of two probes. Mesos's default is 10 s.
    pub interval: Duration,
    /// How long a probe may take, or zero for no timeout. Mesos's default is 20 s.
    pub timeout: Duration,
    /// The time after the task's start in which failed probes are ignored. This period ends early at the first
    /// successful probe. Mesos's default is 10 s.
    pub grace_period: Duration,
    /// The task is killed after this many failures in a row. With 0, the task is never killed, and its health is only
    /// reported. Mesos's default is 3.
    pub consecutive_failures: u32,
}

/// The test that a health check runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe {
    /// Sends an HTTP GET to the task. A status from 200 to 399 means healthy.
    Http {
        /// The scheme, `http` or `https`. Certificates are not checked.
        scheme: String,
        /// The port on 127.0.0.1, or on the container's address.
        port: u16,
        /// The path, including its leading slash.
        path: String,
    },
    /// Checks that a TCP connection can be opened.
    Tcp {
        /// The port on 127.0.0.1, or on the container's address.
        port: u16,
    },
    /// Checks that a command exits with 0 in the task's sandbox or container.
    Command {
        /// The program and its arguments, or a shell line.
        command: Vec<String>,
        /// Whether the first element is a line for `/bin/sh -c`.
        shell: bool,
        /// Variables that are added to the task's environment.
        environment: BTreeMap<String, String>,
    },
    /// Calls the task with the gRPC health protocol.
    Grpc {
        /// The port on 127.0.0.1, or on the container's address.
        port: u16,
        /// The service to ask about. An empty name means the server as a whole.
        service: String,
    },
}

/// Whether an HTTP health check can send this text in its `Host` header. The text must be a host name without a port.
#[must_use]
pub fn is_host_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    text.len() <= 253 && text.split('.').all(|label| (1..=63).contains(&label.len()) && label.bytes().all(is_allowed))
}
