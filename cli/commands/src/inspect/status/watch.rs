//! `proffer status --watch`.

use super::{fetch, json, text};
use crate::{master_option::MasterOption, output};
use anyhow::Result;
use proffer_framework::operator::{OperatorError, v1};
use proto_types::wording::span;
use std::{
    io::{self, IsTerminal},
    process::ExitCode,
    time::Duration,
};
use tokio::time::{sleep, timeout};

/// Between two questions to the master.
const INTERVAL: Duration = Duration::from_millis(200);

/// How long an answer may take before the status counts as outdated.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Shows the status until the user interrupts. Only the first question has to succeed.
pub(super) async fn run(master: &MasterOption, is_json: bool) -> Result<ExitCode> {
    let mut operator = master.operator();
    let mut status = fetch::status(&mut operator).await?;
    let mut screen = Screen { is_json, is_redrawn: !is_json && io::stdout().is_terminal(), shown: None };
    screen.show(&status)?;
    loop {
        sleep(INTERVAL).await;
        let why = match timeout(TIMEOUT, Box::pin(fetch::status(&mut operator))).await {
            Ok(Ok(latest)) => {
                status = latest;
                screen.show(&status)?;
                continue;
            }
            Ok(Err(error)) if error.downcast_ref().is_some_and(OperatorError::is_passing) => error.to_string(),
            Ok(Err(error)) => return Err(error),
            Err(_) => format!("no leader has answered within {}", span(TIMEOUT)),
        };
        if screen.shown.take().is_some() {
            eprintln!("proffer: the status is outdated: {}; trying again", proffer_client::printable::lines(&why));
        }
    }
}

/// Prints a status unless it shows nothing new.
struct Screen {
    is_json: bool,
    is_redrawn: bool,
    shown: Option<String>,
}

impl Screen {
    fn show(&mut self, status: &v1::ClusterStatus) -> io::Result<()> {
        let text = text::status(status, proffer_client::datetime::now());
        let essence = if self.is_redrawn { text.clone() } else { text::status(&without_counters(status), 0) };
        if self.shown.as_ref() == Some(&essence) {
            return Ok(());
        }
        self.shown = Some(essence);
        if self.is_json { output::raw(&json::status(status).to_string()) } else { output::redraw(&text) }
    }
}

/// The status without the numbers that change all the time in a working cluster.
fn without_counters(status: &v1::ClusterStatus) -> v1::ClusterStatus {
    let cluster = status.cluster.clone().map(|cluster| v1::Cluster { tasks_active: 0, used: Vec::new(), ..cluster });
    v1::ClusterStatus { cluster, used_cpus_milli: None, used_memory_bytes: None, ..status.clone() }
}
