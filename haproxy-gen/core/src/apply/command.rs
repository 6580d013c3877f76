//! Commands of HAProxy's Runtime API.

use crate::{
    model::{Server, ServerState},
    render::{add_server, server_target},
};
use std::{fmt, net::IpAddr};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServerKey {
    pub backend: String,
    pub server: String,
}

impl fmt::Display for ServerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.backend, self.server)
    }
}

/// One command. `Display` writes it in HAProxy's syntax.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    AddServer {
        backend: String,
        server: Box<Server>,
        options: String,
    },
    /// Makes HAProxy compute the sticky cookies of this backend's servers, with the backend's name as the key. HAProxy
    /// 2.6 leaves the cookie of a server that was added at run time empty until the key is set again.
    SetCookieKey(String),
    EnableHealth(ServerKey),
    SetState(ServerKey, ServerState),
    SetWeight(ServerKey, u16),
    SetAddress(ServerKey, IpAddr, u16),
    ShutdownSessions(ServerKey),
    /// Removes a server from its backend. The server must be in maintenance, and have no connections.
    DeleteServer(ServerKey),
    AddMap {
        /// The map's path.
        map: String,
        key: String,
        value: String,
    },
    SetMap {
        /// The map's path.
        map: String,
        key: String,
        value: String,
    },
    DeleteMap {
        /// The map's path.
        map: String,
        key: String,
    },
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AddServer { backend, server, options } => f.write_str(&add_server(backend, server, options)),
            Self::SetCookieKey(backend) => write!(f, "set dynamic-cookie-key backend {backend} {backend}"),
            Self::EnableHealth(key) => write!(f, "enable health {key}"),
            Self::SetState(key, state) => {
                let state = match state {
                    ServerState::Ready => "ready",
                    ServerState::Drain => "drain",
                    ServerState::Maintenance => "maint",
                };
                write!(f, "set server {key} state {state}")
            }
            Self::SetWeight(key, weight) => write!(f, "set server {key} weight {weight}"),
            Self::SetAddress(key, address, port) => {
                let target = server_target(*address, *port);
                let (address, port) = target.rsplit_once(':').unwrap_or((&target, ""));
                write!(f, "set server {key} addr {address} port {port}")
            }
            Self::ShutdownSessions(key) => write!(f, "shutdown sessions server {key}"),
            Self::DeleteServer(key) => write!(f, "del server {key}"),
            Self::AddMap { map, key, value } => write!(f, "add map {map} {key} {value}"),
            Self::SetMap { map, key, value } => write!(f, "set map {map} {key} {value}"),
            Self::DeleteMap { map, key } => write!(f, "del map {map} {key}"),
        }
    }
}
