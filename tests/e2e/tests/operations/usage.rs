//! The memory, descriptors and disk space of each server over time.

use crate::operations::machine::Machine;
use anyhow::{Context, Result};
use std::{collections::BTreeMap, fmt, time::Duration};

/// The table has about this many of the samples.
const COLUMNS: usize = 10;

#[derive(Default)]
pub(crate) struct Usage {
    times: Vec<Duration>,
    /// The samples of each machine's server and measure.
    rows: BTreeMap<String, BTreeMap<Duration, u64>>,
}

impl Usage {
    pub(crate) async fn sample(&mut self, time: Duration, machines: &[Machine]) -> Result<()> {
        self.times.push(time);
        for Machine { shell, .. } in machines {
            for line in shell.run(include_str!("programs/usage")).await?.lines() {
                let (name, amount) = line.split_once('\t').context("no amount")?;
                let row = self.rows.entry(format!("{} {name}", shell.machine)).or_default();
                *row.entry(time).or_default() += amount.parse::<u64>()?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for Usage {
    fn fmt(&self, output: &mut fmt::Formatter<'_>) -> fmt::Result {
        let times = self.times.iter().rev().step_by(self.times.len().div_ceil(COLUMNS).max(1)).rev();
        write!(output, "{:40}", "minute")?;
        times.clone().try_for_each(|time| write!(output, "{:9}", time.as_secs() / 60))?;
        for (name, row) in &self.rows {
            write!(output, "\n{name:40}")?;
            times.clone().try_for_each(|time| write!(output, "{:9}", row.get(time).unwrap_or(&0)))?;
        }
        Ok(())
    }
}
