//! The packaged units, with all roles on one machine.

use anyhow::Result;
use e2e::site::Site;

async fn run_as_root(script: &str) -> Result<()> {
    let root = Site::start().await?.add("control1", "10.0.0.5").await?;
    std::fs::write(root.home().join("test.sh"), [include_str!("../../../../packaging/checks.sh"), script].concat())?;
    root.run("bash -eu test.sh").await.map(drop)
}

#[harness::test]
async fn a_control_machine_is_also_a_load_balancer_and_an_agent() -> Result<()> {
    run_as_root(include_str!("control.sh")).await
}

#[harness::test]
async fn tasks_run_under_the_ids_of_their_owners() -> Result<()> {
    run_as_root(include_str!("owners.sh")).await
}
