//! The servers of a cluster other than its agents: masters, framework instances, load balancers and DNS servers.

use crate::{FrameworkId, time::Wall};

/// The values of [`ServerKey::role`] for the servers that run a framework. Each value is also the default name of that
/// server's framework.
pub const FRAMEWORK_ROLES: [&str; 3] = ["marathon", "batch", "docker"];

/// The value of [`ServerKey::role`] for a server that was started with `proffer login-node`.
pub const LOGIN_NODE_ROLE: &str = "login-node";

/// Identifies a server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerKey {
    /// The kind of server, which is the subcommand of `proffer` that starts it, such as `marathon`. This has nothing to
    /// do with the [`crate::Role`] of a framework.
    pub role: String,
    /// The server's address, as `host:port`.
    pub address: String,
    /// The principal with which the server announces itself to the master.
    pub principal: String,
    /// The IP address from which the server announces itself.
    ///
    /// Two servers on different machines can have the same loopback `address`, such as `127.0.0.1:8080`. This field
    /// tells them apart.
    pub machine: String,
}

/// What the master stores about a server, so that a newly elected master notices if the server is missing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerState {
    /// The id that the server keeps across restarts, or empty if it has none.
    pub id: String,
    /// The URL of the server's web pages.
    pub url: String,
    /// The version of Proffer that the server runs.
    pub version: String,
    /// The framework that the server runs, or ran last.
    pub framework: Option<FrameworkId>,
    /// Whether the server is on standby, because another instance is the leader.
    pub is_standby: bool,
    /// When the server stopped reporting, or `None` while it reports.
    pub silent_since: Option<Wall>,
}

/// A server's new state, or `None` if the server was removed.
pub type ServerChange = (ServerKey, Option<ServerState>);
