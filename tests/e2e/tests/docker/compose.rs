//! One project with a build, a volume, a health check and a published port, under both generations of Compose.

use crate::docker::steps::step;
use anyhow::Result;
use e2e::{
    cluster::Security,
    docker::{Client, Pool, PoolPlan},
    require_pool,
};

#[harness::test]
async fn compose_1_runs_a_project_and_a_second_up_changes_nothing() -> Result<()> {
    // Debian 13 has Compose 2 under the same name, without this Python package.
    require_pool!(Program("/usr/bin/docker-compose"), File("/usr/lib/python3/dist-packages/compose"));
    let pool = PoolPlan::default().start().await?;
    let client = pool.docker.with("COMPOSE", "/usr/bin/docker-compose");
    run_project(&pool, &client, ["shop_db_1", "shop_web_1", "shop_worker_1"]).await
}

#[harness::test]
async fn current_compose_does_the_same_for_a_user_who_may_only_use_docker() -> Result<()> {
    require_pool!(Program("micromamba"));
    let mut pool = PoolPlan { security: Security::Secured, plugins: true, ..PoolPlan::default() }.start().await?;
    let client = pool.user("alice", "docker").await?.with("COMPOSE", "docker compose");
    run_project(&pool, &client, ["shop-db-1", "shop-web-1", "shop-worker-1"]).await?;
    // BuildKit needs the permission `privileged`.
    step(&pool.docker, "compose.sh", "bake").await.map(drop)
}

async fn run_project(pool: &Pool, client: &Client, containers: [&str; 3]) -> Result<()> {
    step(client, "compose.sh", "up").await?;
    pool.claims_are(&containers).await?;
    for name in ["up_again", "scale_and_run", "interrupt", "up_after_prune", "down"] {
        step(client, "compose.sh", name).await?;
    }
    pool.claims_are(&[]).await
}
