//! How long a large cluster is without offers when its master fails over.

mod core;
pub(crate) mod election;
mod network;
pub(crate) mod scale;
pub(crate) mod simulated;

use crate::harness::{
    clusters::{self, Masters},
    figures::{Figures, median},
};
use anyhow::Result;

/// The masters' flags. The schedulers hold their offers, and would get no further ones after the first had expired.
/// On a slow machine, the agents' first registration with TLS takes longer than the default timeout.
const FLAGS: [&str; 4] = ["--zk-session-timeout", "6s", "--offer-timeout", "1h"];

/// Measures the core alone, inside this program.
pub(crate) fn run_core(figures: &Figures, runs: usize) -> Result<()> {
    let mut core_seconds = Vec::new();
    for _ in 0..runs {
        core_seconds.push(core::seconds()?);
    }
    figures.print("core_seconds", median(&mut core_seconds), "s");
    Ok(())
}

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let plain = network::run(Masters::start(1, &FLAGS).await?, runs).await?;
    figures.print("seconds", plain.last, "s");
    figures.print("seconds_to_first_offer", plain.first, "s");
    if !clusters::has_tls()? {
        return Ok(());
    }
    let secured = network::run(Masters::start_secured(&FLAGS).await?, runs).await?;
    figures.print("seconds_tls", secured.last, "s");
    figures.print("seconds_to_first_offer_tls", secured.first, "s");
    figures.print("ratio_tls_to_plain", secured.last / plain.last, "1");
    Ok(())
}
