//! Servers on their way out: no new connections first, then the end of those they have, then they are taken away.

use super::{Command, Running, RunningServer, ServerKey};
use crate::model::ServerState;
use proto_types::time::Monotonic;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The servers that are on their way out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Drains {
    deadlines: BTreeMap<ServerKey, Monotonic>,
    spared: BTreeSet<String>,
}

impl Drains {
    /// The sessions of these servers are not ended here: somebody else waits for them, and ends their tasks in time.
    pub fn spare(&mut self, servers: BTreeSet<String>) {
        self.spared = servers;
    }

    pub(super) fn is_spared(&self, key: &ServerKey) -> bool {
        self.spared.contains(&key.server)
    }

    /// What is to be done about a server that is not wanted any more, and that may keep its sessions for so long. Sticky
    /// clients get no say in it.
    pub(super) fn drain_and_remove(
        &mut self,
        key: &ServerKey,
        server: &RunningServer,
        sticky: bool,
        now: Monotonic,
        drain_timeout: Duration,
    ) -> Vec<Command> {
        let deadline = *self.deadlines.entry(key.clone()).or_insert(now + drain_timeout);
        let rest = if sticky { ServerState::Maintenance } else { ServerState::Drain };
        let mut commands = Vec::new();
        if server.sessions > 0 && (now < deadline || self.is_spared(key)) {
            if server.state < rest {
                commands.push(Command::SetState(key.clone(), rest));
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

    /// When the next deadline is. Until then sessions may end on their own, which has to be looked at.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Monotonic> {
        self.deadlines.values().min().copied()
    }
}
