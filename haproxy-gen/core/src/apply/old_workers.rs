//! HAProxy's old workers, which keep their connections after a reload.
//!
//! An old worker answers one more request on each kept-alive connection, and refuses changes to its servers. It does
//! accept new servers and variables. So when its servers stop, it gets a current server, and a variable that makes the
//! backend use that server.

use super::{Drains, Reason, Running, RunningServer, ServerKey};
use crate::{
    labels::Mode,
    model::{Model, Server, ServerState, Service},
    render::{Change, Rendered, add_server, redirect_variable},
};
use proto_types::{retry::Backoff, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Up to this number of old workers, reloads are not delayed.
const FEW: usize = 16;

/// From this number of old workers, the delay is a problem.
pub const TOO_MANY: usize = 20;

const PAUSES: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(3600));

/// The memory that is counted for each old worker.
const WORKER_BYTES: u64 = 64 << 20;

/// The time before a reload for these reasons, on a machine with so much memory. A new app or address serves nothing
/// until the reload, so it only waits when the old workers threaten the machine's memory.
#[must_use]
pub fn pause_for(reasons: &[Reason], old_workers: usize, memory_bytes: u64) -> Duration {
    let is_new = reasons.iter().any(|reason| matches!(reason, Reason::Section(Change::New(_))));
    let allowed = usize::try_from(memory_bytes / WORKER_BYTES).unwrap_or(usize::MAX).clamp(2 * FEW, 512);
    reload_pause(if is_new { old_workers.saturating_sub(allowed - FEW) } else { old_workers })
}

/// The time between two reloads. It doubles with each further old worker.
#[must_use]
pub fn reload_pause(old_workers: usize) -> Duration {
    match old_workers.saturating_sub(FEW) {
        0 => Duration::ZERO,
        surplus => PAUSES.pause_after(u32::try_from(surplus - 1).unwrap_or(u32::MAX)),
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OldWorker {
    /// The states of its servers, by backend and name.
    backends: BTreeMap<String, BTreeMap<String, ServerState>>,
    /// The server that gets the last requests, by backend.
    targets: BTreeMap<String, String>,
    /// When the sessions of each server end that has left its service. None: they have been ended.
    deadlines: BTreeMap<ServerKey, Option<Monotonic>>,
}

/// Sends an old worker's last requests for one backend to a current server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Redirect {
    target: ServerKey,
    /// The commands for the old worker, in order.
    pub commands: Vec<String>,
}

impl OldWorker {
    #[must_use]
    pub fn new(servers: BTreeMap<ServerKey, RunningServer>) -> Self {
        let mut worker = Self::default();
        for (key, server) in servers {
            worker.backends.entry(key.backend).or_default().insert(key.server, server.state);
        }
        worker
    }

    /// The redirects that the worker needs. `running` is the state of the current worker.
    #[must_use]
    pub fn plan(&self, model: &Model, rendered: &Rendered, running: &Running) -> Vec<Redirect> {
        let services = model.services.values().filter(|service| service.mode == Mode::Http);
        services.filter_map(|service| self.redirect(service, rendered, running)).collect()
    }

    pub fn note(&mut self, redirect: Redirect) {
        let ServerKey { backend, server } = redirect.target;
        self.backends.entry(backend.clone()).or_default().entry(server.clone()).or_insert(ServerState::Maintenance);
        self.targets.insert(backend, server);
    }

    /// The servers whose sessions must end now, as they would in the current worker. A service that is gone as a whole
    /// keeps its connections.
    pub fn expired(
        &mut self,
        model: &Model,
        drains: &Drains,
        now: Monotonic,
        timeout: Duration,
    ) -> BTreeSet<ServerKey> {
        let mut deadlines = BTreeMap::new();
        for (backend, servers) in &self.backends {
            let Some(service) = model.services.get(backend) else { continue };
            for server in servers.keys().filter(|server| !service.servers.contains_key(*server)) {
                let key = ServerKey { backend: backend.clone(), server: server.clone() };
                let deadline = self.deadlines.get(&key).copied().unwrap_or(Some(now + timeout));
                deadlines.insert(key, deadline);
            }
        }
        self.deadlines = deadlines;
        let is_due = |key: &ServerKey, deadline: Option<Monotonic>| {
            deadline.is_some_and(|deadline| deadline <= now) && !drains.is_spared(key)
        };
        self.deadlines.iter().filter(|(key, deadline)| is_due(key, **deadline)).map(|(key, _)| key.clone()).collect()
    }

    pub fn note_ended(&mut self, servers: BTreeSet<ServerKey>) {
        self.deadlines.extend(servers.into_iter().map(|key| (key, None)));
    }

    fn redirect(&self, service: &Service, rendered: &Rendered, running: &Running) -> Option<Redirect> {
        let own = self.backends.get(&service.name)?;
        let key = |server: &Server| ServerKey { backend: service.name.clone(), server: server.name.clone() };
        let works = |server: &&Server| server.state == ServerState::Ready && !running.down.contains(&key(server));
        let is_current = |name: &String| service.servers.get(name).filter(works).is_some();
        let used = || own.iter().filter(|(_, state)| **state == ServerState::Ready).map(|(name, _)| name);
        let is_fine = match self.targets.get(&service.name) {
            Some(target) => is_current(target),
            // A redirect would move the clients of the remaining servers too.
            None if service.sticky => used().any(is_current),
            None => used().next().is_some() && used().all(is_current),
        };
        if is_fine {
            return None;
        }
        let target = service.servers.values().find(works)?;
        let options = rendered.server_options.get(&service.name).map_or("", String::as_str);
        let add = (!own.contains_key(&target.name)).then(|| add_server(&service.name, target, options));
        let set = format!("set var {} str({})", redirect_variable(&service.name), target.name);
        Some(Redirect { target: key(target), commands: add.into_iter().chain([set]).collect() })
    }
}
