//! The table of a server's routes: who may call each, and whether it changes something.

use super::{Caller, Denial};
use access::{Kind, Permission, Permissions};
use axum::http::Method;
use std::collections::HashMap;

pub const GRPC: &str = "gRPC";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// Everybody, also without a credential.
    Nothing,
    /// Users, services, masters and tasks. The handler checks the object, or shows only what the caller may see.
    Caller,
    View,
    Operate,
    Administrator,
    Framework,
    Docker,
    /// Agents, also those that are gone: they have to be told.
    Agent,
    /// Agents, masters and services.
    Machine,
    /// The same, and login nodes.
    Server,
    Master,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Route {
    /// [`GRPC`], or a method of HTTP. `GET` includes `HEAD`.
    pub method: &'static str,
    /// Its path. A part in braces stands for any one part, and `**` for any number of parts.
    pub path: &'static str,
    pub need: Need,
    /// What it changes, as the audit log says it, such as `cancel job`. None: it is only recorded if it is refused.
    pub action: Option<&'static str>,
    /// Whether its answer may go on for long. It ends when the caller loses a permission.
    pub is_stream: bool,
    /// See [`Route::relayed`].
    pub is_relayed: bool,
}

/// All routes of a server. The first that fits a request counts.
#[derive(Debug, Clone)]
pub struct Table {
    pub routes: Vec<Route>,
    /// Splits the path of a request into its parts, exactly as the server does.
    pub split: fn(&str) -> Vec<String>,
    /// Finds the object of a change in its path and body. It is for the audit log, if the gate refuses the request.
    pub object: fn(&str, &[u8]) -> Option<String>,
    /// Multiplies each caller's limit of open streams, for servers whose clients need many. Default: 1.
    pub stream_factor: u64,
}

impl Route {
    /// A route that changes nothing.
    #[must_use]
    pub const fn new(method: &'static str, path: &'static str, need: Need) -> Self {
        Self { method, path, need, action: None, is_stream: false, is_relayed: false }
    }

    #[must_use]
    pub const fn changes(self, action: &'static str) -> Self {
        Self { action: Some(action), ..self }
    }

    /// The same route with an answer that may go on for long.
    #[must_use]
    pub const fn stream(self) -> Self {
        Self { is_stream: true, ..self }
    }

    /// The same route as a stream that the server only passes on. Its request may have any length and duration, and may
    /// upgrade the connection: see [`Hold`](super::Hold).
    #[must_use]
    pub const fn relayed(self) -> Self {
        Self { is_relayed: true, ..self.stream() }
    }
}

impl Table {
    /// These routes, and the two that every role has: `/health` and `/metrics`.
    #[must_use]
    pub fn new(routes: &[Route]) -> Self {
        let usual = [Route::new("GET", "/health", Need::Nothing), Route::new("GET", "/metrics", Need::View)];
        let split = |path: &str| path.split('/').skip(1).map(str::to_owned).collect();
        Self { routes: usual.iter().chain(routes).copied().collect(), split, object: |_, _| None, stream_factor: 1 }
    }
}

/// Finds the route of a request.
pub(super) struct Index {
    calls: HashMap<&'static str, Route>,
    pages: Vec<(Vec<&'static str>, Route)>,
    split: fn(&str) -> Vec<String>,
}

impl Index {
    pub(super) fn new(table: &Table) -> Self {
        let (calls, pages): (Vec<Route>, Vec<Route>) = table.routes.iter().partition(|route| route.method == GRPC);
        let parts = |route: &Route| route.path.split('/').filter(|part| !part.is_empty()).collect();
        Self {
            calls: calls.into_iter().map(|route| (route.path, route)).collect(),
            pages: pages.into_iter().map(|route| (parts(&route), route)).collect(),
            split: table.split,
        }
    }

    pub(super) fn find(&self, method: &Method, path: &str) -> Option<Route> {
        if let Some(call) = self.calls.get(path) {
            return Some(*call);
        }
        let method = if method == Method::HEAD { "GET" } else { method.as_str() };
        let parts = if path == "/" { Vec::new() } else { (self.split)(path) };
        self.pages
            .iter()
            .find(|(pattern, route)| route.method == method && fits(pattern, &parts))
            .map(|(_, route)| *route)
    }
}

fn fits(pattern: &[&str], parts: &[String]) -> bool {
    match (pattern.split_first(), parts.split_first()) {
        (Some((&"**", rest)), _) => (0..=parts.len()).any(|skipped| fits(rest, &parts[skipped..])),
        (Some((wanted, rest)), Some((part, others))) => {
            (wanted.starts_with('{') || wanted == part) && fits(rest, others)
        }
        (wanted, part) => wanted.is_none() && part.is_none(),
    }
}

impl Need {
    /// Checks a caller. `denial` says why they were not identified, if they were not.
    pub(super) fn check(self, caller: &Caller, denial: Option<Denial>) -> Result<(), Denial> {
        match (self, denial) {
            (Self::Nothing, _) | (Self::Agent, Some(Denial::Gone(_))) => return Ok(()),
            (_, Some(denial)) => return Err(denial),
            (_, None) if caller.is_unchecked() => return Ok(()),
            (_, None) => {}
        }
        let only = |is_met: bool, who: &str| match is_met {
            true => Ok(()),
            false => Err(access::Forbidden(format!("{} may not call this; it is for {who}", caller.principal))),
        };
        let checked = match self {
            Self::Nothing => Ok(()),
            Self::Caller => only(caller.kind != Kind::Agent, "users; an administrator can add one"),
            Self::View => caller.require(&Permission::View),
            Self::Operate => caller.require(&Permission::Operate),
            Self::Docker => caller.require(&Permission::Docker),
            Self::Administrator if caller.permissions.are_all() => Ok(()),
            Self::Administrator => Err(caller.lacks(&Permissions::all())),
            Self::Framework => only(caller.permissions.include_a_framework(), "schedulers that have subscribed"),
            Self::Agent => only(caller.kind == Kind::Agent, "agents, which join with `proffer token create agent`"),
            Self::Server if caller.is_login_node() => Ok(()),
            Self::Machine | Self::Server => {
                only(caller.kind.is_machine(), "agents, masters and services that have joined")
            }
            Self::Master => only(caller.kind == Kind::Master, "masters, which join with `proffer token create master`"),
        };
        checked.map_err(|forbidden| Denial::Forbidden(forbidden.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_route_that_fits_counts() {
        let paths = ["/", "/apps/**/restart", "/apps/**", "/jobs/{id}"];
        let index = Index::new(&Table::new(&paths.map(|path| Route::new("GET", path, Need::View))));
        let found = |method, path| index.find(&method, path).map(|route| route.path);
        assert_eq!(found(Method::GET, "/apps/a/b/restart"), Some("/apps/**/restart"));
        assert_eq!((found(Method::HEAD, "/apps"), found(Method::GET, "/")), (Some("/apps/**"), Some("/")));
        assert_eq!((found(Method::GET, "/jobs/1"), found(Method::GET, "/jobs/1/x")), (Some("/jobs/{id}"), None));
        assert_eq!(found(Method::PUT, "/apps"), None);
    }
}
