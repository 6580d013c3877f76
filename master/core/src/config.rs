//! The core's settings and their defaults.

use std::time::Duration;

/// How often the shell must send [`crate::Input::Tick`]. A longer interval would delay pings, offers and deadlines. A
/// shorter one would wake an idle master for nothing.
pub const TICK: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// How long a scheduler may hold an offer.
    pub offer_timeout: Duration,
    /// The time between two pings of an agent.
    pub ping_interval: Duration,
    /// An agent is unreachable after this many unanswered pings.
    pub ping_misses: u32,
    /// The longest time that a new leader waits for agents to register again. Once half of the agents have registered,
    /// the remaining agents may get a shorter time.
    pub reregistration_timeout: Duration,
    /// How long an agent may be unreachable before the master marks the agent and its tasks as gone.
    pub gone_after: Duration,
    /// How long the master waits for a running task to end, if a demand needs its resources and the task has no time
    /// limit.
    ///
    /// The master does not wait for a task that has already run for this long. It also stops keeping resources for a
    /// demand once they have been idle for this long.
    pub keep_room_for: Duration,
    /// The time between two heartbeats on a scheduler's event stream.
    pub heartbeat_interval: Duration,
    /// How many ended tasks of each framework stay visible to users after the scheduler has acknowledged
    /// their last updates.
    pub completed_tasks_max: usize,
    /// How many removed frameworks stay visible to users.
    pub completed_frameworks_max: usize,
    /// A new leader learns from the agents about tasks that ended before its term. This many of them stay visible to
    /// users.
    pub reported_tasks_max: usize,
    /// How many gone agents the master remembers. The master shows these agents to users, and can tell a framework that
    /// a task on such an agent is gone.
    pub gone_agents_max: usize,
    /// How long the master remembers a gone agent.
    pub gone_agents_age: Duration,
    /// How many events the master keeps for each scheduler, so that a broken stream can resume.
    pub event_ring: usize,
    /// The maximum size of the stored state of all named frameworks together, in bytes.
    pub store_budget: u64,
    pub version: String,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            offer_timeout: Duration::from_secs(30),
            ping_interval: Duration::from_secs(5),
            ping_misses: 6,
            reregistration_timeout: Duration::from_secs(600),
            gone_after: Duration::from_secs(14 * 24 * 3600),
            keep_room_for: Duration::from_secs(6 * 3600),
            heartbeat_interval: Duration::from_secs(15),
            completed_tasks_max: 1000,
            completed_frameworks_max: 50,
            reported_tasks_max: 50_000,
            gone_agents_max: 102_400,
            gone_agents_age: Duration::from_secs(14 * 24 * 3600),
            event_ring: 1024,
            store_budget: 64 << 20,
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }
}
