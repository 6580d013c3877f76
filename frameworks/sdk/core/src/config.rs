//! The settings of a session.

use proto_types::{ClusterId, FrameworkInfo, Rejection, drain::DrainPolicy, scheduling::Wants, task::Launch};
use std::time::Duration;

/// The default limit on the tasks that a session tracks. Each takes about 200 bytes.
pub const TASKS_MAX: usize = 1_000_000;

/// Finds the tasks of a launch that are invalid in any cluster. Returns their indices and the reasons.
pub type Check = fn(&Launch) -> Vec<(usize, Rejection)>;

#[derive(Debug, Clone)]
pub struct Config {
    /// The framework's description. It includes the id if the framework was registered before.
    pub framework: FrameworkInfo,
    /// The cluster that issued the framework's id.
    pub cluster: Option<ClusterId>,
    /// The scheduler's incarnation. It stays the same across reconnections. A higher one takes over from a lower one.
    pub incarnation: u64,
    pub wants: Wants,
    pub drain_policy: DrainPolicy,
    /// Whether the framework also gets offers below the master's minimum size.
    pub small_offers: bool,
    /// Whether offers leave out the reservations that schedulers have made.
    pub skips_reservations: bool,
    /// Whether the master identifies the framework by its name.
    pub by_name: bool,
    /// Whether the session tells the scheduler when all tasks are reconciled.
    pub reports_reconciled: bool,
    /// The masters' addresses, as `host:port`. The list must not be empty.
    pub masters: Vec<String>,
    /// The prefix of request ids. No other scheduler of the framework may ever use the same one. Masters use it to
    /// recognise this scheduler when it reconnects.
    pub request_prefix: String,
    pub check: Check,
    pub explicit_acknowledgements: bool,
    /// The maximum number of tracked tasks. The session rejects further launches.
    pub tasks_max: usize,
    /// The timeout of the first subscription. Without one, the session retries forever.
    pub connect_timeout: Option<Duration>,
}
