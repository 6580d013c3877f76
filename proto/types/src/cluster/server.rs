//! The servers of a cluster other than its agents: masters, framework instances, load balancers and DNS servers.

use crate::{FrameworkId, time::Wall};

/// The roles whose instances run a framework. They are also the frameworks' default names.
pub const FRAMEWORK_ROLES: [&str; 3] = ["marathon", "batch", "docker"];

/// The role of `proffer login-node`.
pub const LOGIN_NODE_ROLE: &str = "login-node";

/// Identifies a server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerKey {
    /// Its subcommand, such as `marathon`.
    pub role: String,
    /// `host:port`.
    pub address: String,
    /// The principal that announces it.
    pub principal: String,
    /// The IP address from which it announces itself. Servers on different machines may have the same loopback address.
    pub machine: String,
}

/// What the registry stores about a server, so that the next leader misses it too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerState {
    /// The id that it keeps across restarts. Empty: it has none.
    pub id: String,
    /// The address of its pages.
    pub url: String,
    /// Its version.
    pub version: String,
    /// The framework that it runs, or ran last.
    pub framework: Option<FrameworkId>,
    /// Whether another instance leads.
    pub is_standby: bool,
    /// Since when it is silent. None: it reports.
    pub silent_since: Option<Wall>,
}

/// A server's new state. None: the server was removed.
pub type ServerChange = (ServerKey, Option<ServerState>);
