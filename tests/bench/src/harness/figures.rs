//! What a benchmark prints: figures for people, or one JSON object a line.

use anyhow::{Context, Result, bail, ensure};
use std::process::{Command, Stdio};

/// The figures of one benchmark.
#[derive(Debug)]
pub(crate) struct Figures {
    bench: &'static str,
    json: bool,
    /// What each figure's name ends in.
    suffix: &'static str,
}

impl Figures {
    pub(crate) fn new(bench: &'static str, json: bool) -> Self {
        Self { bench, json, suffix: "" }
    }

    /// The same, with this at the end of each figure's name.
    pub(crate) fn with_suffix(&self, suffix: &'static str) -> Self {
        Self { bench: self.bench, json: self.json, suffix }
    }

    /// Prints one figure; a ratio has the unit "1".
    pub(crate) fn print(&self, figure: &str, value: f64, unit: &str) {
        let value = (value * 1000.0).round() / 1000.0;
        let figure = format!("{figure}{}", self.suffix);
        if self.json {
            println!("{}", serde_json::json!({ "bench": self.bench, "figure": figure, "value": value, "unit": unit }));
        } else {
            println!("{:<16} {figure:<36} {value:>12.3} {unit}", self.bench);
        }
    }

    /// Runs a script that prints one figure per line: its name, its value and its unit.
    pub(crate) fn print_output_of(&self, script: &mut Command) -> Result<()> {
        script.env("TMPDIR", tempfile::env::temp_dir()).stderr(Stdio::inherit());
        let output = script.output().context("start the script")?;
        ensure!(output.status.success(), "the script failed: {}", output.status);
        for line in String::from_utf8(output.stdout)?.lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            let [figure, value, unit] = words[..] else { bail!("the script printed no figure: {line}") };
            self.print(figure, value.parse().with_context(|| format!("read {line}"))?, unit);
        }
        Ok(())
    }
}

pub(crate) fn median(values: &mut [f64]) -> f64 {
    percentile(values, 0.5)
}

/// The measurement below which this part of all lies.
pub(crate) fn percentile(values: &mut [f64], part: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    let index = ((values.len() as f64 - 1.0) * part).round() as usize;
    values.get(index).copied().unwrap_or(f64::NAN)
}
