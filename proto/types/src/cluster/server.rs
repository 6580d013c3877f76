//! The servers of a cluster other than its agents: masters, framework instances, load balancers and DNS servers.

use crate::{FrameworkId, time::Wall};

/// The server roles (subcommands) that run a framework. Each is also the default name of its framework.
pub const FRAMEWORK_ROLES: [&str; 3] = ["marathon", "batch", "docker"];

/// The server role of a login node, which is the subcommand in `proffer login-node`.
pub const LOGIN_NODE_ROLE: &str = "login-node";

/// Identifies a server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerKey {
    /// The server's subcommand, such as `marathon`.
    pub role: String,
    /// The server's address, as `host:port`.
    pub address: String,
    /// The principal with which the server announces itself to the master.
    pub principal: String,
    /// The IP address from which the server announces itself. This tells apart servers on different machines whose
    /// `address` is the same loopback address.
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
