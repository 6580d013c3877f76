//! How soon a busy Python pool leaves half of the cluster to a newcomer.

use super::{
    Figure, TASK_SECONDS, lengths,
    setup::{CPUS, ENDLESS, Setup},
};
use anyhow::Result;
use e2e::wait::until;
use std::{
    iter::repeat_n,
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
};

const PACKAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../frameworks/python");
const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/sharing/pool.py");

const SHORT_CALL_SECONDS: f64 = 0.5;
/// Enough calls to outlast the measurement.
const BACKLOG: usize = 10_000;

pub(super) fn interpreter() -> Result<&'static Path> {
    static INSTALLED: OnceLock<PathBuf> = OnceLock::new();
    if let Some(python) = INSTALLED.get() {
        return Ok(python);
    }
    let python = e2e::external::python::download(&Path::new(PACKAGE).join("requirements/newest.txt"))?;
    Ok(INSTALLED.get_or_init(|| python))
}

/// A pool in the role `pool`, which is also the name of its calls.
pub(super) fn command(setup: &Setup, calls_per_round: usize, lengths: impl Iterator<Item = String>) -> Result<Command> {
    let mut command = setup.client(interpreter()?);
    command.env("PYTHONPATH", Path::new(PACKAGE).join("src"));
    command.arg(SCRIPT).arg(&setup.timeline.0).arg(calls_per_round.to_string()).args(lengths);
    Ok(command)
}

pub(super) async fn measure(seed: u64) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (name, seconds) in [("newcomer_wait", TASK_SECONDS), ("newcomer_wait_short_calls", SHORT_CALL_SECONDS)] {
        let setup = Setup::start(name).await?;
        let timeline = &setup.timeline;
        let _pool = setup.background("pool", command(&setup, BACKLOG, lengths(seed, seconds).take(BACKLOG))?)?;
        until("the pool fills the cluster", async || timeline.times("pool", "worker").get(CPUS - 1).copied()).await?;
        // The pool batches its calls only once it knows their length.
        timeline.wait_for_starts("pool", timeline.times("pool", "start").len() + CPUS).await?;
        let submitted = timeline.note("newcomer", "submit")?;
        let _map = setup.background("map", setup.map("newcomer", repeat_n(ENDLESS.to_owned(), CPUS)))?;
        figures.push((name.to_owned(), timeline.wait_since(submitted, "newcomer", CPUS / 2).await / seconds, "calls"));
    }
    Ok(figures)
}
