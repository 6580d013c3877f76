//! Followed output continues after an outage of a server, and a session names the server that has ended it.

use super::lasting::{command, join};
use anyhow::{Result, ensure};
use e2e::{
    cluster::manual::{ManualCluster, address, says},
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

const COUNT: &str = "i=0; while :; do i=$((i + 1)); echo line $i.; sleep 0.1; done";

/// A master, an agent and the batch framework, with job 1 counting.
async fn counting_job(site: &ManualCluster, options: &str) -> Result<[Process; 3]> {
    let master = site.found("").await?;
    let agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    let batch = join(site, "batch", "service", &format!("--listen {}", address()?)).await?;
    site.eventually("server list", |list| list.contains("batch")).await?;
    let submit = format!("job submit {options} -- {COUNT}");
    site.eventually(&submit, |id| id.ends_with('1')).await?;
    site.eventually("job list", |list| list.contains("RUNNING")).await?;
    Ok([master, agent, batch])
}

fn numbers(follower: &Process) -> Vec<usize> {
    follower.printed().lines().filter_map(|line| line.rsplit_once("line ")?.1.strip_suffix('.')?.parse().ok()).collect()
}

/// Waits for more lines than the follower has now. None may be missing or repeated.
async fn continues(follower: &Process) -> Result<()> {
    let before = numbers(follower).len();
    until("it prints more lines", async || (numbers(follower).len() > before + 20).then_some(())).await?;
    ensure!(numbers(follower).iter().zip(1..).all(|(number, expected)| *number == expected), "{}", follower.printed());
    Ok(())
}

#[harness::test]
async fn logs_of_a_job_continue_when_its_agent_returns_after_a_long_outage() -> Result<()> {
    let site = ManualCluster::new()?;
    let [_master, mut agent, _batch] = counting_job(&site, "").await?;
    let logs = command(&site, &["logs", "-f", "1"])?;
    says(&logs, "line 1.").await?;
    agent.signal(SIGKILL)?;
    agent.ended().await?;
    says(&logs, "its output continues if it can be read again").await?;
    let _agent = site.agent("agent", "")?;
    continues(&logs).await
}

#[harness::test]
async fn the_output_file_of_a_job_is_followed_while_the_master_and_the_framework_restart() -> Result<()> {
    let site = ManualCluster::new()?;
    let [mut master, _agent, mut batch] = counting_job(&site, "--output counted").await?;
    let logs = command(&site, &["job", "logs", "-f", "1"])?;
    says(&logs, "line 1.").await?;
    let session = command(&site, &["exec", "1", "--", "sh", "-c", "echo begun; sleep 3600"])?;
    says(&session, "begun").await?;
    for server in [&mut batch, &mut master] {
        server.signal(SIGTERM)?;
        server.ended().await?;
    }
    says(&session, "master").await?;
    ensure!(!session.printed().contains("agent"), "{}", session.printed());
    let _master = site.found("").await?;
    let _batch = site.start("batch", &format!("batch --listen {}", address()?))?;
    continues(&logs).await
}
