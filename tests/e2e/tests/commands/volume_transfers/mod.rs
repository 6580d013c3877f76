//! `proffer volume export` and `import`.

mod database;
mod invalid;

use anyhow::{Context, Result, ensure};
use e2e::{cluster::Cluster, wait::WAIT_TIMEOUT};
use std::process::{Output, Stdio};
use tokio::process::{Child, Command};

/// Starts a script in the cluster's directory, as its administrator. `$P` is the program.
fn start(cluster: &Cluster, script: &str) -> Result<Child> {
    let mut command = Command::new("bash");
    command.args(["-eo", "pipefail", "-c", script]).current_dir(&cluster.directory).kill_on_drop(true);
    command.env("P", cluster.binary()).env("PROFFER_MASTER", &cluster.address).envs(cluster.auth.environment());
    command.envs([e2e::cluster::auth::logins_below(cluster.directory.path())]);
    Ok(command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?)
}

async fn ended(child: Child) -> Result<Output> {
    Ok(tokio::time::timeout(WAIT_TIMEOUT, child.wait_with_output()).await.context("a command does not end")??)
}

/// The output of a script that must succeed.
async fn run(cluster: &Cluster, script: &str) -> Result<String> {
    let output = ended(start(cluster, script)?).await?;
    ensure!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

async fn fails(cluster: &Cluster, script: &str, cause: &str) -> Result<()> {
    let output = ended(start(cluster, script)?).await?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(!output.status.success() && said.contains(cause), "{script}: {}: {said}", output.status);
    Ok(())
}
