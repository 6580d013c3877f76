//! A restore keeps what runs correctly, because the machines know what has happened since the backup.

use super::control_machines::status_shows;
use anyhow::Result;
use e2e::{site::Site, wait::eventually};

const DATABASE: &str = r#"proffer app add /db cmd='exec sleep 1d' cpus=0.1 mem=32 \
    'container={"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}]}'"#;

#[harness::test]
async fn a_restarted_database_keeps_running_and_a_drained_container_returns() -> Result<()> {
    let site = Site::with_cluster(1).await?;
    let admin = site.shell("root", "control1");
    let user = site.shell("ann", "laptop");
    let docker = async |words: &str| user.run(&format!("DOCKER_HOST=unix://$HOME/docker.sock docker {words}")).await;

    admin.run("proffer agent deactivate node2").await?;
    user.run("setsid -f proffer docker connect --socket docker.sock &>connect.log").await?;
    eventually(async || docker("ps").await).await?;
    docker("run -d --init --restart always --name cache busybox sleep 1d").await?;
    admin.run("proffer agent reactivate node2 && proffer agent deactivate node1").await?;
    admin.run(DATABASE).await?;

    admin.run("proffer backup create backup && proffer app restart /db && proffer agent drain --wait node1").await?;
    let before = admin.run("proffer app show /db | grep -o '^db[.][^ ]*'").await?;
    admin.run("proffer backup restore backup --control").await?;
    eventually(async || admin.run("proffer agent reactivate node1 && proffer backup release").await).await?;
    eventually(async || docker("inspect --format '{{.State.Status}}' cache | grep -x running").await).await?;
    // At first, marathon-lite lists the instance of the backup.
    eventually(async || admin.run(&format!("proffer app show /db | grep '^{before} *RUNNING'")).await).await?;
    status_shows(&site, "No problems").await.map(drop)
}
