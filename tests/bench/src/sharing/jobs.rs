//! Large and urgent jobs beside a `map` that takes every CPU it can get.

use super::{
    Figure, TASK_SECONDS, lengths,
    setup::{CPUS, ENDLESS, Setup, succeed},
};
use anyhow::Result;
use std::{fs, iter::repeat_n, time::Duration};

/// Enough short tasks to outlast the measurement.
const BACKLOG: usize = 1000;

const POLICY: &str = r#"
qos.urgent = { priority = 10, preempts = ["spare"] }
qos.spare.preemption.mode = "cancel"
"#;

pub(super) async fn measure(seed: u64) -> Result<Vec<Figure>> {
    Ok(vec![
        wait_among_short_tasks("whole_agent_wait", "--cpus-per-task 4", 1, seed).await?,
        wait_among_short_tasks("gang_wait", "--ntasks 8", 8, seed).await?,
        count_victims().await?,
    ])
}

async fn wait_among_short_tasks(name: &str, options: &str, tasks: usize, seed: u64) -> Result<Figure> {
    let setup = Setup::start(name).await?;
    let _map = setup.background("map", setup.map("short", lengths(seed, TASK_SECONDS).take(BACKLOG)))?;
    setup.timeline.wait_for_starts("short", 2 * CPUS).await?;
    let submitted = setup.timeline.note("job", "submit")?;
    succeed(setup.job("job", options, ENDLESS)).await?;
    Ok((name.to_owned(), setup.timeline.wait_since(submitted, "job", tasks).await / TASK_SECONDS, "task lengths"))
}

async fn count_victims() -> Result<Figure> {
    let setup = Setup::start("victims").await?;
    fs::write(setup.cluster.directory.path().join("policy.toml"), POLICY)?;
    succeed(setup.proffer("job policy apply policy.toml")).await?;
    succeed(setup.job("spare", &format!("--qos spare --array 1-{CPUS}"), ENDLESS)).await?;
    setup.timeline.wait_for_starts("spare", CPUS).await?;
    let _map = setup.background("map", setup.map("other", repeat_n(ENDLESS.to_owned(), CPUS)))?;
    // The urgent job arrives later, so the master already keeps room for the `map`.
    tokio::time::sleep(Duration::from_secs_f64(TASK_SECONDS)).await;
    setup.timeline.note("urgent", "submit")?;
    succeed(setup.job("urgent", "--qos urgent", ENDLESS)).await?;
    let started = setup.timeline.wait_for_starts("urgent", 1).await;
    let victims = started.map_or(f64::INFINITY, |_| setup.timeline.times("spare", "stop").len() as f64);
    Ok(("victims_for_one_cpu".to_owned(), victims, "jobs"))
}
