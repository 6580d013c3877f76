//! The description that a framework sends when it subscribes.

use crate::{FrameworkId, Labels, Role};
use std::time::Duration;

/// The default failover timeout: how long a framework's tasks keep running after its scheduler disconnects. Mesos's
/// default was 0, so a short network outage killed all tasks.
pub const FAILOVER_TIMEOUT_DEFAULT: Duration = Duration::from_secs(3600);

/// The default failover timeout of a named framework, for which the master stores state. When the timeout expires, the
/// master removes that state together with the framework, so the timeout must outlast any likely outage.
pub const NAMED_FAILOVER_TIMEOUT_DEFAULT: Duration = Duration::from_secs(365 * 24 * 3600);

/// A framework as it describes itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FrameworkInfo {
    /// The framework's id, or `None` when the framework subscribes for the first time.
    pub id: Option<FrameworkId>,
    /// The framework's name, as users see it.
    pub name: String,
    /// The Unix user of the framework's tasks. With `None`, the tasks run as the agent's user.
    pub user: Option<String>,
    /// The roles for which the framework gets offers. The list has at least one role, and no duplicates.
    pub roles: Vec<Role>,
    /// How long the framework's tasks keep running while the scheduler is disconnected.
    pub failover_timeout: Duration,
    /// The URL of the framework's web pages.
    pub webui_url: String,
    /// The machine on which the scheduler runs.
    pub hostname: String,
    /// The framework's free-form labels.
    pub labels: Labels,
}
