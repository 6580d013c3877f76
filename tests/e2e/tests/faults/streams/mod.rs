//! No command that waits or streams exits with 0 unless its work is done, whatever breaks in the middle.

mod expiry;
mod lasting;
mod lasting_rows;
mod outages;
mod round;
mod rows;

use anyhow::{Result, ensure};
use e2e::{
    cluster::{Cluster, Plan, Security, running::Running},
    docker::{Engines, PoolPlan},
    process::Process,
    roles::{batch::Batch, marathon::Marathon},
    wait::until,
};
use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGTERM};
use proffer_proto::v1::{AgentRecord, AgentState};
use round::Round;
use std::{env, os::unix::fs::symlink, path::Path, process::Command};

/// One agent for all work, and one to drain. Only the second has disk, and only the first has room for a usual task.
async fn cluster() -> Result<Cluster> {
    let mut plan = Plan::agents(1, "cpus:32;mem:65536;disk:50");
    plan.agents.push(["--hostname", "small", "--resources", "cpus:0.05;mem:64;disk:100"].map(str::to_owned).into());
    Plan { security: Security::Open, proxied: true, ..plan }.start().await
}

#[harness::test]
async fn no_cut_command_of_proffer_or_slurm_reports_success() -> Result<()> {
    let mut cluster = cluster().await?;
    let home = cluster.home().to_owned();
    let master = cluster.address.clone();
    let mut marathon = Marathon::start("marathon", &home, cluster.binary(), &master, &[]).await?;
    let mut batch = Batch::start(&cluster).await?;
    symlink(cluster.binary(), batch.links.join("proffer"))?;
    let path = format!("{}:{}", batch.links.display(), env::var("PATH")?);
    let agent = cluster
        .list_agents()
        .await?
        .into_iter()
        .find(|agent| agent.info.as_ref().is_some_and(|info| info.hostname != "small"))
        .map(|agent| agent.id);
    let start = |name: &str, script: &Path| {
        let mut bash = Command::new("bash");
        bash.env("AGENT", agent.as_deref().unwrap_or_default());
        Process::spawn(name, &home, bash.arg(script).env("PATH", &path).env("PROFFER_MASTER", &master))
    };
    let mut found = Vec::new();
    for (target, signal) in
        [("servers", SIGKILL), ("servers", SIGTERM), ("link", SIGKILL), ("agent", SIGKILL), ("agent", SIGTERM)]
    {
        let mut round = Round::new(&home, &format!("{target}-{signal}").to_lowercase())?;
        // All at once could overload a small machine until commands time out.
        for rows in rows::CLUSTER.chunks(8) {
            round.begin(rows, start).await?;
        }
        marathon.process.stop().await?;
        round.begin(rows::CLUSTER_FROZEN, start).await?;
        if target == "servers" {
            marathon.process.signal(signal)?;
            batch.process.signal(signal)?;
        }
        marathon.process.signal(SIGCONT)?;
        match target {
            "servers" => {
                tokio::try_join!(cluster.restart_master_with(signal), marathon.process.ended(), batch.process.ended())?;
                marathon.start_again().await?;
                batch = Batch::start_without_links(&cluster).await?;
            }
            "link" => {
                cluster.links[0].drop_connections();
                let is_away = |agent: &AgentRecord| agent.state() != AgentState::Connected;
                until("the agent is away", async || cluster.list_agents().await.ok()?.into_iter().find(is_away))
                    .await?;
                cluster.links[0].heal();
            }
            _ => {
                cluster.agents[0].signal(signal)?;
                cluster.agents[0].ended().await?;
                cluster.agents[0] = cluster.start_agent(0)?;
            }
        }
        cluster.connected().await?;
        found.extend(round.false_successes().await?);
    }
    ensure!(found.is_empty(), "these exited with 0:\n{}", found.join("\n"));
    Ok(())
}

#[harness::test]
async fn no_cut_command_of_docker_reports_success() -> Result<()> {
    e2e::require_pool!();
    let plan =
        PoolPlan { agents: 1, security: Security::Secured, engines: Engines::LiveRestore, ..PoolPlan::default() };
    let mut pool = plan.start().await?;
    let docker = pool.docker.with("DOCKER_BUILDKIT", "0");
    docker.eventually("docker images --format '{{.Repository}}'", "proffer-test/busybox").await?;
    docker.run("docker run --name made $IMAGE busybox truncate -s 24000000 /large; docker commit made large").await?;
    let mut found = Vec::new();
    for (target, signal) in [("front", SIGKILL), ("front", SIGTERM), ("tunnel", SIGKILL), ("engine", SIGKILL)] {
        let mut round = Round::new(&docker.directory, &format!("{target}-{signal}").to_lowercase())?;
        let shared = round.directory.display();
        docker
            .run(&format!("docker run -d --name box --network none -v {shared}:{shared} large sh {shared}/work.sh"))
            .await?;
        round.begin(rows::DOCKER, |name, script| docker.start(name, &format!("bash {}", script.display()))).await?;
        match target {
            "front" => {
                pool.front.signal(signal)?;
                pool.front.ended().await?;
                pool.start_front().await?;
            }
            "tunnel" => pool.kill_node_executor(0).await?,
            _ => pool.engines[0].restart(signal).await?,
        }
        docker.eventually("docker exec box echo back", "back").await?;
        found.extend(round.false_successes().await?);
        docker.run("docker rm -f $(docker ps -aq)").await?;
    }
    ensure!(found.is_empty(), "these exited with 0:\n{}", found.join("\n"));
    Ok(())
}
