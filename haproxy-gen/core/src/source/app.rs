//! The parts of an app that matter for traffic.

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
    /// The length limit in bytes. Marathon has none, but the id is part of every configuration line about the app.
    pub const LONGEST: usize = 400;

    /// Parses an id, with or without its leading slash.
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

    /// The id as marathon-lb writes it in names: `/shop/web` becomes `shop_web`.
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

/// An app with its tasks. The labels, network, ports and checks belong to the release that decides the app's routes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct App {
    pub id: AppId,
    /// The wanted number of tasks. Blue/green deployments compute with it.
    pub instances: u32,
    /// All labels, not yet parsed.
    pub labels: BTreeMap<String, String>,
    pub network: Network,
    /// The order matters, because labels and health checks refer to ports by index.
    pub ports: Vec<AppPort>,
    pub checks: Vec<HealthCheck>,
    /// Its tasks that may get traffic.
    pub tasks: OrdMap<TaskId, Arc<Task>>,
    /// The tasks that have not passed the readiness check yet, if the app has such a check.
    pub unready: Option<OrdSet<TaskId>>,
    /// The tasks whose agents are unreachable. They may still answer requests.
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
    /// A task listens at its agent's address, on the ports that it was given.
    Host,
    /// The agent forwards the task's host ports into its container.
    Bridge,
    /// A task has its own address, and listens on the container's ports.
    Container,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Protocol {
    Tcp,
    /// HAProxy cannot serve a port that only has UDP.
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
    /// The port on which the load balancer listens, if one is assigned.
    pub service: Option<u16>,
    /// The fixed port that each instance needs on its agent, if there is one.
    pub host: Option<u16>,
    /// The port inside the container, if the app has a port mapping.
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
    /// A command, or another check that HAProxy cannot run.
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct HealthCheck {
    pub protocol: CheckProtocol,
    pub path: Option<String>,
    /// The index of the app's port that is checked.
    pub port_index: Option<u32>,
    pub port: Option<u16>,
    /// Milliseconds between two checks.
    pub interval_ms: u64,
    /// Milliseconds that an answer may take.
    pub timeout_ms: u64,
    /// Marathon kills the task after this many failures in a row. With 0, it never does.
    pub failures: u32,
}
