//! Drains servers. A server first stops getting new connections, and is deleted once its sessions have ended.

use super::{Command, Running, RunningServer, ServerKey};
use crate::model::ServerState;
use proto_types::time::Monotonic;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The servers that are being drained.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Drains {
    deadlines: BTreeMap<ServerKey, Monotonic>,
    spared: BTreeSet<String>,
}

impl Drains {
    /// Exempts these servers from the drain timeout. Their tasks are stopping, and their own deadline ends the
    /// sessions.
    pub fn spare(&mut self, servers: BTreeSet<String>) {
        self.spared = servers;
    }

    pub(super) fn is_spared(&self, key: &ServerKey) -> bool {
        self.spared.contains(&key.server)
    }

    /// Returns the next commands for a server that the model no longer has. It may keep its sessions for
    /// `drain_timeout`. A sticky server goes into maintenance at once, because clients with its cookie would still
    /// reach it while it drains.
    pub(super) fn drain_and_remove(
        &mut self,
        key: &ServerKey,
        server: &RunningServer,
        sticky: bool,
        now: Monotonic,
        drain_timeout: Duration,
    ) -> Vec<Command> {
        let deadline = *self.deadlines.entry(key.clone()).or_insert(now + drain_timeout);
        let draining_state = if sticky { ServerState::Maintenance } else { ServerState::Drain };
        let mut commands = Vec::new();
        if server.sessions > 0 && (now < deadline || self.is_spared(key)) {
            if server.state < draining_state {
                commands.push(Command::SetState(key.clone(), draining_state));
            }
            return commands;
        }
        if server.state != ServerState::Maintenance {
            commands.push(Command::SetState(key.clone(), ServerState::Maintenance));
        }
        if server.sessions > 0 {
            commands.push(Command::ShutdownSessions(key.clone()));
        }
        // The server stays while it has an idle connection or a session refers to it; the next plan tries again.
        commands.push(Command::DeleteServer(key.clone()));
        commands
    }

    pub(super) fn forget(&mut self, key: &ServerKey) {
        self.deadlines.remove(key);
    }

    pub(super) fn keep_only(&mut self, running: &Running) {
        self.deadlines.retain(|key, _| running.servers.contains_key(key));
    }

    /// Returns the earliest deadline. Sessions may end before it, so the caller must also poll while there is one.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Monotonic> {
        self.deadlines.values().min().copied()
    }
}
