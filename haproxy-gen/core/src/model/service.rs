//! A service: one port of an app, with what the labels say about it and the servers behind it.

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
    /// The name of its section, which is frontend and backend: `<app>_<port>`.
    pub name: String,
    /// The app; in a blue/green deployment the newer one.
    pub app: AppId,
    /// The id that clients write into `X-Marathon-App-Id`.
    pub asked_as: String,
    pub index: u32,
    pub port: u16,
    /// Whether it does: somebody else may have that port.
    pub listens: bool,
    pub address: BindAddress,
    pub bind_options: Vec<BindOption>,
    pub certificates: Vec<CertificatePath>,
    pub mode: Mode,
    pub balance: Balance,
    /// Whether clients come back to the server they had.
    pub sticky: bool,
    pub vhosts: Vec<Host>,
    pub paths: Paths,
    /// Which of two services that match is asked first: the higher one.
    pub precedence: i32,
    pub auth: Option<Auth>,
    /// From where it may be reached; from everywhere if empty.
    pub allowed: Vec<Prefix>,
    pub redirect_to_https: bool,
    /// Whether browsers are told to use nothing but HTTPS.
    pub hsts: bool,
    /// A beginning of paths that servers do not see.
    pub proxypass: Option<UrlPath>,
    /// What the paths in servers' redirects are to begin with.
    pub revproxy: Option<UrlPath>,
    /// Where the root is redirected to.
    pub redirect: Option<RedirectTarget>,
    pub upstream: Upstream,
    pub check: Option<Check>,
    pub servers: BTreeMap<String, Server>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Check {
    /// The path to ask for; none to connect only.
    pub path: Option<UrlPath>,
    /// The name to ask for, since apps may refuse names that they do not know; none for the server's address and port.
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
    /// Its number in the backend, which follows from its name: hashes that spread connections are made of it.
    pub id: u32,
    pub address: IpAddr,
    pub port: u16,
    /// The port that is checked, if it is another one.
    pub check_port: Option<u16>,
    /// Its share, 0 to 256.
    pub weight: u16,
    pub state: ServerState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ServerState {
    /// Everything.
    Ready,
    /// What it has, and clients who insist on it by their cookie.
    Drain,
    /// What it has, and nothing new at all.
    Maintenance,
}
