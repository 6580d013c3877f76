//! `docker run` never succeeds with a part of its output.

use crate::docker::steps::step;
use anyhow::Result;
use e2e::{cluster::Security, docker::PoolPlan};
use nix::sys::signal::Signal;

#[harness::test]
async fn a_run_fails_if_the_front_dies_before_it_has_sent_all_output() -> Result<()> {
    // The machine decides how much its sockets hold, and only the rest dies with the front.
    const SIZES: &str = "500000 1500000 3000000 4500000";
    e2e::require_pool!();
    let mut pool = PoolPlan::default().start().await?;
    step(&pool.docker, "output.sh", &format!("begin {SIZES}")).await?;
    pool.kill_front().await?;
    step(&pool.docker, "output.sh", &format!("check {SIZES}")).await.map(drop)
}

#[harness::test]
async fn a_run_fails_if_connect_dies_before_it_has_sent_all_output() -> Result<()> {
    // This is more than a pipe and a Unix socket hold, and less than an engine does.
    const SIZE: &str = "900000";
    e2e::require_pool!();
    let pool = PoolPlan { security: Security::Secured, agents: 1, ..PoolPlan::default() }.start().await?;
    let directory = pool.docker.run("pwd").await?;
    let mut connect = pool.docker.start("doomed", "proffer docker connect --socket doomed.sock")?;
    let docker = pool.docker.at(&format!("unix://{directory}/doomed.sock"));
    docker.eventually("docker ps --quiet", "").await?;
    step(&docker, "output.sh", &format!("begin {SIZE}")).await?;
    connect.signal(Signal::SIGKILL)?;
    connect.ended().await?;
    step(&docker, "output.sh", &format!("check {SIZE}")).await.map(drop)
}
