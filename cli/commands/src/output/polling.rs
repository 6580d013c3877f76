//! Prints a list that a server returns, once or repeatedly.

use crate::output::{Listed, Output};
use anyhow::Result;
use proffer_client::outage::Outage;
use serde_json::Value;
use std::{process::ExitCode, time::Duration};
use tokio::time::sleep;

/// How often a watched list is looked at.
const POLL: Duration = Duration::from_secs(1);

/// Why a list cannot be had.
pub(crate) trait RetryableError: std::error::Error + Send + Sync + 'static {
    /// Whether it may be otherwise in a moment.
    fn is_passing(&self) -> bool;
}

/// Shows a list, and with `watch` again whenever it changed. `server` is who is asked, for people.
pub(crate) async fn show<T: Listed, E: RetryableError>(
    output: Output,
    watch: bool,
    server: &str,
    fetch: impl AsyncFn() -> Result<Vec<T>, E>,
) -> Result<ExitCode> {
    if !watch {
        output.list(&fetch().await?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut shown = None;
    let mut outage = Outage::unlimited();
    loop {
        match fetch().await {
            Ok(list) => {
                outage.end();
                let now: Vec<Value> = list.iter().map(Listed::json).collect();
                if shown.as_ref() != Some(&now) {
                    output.refresh(&list)?;
                    shown = Some(now);
                }
            }
            // The first answer has shown that the address is right, so the command waits for the server.
            Err(error) if shown.is_some() && error.is_passing() => super::outage::report(&mut outage, server),
            Err(error) => return Err(error.into()),
        }
        sleep(POLL).await;
    }
}
