//! An app as far as traffic goes.

use super::{Releases, Task, TaskId};
use imbl::{OrdMap, OrdSet};
use std::{collections::BTreeMap, fmt, sync::Arc};

/// Apps by id. Copies share their unchanged parts, so copying and comparing cost only what changed.
pub type Apps = OrdMap<AppId, Arc<App>>;

/// The absolute id of an app, as in `/shop/web`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AppId(Arc<str>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AppIdError {
    #[error("is {0} bytes long, and the limit is {limit}", limit = AppId::LONGEST)]
    TooLong(usize),
    #[error("is not an app id: segments of a-z, 0-9, \"-\" and \".\", separated by \"/\"")]
    Syntax,
}

impl AppId {
    /// The longest id that is taken. Marathon has no limit, but names made of it appear in every line about the app.
    pub const LONGEST: usize = 400;

    /// Takes an id, with or without its leading slash.
    pub fn new(text: &str) -> Result<Self, AppIdError> {
        let path = text.strip_prefix('/').unwrap_or(text);
        if path.len() > Self::LONGEST {
            return Err(AppIdError::TooLong(path.len()));
        }
        let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'.';
        if path.is_empty() || !path.split('/').all(|segment| !segment.is_empty() && segment.bytes().all(allowed)) {
            return Err(AppIdError::Syntax);
        }
        Ok(Self(format!("/{path}").into()))
    }

    /// The id with its leading slash.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The segments, from the outermost group to the app's own name.
    pub fn segments(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.0[1..].split('/')
    }

    /// The id as marathon-lb writes it into names: without the first slash, the others as underscores.
    #[must_use]
    pub fn stem(&self) -> String {
        self.0[1..].replace('/', "_")
    }
}

impl fmt::Display for AppId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Its labels, network, ports and checks are those of the release that decides its routes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct App {
    pub id: AppId,
    /// How many tasks are wanted. Blue/green deployments reckon with it.
    pub instances: u32,
    /// All labels, unread.
    pub labels: BTreeMap<String, String>,
    pub network: Network,
    /// Its ports, in order: labels and health checks refer to them by index.
    pub ports: Vec<AppPort>,
    pub checks: Vec<HealthCheck>,
    /// Its tasks that may get traffic.
    pub tasks: OrdMap<TaskId, Arc<Task>>,
    /// Those that have not passed its readiness check yet. None: it has no such check.
    pub unready: Option<OrdSet<TaskId>>,
    /// Those whose agents are silent. They may still answer.
    pub unreachable: OrdSet<TaskId>,
    pub releases: Releases,
}

impl App {
    /// Whether the instances of any release listen on this TCP port of its agent.
    pub(crate) fn needs_host_port(&self, port: u16) -> bool {
        let mut ports = self.releases.definitions().chain([self]).flat_map(|definition| &definition.ports);
        ports.any(|own| own.host == Some(port) && own.protocol.has_tcp())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Network {
    /// At the agent's address, on the ports that the task was given.
    Host,
    /// The same, forwarded into a container.
    Bridge,
    /// At an address of its own, on the ports of the container.
    Container,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Protocol {
    Tcp,
    /// UDP alone: HAProxy cannot carry it.
    Udp,
    Both,
}

impl Protocol {
    #[must_use]
    pub fn has_tcp(self) -> bool {
        self != Self::Udp
    }

    #[must_use]
    pub fn has_udp(self) -> bool {
        self != Self::Tcp
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct AppPort {
    /// The port at which the load balancer listens; none if none is assigned.
    pub service: Option<u16>,
    /// The port that each instance needs on its agent; none if any will do.
    pub host: Option<u16>,
    /// The port inside the container; none where there is no such thing.
    pub container: Option<u16>,
    pub name: Option<String>,
    pub protocol: Protocol,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CheckProtocol {
    /// A GET that must be answered with 200 to 399.
    Http,
    Https,
    Tcp,
    /// A command, or another way which HAProxy cannot repeat.
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct HealthCheck {
    pub protocol: CheckProtocol,
    pub path: Option<String>,
    /// Which of the app's ports it asks.
    pub port_index: Option<u32>,
    pub port: Option<u16>,
    /// Milliseconds between two checks.
    pub interval_ms: u64,
    /// Milliseconds that an answer may take.
    pub timeout_ms: u64,
    /// Failures in a row after which Marathon would kill the task; 0: never.
    pub failures: u32,
}
