//! `proffer generate`: ZooKeeper's configuration, the protos, and documentation from the definition of the command line.

pub(crate) mod completions;
mod config;
mod man;
mod page;
mod protos;
mod reference;
#[cfg(feature = "servers")]
pub(crate) mod zookeeper;
#[cfg(feature = "servers")]
mod zookeeper_tls;

use crate::arguments::ROLES;
use anyhow::{Context, Result};
use clap::{Subcommand, builder::PossibleValuesParser};
use page::Page;
use std::{
    ffi::OsString,
    io::{self, Write},
    path::PathBuf,
    process::ExitCode,
};

/// The name of this command.
pub(crate) const COMMAND: &str = "generate";

/// What `generate` makes.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Write a man page for each command.
    Man {
        /// Directory for the pages. It is created if it is missing.
        directory: PathBuf,
    },
    /// Print a configuration file for a role, with every setting commented out.
    Config {
        /// The role that reads the file with --config.
        #[arg(value_parser = PossibleValuesParser::new(ROLES.iter().map(|(role, _)| *role)))]
        role: String,
    },
    /// Write the .proto files of the gRPC API, to generate clients in any language.
    Protos {
        /// Directory to give to protoc with -I. The files go into its subdirectory v1, which is created if it is missing.
        directory: PathBuf,
        /// Replace files that differ, such as those of another version.
        #[arg(long)]
        force: bool,
    },
    /// Print all commands with their flags, defaults and variables as Markdown.
    Reference,
    /// Configure this machine as a ZooKeeper server, and print the command that starts the first master.
    #[cfg(feature = "servers")]
    Zookeeper(zookeeper::Options),
}

/// Removes the variables that change the command line's defaults, so that every user generates the same text. The home
/// directory is among them, because the latest login supplies the default addresses.
///
/// # Safety
/// No other thread may be running.
pub(crate) unsafe fn forget_settings() {
    let is_setting = |name: &OsString| {
        name == "HOME" || name == "XDG_CONFIG_HOME" || name.as_encoded_bytes().starts_with(b"PROFFER_")
    };
    for name in std::env::vars_os().map(|(name, _)| name).filter(is_setting) {
        // SAFETY: the caller guarantees that no other thread reads the environment.
        unsafe { std::env::remove_var(name) };
    }
}

pub(crate) fn run(action: Action) -> Result<ExitCode> {
    let pages = Page::all();
    match action {
        Action::Man { directory } => man::write(&pages, &directory)?,
        Action::Config { role } => {
            let name = format!("proffer {role}");
            print(&config::render(pages.iter().find(|page| page.name == name).context("there is no such role")?))?;
        }
        Action::Protos { directory, force } => print(&protos::write(&directory, force)?)?,
        Action::Reference => print(&reference::render(&pages))?,
        #[cfg(feature = "servers")]
        Action::Zookeeper(options) => zookeeper::run(&options)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn print(text: &str) -> Result<()> {
    io::stdout().write_all(text.as_bytes()).context("cannot write to standard output")
}
