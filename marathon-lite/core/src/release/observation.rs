//! The facts from which the state machine decides.

use super::Surroundings;
use crate::app::{PathId, Timestamp};
use std::time::Duration;

/// How the newest release of an app or pod does right now.
#[derive(Debug, Clone)]
pub(crate) struct Observation {
    pub(crate) now: Timestamp,
    /// The number of instances that it asks for.
    pub(crate) wanted: u32,
    pub(crate) rollout: Rollout,
    pub(crate) migrations: Migrations,
    /// None: it is no run-once app.
    pub(crate) runs: Option<Runs>,
    pub(crate) instances: Instances,
    /// How long its first instances must stay healthy.
    pub(crate) min_healthy_time: Duration,
    /// False while a load balancer objects to it, or a new leader has not heard from its instances.
    pub(crate) is_health_trusted: bool,
    pub(crate) crash_loop: Option<CrashLoop>,
    pub(crate) outage: Option<Outage>,
    pub(crate) surroundings: Surroundings,
}

/// How far a deployment is with the app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rollout {
    /// The deployment first changes the apps that this one depends on.
    Ahead,
    Open,
    /// The deployment has finished the app, or there is none.
    Over,
}

/// The run-once apps that the release depends on, also indirectly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Migrations {
    Succeeded,
    Pending(PathId),
    /// The text says how this one failed.
    Failed(PathId, String),
}

/// The result of a run-once app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Runs {
    Pending,
    Succeeded,
    /// It has succeeded, with the same definition as its last success. Only secrets may differ.
    Repeated,
    /// A run has used up its attempts. The text is its last message.
    Failed(String),
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Instances {
    /// The instances of the release that are healthy and ready.
    pub(crate) serving: u32,
    /// Those of them that have run for the minimum healthy time.
    pub(crate) proven: u32,
    /// The instances of other releases that are not being stopped.
    pub(crate) old: u32,
}

/// The instances of the release keep failing, and none of them outlives the others.
#[derive(Debug, Clone)]
pub(crate) struct CrashLoop {
    /// The first failure.
    pub(crate) since: Timestamp,
    /// The latest failure.
    pub(crate) until: Timestamp,
    /// Whether the latest instance exited with 0. A worker may end itself regularly, to limit its memory.
    pub(crate) exits_cleanly: bool,
    pub(crate) message: String,
}

/// The old instances had to stop first, and no new one serves.
#[derive(Debug, Clone)]
pub(crate) struct Outage {
    /// How long the app may be down.
    pub(crate) limit: Duration,
}

impl CrashLoop {
    /// A shorter loop may end by itself, for example when a database of the same deployment is ready.
    pub(crate) const DURATION_MIN: Duration = Duration::from_secs(10);

    /// Whether the failures after this moment are a loop by themselves.
    pub(super) fn has_lasted_since(&self, moment: Timestamp) -> bool {
        self.until.since(self.since.max(moment)) >= Self::DURATION_MIN
    }
}
