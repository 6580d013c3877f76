//! The Docker front against the engine behind it, with the same clients. One agent runs on a machine of its own.

use crate::{
    floor::engine::{self, PARALLEL},
    harness::{
        clusters::PROFILE,
        figures::{Figures, median},
    },
};
use anyhow::{Context, Result, anyhow};
use bollard::{API_DEFAULT_VERSION, Docker, models::ContainerCreateBody};
use e2e::{
    cluster::Security,
    docker::{Client, Pool, PoolPlan, TEST_HOST},
    external::image::BUSYBOX,
};
use futures::{StreamExt, TryStreamExt};
use std::time::Instant;

const IS_SMALL: bool = cfg!(debug_assertions);
const CALLS: usize = if IS_SMALL { 10 } else { 30 };
const STARTED: usize = if IS_SMALL { 20 } else { 100 };
const LISTED: usize = if IS_SMALL { 100 } else { 1000 };
const FILE_MIB: usize = if IS_SMALL { 32 } else { 512 };

/// Seconds that a client waits for an answer.
const CLIENT_TIMEOUT: u64 = 120;

pub(crate) fn run(figures: &Figures, runs: usize) -> Result<()> {
    for (security, suffix) in [(Security::Insecure, ""), (Security::Secured, "_tls")] {
        // The pool moves its thread to a private network.
        let on_own_thread = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(Box::pin(measure(&figures.with_suffix(suffix), security, runs)))
        };
        std::thread::scope(|scope| scope.spawn(on_own_thread).join())
            .map_err(|_| anyhow!("the benchmark panicked"))??;
    }
    Ok(())
}

async fn measure(figures: &Figures, security: Security, runs: usize) -> Result<()> {
    let resources = "cpus:200;mem:512000;ports:[31000-31999]";
    let pool = PoolPlan { profile: PROFILE, security, agents: 1, resources, ..PoolPlan::default() }.start().await?;

    let (front, direct) = seconds(&pool, CALLS, ["docker run --rm $IMAGE true"; 2]).await?;
    print(figures, "run", (front * 1000.0, direct * 1000.0), "ms");
    print(figures, "start", start_rates(&pool, runs).await?, "1/s");
    throughput(figures, &pool, runs).await?;

    let api = api_of(&pool.docker)?;
    let create =
        |_| api.create_container(None, ContainerCreateBody { image: Some(BUSYBOX.to_owned()), ..Default::default() });
    futures::stream::iter(0..LISTED).map(create).buffer_unordered(PARALLEL).try_collect::<Vec<_>>().await?;
    pool.docker.prints("docker ps --all --quiet | wc -l", &LISTED.to_string()).await?;
    let (front, direct) = seconds(&pool, CALLS, ["docker ps --all >/dev/null"; 2]).await?;
    print(figures, "ps", (front * 1000.0, direct * 1000.0), "ms");
    Ok(())
}

/// Containers per second through the front, and at the engine.
async fn start_rates(pool: &Pool, runs: usize) -> Result<(f64, f64)> {
    let front = api_of(&pool.docker)?;
    let direct = pool.engines[0].client()?;
    let mut rates = Vec::new();
    let mut floors = Vec::new();
    for _ in 0..runs {
        floors.push(engine::containers_per_second(&direct, BUSYBOX, STARTED).await?);
        rates.push(engine::containers_per_second(&front, BUSYBOX, STARTED).await?);
        pool.claims_are(&[]).await?;
    }
    Ok((median(&mut rates), median(&mut floors)))
}

async fn throughput(figures: &Figures, pool: &Pool, runs: usize) -> Result<()> {
    let id = pool.docker.run("docker run -d -p 8000:80 $IMAGE httpd -f -p 80 -h /tmp").await?;
    pool.docker.run(&format!("head -c {FILE_MIB}M /dev/urandom >file")).await?;
    let copy_in = format!("docker cp file {id}:/tmp");
    let copy_out = format!("docker cp {id}:/tmp/file - >/dev/null");
    let fetch = |host: &str| format!("curl --silent --show-error --fail http://{host}:8000/file >/dev/null");
    let relayed = fetch(TEST_HOST);
    let direct = fetch(&pool.machines[0].address);
    for (name, scripts) in [("cp_in", [&*copy_in; 2]), ("cp_out", [&*copy_out; 2]), ("port", [&*relayed, &*direct])] {
        let (front, direct) = seconds(pool, runs, scripts).await?;
        print(figures, name, (FILE_MIB as f64 / front, FILE_MIB as f64 / direct), "MiB/s");
    }
    pool.docker.run(&format!("docker rm --force {id}; rm file")).await.map(drop)
}

/// The median times of one script through the front, and of another at the engine. They take turns.
async fn seconds(pool: &Pool, times: usize, scripts: [&str; 2]) -> Result<(f64, f64)> {
    let mut samples = [Vec::new(), Vec::new()];
    for _ in 0..=times {
        for ((client, script), samples) in [&pool.docker, &pool.engine(0)].iter().zip(scripts).zip(&mut samples) {
            let start = Instant::now();
            client.run(script).await?;
            samples.push(start.elapsed().as_secs_f64());
        }
    }
    // The first call starts the node executor, or fills a cache.
    Ok((median(&mut samples[0][1..]), median(&mut samples[1][1..])))
}

fn print(figures: &Figures, name: &str, (front, direct): (f64, f64), unit: &str) {
    figures.print(&format!("{name}_front"), front, unit);
    figures.print(&format!("{name}_engine"), direct, unit);
    figures.print(&format!("{name}_ratio_to_engine"), front / direct, "1");
}

fn api_of(client: &Client) -> Result<Docker> {
    let connect = if client.host.starts_with("unix:") { Docker::connect_with_unix } else { Docker::connect_with_http };
    connect(&client.host, CLIENT_TIMEOUT, API_DEFAULT_VERSION)
        .map(agent_executor::docker::without_version)
        .context("connect to the front")
}
