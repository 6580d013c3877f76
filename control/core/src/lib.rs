//! Decides which control machines vote, which copy of a cluster counts, and how many losses the cluster survives.

mod health;
mod machines;
mod problems;
#[cfg(test)]
mod tests;
mod voters;

pub use health::Health;
pub use machines::{Machine, Machines, Refused, Report};
pub use voters::{Lineage, grown};

/// ZooKeeper's ports: for clients, for following the leader, and for electing it.
pub const PORTS: [u16; 3] = [2181, 2888, 3888];

/// The socket at which a supervisor tells its master the [`Health`], beside the master's `--zk-file`.
pub const HEALTH_SOCKET: &str = "health.sock";
