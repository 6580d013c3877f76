//! Compose projects across machines, where the operator has joined the engines.

use anyhow::Result;
use e2e::{
    cluster::Security,
    docker::{Engines, PoolPlan},
};

const PROJECT: &str = r#"
services:
  db:
    build: .
    image: site
    command: httpd -f -p 5432 -h /mnt
    environment: ["constraint:node==node2"]
    stop_signal: SIGKILL
  web:
    image: proffer-test/busybox
    command: sleep 600
    environment: ["constraint:node==node1"]
    stop_signal: SIGKILL
networks:
  default:
    driver: overlay
"#;

#[harness::test]
async fn a_user_builds_and_runs_a_project_on_two_machines() -> Result<()> {
    e2e::require_pool!(Program("micromamba"));
    let plan = PoolPlan { security: Security::Secured, engines: Engines::Joined, plugins: true, ..PoolPlan::default() };
    let mut pool = plan.start().await?;
    let docker = pool.user("alice", "docker").await?;
    docker.write("compose.yaml", PROJECT)?;
    docker.write("Dockerfile", "FROM proffer-test/busybox\nRUN echo hello >/mnt/index.html\n")?;
    docker.write(".dockerignore", "*")?;
    docker.eventually("docker images --format '{{.Repository}}'", "proffer-test/busybox").await?;
    docker.eventually("docker network create -d overlay first >/dev/null && docker network rm first", "first").await?;
    docker.fails("docker build -t site .", 1, "set DOCKER_BUILDKIT=0").await?;

    let docker = docker.with("DOCKER_BUILDKIT", "0").with("COMPOSE_PROJECT_NAME", "shop");
    docker.run("docker compose up -d --build").await?;
    docker.prints("docker ps --format '{{.Label \"proffer.agent\"}}' | sort | xargs", "node1 node2").await?;
    docker.eventually("docker compose exec -T web wget -q -O - db:5432", "hello").await?;
    let members =
        "docker network inspect -f '{{range .Containers}}{{println .Name}}{{end}}' shop_default | sort | xargs";
    docker.prints(members, "shop-db-1 shop-web-1").await?;

    let before = docker.run("docker ps -q").await?;
    docker.prints("docker compose up -d; docker ps -q", &before).await?;
    docker.run("docker compose down").await?;
    docker.prints("docker network ls -q -f name=shop", "").await?;
    docker
        .eventually("for engine in $ENGINE1 $ENGINE2; do docker -H $engine network ls -q -f name=shop; done", "")
        .await
}
