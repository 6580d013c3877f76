//! The flag `--check` of every role: it reads the settings as a start would, and changes nothing.

use crate::arguments::Command;
#[cfg(feature = "servers")]
use crate::servers;
use anyhow::Result;
use clap::{Arg, ArgAction, ArgMatches, FromArgMatches};
use cli_commands::{Lazy, security::login_node, usage};
use proffer_process::telemetry::{self, LogOptions};
use std::{path::PathBuf, process::ExitCode};

const FLAG: &str = "check";

/// A check that the command line asks for.
pub(crate) struct SettingsCheck {
    /// The file of `--config`.
    file: Option<PathBuf>,
    log: LogOptions,
}

pub(crate) fn add_flag(role: clap::Command) -> clap::Command {
    // A role that the command line does not name stays undefined.
    if role.get_arguments().next().is_none() {
        return role;
    }
    let help = "Only check the settings, and start nothing. The role may be running meanwhile";
    role.arg(Arg::new(FLAG).long(FLAG).action(ArgAction::SetTrue).help(help).help_heading(None::<&str>))
}

impl SettingsCheck {
    /// None: the command line asks for something else.
    pub(crate) fn of(matches: &ArgMatches) -> Option<Self> {
        let (name, role) = matches.subcommand()?;
        let is_role = crate::arguments::ROLES.iter().any(|(known, _)| *known == name);
        if !is_role || !role.get_flag(FLAG) {
            return None;
        }
        let log = LogOptions::from_arg_matches(role).expect("every role has these options");
        Some(Self { file: role.get_one::<PathBuf>("config").cloned(), log })
    }

    /// Checks what the parser of the command line could not.
    pub(crate) async fn run(self, command: Command) -> Result<ExitCode> {
        let place = self.file.map(|file| format!("{}: ", file.display())).unwrap_or_default();
        let in_file = |error: anyhow::Error| usage(format!("{place}{}", proffer_client::exit::chain(error.as_ref())));
        telemetry::begin(&self.log).map_err(|error| in_file(error.into()))?;
        match command {
            // Its roles name their own files.
            #[cfg(feature = "servers")]
            Command::Server(servers::Command::Control(Lazy(options))) => control::check_settings(&options.machine)?,
            #[cfg(feature = "servers")]
            Command::Server(role) => Box::pin(servers::check_role(role)).await.map_err(in_file)?,
            Command::LoginNode(Lazy(options)) => login_node::check(&options).map_err(in_file)?,
            _ => unreachable!("only roles have the flag"),
        }
        Ok(ExitCode::SUCCESS)
    }
}
