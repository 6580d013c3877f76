//! `proffer completions`. Its script calls this program for each completion, so the names come from the cluster.

use crate::arguments;
use anyhow::{Context, Result};
use clap::{Arg, Args, Command};
use clap_complete::{ArgValueCandidates, CompleteEnv, CompletionCandidate, Shell, env::Shells};
use cli_commands::services::client::Marathon;
use marathon_lite_api::{apps::AppList, pods::Pod};
use proffer_framework::{
    MasterAddress,
    operator::{Operator, TaskFilter},
};
use std::{collections::BTreeSet, io::Write, process::ExitCode, time::Duration};

/// The script sets this variable to the name of its shell.
const VARIABLE: &str = "PROFFER_COMPLETE";

/// The user's shell takes no keys while it waits for the cluster.
const TIMEOUT: Duration = Duration::from_secs(2);

/// What `completions` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The shell that will load the completions.
    shell: Shell,
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    Agent,
    App,
    Pod,
    Task,
}

pub(crate) fn run(options: &Options) -> Result<ExitCode> {
    let shells = Shells::builtins();
    let shell = shells.completer(&options.shell.to_string()).context("there are no completions for this shell")?;
    let mut script = Vec::new();
    shell.write_registration(VARIABLE, "proffer", "proffer", "proffer", &mut script)?;
    // The reader may close the output early.
    let _ = std::io::stdout().write_all(&script);
    Ok(ExitCode::SUCCESS)
}

/// If the script has called this program, prints the completions and exits. No other thread may run yet.
pub(crate) fn answer_shell() {
    CompleteEnv::with_factory(|| with_names(arguments::command())).var(VARIABLE).complete();
}

fn with_names(command: Command) -> Command {
    command.mut_args(add_names).mut_subcommands(with_names)
}

/// The placeholder in an argument's help says which names it takes.
fn add_names(argument: Arg) -> Arg {
    let kinds: &[Kind] = match argument.get_value_names().and_then(<[_]>::first).map(clap::builder::Str::as_str) {
        Some("AGENT") => &[Kind::Agent],
        Some("APP") => &[Kind::App],
        Some("POD") => &[Kind::Pod],
        Some("TASK") => &[Kind::App, Kind::Pod, Kind::Task],
        Some("SUBJECT" | "OBJECT") => &[Kind::Agent, Kind::App, Kind::Pod, Kind::Task],
        _ => return argument,
    };
    argument.add(ArgValueCandidates::new(move || {
        find_names(kinds).unwrap_or_default().into_iter().map(CompletionCandidate::new).collect()
    }))
}

/// The names that the cluster gives in time. A message would disturb the user's line, so errors only leave names out.
fn find_names(kinds: &[Kind]) -> Result<BTreeSet<String>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let masters = MasterAddress::configured(std::env::var("PROFFER_MASTER").ok().as_deref())?;
    let lists = runtime.block_on(async {
        let operator = Operator::of(masters);
        let requests = kinds.iter().map(|kind| tokio::time::timeout(TIMEOUT, list(operator.clone(), *kind)));
        futures::future::join_all(requests).await
    });
    runtime.shutdown_background();
    let names = lists.into_iter().flatten().flatten().flatten();
    // Other users choose some of these names, and shells insert them without quotes.
    Ok(names.filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c))).collect())
}

async fn list(mut operator: Operator, kind: Kind) -> Result<Vec<String>> {
    match kind {
        Kind::Agent => {
            let agents = operator.agents().await?;
            Ok(agents.into_iter().filter_map(|agent| agent.info).map(|info| info.hostname).collect())
        }
        Kind::Task => {
            let tasks = operator.tasks(&TaskFilter { active_only: true, ..TaskFilter::default() }).await?;
            Ok(tasks.into_iter().map(|task| task.id).collect())
        }
        Kind::App => {
            let AppList { apps } = Marathon::of_cluster(&operator).get("apps").await?;
            Ok(apps.into_iter().map(|app| app.value.id).collect())
        }
        Kind::Pod => {
            let pods: Vec<Pod> = Marathon::of_cluster(&operator).get("pods").await?;
            Ok(pods.into_iter().map(|pod| pod.id).collect())
        }
    }
}
