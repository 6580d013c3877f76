//! Builds the commands that add a server, or update an existing one.

use super::{Command, RunningServer, ServerKey};
use crate::model::{Server, ServerState, Service};

pub(super) fn adjust(key: &ServerKey, running: &RunningServer, wanted: &Server) -> Vec<Command> {
    let mut commands = Vec::new();
    if running.address != Some(wanted.address) || running.port != wanted.port {
        commands.push(Command::SetAddress(key.clone(), wanted.address, wanted.port));
    }
    if running.weight != wanted.weight {
        commands.push(Command::SetWeight(key.clone(), wanted.weight));
    }
    if !is_equivalent(running.state, wanted.state) {
        commands.push(Command::SetState(key.clone(), wanted.state));
    }
    commands
}

/// A configuration file cannot express draining, so a draining server is in maintenance after a reload. That is good
/// enough, because it gets no new connections either way.
fn is_equivalent(state: ServerState, wanted: ServerState) -> bool {
    state == wanted || (wanted == ServerState::Drain && state == ServerState::Maintenance)
}

pub(super) fn add_commands(service: &Service, server: &Server, options: &str) -> Vec<Command> {
    let backend = &service.name;
    let key = ServerKey { backend: backend.clone(), server: server.name.clone() };
    let add =
        Command::AddServer { backend: backend.clone(), server: Box::new(server.clone()), options: options.to_owned() };
    let mut commands = vec![add];
    if service.sticky {
        commands.push(Command::SetCookieKey(backend.clone()));
    }
    if options.split(' ').any(|word| word == "check") {
        commands.push(Command::EnableHealth(key.clone()));
    }
    // HAProxy adds every server in maintenance.
    if server.state != ServerState::Maintenance {
        commands.push(Command::SetState(key, server.state));
    }
    commands
}
