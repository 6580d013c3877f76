//! Prints the master's lists, once or after every change.

pub(crate) mod agents;
pub(crate) mod frameworks;
pub(crate) mod offers;
pub(crate) mod roles;
pub(crate) mod tasks;
pub(crate) mod usage;

use crate::{
    master_option::MasterOption,
    output::{Listed, Output},
};
use anyhow::Result;
use clap::Args;
use proffer_client::outage::Outage;
use proffer_framework::operator::{Operator, OperatorError, v1};
use std::{process::ExitCode, time::Duration};
use tokio::time::{sleep, timeout};

/// How often a watched list is shown again at most.
const REFRESH_MIN: Duration = Duration::from_millis(300);
/// How often it is shown again without an event.
const REFRESH_MAX: Duration = Duration::from_secs(10);

/// What every list takes.
#[derive(Debug, Clone, Args)]
pub(crate) struct ListOptions {
    #[command(flatten)]
    pub(crate) master: MasterOption,
    /// Print a JSON array. With --watch, print one array per line.
    #[arg(long)]
    pub(crate) json: bool,
    /// Show the list again whenever it changes.
    #[arg(short, long)]
    pub(crate) watch: bool,
}

/// Shows a list.
pub(crate) async fn show<T: Listed>(
    options: &ListOptions,
    kind: v1::WatchKind,
    fetch: impl AsyncFn(&mut Operator) -> Result<Vec<T>, OperatorError>,
) -> Result<ExitCode> {
    let output = Output::new(options.json);
    let mut operator = options.master.operator();
    if !options.watch {
        output.list(&fetch(&mut operator).await?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut seen = false;
    let mut outage = Outage::unlimited();
    loop {
        let mut shown = false;
        let watched = watch(&mut operator, kind, &fetch, &output, &mut shown).await;
        seen |= shown;
        if shown {
            outage.end();
        }
        let loss = match watched {
            Ok(StreamEnd::TooSlow) => None,
            Ok(StreamEnd::MasterLost) => Some(String::new()),
            // The first answer has shown that the address is right, so the command waits for the master.
            Err(error) if seen && is_passing(&error) => Some(format!(" ({})", proffer_client::exit::chain(&*error))),
            Err(error) => return Err(error),
        };
        if let Some(cause) = loss {
            crate::output::outage::report(&mut outage, &format!("the master{cause}"));
        }
        // This loop waits for the master itself, and says so.
        operator = Operator::of(options.master.masters.to_vec());
        sleep(REFRESH_MIN).await;
    }
}

fn is_passing(error: &anyhow::Error) -> bool {
    error.downcast_ref::<OperatorError>().is_some_and(OperatorError::is_passing)
}

/// Why a stream of changes has ended.
enum StreamEnd {
    TooSlow,
    MasterLost,
}

impl StreamEnd {
    fn of(status: Option<tonic::Status>) -> Self {
        match status.map(|status| status.code()) {
            Some(tonic::Code::ResourceExhausted) => Self::TooSlow,
            _ => Self::MasterLost,
        }
    }
}

/// Shows a list whenever it changes, until the master ends the stream of changes.
async fn watch<T: Listed>(
    operator: &mut Operator,
    kind: v1::WatchKind,
    fetch: &impl AsyncFn(&mut Operator) -> Result<Vec<T>, OperatorError>,
    output: &Output,
    shown: &mut bool,
) -> Result<StreamEnd> {
    let mut changes = operator.watch(&[kind]).await?;
    let watched = operator.clone();
    let mut replaced = Box::pin(watched.leader_changed());
    loop {
        output.refresh(&fetch(operator).await?)?;
        *shown = true;
        // Changes come in flocks; the list is shown once for each flock.
        let change = tokio::select! {
            change = timeout(REFRESH_MAX, changes.message()) => change,
            () = &mut replaced => return Ok(StreamEnd::MasterLost),
        };
        match change {
            Ok(Ok(Some(_))) | Err(_) => {}
            Ok(end) => return Ok(StreamEnd::of(end.err())),
        }
        let calm = sleep(REFRESH_MIN);
        tokio::pin!(calm);
        loop {
            tokio::select! {
                () = &mut calm => break,
                change = changes.message() => if !matches!(change, Ok(Some(_))) {
                    return Ok(StreamEnd::of(change.err()));
                },
            }
        }
    }
}
