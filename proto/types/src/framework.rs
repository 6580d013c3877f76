//! The description that a framework sends when it subscribes.

use crate::{FrameworkId, Labels, Role};
use std::time::Duration;

/// How long a framework's tasks outlive its scheduler by default. Mesos's default was 0, so that a short network outage
/// killed all tasks.
pub const FAILOVER_TIMEOUT_DEFAULT: Duration = Duration::from_secs(3600);

/// The default failover timeout of a named framework. Its stored state is removed with it, so the timeout must outlast
/// any likely outage.
pub const NAMED_FAILOVER_TIMEOUT_DEFAULT: Duration = Duration::from_secs(365 * 24 * 3600);

/// A framework as it describes itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FrameworkInfo {
    /// The framework's id. It is `None` in the first subscription.
    pub id: Option<FrameworkId>,
    /// The framework's name, as users see it.
    pub name: String,
    /// The Unix user of the framework's tasks. Without one, they run as the agent's user.
    pub user: Option<String>,
    /// The roles for which the framework gets offers. The list has at least one role, and no duplicates.
    pub roles: Vec<Role>,
    /// How long the framework's tasks keep running while its scheduler is away.
    pub failover_timeout: Duration,
    /// The URL of the framework's web pages.
    pub webui_url: String,
    /// The machine on which the scheduler runs.
    pub hostname: String,
    /// The framework's free-form labels.
    pub labels: Labels,
}
