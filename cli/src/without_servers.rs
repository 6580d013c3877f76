//! The build that has only the client. It keeps the actions of `agent` and `docker`, and says what is missing.

#![cfg_attr(feature = "servers", expect(dead_code, reason = "that build only tests the list of missing commands"))]

use anyhow::Result;
use clap::{Args, Subcommand};
use cli_commands::{Lazy, admin::agent, docker};
use proffer_client::exit::Usage;
use proffer_process::telemetry::LogOptions;
use std::{ffi::OsString, process::ExitCode};

/// The last line of the help.
pub(crate) const FOOTER: &str =
    "This build has only the client. Servers, `up`, `demo`, `setup` and `backup` need the full build.";

/// The commands that need the servers' code.
const MISSING: [&str; 21] = [
    "agent downgrade",
    "agent-network",
    "backup",
    "batch",
    "control",
    "demo",
    "demo-service",
    "dns",
    "docker-node",
    "executor",
    "generate zookeeper",
    "haproxy-gen",
    "launcher",
    "machine",
    "marathon",
    "master",
    "pilot",
    "pilot-agent",
    "setup",
    "test-world",
    "up",
];

/// These commands start a server unless an action follows them.
const SERVERS_WITH_ACTIONS: [&str; 2] = ["agent", "docker"];

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Manage agents: list, drain, reactivate, reserve and more.
    Agent(Lazy<Box<Actions<agent::Action>>>),
    /// Connect Docker's clients to the cluster.
    Docker(Lazy<Box<Actions<docker::Action>>>),
}

#[derive(Debug, Args)]
pub(crate) struct Actions<A: Subcommand> {
    #[command(subcommand)]
    action: A,
    /// The full build accepts these flags after an action, so scripts may pass them.
    #[command(flatten)]
    log: LogOptions,
}

pub(crate) async fn run(command: Command) -> Result<ExitCode> {
    match command {
        Command::Agent(Lazy(actions)) => agent::run(actions.action).await,
        Command::Docker(Lazy(actions)) => docker::run(actions.action).await,
    }
}

/// The error for a command line that needs the servers' code.
pub(crate) fn refuse(arguments: &[OsString]) -> Option<Usage> {
    let words: Vec<&str> = arguments.iter().skip(1).map_while(|word| word.to_str()).collect();
    let missing = missing_command(&words)?;
    Some(Usage(format!(
        "this build has only the client, and `proffer {missing}` needs the servers. Run it on a Linux machine with the \
         full build, such as the package `proffer`"
    )))
}

fn missing_command(words: &[&str]) -> Option<String> {
    let named = words.strip_prefix(&["help"]).unwrap_or(words);
    let is_named = |command: &&str| named.starts_with(&command.split(' ').collect::<Vec<_>>());
    if let Some(command) = MISSING.into_iter().find(is_named) {
        return Some(command.to_owned());
    }
    if let ["generate", "config", role] = named
        && is_server(role)
    {
        return Some(named.join(" "));
    }
    let is_flag_of_server = |word: &&str| word.starts_with('-') && !["-h", "--help", "-V", "--version"].contains(word);
    let server = SERVERS_WITH_ACTIONS.into_iter().find(|server| words.first() == Some(server))?;
    words.get(1).is_none_or(is_flag_of_server).then(|| server.to_owned())
}

fn is_server(command: &str) -> bool {
    MISSING.contains(&command) || SERVERS_WITH_ACTIONS.contains(&command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_that_need_a_server_are_refused() {
        for (line, missing) in [
            ("master --listen 0.0.0.0:5050", Some("master")),
            ("help up", Some("up")),
            ("agent", Some("agent")),
            ("agent --master m:5050", Some("agent")),
            ("agent downgrade --dir d", Some("agent downgrade")),
            ("agent drain master", None),
            ("agent --help", None),
            ("help agent", None),
            ("docker connect", None),
            ("generate protos up", None),
            ("generate config agent", Some("generate config agent")),
            ("generate config login-node", None),
            ("run -- master", None),
        ] {
            assert_eq!(missing_command(&line.split(' ').collect::<Vec<_>>()).as_deref(), missing, "{line}");
        }
    }

    #[test]
    #[cfg(feature = "servers")]
    fn every_command_of_the_servers_is_listed() {
        let servers = crate::servers::Command::augment_subcommands(clap::Command::new("proffer"));
        let mut defined: Vec<&str> = servers.get_subcommands().map(clap::Command::get_name).collect();
        let mut listed: Vec<&str> = MISSING.into_iter().filter(|command| !command.contains(' ')).collect();
        listed.extend(SERVERS_WITH_ACTIONS);
        defined.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, defined);
    }
}
