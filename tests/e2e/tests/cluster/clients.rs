//! Clients of other languages, based on gRPC's C core.

use anyhow::{Context, Result};
use e2e::{cluster::Plan, external::python::interpreter};
use std::path::Path;
use tokio::process::Command;

#[harness::test]
async fn executors_in_python_reach_the_agents_socket_without_options() -> Result<()> {
    let home = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/python");
    let python = interpreter(&home.join("requirements.txt"))?;
    let cluster = Plan::agents(1, "cpus:1;mem:256").start().await?;
    let socket = cluster.agent_directory(0).join("agent.sock");
    let output =
        Command::new(python).arg(home.join("executor.py")).arg(socket).output().await.context("start Python")?;
    let answer = String::from_utf8_lossy(&output.stdout).into_owned();
    // The agent read the request and refused it, rather than the connection.
    assert!(answer.starts_with("INVALID_ARGUMENT "), "{answer}{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
