//! Elapsed time and CPU time per element of a run.
//!
//! CPU time is that of the whole machine, because the kernel's own threads do a part of the work.

use super::figures::{Figures, median};
use anyhow::{Context, Result, bail};
use std::time::Instant;

/// The unit of `/proc/stat`.
const TICK_MS: f64 = 10.0;

#[derive(Debug)]
pub(crate) struct Stopwatch {
    start: Instant,
    ticks: Ticks,
}

/// The result of one run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    per_second: f64,
    cpu_ms: f64,
    idle_ms: f64,
}

/// The time of all cores since the machine started.
#[derive(Debug, PartialEq)]
struct Ticks {
    busy: f64,
    idle: f64,
}

impl Stopwatch {
    pub(crate) fn start() -> Result<Self> {
        Ok(Self { ticks: Ticks::now()?, start: Instant::now() })
    }

    pub(crate) fn stop(self, elements: usize) -> Result<Timing> {
        let seconds = self.start.elapsed().as_secs_f64();
        let ticks = Ticks::now()?;
        let elements = elements as f64;
        Ok(Timing {
            per_second: elements / seconds,
            cpu_ms: (ticks.busy - self.ticks.busy) * TICK_MS / elements,
            idle_ms: (ticks.idle - self.ticks.idle) * TICK_MS / elements,
        })
    }
}

/// Prints the medians of these runs, and returns that of the rate.
pub(crate) fn print_medians(figures: &Figures, name: &str, runs: &[Timing]) -> f64 {
    let of = |part: fn(&Timing) -> f64| median(&mut runs.iter().map(part).collect::<Vec<_>>());
    let rate = of(|run| run.per_second);
    figures.print(&format!("{name}_per_second"), rate, "1/s");
    figures.print(&format!("{name}_cpu_per_element"), of(|run| run.cpu_ms), "ms");
    figures.print(&format!("{name}_idle_per_element"), of(|run| run.idle_ms), "ms");
    rate
}

impl Ticks {
    fn now() -> Result<Self> {
        Self::parse(&std::fs::read_to_string("/proc/stat").context("read /proc/stat")?)
    }

    fn parse(stat: &str) -> Result<Self> {
        let line = stat.lines().next().unwrap_or_default();
        let numbers = line.split_ascii_whitespace().skip(1).map(str::parse).collect::<Result<Vec<f64>, _>>()?;
        let [user, nice, system, idle, iowait, irq, softirq, ..] = numbers[..] else {
            bail!("/proc/stat begins with an unknown line: {line}")
        };
        Ok(Self { busy: user + nice + system + irq + softirq, idle: idle + iowait })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_for_the_disk_is_idle_time_and_stolen_time_is_not_counted() {
        let ticks = Ticks::parse("cpu  1 2 4 8 16 32 64 128 0 0\ncpu0 1 1 1 1 1 1 1 1 0 0\n").unwrap();
        assert_eq!(ticks, Ticks { busy: 103.0, idle: 24.0 });
    }
}
