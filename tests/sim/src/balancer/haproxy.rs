//! A simulated HAProxy: its servers, maps and sessions, and the commands of its Runtime API.

use crate::kernel::rng::SeededRng;
use haproxy_gen_core::{
    apply::{Command, Running, RunningServer, ServerKey},
    model::{Model, Server, ServerState},
    render::{Map, Rendered},
    source::TaskId,
};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub struct Haproxy {
    /// The state of its newest worker.
    pub running: Running,
    /// The sessions that workers from before a reload still have.
    pub finishing: BTreeMap<ServerKey, u64>,
    /// The task for which each server was last configured.
    pub tasks: BTreeMap<ServerKey, TaskId>,
    /// The state that its configuration file describes.
    configured: Running,
}

fn server_of(server: &Server, state: ServerState) -> RunningServer {
    let Server { id, address, port, weight, .. } = *server;
    RunningServer { id, address: Some(address), port, weight, state, sessions: 0 }
}

impl Haproxy {
    /// Clients open and close sessions. Only ready servers get new ones.
    pub(super) fn carry_traffic(&mut self, rng: &mut SeededRng) {
        for server in self.running.servers.values_mut() {
            match server.state {
                ServerState::Ready => server.sessions = rng.below(3),
                _ => server.sessions = server.sessions.saturating_sub(rng.below(2)),
            }
        }
        self.finishing.retain(|_, _| !rng.once_in(4));
    }

    /// haproxy-gen writes the configuration file.
    pub(super) fn write_configuration(&mut self, model: &Model, rendered: &Rendered) {
        let mut configured = Running { backends: model.services.keys().cloned().collect(), ..Running::default() };
        for (backend, service) in &model.services {
            for server in service.servers.values() {
                let key = ServerKey { backend: backend.clone(), server: server.name.clone() };
                // A file cannot say "drain".
                let state = if server.state == ServerState::Ready { server.state } else { ServerState::Maintenance };
                self.tasks.insert(key.clone(), server.task.clone());
                configured.servers.insert(key, server_of(server, state));
            }
        }
        for map in Map::ALL {
            let entries = rendered.maps.entries(map).map(|(key, value)| (key.to_owned(), vec![value.to_owned()]));
            configured.maps.insert(map, entries.collect());
        }
        self.configured = configured;
    }

    /// A new worker reads the file. The old one finishes its sessions.
    pub(super) fn reload(&mut self) {
        let old = std::mem::replace(&mut self.running, self.configured.clone());
        let busy = old.servers.into_iter().filter(|(_, server)| server.sessions > 0);
        self.finishing.extend(busy.map(|(key, server)| (key, server.sessions)));
    }

    /// All workers die, and a new one reads the file.
    pub(super) fn restart(&mut self) {
        self.reload();
        self.finishing.clear();
    }

    /// Runs a command, or says why HAProxy would reject it. `directory` holds the maps.
    pub(super) fn run(&mut self, command: &Command, directory: &str) -> Result<(), &'static str> {
        match command {
            Command::AddServer { backend, server, .. } => self.add_server(backend, server)?,
            Command::SetCookieKey(_) => {}
            Command::EnableHealth(key) => self.server(key).map(drop)?,
            Command::SetState(key, state) => self.server(key)?.state = *state,
            Command::SetWeight(key, weight) => self.server(key)?.weight = *weight,
            Command::SetAddress(key, address, port) => {
                let server = self.server(key)?;
                server.address = Some(*address);
                server.port = *port;
            }
            Command::ShutdownSessions(key) => self.server(key)?.sessions = 0,
            Command::DeleteServer(key) => {
                let server = self.server(key)?;
                if server.state != ServerState::Maintenance || server.sessions > 0 {
                    return Err("the server is in use");
                }
                self.running.servers.remove(key);
            }
            Command::AddMap { map, key, value } => {
                self.map(map, directory)?.entry(key.clone()).or_default().push(value.clone());
            }
            Command::SetMap { map, key, value } => {
                self.map(map, directory)?.get_mut(key).ok_or("there is no such key")?.fill(value.clone());
            }
            Command::DeleteMap { map, key } => {
                self.map(map, directory)?.remove(key).ok_or("there is no such key")?;
            }
        }
        Ok(())
    }

    fn add_server(&mut self, backend: &str, server: &Server) -> Result<(), &'static str> {
        if !self.running.backends.contains(backend) {
            return Err("there is no such backend");
        }
        if self.running.servers_of(backend).any(|(key, other)| key.server == server.name || other.id == server.id) {
            return Err("the name or the id is taken");
        }
        let key = ServerKey { backend: backend.to_owned(), server: server.name.clone() };
        self.running.servers.insert(key, server_of(server, ServerState::Maintenance));
        Ok(())
    }

    fn server(&mut self, key: &ServerKey) -> Result<&mut RunningServer, &'static str> {
        self.running.servers.get_mut(key).ok_or("there is no such server")
    }

    fn map(&mut self, path: &str, directory: &str) -> Result<&mut BTreeMap<String, Vec<String>>, &'static str> {
        let found = self.running.maps.iter_mut().find(|(map, _)| map.path(directory) == path);
        found.map(|(_, entries)| entries).ok_or("there is no such map")
    }
}
