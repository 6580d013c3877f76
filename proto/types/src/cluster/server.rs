//! The servers of a cluster other than its agents: masters, framework instances, load balancers and DNS servers.

use crate::{FrameworkId, time::Wall};

/// The roles whose instances run a framework. They are also the frameworks' default names.
pub const FRAMEWORK_ROLES: [&str; 3] = ["marathon", "batch", "docker"];

/// The role of `proffer login-node`.
pub const LOGIN_NODE_ROLE: &str = "login-node";

/// Identifies a server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerKey {
    /// The server's subcommand, such as `marathon`.
    pub role: String,
    /// The server's address, as `host:port`.
    pub address: String,
    /// The principal that announces the server.
    pub principal: String,
    /// The IP address from which the server announces itself. It tells apart servers on different machines that have
    /// the same loopback address.
    pub machine: String,
}

/// The stored state of a server. It lets the next leader notice when the server is missing.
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
    /// Whether another instance leads.
    pub is_standby: bool,
    /// When the server stopped reporting, or `None` while it reports.
    pub silent_since: Option<Wall>,
}

/// A server's new state, or `None` if the server was removed.
pub type ServerChange = (ServerKey, Option<ServerState>);
