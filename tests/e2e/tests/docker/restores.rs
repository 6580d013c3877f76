//! The front's backup is restored while an agent with later containers is cut off.

use anyhow::Result;
use e2e::{cluster::running::Running, docker::PoolPlan};

const NAMES: &str = "docker ps --format '{{.Names}}' | sed 's/-renamed-.*/-renamed/' | LC_ALL=C sort | xargs";

#[harness::test]
async fn a_container_that_the_backup_lacks_is_neither_missing_nor_doubled() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan::default().start().await?;
    let run = "docker run -d --name web -e constraint:node";
    pool.docker.run("proffer backup create backup | grep 'master, docker'").await?;
    pool.docker.run(&format!("{run}==node2 -v rows:/data $IMAGE sleep 600; docker exec web touch /data/row")).await?;

    pool.kill_front().await?;
    pool.network.cut(&pool.machines[1])?;
    let directory = pool.cluster.home().join("docker");
    pool.docker.run(&format!("proffer backup restore backup --docker-dir {}", directory.display())).await?;
    pool.start_front().await?;
    for removal in ["docker rm -f web", "docker volume rm -f rows", "docker network rm shop"] {
        pool.docker.fails(removal, 1, "agent node2 has not reported since a backup was restored").await?;
    }
    pool.docker.fails("docker run --rm -v rows:/data $IMAGE true", 125, "cannot tell where volume rows is").await?;
    let new = pool.docker.run(&format!("{run}==node1 $IMAGE sleep 600")).await?;

    pool.network.reconnect(&pool.machines[1])?;
    pool.docker.eventually(NAMES, "web web-renamed").await?;
    pool.engine(1).eventually(NAMES, "web-renamed").await?;
    pool.docker.prints("docker inspect --format '{{.Id}}' web", &new).await?;
    pool.docker.prints("docker run --rm -v rows:/data $IMAGE ls /data", "row").await?;
    pool.docker.fails("docker rm other", 1, "No such container").await.map(drop)
}
