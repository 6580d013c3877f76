//! From a tenfold load to the moment at which the app asks for more instances, with the agents' default interval.

use super::start_marathon;
use crate::harness::{
    clusters,
    figures::{Figures, median, percentile},
};
use anyhow::{Result, ensure};
use e2e::roles::{
    balancer::{Balancer, web},
    marathon::Api,
};
use futures::future::try_join_all;
use serde_json::{Value, json};
use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};
use tokio::time::{interval, sleep};

/// How often agents measure. The runs are spread over this time, so that one is near the worst case.
const USAGE_INTERVAL: Duration = Duration::from_secs(10);

/// Keeps a processor busy for the share of the time that a file names.
const WORKER: &str = "
import sys, time
while True:
    began, share = time.process_time(), float(open(sys.argv[1]).read() or 0)
    while time.process_time() - began < share / 4: pass
    time.sleep((1 - share) / 4)
";

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let mut plan = clusters::plan(1, "cpus:64;mem:8192;ports:[31000-31999]");
    plan.agents[0].extend(["--hostname", "127.0.0.1"].map(str::to_owned));
    let cluster = plan.start().await?;
    let marathon = start_marathon(&cluster, &[]).await?;
    let api = &marathon.api;
    let directory = cluster.directory.path();
    let balancer = Balancer::start(directory, cluster.binary(), &api.address).await?;
    let mut requests = Vec::new();
    for run in 0..runs {
        requests.push(by_requests(api, &balancer, run).await?);
    }
    let cpu = try_join_all((0..runs).map(|run| by_cpu(api, directory, run, run as f64 / runs as f64))).await?;
    for (name, mut seconds) in [("requests", requests), ("cpu", cpu)] {
        figures.print(&format!("scale_up_by_{name}_s"), median(&mut seconds), "s");
        figures.print(&format!("scale_up_by_{name}_s_max"), percentile(&mut seconds, 1.0), "s");
    }
    Ok(())
}

/// From 5 to 50 requests per second, with a target of 10.
async fn by_requests(api: &Api, balancer: &Balancer, run: usize) -> Result<f64> {
    let name = format!("requests{run}");
    let mut app = web(&name, "1", 1);
    app["autoscale"] = json!({"maxInstances": 2, "requestsPerSecond": 10});
    api.post("/v2/apps", &app).await?;
    balancer.served_by(&format!("/{name}"), 1).await?;
    let client = reqwest::Client::new();
    let page = format!("http://127.0.0.1:{}/", balancer.http);
    let load = async |per_second: u32| -> Result<f64> {
        let mut pace = interval(Duration::from_secs(1) / per_second);
        loop {
            pace.tick().await;
            client.get(&page).header("host", format!("{name}.org")).send().await?.error_for_status()?;
        }
    };
    tokio::select! {
        failed = load(5) => return failed,
        measured = is_measured(api, &name) => measured?,
    }
    tokio::select! {
        failed = load(50) => failed,
        seconds = grows(api, &name) => seconds,
    }
}

/// From 5% to 50% of the instance's CPUs, with a target of 15%.
async fn by_cpu(api: &Api, directory: &Path, run: usize, phase: f64) -> Result<f64> {
    let name = format!("cpu{run}");
    let share = directory.join(&name);
    fs::write(&share, "0.01")?;
    let app = json!({"id": name, "args": ["python3", "-c", WORKER, share], "cpus": 0.2, "mem": 64,
                     "autoscale": {"maxInstances": 2, "cpuPercent": 15}});
    api.post("/v2/apps", &app).await?;
    is_measured(api, &name).await?;
    sleep(USAGE_INTERVAL.mul_f64(phase)).await;
    fs::write(&share, "0.1")?;
    grows(api, &name).await
}

async fn is_measured(api: &Api, name: &str) -> Result<()> {
    let has_number = |why: &Value| why["scaling"][1].as_str()?.contains("in total").then_some(());
    api.shows("the load is measured", &format!("/v2/explain/{name}"), has_number).await
}

/// Seconds until the app wants a second instance.
async fn grows(api: &Api, name: &str) -> Result<f64> {
    let start = Instant::now();
    let path = format!("/v2/apps/{name}");
    ensure!(api.get(&path).await?["app"]["instances"] == 1, "{name} has grown before its load did");
    api.shows("the app grows", &path, |answer| (answer["app"]["instances"] == 2).then_some(())).await?;
    Ok(start.elapsed().as_secs_f64())
}
