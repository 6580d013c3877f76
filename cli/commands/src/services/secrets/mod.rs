//! `proffer secret` and `proffer config`: stored values with versions, for apps, pods and jobs.

mod at_master;
mod input;
mod tables;

use super::{
    client::{Marathon, MarathonOption, Request},
    deployment::wait::ChangeOptions,
    ids::Id,
    lists::{self, ListOptions},
    refusal::Refusal,
};
use crate::{output::Output, usage};
use anyhow::Result;
use at_master::Store;
use base64::{Engine, prelude::BASE64_STANDARD};
use clap::{Args, Subcommand};
use marathon_lite_api::{
    WithJson,
    secrets::{Entry, NewValue, StoredValue},
};
use proffer_framework::operator::{OperatorError, v1::change_secret_request::Change};
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;
use std::{
    io::{self, Write},
    path::PathBuf,
    process::ExitCode,
};

/// What `secret` takes.
#[derive(Debug, Args)]
pub(crate) struct SecretOptions {
    #[command(subcommand)]
    action: SecretAction,
}

/// What `config` takes.
#[derive(Debug, Args)]
pub(crate) struct ConfigOptions {
    #[command(subcommand)]
    action: ConfigAction,
}

#[derive(Debug, Subcommand)]
enum SecretAction {
    /// Store a new value, and deploy the apps and pods that use it.
    Set {
        #[command(flatten)]
        change: ChangeOptions,
        /// The secret's path, such as /shop/db-password.
        path: Id,
        /// File with the value. "-" reads standard input, or asks for one line on a terminal.
        #[arg(default_value = "-")]
        file: PathBuf,
    },
    #[command(flatten)]
    Other(Action),
}

#[derive(Debug, Subcommand)]
enum ConfigAction {
    /// Store a new version of a file, and deploy the apps and pods that use it.
    Set {
        #[command(flatten)]
        change: ChangeOptions,
        /// Its path in the cluster, such as /shop/nginx.conf.
        path: Id,
        /// The local file. "-" reads standard input.
        file: PathBuf,
    },
    /// Print a configuration file.
    Show {
        #[command(flatten)]
        marathon: MarathonOption,
        /// The path.
        path: Id,
        /// Version from the output of `versions`. Default: the current one.
        #[arg(value_name = "VERSION")]
        number: Option<u32>,
    },
    #[command(flatten)]
    Other(Action),
}

// The subcommands that are the same for secrets and configuration files. A doc comment would become their help text.
#[derive(Debug, Subcommand)]
enum Action {
    /// List the paths, with the apps and pods that use them.
    List(ListOptions),
    /// List the versions of a path.
    Versions {
        #[command(flatten)]
        marathon: MarathonOption,
        /// Print JSON.
        #[arg(long)]
        json: bool,
        /// The path.
        path: Id,
    },
    /// Return to an earlier version, and deploy the apps and pods that use it.
    Rollback {
        #[command(flatten)]
        change: ChangeOptions,
        /// The path.
        path: Id,
        /// Version from the output of `versions`. Default: the one that the current version has replaced.
        #[arg(value_name = "VERSION")]
        to: Option<u32>,
    },
    /// Remove a path with all its versions, unless an app, a pod, a job or a schedule uses it.
    #[command(visible_alias = "remove")]
    Rm {
        #[command(flatten)]
        marathon: MarathonOption,
        /// Remove it although jobs or schedules use it. They may then wait until you cancel them.
        #[arg(long)]
        force: bool,
        /// The path.
        path: Id,
    },
}

pub(crate) async fn secret(options: SecretOptions) -> Result<ExitCode> {
    match options.action {
        SecretAction::Set { change, path, file } => {
            let code = set("secret", &change, &path, &input::secret(&file)?).await?;
            let stored = change.wait.marathon.client()?.get::<Entry>(format!("secrets/{path}")).await;
            let newest = stored.ok().and_then(|entry| entry.versions.into_iter().next());
            if newest.is_some_and(|version| version.value.encrypted == Some(false)) {
                eprintln!(
                    "proffer: warning: {path} is stored unencrypted, because marathon-lite does not have the cluster's \
                     key; restart marathon-lite with --join to encrypt it"
                );
            }
            Ok(code)
        }
        SecretAction::Other(action) => run("secret", action).await,
    }
}

pub(crate) async fn config(options: ConfigOptions) -> Result<ExitCode> {
    match options.action {
        ConfigAction::Set { change, path, file } => {
            let value =
                input::file(&file).map_err(|error| usage(format!("cannot read {}: {error}", file.display())))?;
            set("config", &change, &path, &value).await
        }
        ConfigAction::Show { marathon, path, number } => {
            let of_marathon = async {
                let request = with_version(Request::get(format!("config-values/{path}")), number);
                let stored: StoredValue = marathon.client()?.fetch(request).await?;
                Ok(BASE64_STANDARD.decode(stored.base64)?)
            };
            let value =
                or_at_master(&marathon, "config", of_marathon, async |store| store.read(&path, number).await).await?;
            io::stdout().write_all(&value)?;
            io::stdout().flush()?;
            Ok(ExitCode::SUCCESS)
        }
        ConfigAction::Other(action) => run("config", action).await,
    }
}

