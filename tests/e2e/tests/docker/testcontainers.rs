//! Testcontainers for Python, from PyPI.

use crate::docker::steps::{file, step};
use anyhow::Result;
use e2e::{docker::PoolPlan, external::python::interpreter, require_pool};

#[harness::test]
async fn a_suite_reaches_its_containers_and_the_reaper_cleans_both_agents() -> Result<()> {
    require_pool!();
    let python = interpreter(&file("requirements.txt"))?;
    let pool = PoolPlan::default().start().await?;
    let client = pool.docker.with("PYTHON", &python.display().to_string());
    for name in ["without_ryuk", "build_reaper", "with_ryuk"] {
        step(&client, "testcontainers.sh", name).await?;
    }
    pool.claims_are(&[]).await
}
