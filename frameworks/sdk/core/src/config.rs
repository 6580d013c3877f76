//! The settings of a session.

use proto_types::{ClusterId, FrameworkInfo, Rejection, drain::DrainPolicy, scheduling::Wants, task::Launch};
use std::time::Duration;

/// The default limit on the tasks that a session tracks. Each takes about 200 bytes.
pub const TASKS_MAX: usize = 1_000_000;

/// A function that finds the tasks of a launch that no cluster would accept. It returns the index of each such task,
/// and the reason.
pub type Check = fn(&Launch) -> Vec<(usize, Rejection)>;

#[derive(Debug, Clone)]
pub struct Config {
    /// The framework's description. It includes the id if the framework was registered before.
    pub framework: FrameworkInfo,
    /// The cluster that issued the framework's id.
    pub cluster: Option<ClusterId>,
    /// The scheduler's incarnation number, which stays the same across reconnections. A scheduler with a higher number
    /// takes over from a scheduler with a lower number.
    pub incarnation: u64,
    pub wants: Wants,
    pub drain_policy: DrainPolicy,
    /// Whether the framework also gets offers below the master's minimum size.
    pub small_offers: bool,
    /// Whether to leave out of this framework's offers all resources that a scheduler has reserved. Reservations that
    /// operators have made are still offered.
    pub skips_reservations: bool,
    /// Whether the master identifies the framework by its name.
    pub by_name: bool,
    /// Whether the session tells the scheduler when all tasks are reconciled.
    pub reports_reconciled: bool,
    /// The masters' addresses, as `host:port`. The list must not be empty.
    pub masters: Vec<String>,
    /// The prefix of this scheduler's request ids. No other scheduler of the framework may ever use the same prefix,
    /// because masters recognise this scheduler by the prefix when it reconnects.
    pub request_prefix: String,
    pub check: Check,
    pub explicit_acknowledgements: bool,
    /// The maximum number of tasks that the session tracks. At this limit, the session rejects further launches.
    pub tasks_max: usize,
    /// The timeout for the first subscription. With `None`, the session retries forever.
    pub connect_timeout: Option<Duration>,
}
