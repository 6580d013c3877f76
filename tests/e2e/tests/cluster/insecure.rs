//! Clusters whose roles run with `--insecure`.

use anyhow::Result;
use e2e::{
    clients::scheduler::{Scheduler, shell},
    cluster::{Cluster, Plan, Security, auth::own_user},
    roles::marathon::Marathon,
    wait::until,
};
use proffer_proto::v1::TaskState;
use serde_json::json;
use tokio::process::Command;

const WARNING: &str = "--insecure: everybody who can reach";

async fn start() -> Result<Cluster> {
    Plan { security: Security::Insecure, ..Plan::agents(1, "cpus:2;mem:512;ports:[31000-31099]") }.start().await
}

#[harness::test]
async fn anybody_runs_tasks_as_the_agents_user_and_operators_are_warned() -> Result<()> {
    let cluster = start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    scheduler.run(shell("t", &format!("test $(id -un) = {}", own_user()?))).await?;
    scheduler.reaches("t", TaskState::TaskFinished).await?;
    for process in [&cluster.master, &cluster.agents[0]] {
        assert!(process.printed().contains(WARNING), "{}", process.printed());
    }
    let mut status = Command::new(cluster.binary());
    let output =
        status.args(["status", "--master", &cluster.address]).envs(cluster.auth.environment()).output().await?;
    let said = String::from_utf8([output.stdout, output.stderr].concat())?;
    assert!(said.contains("--insecure"), "{said}");
    Ok(())
}

#[harness::test]
async fn anybody_deploys_apps_as_the_agents_user() -> Result<()> {
    let cluster = start().await?;
    let home = cluster.directory.path();
    let marathon = Marathon::start("marathon", home, cluster.binary(), &cluster.address, &[]).await?;
    assert!(marathon.process.printed().contains(WARNING), "{}", marathon.process.printed());
    let file = home.join("user");
    let user = own_user()?;
    let line = format!("id -un > {}; exec sleep 1000", file.display());
    marathon.api.post("/v2/apps", &json!({"id": "/app", "cmd": line, "cpus": 0.1, "mem": 16})).await?;
    until("the app runs as the agent's user", || async {
        (std::fs::read_to_string(&file).ok()?.trim() == user).then_some(())
    })
    .await
}
