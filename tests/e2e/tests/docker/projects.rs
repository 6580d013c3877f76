//! A developer's real project: several networks, files of their own machine, and a registry.

use crate::docker::steps::step;
use anyhow::Result;
use e2e::{cluster::Security, docker::PoolPlan, external::docker_engine::Kind, require_pool};

#[harness::test]
async fn a_developer_runs_a_project_with_own_files_and_pushes_its_image() -> Result<()> {
    require_pool!(Program("micromamba"), Program("docker-registry"));
    let plan = PoolPlan { security: Security::Secured, plugins: true, ..PoolPlan::default() };
    let mut pool = PoolPlan { kinds: &[Kind::Installed, Kind::Containerd], ..plan }.start().await?;
    let client = pool.user("ann", "developer").await?;
    for name in ["up", "edit", "single_files_stay_files", "push", "like_an_engine", "remove_all"] {
        step(&client, "projects.sh", name).await?;
    }
    step(&pool.docker, "projects.sh", "as_administrator").await?;
    pool.claims_are(&[]).await
}
