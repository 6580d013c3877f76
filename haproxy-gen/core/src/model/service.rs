//! A service is one port of an app, with the settings from its labels and the servers behind it.

use crate::{
    labels::{
        Auth, Balance, BindAddress, BindOption, CertificatePath, Host, Mode, Paths, Prefix, RedirectTarget, Upstream,
        UrlPath,
    },
    source::{AppId, TaskId},
};
use std::{collections::BTreeMap, net::IpAddr};

/// One port of an app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// The name of the service's frontend and backend: `<app>_<port>`.
    pub name: String,
    /// The service's app. In a blue/green deployment, it is the newer one.
    pub app: AppId,
    /// The id that clients write into `X-Marathon-App-Id`.
    pub asked_as: String,
    pub index: u32,
    pub port: u16,
    /// Whether HAProxy listens on `port`. It does not if another service or process has that port.
    pub listens: bool,
    pub address: BindAddress,
    pub bind_options: Vec<BindOption>,
    pub certificates: Vec<CertificatePath>,
    pub mode: Mode,
    pub balance: Balance,
    /// Whether a cookie keeps each client on the same server.
    pub sticky: bool,
    pub vhosts: Vec<Host>,
    pub paths: Paths,
    /// If several services match a request, the one with the highest precedence gets it.
    pub precedence: i32,
    pub auth: Option<Auth>,
    /// The networks that may connect. An empty list allows all.
    pub allowed: Vec<Prefix>,
    pub redirect_to_https: bool,
    /// Whether browsers are told to use nothing but HTTPS.
    pub hsts: bool,
    /// The path prefix that HAProxy removes from requests.
    pub proxypass: Option<UrlPath>,
    /// The path prefix that HAProxy adds to the servers' redirects.
    pub revproxy: Option<UrlPath>,
    /// The target to which HAProxy redirects the root path.
    pub redirect: Option<RedirectTarget>,
    pub upstream: Upstream,
    pub check: Option<Check>,
    pub servers: BTreeMap<String, Server>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Check {
    /// The path of an HTTP check. Without one, the check only connects.
    pub path: Option<UrlPath>,
    /// The check's `Host` header, because apps may refuse unknown names. The default is the server's address and port.
    pub host: Option<Host>,
    pub tls: bool,
    /// Milliseconds between two checks.
    pub interval_ms: u64,
    /// Milliseconds that an answer may take.
    pub timeout_ms: u64,
    /// Failures after which the server is down.
    pub fall: u32,
}

/// A server: one port of a task.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Server {
    /// Its name, which follows from its host, address and port.
    pub name: String,
    pub task: TaskId,
    /// The server's number in the backend. It is derived from the name, because HAProxy's hashes for balancing use it.
    pub id: u32,
    pub address: IpAddr,
    pub port: u16,
    /// The port of the health check, if it differs from `port`.
    pub check_port: Option<u16>,
    /// The server's share of the traffic, from 0 to 256.
    pub weight: u16,
    pub state: ServerState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ServerState {
    /// The server gets new connections.
    Ready,
    /// The server keeps its connections, and only gets new ones from clients with its sticky cookie.
    Drain,
    /// The server keeps its connections, and gets no new ones.
    Maintenance,
}
