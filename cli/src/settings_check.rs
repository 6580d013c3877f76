//! The flag `--check` of every role: it reads the settings as a start would, and changes nothing.

use crate::{
    arguments::{Command, Lazy},
    usage,
};
use anyhow::{Context, Result};
use clap::{Arg, ArgAction, ArgMatches, FromArgMatches};
use proffer_framework::MasterAddress;
use proffer_server::{
    advertise,
    telemetry::{self, LogOptions},
};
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
            Command::Control(Lazy(options)) => control::check_settings(&options.machine)?,
            other => Box::pin(check_role(other)).await.map_err(in_file)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

async fn check_role(command: Command) -> Result<()> {
    match command {
        Command::Master(Lazy(role)) => {
            advertise::check(role.options.advertise.as_deref(), role.options.listen)?;
            role.options.membership.check(access::Kind::Master)?;
        }
        Command::Agent(Lazy(role)) => agent::check(&role.options)?,
        Command::Marathon(Lazy(role)) => {
            marathon_lite::check(&role.options)?;
            check_framework(&role.options.instance)?;
        }
        Command::Batch(Lazy(role)) => check_framework(&role.options.instance)?,
        Command::Docker(Lazy(role)) => check_framework(&role.options.instance)?,
        Command::HaproxyGen(Lazy(role)) => haproxy_gen::check(role.options).await?,
        Command::Dns(Lazy(role)) => haproxy_gen_dns::check(&role.options)?,
        Command::LoginNode(Lazy(options)) => crate::security::login_node::check(&options)?,
        _ => unreachable!("only roles have the flag"),
    }
    Ok(())
}

fn check_framework<D: framework_durable::Defaults>(options: &framework_durable::Options<D>) -> Result<()> {
    advertise::check(options.advertise.as_deref(), options.listen)?;
    MasterAddress::list(&options.master).context("--master")?;
    Ok(options.check()?)
}
