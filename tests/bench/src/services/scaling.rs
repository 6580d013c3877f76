//! From no instance to many, as real processes on one agent; against what a framework launches there that does nothing
//! else.

use super::{app, start_marathon};
use crate::harness::{
    clusters,
    feeder::{Feeder, Until},
    figures::{Figures, median},
};
use anyhow::Result;
use e2e::cluster::Cluster;
use proffer_framework::{Scalar, task};
use serde_json::json;
use std::time::{Duration, Instant};

/// Processes.
const INSTANCES: u32 = 200;

/// Between two looks at how many run: short beside what is measured, and long beside what a look costs.
const LOOK: Duration = Duration::from_millis(5);

pub(super) async fn measure(figures: &Figures, runs: usize) -> Result<()> {
    let mut scaled = Vec::new();
    let mut launched = Vec::new();
    for _ in 0..runs {
        launched.push(launch().await?);
        scaled.push(scale().await?);
    }
    let scaled = median(&mut scaled);
    let launched = median(&mut launched);
    figures.print("scale_up_per_second", scaled, "1/s");
    figures.print("launches_per_second", launched, "1/s");
    figures.print("scale_up_ratio_to_launches", scaled / launched, "1");
    Ok(())
}

async fn cluster() -> Result<Cluster> {
    clusters::plan(1, &format!("cpus:{INSTANCES};mem:8192;ports:[31000-31999]")).start().await
}

/// Processes per second from the request to the last that runs.
async fn scale() -> Result<f64> {
    let cluster = cluster().await?;
    let marathon = start_marathon(&cluster, &[]).await?;
    let api = &marathon.api;
    api.post("/v2/apps", &app("/web", 0)).await?;
    api.settles().await?;
    let start = Instant::now();
    api.put("/v2/apps/web", &json!({"instances": INSTANCES})).await?;
    while api.get("/v2/apps").await?["apps"][0]["tasksRunning"] != INSTANCES {
        tokio::time::sleep(LOOK).await;
    }
    let rate = f64::from(INSTANCES) / start.elapsed().as_secs_f64();
    drop(marathon);
    clusters::end(cluster);
    Ok(rate)
}

/// Processes per second from the first offer to the last that runs.
async fn launch() -> Result<f64> {
    let cluster = cluster().await?;
    let sleeper = |index| task(format!("t{index}")).command(["sleep", "1000"]).mem(16);
    let feeder = Feeder::new(INSTANCES as usize, Scalar::from_milli(100), Until::Running, sleeper);
    let rate = feeder.run(&cluster.address).await?.rate();
    clusters::end(cluster);
    Ok(rate)
}
