//! A current engine, with the containerd image store on one agent and the classic store on the other.

use super::images::{both_run, build, registry};
use anyhow::{Result, ensure};
use e2e::{
    cluster::Security,
    docker::{Client, Pool, PoolPlan},
    external::docker_engine::Kind,
};

const NAME: &str = "localhost:5000/app";
const REFUSED: &str = "did not come from a registry";

#[harness::test]
async fn both_image_stores_keep_users_apart_and_share_images() -> Result<()> {
    e2e::require_pool!(Program("docker-registry"));
    let kinds = &[Kind::Containerd, Kind::Classic];
    let mut pool = PoolPlan { security: Security::Secured, kinds, ..PoolPlan::default() }.start().await?;
    let _registry = registry(&pool).await?;
    let ann = pool.user("ann", "docker").await?;
    let joe = pool.user("joe", "docker").await?;
    for (index, kind) in kinds.iter().enumerate() {
        let status = pool.engine(index).run("docker info --format '{{.DriverStatus}}'").await?;
        ensure!(status.contains("io.containerd.snapshotter") == (*kind == Kind::Containerd), "{status}");
    }
    a_pull_only_replaces_pulled_images(&pool, &ann).await?;
    private_names_stay_hidden(&pool.docker, &ann, &joe).await?;
    an_image_has_one_id(&pool).await
}

async fn a_pull_only_replaces_pulled_images(pool: &Pool, user: &Client) -> Result<()> {
    let admin = &pool.docker;
    let pull = format!("docker pull {NAME}");
    // The front sees neither the build nor the push, as if an app had pulled the image.
    build(&pool.engine(0), "proffer-test/busybox", "registry", &format!("-t {NAME}")).await?;
    pool.engine(0).run(&format!("docker push {NAME}")).await?;
    ensure!(user.run(&pull).await?.contains("Image is up to date"));

    admin.run(&format!("docker tag $IMAGE {NAME}")).await?;
    user.fails(&pull, 1, REFUSED).await?;
    admin.run(&pull).await?;
    user.run(&pull).await?;

    build(admin, "proffer-test/busybox", "local", &format!("-t {NAME} --build-arg constraint:node==node1")).await?;
    user.fails(&pull, 1, REFUSED).await?;
    both_run(user, NAME, "local").await?;
    // An engine pulls a base image that it lacks for the wanted platform.
    for (node, option, from) in [(1, "--platform linux/s390x", ""), (2, "", "--platform=linux/s390x")] {
        let build = format!("docker build {option} --build-arg constraint:node==node{node} -");
        user.run(&format!("echo FROM {from} {NAME} | DOCKER_BUILDKIT=0 {build} || true")).await?;
    }
    let (registry, rest) = NAME.split_once('/').unwrap_or_default();
    for from in [format!("{registry}/\\\n{rest}"), format!("${{A:+{NAME}}}")] {
        let dockerfile = format!("ARG A=1\nFROM --platform=linux/s390x {from}");
        user.fails(&format!("printf %s '{dockerfile}' | DOCKER_BUILDKIT=0 docker build -"), 1, "plainly").await?;
    }
    both_run(user, NAME, "local").await?;
    admin.run(&format!("docker push {NAME}")).await?;
    // Only a pull that reaches the engine reports a digest.
    ensure!(user.run(&pull).await?.contains("Digest: "));
    Ok(())
}

async fn private_names_stay_hidden(admin: &Client, ann: &Client, joe: &Client) -> Result<()> {
    ann.run("docker tag $IMAGE secret; docker save secret >saved; docker rmi secret; docker load <saved").await?;
    let stored = admin.run("docker images --format '{{.Repository}}' | grep /secret").await?;
    admin.run(&format!("docker tag {stored} published")).await?;
    let seen = joe
        .run(
            "docker create --name made published true; docker inspect published made
             get() { curl -fsS --unix-socket ${DOCKER_HOST#unix://} http://docker/$1; }
             get 'images/json?manifests=1'; get images/published/history; get 'containers/json?all=1'; get system/df
             docker events --since 10m --until $(date +%s.%N); docker save published | tar -xO --wildcards '*.json'",
        )
        .await?;
    ensure!(!seen.contains("secret") && !seen.contains("proffer.invalid"), "{seen}");
    let id = joe.run("docker inspect -f '{{.Id}}' published").await?;
    joe.fails(&format!("docker image inspect {stored}@{id}"), 1, "No such image").await.map(drop)
}

async fn an_image_has_one_id(pool: &Pool) -> Result<()> {
    let docker = &pool.docker;
    let on_first = "docker create -e constraint:node==node1";
    let commit = "docker commit $(docker create -e constraint:node==node2 $IMAGE true)";
    let id = docker.run(&format!("{commit} one")).await?;
    let untagged = docker.run(commit).await?;
    let loads = "docker events --since 10m --until $(date +%s.%N) --filter event=load | wc -l";
    let before: u32 = pool.engine(0).run(loads).await?.parse()?;
    for (name, image) in
        [("by-tag", "one"), ("again", "one"), ("by-id", &id), ("first", &untagged), ("next", &untagged)]
    {
        docker.run(&format!("{on_first} --name {name} {image} true")).await?;
    }
    pool.engine(0).prints(loads, &(before + 2).to_string()).await?;
    docker.run(&format!("docker tag one two; docker save $IMAGE {untagged} >/dev/null")).await?;
    for line in ["images -q --no-trunc one", "images -q --no-trunc two", "inspect -f '{{.Image}}' by-tag"] {
        docker.prints(&format!("docker {line}"), &id).await?;
    }
    docker.run(&format!("docker rm by-tag again by-id; docker rmi --force {id}")).await?;
    docker.prints("for engine in $ENGINE1 $ENGINE2; do docker -H $engine images -q one; done", "").await
}
