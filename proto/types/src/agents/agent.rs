//! An agent's description, and the state that operators give it: active, deactivated or draining.

use crate::{Attributes, Resources, time::Wall};
use std::time::Duration;

/// An agent's description of itself. If the description changes, the master accepts the new description when the agent
/// next registers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AgentInfo {
    /// The machine's name, as users know it.
    pub hostname: String,
    /// The address of the agent's own HTTP endpoint, as `host:port`. The master controls the agent without this
    /// address, because the agent opens the connection to the master.
    pub address: String,
    /// The agent's total resources, whether they are in use or not.
    pub resources: Resources,
    /// The agent's attributes.
    pub attributes: Attributes,
    /// The agent's region, which constraints can select.
    pub region: Option<String>,
    /// The agent's zone, which constraints can select.
    pub zone: Option<String>,
    /// The version of Proffer that the agent runs.
    pub version: String,
    /// How the agent isolates tasks, as text such as `cgroups v1: cpu, memory, pids`.
    pub isolation: String,
}

/// The state that operators give an agent. The state decides whether the master offers the agent's resources, and
/// whether the agent's tasks may keep running.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum AdminState {
    /// The master offers the agent's resources.
    #[default]
    Active,
    /// The master does not offer the agent's resources, but the agent's tasks keep running.
    Deactivated,
    /// The master does not offer the agent's resources, and the agent's tasks are being stopped.
    Draining(Drain),
    /// The master does not offer the agent's resources, and the agent has no tasks left.
    Drained(Drain),
}

impl AdminState {
    /// The names of all states.
    pub const NAMES: [&'static str; 4] = ["active", "deactivated", "draining", "drained"];

    /// The state's name, as lists show it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Deactivated => "deactivated",
            Self::Draining(_) => "draining",
            Self::Drained(_) => "drained",
        }
    }

    /// The settings of the drain, if the agent is draining or drained.
    #[must_use]
    pub const fn drain(self) -> Option<Drain> {
        match self {
            Self::Active | Self::Deactivated => None,
            Self::Draining(drain) | Self::Drained(drain) => Some(drain),
        }
    }
}

/// The settings of an agent's drain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Drain {
    /// The longest time that stopping one task may take. With `None`, each task's [`crate::KillPolicy`] applies
    /// unchanged.
    ///
    /// A kill policy has two times: the wait before SIGTERM, and the wait from SIGTERM to SIGKILL. This limit applies
    /// to their sum.
    pub max_grace: Option<Duration>,
    /// When the remaining tasks get SIGKILL, if the drain has a deadline.
    pub deadline: Option<Wall>,
    /// Whether the master marks the agent as GONE once the agent is drained.
    pub mark_gone: bool,
    /// Whether planned maintenance has started the drain. The drain then ends with the maintenance.
    pub maintenance: bool,
    /// Whether running batch jobs may finish. If this is false, the master kills the jobs when the drain starts.
    pub let_jobs_finish: bool,
}

/// A period in which an agent is planned to be unavailable. The times are wall-clock times, because operators plan by
/// the time of day.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unavailability {
    /// The start of the period.
    pub start: Wall,
    /// The end of the period. With `None`, the period lasts until an operator ends it.
    pub end: Option<Wall>,
}

// This alias lets code that uses the name from release 0.2 still compile.
#[doc(hidden)]
pub use AdminState as Duty;
