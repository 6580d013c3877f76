//! Containers that refer to each other, to ports and to directories, and lists that are merged from several agents.

use anyhow::Result;
use e2e::docker::{Client, PoolPlan, TEST_HOST};
use nix::sys::signal::Signal;

/// The newest first.
const NAMES: &str = "docker ps --format '{{.Names}}'";

#[harness::test]
async fn containers_find_their_neighbours_and_are_listed_as_one_engine_would() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan::default().start().await?;
    let docker = pool.docker.clone();
    docker.write("context/Dockerfile", "ARG IMAGE\nFROM $IMAGE\nEXPOSE 80\nVOLUME /www\nLABEL proffer.sandbox=/\n")?;
    docker
        .run(
            "docker build --build-arg IMAGE -t site context
             docker run -d --name web -P -e constraint:node==node2 site sh -c 'echo web >/www/name; httpd -f -h /www'
             docker run -d --name idle -e constraint:node==node1 --label kind=idle $IMAGE sleep 600
             docker create --name unused -e constraint:node==node2 $IMAGE true",
        )
        .await?;
    docker.prints("docker inspect -f '{{index .Config.Labels \"proffer.sandbox\"}}' web", "").await?;
    let port = docker.run("docker port web 80 | sed -n '1s/.*://p'").await?;
    docker.eventually(&format!("curl -fsS http://{TEST_HOST}:{port}/name"), "web").await?;
    for (options, names) in [
        ("--all", "unused idle web"),
        ("--last 2", "unused idle"),
        ("--all --filter since=web", "unused idle"),
        ("--last 1 --filter before=unused", "idle"),
        ("--filter ancestor=site", "web"),
    ] {
        docker.prints(&format!("{NAMES} {options} | xargs"), names).await?;
    }
    docker.fails("docker ps --filter colour=red", 1, "colour").await?;
    neighbours_and_directories(&docker).await?;
    changes(&docker).await?;

    pool.engines[0].end(Signal::SIGKILL).await?;
    let statuses = "docker ps --filter label=kind=idle --format '{{.Names}} {{.Status}}'";
    docker.eventually(statuses, "renamed Up (agent away)").await?;
    docker.prints(&format!("{NAMES} --filter name=^web$"), "web").await?;
    docker.fails("docker logs renamed", 1, "does not answer").await?;
    docker.prints("docker exec web cat /www/name", "web").await
}

async fn neighbours_and_directories(docker: &Client) -> Result<()> {
    docker.prints("docker run --rm --volumes-from node2/web:ro $IMAGE cat /www/name", "web").await?;
    docker.prints("docker run --rm --network container:web $IMAGE wget -qO- http://127.0.0.1/name", "web").await?;
    docker.prints("docker run --rm --link web:alias $IMAGE wget -qO- http://alias/name", "web").await?;
    docker.fails("docker run --rm --link web --link idle $IMAGE true", 125, "node1").await?;
    // Compose hands an anonymous volume on like this.
    let volume = "$(docker inspect -f '{{(index .Mounts 0).Name}}' web)";
    docker.prints(&format!("docker run --rm -v {volume}:/old $IMAGE cat /old/name"), "web").await?;

    docker.prints("echo here >file; docker run --rm -v $PWD:/host:ro $IMAGE cat /host/file", "here").await?;
    docker.prints("docker run --rm -v $PWD/new:/host $IMAGE true 2>&1 | grep -c 'new, empty directory'", "1").await?;
    docker.fails("docker run --rm -v $PWD/missing/too:/host $IMAGE true", 125, "does not exist").await?;
    // The name and the port are free as soon as the client has ended.
    docker.run("for _ in 1 2 3; do docker run --rm --name once -p 8000:80 $IMAGE true; done").await.map(drop)
}

async fn changes(docker: &Client) -> Result<()> {
    docker.fails("docker rename idle web", 1, "already in use").await?;
    docker.prints("docker rename idle renamed; docker inspect -f '{{.Name}}' renamed", "/renamed").await?;
    docker.fails("docker update --cpus 2 renamed", 1, "cannot raise").await?;
    docker.run("docker update --memory 64m --memory-swap -1 --restart on-failure renamed").await?;
    docker.prints("docker inspect -f '{{.HostConfig.Memory}}' renamed", "67108864").await?;
    docker.run("docker container prune --force --filter label=kind=other; docker container inspect unused").await?;
    docker
        .run("docker container prune --force; docker create --name unused $IMAGE true; docker rm unused")
        .await
        .map(drop)
}
