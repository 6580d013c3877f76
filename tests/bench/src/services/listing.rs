//! Everything in one answer, as load balancers ask for it.

use super::{creation::APPS, run_all};
use crate::harness::figures::{Figures, median};
use anyhow::Result;
use e2e::roles::marathon::Api;
use serde_json::json;
use std::time::Instant;

/// Instances of each app.
const INSTANCES: usize = 10;

/// Answers, of which the median is taken.
const RUNS: usize = 21;

pub(super) async fn measure(figures: &Figures, api: &Api) -> Result<()> {
    api.put("/v2/groups", &json!({"scaleBy": INSTANCES})).await?;
    api.settles().await?;
    run_all(api, (APPS * INSTANCES) as u64).await?;
    let mut times = Vec::new();
    let mut bytes = 0;
    for _ in 0..RUNS {
        let start = Instant::now();
        bytes = api.text("/v2/apps?embed=apps.tasks").await?.len();
        times.push(start.elapsed().as_secs_f64() * 1000.0);
    }
    figures.print("list_ms_of_10000_tasks", median(&mut times), "ms");
    figures.print("list_mebibytes", bytes as f64 / f64::from(1 << 20), "MiB");
    Ok(())
}
