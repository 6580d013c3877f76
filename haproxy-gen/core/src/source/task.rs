//! The parts of a task that matter for traffic.

use std::{fmt, net::IpAddr};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId(pub String);

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The states in which a task has a server in HAProxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TaskState {
    /// The task gets traffic. That includes lost and unreachable tasks, because they may still run.
    Running,
    /// The task is about to be killed, and gets no new connections.
    Killing,
}

impl TaskState {
    /// Parses Marathon's name of a state. Returns `None` for the states in which a task gets no traffic.
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        match name {
            "TASK_RUNNING" | "TASK_LOST" | "TASK_UNREACHABLE" => Some(Self::Running),
            "TASK_KILLING" => Some(Self::Killing),
            _ => None,
        }
    }

    pub(super) fn is_unreachable(name: &str) -> bool {
        matches!(name, "TASK_LOST" | "TASK_UNREACHABLE")
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum HealthState {
    Unknown,
    /// The task passes all its health checks.
    Alive,
    /// The task fails at least one health check.
    Dead,
}

/// A task that may get traffic.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Task {
    pub id: TaskId,
    /// The host name or address of its agent.
    pub host: String,
    pub agent: Option<String>,
    /// The host ports it was given, in the order of the app's ports.
    pub ports: Vec<u16>,
    /// The IP addresses that Marathon lists for the task.
    pub addresses: Vec<IpAddr>,
    pub state: TaskState,
    /// The start time in Marathon's format. These texts have equal length, so they sort by time.
    pub started: Option<String>,
    /// The version of the app from which it was launched, in the same form.
    pub version: Option<String>,
    pub verdict: HealthState,
}

impl Task {
    /// Returns the task's host if it is a name and not an address.
    #[must_use]
    pub fn host_name(&self) -> Option<&str> {
        Some(self.host.as_str()).filter(|host| !host.is_empty() && host.parse::<IpAddr>().is_err())
    }
}
