//! Four workloads on a shared cluster, against one agent for each. It follows section 6.1 of the paper on Mesos.

use super::{
    Figure, TASK_SECONDS, in_thread, lengths, pools,
    setup::{AGENT, Setup, succeed},
};
use anyhow::{Context, Result};
use futures::future::try_join_all;
use std::{
    convert::Infallible,
    process::Command,
    time::{Duration, Instant},
};
use tokio::try_join;

/// Each is also the name of its role.
const WORKLOADS: [&str; 4] = ["small", "large", "pool", "gangs"];

const SAMPLE_EVERY: Duration = Duration::from_millis(500);

#[derive(Clone, Copy)]
enum Sharing {
    Static,
    Shared,
    /// This workload has a guarantee of one agent's resources.
    Guaranteed(&'static str),
}

struct Outcome {
    seconds: f64,
    /// For each workload, the sum of its commands' seconds.
    workloads: [f64; 4],
    allocated_percent: f64,
}

pub(super) async fn measure(seed: u64) -> Result<Vec<Figure>> {
    let start = |sharing| in_thread(move || run(sharing, seed));
    let (baseline, shared) = try_join!(start(Sharing::Static), start(Sharing::Shared))?;
    let speeds = shared.speeds(&baseline).into_iter().enumerate();
    let (worst, speed) = speeds.min_by(|one, other| one.1.total_cmp(&other.1)).context("no workload")?;
    let guaranteed = start(Sharing::Guaranteed(WORKLOADS[worst])).await?;
    let mut figures = vec![
        ("static_seconds".to_owned(), baseline.seconds, "s"),
        ("static_allocated".to_owned(), baseline.allocated_percent, "%"),
        ("shared_speed_worst".to_owned(), speed, "1"),
        ("guaranteed_speed_of_its_workload".to_owned(), guaranteed.speeds(&baseline)[worst], "1"),
    ];
    for (name, outcome) in [("shared", shared), ("guaranteed", guaranteed)] {
        figures.push((format!("{name}_allocated"), outcome.allocated_percent, "%"));
        figures.push((format!("{name}_speed_whole_run"), baseline.seconds / outcome.seconds, "1"));
        let speeds = WORKLOADS.into_iter().zip(outcome.speeds(&baseline));
        figures.extend(speeds.map(|(workload, speed)| (format!("{name}_speed_{workload}"), speed, "1")));
    }
    Ok(figures)
}

impl Outcome {
    fn speeds(&self, baseline: &Self) -> [f64; 4] {
        std::array::from_fn(|index| baseline.workloads[index] / self.workloads[index])
    }
}

async fn run(sharing: Sharing, seed: u64) -> Result<Outcome> {
    let unreserved = [AGENT; 4].map(str::to_owned);
    let (name, agents) = match sharing {
        Sharing::Static => ("static", WORKLOADS.map(|role| AGENT.replace(':', &format!("({role}):")))),
        Sharing::Shared => ("shared", unreserved),
        Sharing::Guaranteed(_) => ("guaranteed", unreserved),
    };
    let setup = Setup::start_with(name, agents, "gangs").await?;
    if let Sharing::Guaranteed(role) = sharing {
        succeed(setup.proffer(&format!("role set {role} --guarantee {AGENT}"))).await?;
    }
    let start = Instant::now();
    let mut samples = Vec::new();
    let workloads = tokio::select! {
        seconds = Box::pin(run_workloads(&setup, seed)) => seconds?,
        failed = sample_allocation(&setup, &mut samples) => match failed? {},
    };
    let allocated_percent = samples.iter().sum::<f64>() / samples.len() as f64;
    Ok(Outcome { seconds: start.elapsed().as_secs_f64(), workloads, allocated_percent })
}

async fn sample_allocation(setup: &Setup, samples: &mut Vec<f64>) -> Result<Infallible> {
    let mut pace = tokio::time::interval(SAMPLE_EVERY);
    loop {
        pace.tick().await;
        samples.push(setup.allocated_percent().await?);
    }
}

async fn run_workloads(setup: &Setup, seed: u64) -> Result<[f64; 4]> {
    let mut lengths = lengths(seed, TASK_SECONDS);
    let small = [1, 2, 8, 1, 10, 1].map(|tasks| setup.map("small", lengths.by_ref().take(tasks)));
    let [first, second] = [32; 2].map(|tasks| setup.map("large", lengths.by_ref().take(tasks)));
    let pool = pools::command(setup, 8, lengths.take(4 * 8))?;
    let gangs = ["12"; 3].map(|seconds| setup.job("gangs", "--wait --ntasks 4", seconds));
    let seconds = try_join!(
        time_at_intervals(setup, "small", small.into(), Duration::from_secs(8)),
        async { Ok(time(setup, "large", first).await? + time(setup, "large", second).await?) },
        time(setup, "pool", pool),
        time_at_intervals(setup, "gangs", gangs.into(), Duration::from_secs(16)),
    )?;
    Ok(seconds.into())
}

/// A command starts on time, even if the one before it still runs.
async fn time_at_intervals(setup: &Setup, name: &str, commands: Vec<Command>, interval: Duration) -> Result<f64> {
    let runs = commands.into_iter().zip(0_u32..).map(|(command, index)| async move {
        tokio::time::sleep(interval * index).await;
        time(setup, name, command).await
    });
    Ok(try_join_all(runs).await?.into_iter().sum())
}

async fn time(setup: &Setup, name: &str, command: Command) -> Result<f64> {
    let submitted = setup.timeline.note(name, "submit")?;
    succeed(command).await?;
    Ok(setup.timeline.note(name, "done")? - submitted)
}
