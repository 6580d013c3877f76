//! `bench compare BINARY`: the same benchmarks with two binaries in turns, so that both meet the same state of the
//! machine. Schedulers and simulated agents are those of this program for both.

use crate::harness::{clusters, figures::median};
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::{
    path::Path,
    process::{Command, Stdio},
};

/// One figure of a benchmark, with the values of all runs.
#[derive(Debug)]
struct Row {
    figure: String,
    unit: String,
    /// Of the current binary, and of the other one.
    values: [Vec<f64>; 2],
}

pub(crate) fn run(other: &Path, names: &[String], runs: usize, zookeeper: bool, json: bool) -> Result<()> {
    let other = other.canonicalize().with_context(|| format!("find {}", other.display()))?;
    let binaries = [clusters::binary()?.canonicalize().context("find the current binary")?, other];
    eprintln!("bench: current is {}, other is {}", binaries[0].display(), binaries[1].display());
    if !json {
        println!(
            "{:<16} {:<32} {:>12} {:>12} {:<4} {:>13}  RANGE OF PAIRS",
            "BENCH", "FIGURE", "CURRENT", "OTHER", "", "CURRENT/OTHER"
        );
    }
    for name in names {
        let mut rows = Vec::new();
        for run in 0..runs {
            // The binaries take turns going first, so that a machine that slows down favours neither.
            for side in [run % 2, 1 - run % 2] {
                add(&mut rows, side, &run_once(name, &binaries[side], zookeeper)?)?;
            }
        }
        for row in &rows {
            println!("{}", row.line(name, json));
        }
    }
    Ok(())
}

/// Runs one benchmark once, in a process of its own, and returns its lines of JSON.
fn run_once(name: &str, binary: &Path, zookeeper: bool) -> Result<String> {
    let mut command = Command::new(std::env::current_exe().context("find this program")?);
    command.args([name, "--json", "--runs=1", "--compared", "--directory"]).arg(tempfile::env::temp_dir());
    command.args(zookeeper.then_some("--zk")).env("PROFFER_TEST_BINARY", binary).stderr(Stdio::inherit());
    let output = command.output().context("start a benchmark")?;
    ensure!(output.status.success(), "{name} failed with {}", binary.display());
    Ok(String::from_utf8(output.stdout)?)
}

fn add(rows: &mut Vec<Row>, side: usize, lines: &str) -> Result<()> {
    for line in lines.lines() {
        let fields: Value = serde_json::from_str(line).with_context(|| format!("read {line}"))?;
        let text = |key: &str| fields[key].as_str().unwrap_or_default().to_owned();
        let index = rows.iter().position(|row| fields["figure"] == row.figure).unwrap_or(rows.len());
        if index == rows.len() {
            rows.push(Row { figure: text("figure"), unit: text("unit"), values: [Vec::new(), Vec::new()] });
        }
        rows[index].values[side].push(fields["value"].as_f64().unwrap_or(f64::NAN));
    }
    Ok(())
}

impl Row {
    fn line(&self, bench: &str, json: bool) -> String {
        let Self { figure, unit, values } = self;
        let [current, other] = values.clone().map(|mut values| (!values.is_empty()).then(|| median(&mut values)));
        let ratio = current.zip(other).map(|(current, other)| rounded_ratio(current, other));
        let range = self.range_of_ratios();
        if json {
            let line = json!({
                "bench": bench, "figure": figure, "current": current, "other": other, "ratio": ratio, "range": range,
                "unit": unit,
            });
            return line.to_string();
        }
        let [current, other] =
            [current, other].map(|value| value.map_or("-".to_owned(), |value| format!("{value:.3}")));
        let ratio = ratio.map_or("left out: one binary lacks this feature".to_owned(), |ratio| format!("{ratio:.3}"));
        let range = range.map(|[lowest, highest]| format!("  {lowest:.3} to {highest:.3}")).unwrap_or_default();
        format!("{bench:<16} {figure:<32} {current:>12} {other:>12} {unit:<4} {ratio:>13}{range}")
    }

    /// The lowest and the highest ratio of two runs that followed each other. It shows the noise of the machine.
    fn range_of_ratios(&self) -> Option<[f64; 2]> {
        let [current, other] = &self.values;
        let ratios = current.iter().zip(other).map(|(current, other)| rounded_ratio(*current, *other));
        Some([ratios.clone().reduce(f64::min)?, ratios.reduce(f64::max)?])
    }
}

fn rounded_ratio(current: f64, other: f64) -> f64 {
    (current / other * 1000.0).round() / 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medians_are_compared_and_missing_figures_are_named() {
        let line = |figure: &str, value: f64| json!({"figure": figure, "value": value, "unit": "1/s"}).to_string();
        let mut rows = Vec::new();
        for (current, other) in [(9.0, 1.0), (6.0, 3.0), (1.0, 4.0)] {
            add(&mut rows, 0, &[line("plain", current), line("tls", 5.0)].join("\n")).unwrap();
            add(&mut rows, 1, &line("plain", other)).unwrap();
        }
        let lines: Vec<String> = rows.iter().map(|row| row.line("offers", false)).collect();
        let lines: Vec<String> =
            lines.iter().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(
            lines,
            [
                "offers plain 6.000 3.000 1/s 2.000 0.250 to 9.000",
                "offers tls 5.000 - 1/s left out: one binary lacks this feature"
            ]
        );
    }
}