/// `kind` is `secret` or `config`.
async fn set(kind: &str, change: &ChangeOptions, path: &Id, value: &[u8]) -> Result<ExitCode> {
    let body = NewValue { base64: BASE64_STANDARD.encode(value) };
    let request = Request::new(Method::PUT, format!("{kind}s/{path}")).json(body);
    submit(kind, change, path, (request, Change::Set(value.to_vec())), "is set").await
}

/// Sends a change to marathon-lite, and waits for its deployment. Without marathon-lite, the master gets it.
async fn submit(
    kind: &str,
    options: &ChangeOptions,
    path: &Id,
    change: (Request, Change),
    done: &str,
) -> Result<ExitCode> {
    let (request, change) = change;
    let done = format!("{kind} {path} {done}");
    let of_marathon = async { options.submit(request, &users(kind, options, path).await?, &done).await };
    let of_master = async |store: &mut Store<'_>| {
        store.change(path, change).await?;
        eprintln!("{done}");
        Ok(ExitCode::SUCCESS)
    };
    or_at_master(&options.wait.marathon, kind, of_marathon, of_master).await
}

/// Asks marathon-lite, which also knows the apps that use a value. If there is none, it asks the masters.
async fn or_at_master<T>(
    marathon: &MarathonOption,
    kind: &str,
    of_marathon: impl Future<Output = Result<T>>,
    of_master: impl AsyncFnOnce(&mut Store<'_>) -> Result<T>,
) -> Result<T> {
    match Box::pin(of_marathon).await {
        Err(away) if !marathon.is_named() && matches!(away.downcast_ref(), Some(Refusal::Unreachable { .. })) => {
            let answer = Box::pin(of_master(&mut Store { operator: marathon.operator()?, kind })).await;
            answer.map_err(|why| {
                if matches!(why.downcast_ref(), Some(OperatorError::Unreachable { .. })) { away } else { why }
            })
        }
        answer => answer,
    }
}

/// The apps and pods that use any version of a path.
async fn users(kind: &str, change: &ChangeOptions, path: &Id) -> Result<Vec<String>> {
    let entry: Entry = match change.wait.marathon.client()?.get(format!("{kind}s/{path}")).await {
        // The change itself gets the refusal, and its entry in the audit log.
        Err(Refusal::NotFound(_) | Refusal::Other { code: RefusalCode::Forbidden, .. }) => return Ok(Vec::new()),
        answer => answer?,
    };
    Ok(entry.users().map(str::to_owned).collect())
}

async fn run(kind: &str, action: Action) -> Result<ExitCode> {
    match action {
        Action::List(options) => {
            let fetch = async |marathon: &Marathon| {
                let of_marathon = async { Ok(marathon.get::<Vec<WithJson<Entry>>>(format!("{kind}s")).await?) };
                let entries =
                    or_at_master(&options.marathon, kind, of_marathon, async |store| store.list(None).await).await;
                let other =
                    |why: anyhow::Error| Refusal::Other { code: RefusalCode::Failed, message: format!("{why:#}") };
                entries.map_err(|why| why.downcast().unwrap_or_else(other))
            };
            lists::show(&options, fetch).await
        }
        Action::Versions { marathon, json, path } => {
            let of_marathon = async { Ok(marathon.client()?.get::<Entry>(format!("{kind}s/{path}")).await?) };
            let of_master = async |store: &mut Store<'_>| {
                Ok(store.list(Some(&path)).await?.pop().map(|entry| entry.value).unwrap_or_default())
            };
            let entry = or_at_master(&marathon, kind, of_marathon, of_master).await?;
            Output::new(json).list(&tables::versions(entry))?;
            Ok(ExitCode::SUCCESS)
        }
        Action::Rollback { change, path, to } => {
            let request = with_version(Request::new(Method::POST, format!("{kind}s/{path}/rollback")), to);
            submit(kind, &change, &path, (request, Change::RollBack(to.unwrap_or(0))), "is rolled back").await
        }
        Action::Rm { marathon, force, path } => {
            let request = Request::new(Method::DELETE, format!("{kind}s/{path}")).with("force", force);
            let of_marathon = async { Ok(marathon.client()?.ask(request).await.map(drop)?) };
            let of_master = async |store: &mut Store<'_>| store.change(&path, Change::RemoveByForce(force)).await;
            or_at_master(&marathon, kind, of_marathon, of_master).await?;
            eprintln!("{kind} {path} is removed");
            Ok(ExitCode::SUCCESS)
        }
    }
}

fn with_version(request: Request, version: Option<u32>) -> Request {
    match version {
        Some(version) => request.with("version", version),
        None => request,
    }
}
