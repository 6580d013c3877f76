//! What containers write into bind mounts and volumes is kept like data.

use crate::docker::steps::step;
use anyhow::Result;
use e2e::{cluster::Security, docker::PoolPlan, require_pool};
use std::{fs, os::unix::fs::PermissionsExt};

#[harness::test]
async fn compose_gives_the_same_data_as_with_a_plain_engine() -> Result<()> {
    require_pool!(Program("micromamba"));
    let mut pool = PoolPlan { security: Security::Secured, plugins: true, ..PoolPlan::default() }.start().await?;
    let client = pool.user("ann", "developer").await?;
    let (plain, front) =
        tokio::try_join!(step(&client, "copies.sh", "on_engine 1"), step(&client, "copies.sh", "on_front 1"))?;
    assert_eq!(front, plain);
    step(&client, "copies.sh", "conflicts").await.map(drop)
}

#[harness::test]
async fn a_copy_follows_its_folder_and_is_a_cache_until_a_container_changes_it() -> Result<()> {
    require_pool!();
    let mut pool = PoolPlan { security: Security::Secured, agents: 1, ..PoolPlan::default() }.start().await?;
    let client = pool.user("ann", "developer").await?;
    for name in [
        "caches",
        "removed_folders",
        "outdated_copies_are_reported",
        "removed_checkout",
        "refused_start",
        "remade_subfolder",
        "earlier_results_are_named",
        "kept_files_are_named_each_time",
    ] {
        step(&client, "copies.sh", name).await?;
    }
    Ok(())
}

#[harness::test]
async fn a_node_executor_without_root_protects_the_data_too() -> Result<()> {
    require_pool!();
    let plan = PoolPlan { security: Security::Secured, agents: 1, ..PoolPlan::default() };
    let mut pool = PoolPlan { front: "--executor-user daemon", ..plan }.start_with(open_sockets).await?;
    step(&pool.user("ann", "developer").await?, "copies.sh", "conflicts").await.map(drop)
}

fn open_sockets(engine: &e2e::external::docker_engine::Engine) -> Result<()> {
    Ok(fs::set_permissions(engine.socket(), fs::Permissions::from_mode(0o666))?)
}

#[harness::test]
async fn the_volumes_of_a_gone_agent_are_named_and_can_be_removed() -> Result<()> {
    require_pool!();
    let mut pool = PoolPlan { security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let ann = pool.user("ann", "developer").await?;
    let bob = pool.user("bob", "developer").await?;
    let operator = pool.docker.clone();
    let run = "docker run -d --name db --stop-signal KILL -v rows:/data -v logs:/logs";
    ann.run(&format!("{run} -e constraint:node==node2 $IMAGE sleep 600")).await?;
    operator
        .prints("proffer volume list | awk '$1 == \"rows\" { print $2, $4, $6, $7 }'", "node2 docker:ann in use")
        .await?;
    bob.fails("proffer volume rm rows", 1, "there is no volume rows").await?;
    let plan = operator.output("proffer agent drain --dry-run node2").await?;
    let plan = String::from_utf8(plan.stdout)?;
    assert!(plan.contains("never moves") && plan.contains("2 Docker volumes cannot move"), "{plan}");

    // A stopped container has no task, whose end would tell the front.
    ann.run("docker stop db").await?;
    pool.claims_are(&[]).await?;
    pool.cluster.kill_agent(1).await?;
    pool.kill_node_executor(1).await?;
    operator.eventually("proffer volume list | grep -c unreachable", "2").await?;
    operator.fails("proffer volume rm rows", 1, "is not connected").await?;
    operator.run("proffer agent gone node2 --yes 2>&1 | grep 'volume rows on node2'").await?;
    operator.eventually("proffer volume list | grep -c lost", "2").await?;
    ann.fails(&format!("{run} $IMAGE true"), 125, "is lost with agent node2; `docker volume rm").await?;
    ann.run("docker volume rm rows").await?;
    operator.run("proffer volume rm logs").await?;
    ann.run(&format!("{run} $IMAGE true")).await.map(drop)
}

#[harness::test]
async fn a_gone_agent_that_joins_again_has_its_volumes_and_no_unseen_containers() -> Result<()> {
    require_pool!();
    let mut pool = PoolPlan::default().start().await?;
    let docker = pool.docker.clone();
    let run = "docker run -d --name db --restart always -v rows:/data";
    docker.run(&format!("{run} -e constraint:node==node2 $IMAGE sleep 600; docker exec db touch /data/row")).await?;
    pool.cluster.kill_agent(1).await?;
    pool.kill_node_executor(1).await?;
    docker.run("proffer agent gone node2 --yes").await?;
    docker.eventually("proffer volume list | grep -c lost", "1").await?;

    pool.cluster.agent_flags(1).push("--join-anew".to_owned());
    pool.cluster.agents[1] = pool.cluster.start_agent(1)?;
    pool.engine(1).eventually("docker ps --all --quiet", "").await?;
    docker.eventually("proffer volume list | grep -c lost || true", "0").await?;
    docker.eventually(&format!("{run} $IMAGE sleep 600 >/dev/null && docker exec db ls /data"), "row").await
}
