//! The list of a cluster's control machines, and their health.
//!
//! The supervisor of a control machine checks the machines, and its master shows the result in `proffer status`.

mod health;
mod machines;
mod problems;

pub use health::Health;
pub use machines::{Machine, Machines, Refused, Report};

/// ZooKeeper's ports: for clients, for following the leader, and for electing it.
pub const PORTS: [u16; 3] = [2181, 2888, 3888];

/// The socket at which a supervisor tells its master the [`Health`]. It is beside the master's `--zk-file`.
pub const HEALTH_SOCKET: &str = "health.sock";
