//! The time of `proffer --version`, from its start to its end, in turns with that of `true`.

use crate::harness::{
    clusters::{self, size},
    figures::{Figures, median},
};
use anyhow::{Context, Result, ensure};
use std::{
    process::{Command, Stdio},
    time::Instant,
};

/// Calls of each program per run.
const CALLS: usize = size(200);

pub(crate) fn run(figures: &Figures, runs: usize) -> Result<()> {
    let binary = clusters::binary()?;
    let mut versions = Vec::new();
    let mut floors = Vec::new();
    for _ in 0..runs * CALLS {
        floors.push(milliseconds(&mut Command::new("/bin/true"))?);
        versions.push(milliseconds(Command::new(&binary).arg("--version"))?);
    }
    let version = median(&mut versions);
    let floor = median(&mut floors);
    figures.print("version", version, "ms");
    figures.print("floor", floor, "ms");
    figures.print("ratio_to_floor", version / floor, "1");
    Ok(())
}

fn milliseconds(command: &mut Command) -> Result<f64> {
    let start = Instant::now();
    let status = command.stdout(Stdio::null()).status().with_context(|| format!("start {command:?}"))?;
    let elapsed = start.elapsed();
    ensure!(status.success(), "{command:?}: {status}");
    Ok(elapsed.as_secs_f64() * 1000.0)
}
