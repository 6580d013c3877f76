//! The docker CLI.

use crate::docker::steps::step;
use anyhow::Result;
use e2e::{
    cluster::Security,
    docker::{Pool, PoolPlan},
    require_pool,
};

async fn run(pool: &Pool, name: &str) -> Result<String> {
    step(&pool.docker, "cli.sh", name).await
}

#[harness::test]
async fn containers_behave_as_on_one_engine_and_hold_claims_while_they_run() -> Result<()> {
    require_pool!(Program("script"));
    let pool = PoolPlan { security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let steps: [(&str, &[&str]); 7] = [
        ("exit_codes", &[]),
        ("input_and_terminals", &[]),
        ("detached", &["picked", "web"]),
        ("logs_exec_and_copy", &["picked", "web"]),
        ("stop", &[]),
        ("start_again", &["web"]),
        ("remove", &[]),
    ];
    for (name, claims) in steps {
        run(&pool, name).await?;
        pool.claims_are(claims).await?;
    }
    Ok(())
}

#[harness::test]
async fn a_hundred_short_containers_print_a_hundred_lines() -> Result<()> {
    require_pool!();
    let pool = PoolPlan::default().start().await?;
    let mut lines = Vec::new();
    // In parts, because each script has a time limit.
    for first in (1..100).step_by(20) {
        let printed = run(&pool, &format!("echo_lines {first} {}", first + 19)).await?;
        lines.extend(printed.lines().map(str::parse).collect::<Result<Vec<u32>, _>>()?);
    }
    lines.sort_unstable();
    assert_eq!(lines, Vec::from_iter(1..=100));
    pool.docker.eventually("docker ps --all --quiet", "").await?;
    pool.claims_are(&[]).await
}

#[harness::test]
async fn an_image_that_either_builder_makes_runs_on_both_agents() -> Result<()> {
    require_pool!(Program("micromamba"));
    let pool = PoolPlan { plugins: true, ..PoolPlan::default() }.start().await?;
    run(&pool, "build 0").await?;
    run(&pool, "build 1").await.map(drop)
}

#[harness::test]
async fn a_container_that_fits_nowhere_is_refused_with_the_reason() -> Result<()> {
    require_pool!();
    let pool = PoolPlan { front: "--wait 1s", ..PoolPlan::default() }.start().await?;
    run(&pool, "too_large").await?;
    pool.claims_are(&[]).await
}
