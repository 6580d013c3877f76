//! Clients from PyPI, unmodified: the package `marathon`, and the command line of DC/OS.

use anyhow::{Context, Result, ensure};
use e2e::{cluster::Plan, external::python::interpreter, roles::marathon::Marathon};
use std::{path::Path, process::Stdio};
use tokio::process::Command;

#[harness::test]
async fn every_call_of_marathons_clients_is_answered_as_they_expect() -> Result<()> {
    let calls = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/marathon/python");
    let python = interpreter(&calls.join("requirements.txt"))?;
    let mut plan = Plan::agents(2, "cpus:4;mem:2048;ports:[31000-31999]");
    for (index, flags) in plan.agents.iter_mut().enumerate() {
        flags.extend(["--hostname".to_owned(), format!("agent{index}")]);
    }
    let cluster = plan.start().await?;
    let marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &[]).await?;
    let tokens = cluster.auth.tokens().context("the cluster is secured")?;
    let authorities = cluster.directory.path().join("authorities.pem");
    std::fs::write(&authorities, &tokens.authorities)?;
    let mut command = Command::new(python);
    command
        .args(["-W", "ignore"])
        .arg(&calls)
        .env("MARATHON", format!("https://{}", marathon.api.address))
        .env("REQUESTS_CA_BUNDLE", authorities)
        .envs(cluster.auth.environment())
        .env("PYTHONDONTWRITEBYTECODE", "1");
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await.context("start Python")?;
    ensure!(output.status.success(), "{}\n{}", output.status, String::from_utf8_lossy(&output.stderr));
    Ok(())
}
