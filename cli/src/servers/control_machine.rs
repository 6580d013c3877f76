//! `proffer control`: runs a control machine in the foreground, and manages the list of control machines.

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use cli_commands::{
    output::{self, Listed, Output},
    security::token::join_commands::{self, Start},
    usage,
};
use control::{Cluster, Removed, State};
use proffer_client::exit::chain;
use proffer_server::telemetry::LogOptions;
use serde_json::{Value, json};
use setup::{AsOwner, Checks};
use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    process::ExitCode,
};

/// What `control` takes.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    pub(crate) machine: control::Options,
    /// Start for the first time although a check of this machine fails.
    #[arg(long)]
    ignore_checks: bool,
    #[command(flatten)]
    log: LogOptions,
}

/// These run on a control machine, as root or as its user.
#[derive(Debug, Subcommand)]
enum Action {
    /// List the control machines and their ZooKeeper servers. Run it on a control machine.
    List {
        #[command(flatten)]
        own: OwnMachine,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Remove a control machine that will not return, and print the command for its replacement. Run it on another one.
    #[command(visible_alias = "rm")]
    Remove {
        /// Its address, as `proffer control list` shows it.
        address: IpAddr,
        #[command(flatten)]
        own: OwnMachine,
    },
    /// Continue the cluster from this control machine alone, after most are lost for good. Its last changes may be lost.
    Reset {
        /// The address of this machine from now on. Default: the one that it had, or else that of its default route.
        #[arg(long, value_name = "IP")]
        address: Option<IpAddr>,
        /// Don't ask for confirmation. Default: ask on a terminal.
        #[arg(long, short)]
        yes: bool,
        #[command(flatten)]
        own: OwnMachine,
    },
    /// Stop the masters and frameworks of all control machines. ZooKeeper, load balancers and tasks keep running.
    Pause(OwnMachine),
    /// Start the masters and frameworks again after a pause.
    Resume(OwnMachine),
}

#[derive(Debug, Args)]
struct OwnMachine {
    /// The --dir of this control machine.
    #[arg(long, env = "PROFFER_CONTROL_DIR", default_value = control::DIRECTORY, value_name = "DIRECTORY")]
    dir: PathBuf,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    if let Some(action) = options.action {
        return Box::pin(act(action)).await.map(|()| ExitCode::SUCCESS);
    }
    proffer_server::telemetry::begin(&options.log).map_err(|error| usage(chain(&error)))?;
    let stop = proffer_server::shutdown::on_signal()?;
    let machine = &options.machine;
    control::check_settings(machine)?;
    let prepared = async {
        if !State::find(&machine.dir)?.is_some_and(|state| state.is_member()) {
            Checks::of_control_machine(machine).await?.report(options.ignore_checks)?;
        }
        anyhow::Ok(control::prepare(machine).await?)
    };
    let Some(prepared) = stop.run_until_cancelled(Box::pin(prepared)).await else { return Ok(ExitCode::SUCCESS) };
    let supervised = async {
        let control::Prepared { state, is_new } = prepared?;
        // Tokens must not end up in the journal.
        if is_new && machine.join.is_none() && std::env::var_os("JOURNAL_STREAM").is_none() {
            tokio::spawn(welcome(machine.clone(), state.clone()));
        }
        anyhow::Ok(control::supervise(machine, state, agent::resources::memory_bytes() >> 20, &stop).await?)
    };
    match Box::pin(supervised).await {
        Err(error) if matches!(error.downcast_ref(), Some(control::Error::Removed(_))) => {
            Ok(proffer_client::exit::ended(error.as_ref()))
        }
        ended => ended.map(|()| ExitCode::SUCCESS),
    }
}

async fn welcome(machine: control::Options, state: State) {
    let welcomed = async {
        setup::wait_for_roles(&machine.dir, machine.load_balancer, 0).await?;
        anyhow::Ok(join_commands::print_as(&setup::welcome(&state).await?, Start::Foreground)?)
    };
    if let Err(error) = Box::pin(welcomed).await {
        tracing::warn!("cannot print the commands for further machines: {error:#}");
    }
}

async fn act(action: Action) -> Result<()> {
    match action {
        Action::List { own, json } => {
            let health = control::health(&State::read(&own.dir)?).await?;
            let rows: Vec<Row> = control::Listed::all(&health).into_iter().map(Row).collect();
            Output::new(json).list(&rows)?;
        }
        Action::Reset { address, yes, own } => Box::pin(reset(&own.dir, address, yes)).await?,
        Action::Remove { address, own } => {
            let state = State::read(&own.dir)?;
            let removed = Box::pin(control::remove(&state, address)).await?;
            if removed == Removed::Awaited {
                eprintln!("# {address} is removed. It had not joined.");
                return Ok(());
            }
            eprintln!("# {address} is removed, and its certificates are revoked.");
            eprintln!("# If it was a load balancer too, add --load-balancer to the command for its replacement.");
            join_commands::print_as(&[Cluster::of(&state)?.token_for_machines("master").await?], Start::Unit)?;
        }
        Action::Pause(own) => {
            control::set_paused(&State::read(&own.dir)?, true).await?;
            output::text("the masters and frameworks are stopping; `proffer control resume` starts them again")?;
        }
        Action::Resume(own) => {
            control::set_paused(&State::read(&own.dir)?, false).await?;
            output::text("the masters and frameworks are starting")?;
        }
    }
    Ok(())
}

async fn reset(directory: &Path, address: Option<IpAddr>, is_confirmed: bool) -> Result<()> {
    let state = State::read(directory)?;
    let since_ms = proffer_client::datetime::now();
    let plan = control::reset::plan(&state, address).await?;
    if let Some(plan) = &plan {
        let left_out: Vec<String> = plan.left_out.iter().map(ToString::to_string).collect();
        eprintln!("# The cluster continues from {} alone. Tasks keep running.", plan.address);
        if !left_out.is_empty() {
            eprintln!(
                "# Left out: {}. If this machine was cut off or down before they failed, all changes since then are lost: \
                 releases, jobs, secrets and users. If they run, they are stopped, and they can only join again as new machines.",
                left_out.join(", ")
            );
        }
        cli_commands::volume::confirm::ask_to_continue(is_confirmed)?;
        let _owner = AsOwner::of(&directory.join("control"))?;
        control::reset::request(&state, plan)?;
    }
    let waited = setup::wait_for_roles(directory, false, plan.map_or(0, |_| since_ms)).await;
    waited
        .context("the cluster does not work yet; start proffer-control if it is stopped, and run this command again")?;
    let state = State::read(directory)?;
    if state.is_paused() {
        return Ok(output::text("the masters are paused; after `proffer control resume`, run this command again")?);
    }
    control::reset::finish(&state).await?;
    eprintln!(
        "# The cluster works again, but survives no further loss. Read `proffer status`, and add two control machines."
    );
    Ok(join_commands::print_as(&[Cluster::of(&state)?.token_for_machines("master").await?], Start::Unit)?)
}

/// A line of `control list`.
struct Row(control::Listed);

impl Listed for Row {
    const COLUMNS: &'static [&'static str] = &["address", "zookeeper", "fault"];

    fn cells(&self) -> Vec<String> {
        let Self(machine) = self;
        let zookeeper = machine.votes.map_or("external", |votes| if votes { "voter" } else { "spare" });
        let zookeeper = if machine.has_joined { zookeeper } else { "none" };
        vec![machine.address.to_string(), zookeeper.to_owned(), machine.fault.clone().unwrap_or_default()]
    }

    fn json(&self) -> Value {
        let Self(machine) = self;
        json!({"address": machine.address, "joined": machine.has_joined, "votes": machine.votes, "fault": machine.fault})
    }
}
