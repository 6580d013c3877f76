//! Services, jobs and pools on one full cluster. `docs/internals/performance.md` describes the method.

mod jobs;
mod mix;
mod pools;
mod services;
mod setup;
mod timeline;

use crate::harness::figures::{Figures, median};
use anyhow::Result;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::collections::BTreeMap;
use tokio::{runtime::Handle, try_join};

/// The mean length of tasks and calls.
const TASK_SECONDS: f64 = 4.0;

/// The name, the value and the unit of one run's figure.
type Figure = (String, f64, &'static str);

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    // The first call installs packages, which must not count for a workload.
    pools::interpreter()?;
    let mut all = BTreeMap::<_, Vec<f64>>::new();
    for seed in 0..runs as u64 {
        for (name, value, unit) in [mix::measure(seed).await?, measure_waits(seed).await?].concat() {
            all.entry((name, unit)).or_default().push(value);
        }
    }
    for ((name, unit), mut values) in all {
        figures.print(&name, median(&mut values), unit);
    }
    Ok(())
}

async fn measure_waits(seed: u64) -> Result<Vec<Figure>> {
    let (jobs, pools, loss) = try_join!(
        in_thread(move || jobs::measure(seed)),
        in_thread(move || pools::measure(seed)),
        in_thread(services::measure_agent_loss),
    )?;
    // A restart takes milliseconds, so the start of another cluster would distort it.
    let restarts = services::measure_restarts().await?;
    Ok([jobs, pools, restarts, loss].concat())
}

/// Ending a cluster blocks its thread, which must not delay the measurements of other clusters.
async fn in_thread<T: Send + 'static, F: Future<Output = Result<T>>>(
    measure: impl FnOnce() -> F + Send + 'static,
) -> Result<T> {
    tokio::task::spawn_blocking(|| Handle::current().block_on(measure())).await?
}

/// Lengths in seconds, as arguments of commands. They differ from the mean by up to a quarter.
fn lengths(seed: u64, mean: f64) -> impl Iterator<Item = String> {
    let mut random = StdRng::seed_from_u64(seed);
    std::iter::repeat_with(move || format!("{:.3}", mean * random.random_range(0.75..1.25)))
}
