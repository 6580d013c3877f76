//! Runs an operation at both sizes.

use anyhow::Result;
use std::{
    hint::black_box,
    sync::LazyLock,
    time::{Duration, Instant},
};

/// How much larger the second size is than the first.
const FACTOR: usize = 10;

/// Both sizes are measured [`LEAST_RUNS`] times, and again until this time has passed or there are [`MOST_RUNS`].
const TIME_BUDGET: Duration = Duration::from_secs(1);

const LEAST_RUNS: usize = 5;
const MOST_RUNS: usize = 31;

/// What one run of an operation cost. Preparations are not part of it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Cost {
    Milliseconds(f64),
    /// Bytes that are stored or sent.
    Bytes(f64),
}

impl Cost {
    /// The time that `work` takes, with the processor's caches as the preparations left them. It is never inlined, so
    /// that a profiler can tell the work from its preparations.
    #[inline(never)]
    pub fn time<T>(work: impl FnOnce() -> T) -> Self {
        let start = Instant::now();
        let result = work();
        let elapsed = start.elapsed();
        // What the work returned is dropped outside the measured time.
        drop(result);
        Self::Milliseconds(elapsed.as_secs_f64() * 1000.0)
    }

    /// The amount, in the unit of [`Cost::unit`].
    pub fn amount(self) -> f64 {
        match self {
            Self::Milliseconds(amount) | Self::Bytes(amount) => amount,
        }
    }

    pub fn unit(self) -> &'static str {
        match self {
            Self::Milliseconds(_) => "ms",
            Self::Bytes(_) => "bytes",
        }
    }
}

/// An operation whose cost grows with something.
#[derive(Debug, Clone, Copy)]
pub struct Operation {
    /// What is done, in lower case with hyphens: `drain-an-agent`.
    pub name: &'static str,
    /// What the size counts: `tasks`.
    pub size_of: &'static str,
    /// How many of them there usually are.
    pub usual: usize,
    /// Prepares a state of this size and measures the operation on it.
    pub run: fn(usize) -> Result<Cost>,
}

/// What an operation costs at both sizes.
#[derive(Debug, Clone, Copy)]
pub struct Growth {
    /// At the usual size: the median of all runs.
    pub usual: Cost,
    /// At ten times the usual size: the median of all runs.
    pub ten_times: Cost,
}

impl Growth {
    /// How many times as much the larger size costs.
    pub fn factor(self) -> f64 {
        self.ten_times.amount() / self.usual.amount().max(f64::MIN_POSITIVE)
    }
}

impl Operation {
    /// Measures both sizes in turns, so that both meet the same state of the machine.
    pub fn measure(self) -> Result<Growth> {
        // Without this run, only the larger size would wait for the system to provide fresh memory.
        (self.run)(self.usual * FACTOR)?;
        let start = Instant::now();
        let mut usual = Vec::new();
        let mut ten_times = Vec::new();
        while usual.len() < LEAST_RUNS || start.elapsed() < TIME_BUDGET && usual.len() < MOST_RUNS {
            usual.push((self.run)(self.usual)?);
            ten_times.push((self.run)(self.usual * FACTOR)?);
        }
        Ok(Growth { usual: median(usual), ten_times: median(ten_times) })
    }
}

/// Pushes the prepared state out of the processor's caches, as other work on the machine would.
pub(crate) fn empty_caches() {
    const CACHE_LINE: usize = 64;
    static BALLAST: LazyLock<Vec<u8>> = LazyLock::new(|| vec![1; 64 << 20]);
    black_box(black_box(&*BALLAST).iter().step_by(CACHE_LINE).fold(0, |sum, byte| sum ^ byte));
}

/// The middle one of at least one cost.
pub(crate) fn median(mut costs: Vec<Cost>) -> Cost {
    costs.sort_by(|one, other| one.amount().total_cmp(&other.amount()));
    costs[costs.len() / 2]
}
