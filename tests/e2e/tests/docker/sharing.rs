//! Containers share one small agent with another framework.

use anyhow::Result;
use e2e::docker::PoolPlan;

const SERVICE: &str = "-m 700m -l com.docker.compose.project=shop -l com.docker.compose.service=db $IMAGE sleep 600";

#[harness::test]
async fn a_container_keeps_its_room_through_restarts_and_updates() -> Result<()> {
    e2e::require_pool!();
    let pool = PoolPlan { agents: 1, resources: "cpus:2;mem:1024", ..PoolPlan::default() }.start().await?;
    let docker = &pool.docker;
    let id = docker.run(&format!("docker run -d --name db {SERVICE}")).await?;
    let _rival = docker.start("rival", "proffer run --name rival --cpus 1 --mem 700 -- sleep 600")?;
    docker.eventually("proffer frameworks | grep -c rival", "1").await?;

    docker.run("for _ in 1 2 3; do docker restart -t 0 db; done").await?;
    pool.claims_are(&["db"]).await?;

    // These are the calls of Compose.
    let new = format!("{id:.12}_db");
    docker.run(&format!("docker create --name {new} {SERVICE}")).await?;
    docker.run(&format!("docker stop -t 0 db; docker rm db; docker rename {new} db; docker start db")).await?;

    // The node executor stays, and holds nothing.
    docker
        .run("proffer teardown 'run rival'; docker rm --force db; proffer run --cpus 2 --mem 1024 -- true")
        .await
        .map(drop)
}
