//! `proffer app`: services one by one.

mod change;
mod list;
mod show;
mod why;

pub(super) use list::{fetch_list, since};
pub(crate) use why::describe;

use super::{
    client::MarathonOption,
    deployment::wait::{ChangeOptions, WaitOptions},
    fields::Field,
    ids::Id,
    lists::ListOptions,
    versions::{self, Kind},
};
use anyhow::Result;
use clap::{Args, Subcommand};
use std::process::ExitCode;

/// What `app` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Deploy a new app.
    #[command(after_help = FIELDS)]
    Add(Described),
    /// List the apps.
    List(ListOptions),
    /// Show an app and its instances.
    Show(Show),
    /// Change an app and replace its instances without downtime.
    #[command(after_help = FIELDS)]
    Update(Described),
    /// Change the number of instances.
    Scale(Scale),
    /// Replace all instances without downtime.
    Restart(Named),
    /// Remove apps and stop their instances.
    #[command(visible_alias = "remove")]
    Rm(Several),
    /// List an app's versions and their changes.
    Versions(versions::Options),
    /// Undo the last release, and keep the number of instances.
    Rollback(versions::Rollback),
    /// Explain an app's state, and why instances don't start.
    Why(Show),
}

/// What fields there are, for the help.
const FIELDS: &str = "FIELD is any field of Marathon's app definitions: cmd, cpus, mem, instances, env.NAME, \
    labels.NAME, container.docker.image, healthChecks ... VALUE is JSON or text; null resets a field to its default. \
    In cmd, $PORT0 is the port to listen on.\n\n\
    To deploy from a file: proffer apply -f FILE";

/// An app and what is to be of it.
#[derive(Debug, Args)]
struct Described {
    #[command(flatten)]
    change: ChangeOptions,
    /// The app, such as /shop/web.
    #[arg(value_name = "APP")]
    id: Id,
    /// Fields to set, as NAME=VALUE, such as cpus=0.2 or env.MODE=fast.
    #[arg(required = true, value_name = "FIELD=VALUE")]
    fields: Vec<Field>,
}

/// What `app scale` takes.
#[derive(Debug, Args)]
struct Scale {
    #[command(flatten)]
    change: ChangeOptions,
    /// The app.
    #[arg(value_name = "APP")]
    id: Id,
    /// Number of instances. 0 stops all instances and keeps the app.
    instances: u32,
}

/// An app that is changed.
#[derive(Debug, Args)]
struct Named {
    #[command(flatten)]
    change: ChangeOptions,
    /// The app.
    #[arg(value_name = "APP")]
    id: Id,
}

/// Apps that are removed, whatever is being done to them.
#[derive(Debug, Args)]
struct Several {
    #[command(flatten)]
    wait: WaitOptions,
    /// The apps.
    #[arg(required = true, value_name = "APP")]
    ids: Vec<Id>,
}

/// An app that is looked at.
#[derive(Debug, Args)]
struct Show {
    #[command(flatten)]
    marathon: MarathonOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// The app.
    #[arg(value_name = "APP")]
    id: Id,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::Add(described) => change::add(described).await,
        Action::List(options) => list::run(options).await,
        Action::Show(options) => show::run(options).await,
        Action::Update(described) => change::update(described).await,
        Action::Scale(scale) => change::scale(scale).await,
        Action::Restart(named) => change::restart(named).await,
        Action::Rm(several) => change::remove(several).await,
        Action::Versions(options) => versions::list(options, Kind::App).await,
        Action::Rollback(options) => versions::roll_back(options, Kind::App).await,
        Action::Why(options) => why::run(options).await,
    }
}
