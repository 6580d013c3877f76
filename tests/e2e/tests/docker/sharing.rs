//! Containers share one small agent with another framework.

use anyhow::Result;
use e2e::docker::PoolPlan;

const SERVICE: &str = "-m 700m -l com.docker.compose.project=shop -l com.docker.compose.service=db $IMAGE sleep 600";

const PROJECT: &str = "
version: '2.4'
services:
  db: {image: $IMAGE, command: sleep 600, mem_limit: $MEMORY, stop_signal: KILL}
";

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

#[harness::test]
async fn compose_1_keeps_the_room_of_a_service_that_it_updates() -> Result<()> {
    e2e::require_pool!(Program("/usr/bin/docker-compose"), File("/usr/lib/python3/dist-packages/compose"));
    let pool = PoolPlan { agents: 1, resources: "cpus:2;mem:1024", ..PoolPlan::default() }.start().await?;
    let docker = pool.docker.with("COMPOSE_PROJECT_NAME", "shop");
    docker.write("docker-compose.yml", PROJECT)?;
    docker.run("MEMORY=700m /usr/bin/docker-compose up -d").await?;
    let _rival = docker.start("rival", "proffer run --name rival --cpus 1 --mem 700 -- sleep 600")?;
    docker.eventually("proffer frameworks | grep -c rival", "1").await?;
    for memory in ["600m", "800m"] {
        docker.run(&format!("MEMORY={memory} /usr/bin/docker-compose up -d")).await?;
    }
    pool.claims_are(&["shop_db_1"]).await
}

#[harness::test]
async fn a_full_agent_serves_requests_and_takes_replacements_while_it_is_active() -> Result<()> {
    e2e::require_pool!();
    let plan = PoolPlan { agents: 1, resources: "cpus:0.1;mem:700", front: "--wait 8s", ..PoolPlan::default() };
    let pool = plan.start().await?;
    let docker = &pool.docker;
    let _rival = docker.start("rival", "proffer run --name rival --cpus 0.1 --mem 700 -- sleep 600")?;
    docker.eventually("proffer tasks | grep -ci running", "1").await?;
    pool.kill_node_executor(0).await?;
    docker.eventually("docker image inspect --format '{{.Os}}' $IMAGE", "linux").await?;
    docker.run("proffer teardown 'run rival'").await?;
    pool.claims_are(&[]).await?;

    let id = docker.run(&format!("docker run -d --name db {SERVICE}")).await?;
    let create = format!("docker create --name {id:.12}_db {SERVICE}");
    docker.run("proffer agent deactivate node1").await?;
    docker.fails(&create, 1, "an operator deactivated it").await?;
    docker.run(&format!("proffer agent reactivate node1; {create}")).await?;
    docker.run(&format!("docker rm --force db; docker start {id:.12}_db")).await.map(drop)
}
