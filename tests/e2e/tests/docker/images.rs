//! Images, networks and volumes over two engines.

use anyhow::Result;
use e2e::{
    cluster::{Security, running::Running},
    docker::{Client, Pool, PoolPlan},
    process::Process,
    roles::marathon::Marathon,
};
use nix::sys::signal::Signal;
use serde_json::json;
use std::path::Path;

/// Prints the file `/version` of an image on both agents.
pub(crate) async fn both_run(docker: &Client, image: &str, version: &str) -> Result<()> {
    let run = |node| format!("docker run --rm --network none -e constraint:node=={node} {image} cat /version");
    let first = run("node1");
    let second = run("node2");
    tokio::try_join!(docker.prints(&first, version), docker.prints(&second, version)).map(drop)
}

pub(crate) async fn build(docker: &Client, base: &str, version: &str, flags: &str) -> Result<String> {
    docker.write("context/Dockerfile", &format!("FROM {base}\nCOPY version /\n"))?;
    docker.write("context/version", version)?;
    docker.run(&format!("DOCKER_BUILDKIT=0 docker build {flags} context")).await
}

/// Each machine gets the same registry at `localhost:5000`, the only place where an engine accepts one without TLS.
pub(crate) async fn registry(pool: &Pool) -> Result<Vec<Process>> {
    let directory = &pool.docker.directory;
    let storage = json!({"filesystem": {"rootdirectory": directory.join("registry")}});
    let settings = json!({"version": "0.1", "storage": storage, "http": {"addr": "0.0.0.0:5000"}});
    pool.docker.write("registry.yml", &settings.to_string())?;
    let arguments = ["serve".to_owned(), directory.join("registry.yml").display().to_string()];
    let mut processes = Vec::new();
    for machine in &pool.machines {
        let name = format!("registry-{}", machine.name);
        processes.push(machine.start(&name, directory, Path::new("docker-registry"), &arguments, &[])?);
        pool.docker.eventually(&format!(": </dev/tcp/{}/5000", machine.address), "").await?;
    }
    Ok(processes)
}

#[harness::test]
async fn every_agent_runs_the_current_image_of_a_name() -> Result<()> {
    e2e::require_pool!();
    let pool = PoolPlan::default().start().await?;
    let docker = &pool.docker;
    docker.eventually("docker images --format '{{.Repository}}'", "proffer-test/busybox").await?;

    // One of the two builds is at the later agent, and one needs its base copied.
    for node in ["node1", "node2"] {
        build(
            docker,
            "proffer-test/busybox",
            node,
            &format!("-t app -t app:{node} --build-arg constraint:node=={node}"),
        )
        .await?;
        both_run(docker, "app", node).await?;
    }
    docker.run("docker tag app:node1 app").await?;
    docker.prints("docker images -q app:latest", &docker.run("docker images -q app:node1").await?).await?;
    both_run(docker, "app", "node1").await?;

    docker
        .run("docker run --name made -e constraint:node==node2 app sh -c 'echo changed >/version'; docker commit made app")
        .await?;
    both_run(docker, "app", "changed").await?;
    docker
        .run("docker rm made; docker save app >app.tar; docker rmi app app:node1 app:node2; docker image prune -f")
        .await?;
    docker.prints("for engine in $ENGINE1 $ENGINE2; do docker -H $engine images -q app; done", "").await?;
    docker.fails("docker rmi app", 1, "No such image: app").await?;
    docker
        .prints(
            "docker load -q <app.tar | sort",
            "Loaded image: app:latest\nLoaded image: app:node1\nLoaded image: app:node2",
        )
        .await?;
    both_run(docker, &docker.run("docker images -q app:node2").await?, "node2").await
}

#[harness::test]
async fn an_outdated_copy_never_replaces_an_image_whose_engine_is_down() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan { security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let alice = pool.user("alice", "docker").await?;
    let admin = pool.docker.clone();
    let ready = "docker info | grep -c 'ready, Docker'";
    let base = "proffer-test/busybox";
    let at_first = "--build-arg constraint:node==node1";
    build(&admin, base, "old", "-t app -t shared -t removed --build-arg constraint:node==node2").await?;
    both_run(&admin, "removed", "old").await?;
    build(&admin, base, "new", &format!("-t app {at_first}")).await?;
    build(&alice, base, "own", &format!("-t shared {at_first}")).await?;

    pool.kill_front().await?;
    pool.engines[0].end(Signal::SIGTERM).await?;
    pool.start_front().await?;
    admin.eventually(ready, "1").await?;
    admin.fails("docker run --pull never app true", 125, "is on agent node1").await?;
    admin.fails("echo FROM app | DOCKER_BUILDKIT=0 docker build -", 1, "is on agent node1").await?;
    alice.fails("docker run --pull never shared true", 125, "is on agent node1").await?;
    admin.run("docker rmi removed; docker tag shared app").await?;

    pool.engines[0].start_again().await?;
    admin.eventually(ready, "2").await?;
    admin.fails("docker run --pull never removed true", 125, "No such image").await?;
    admin.prints("docker images -q removed", "").await?;
    both_run(&admin, "app", "old").await?;
    both_run(&alice, "shared", "own").await
}

#[harness::test]
async fn an_app_keeps_its_image_when_the_tag_moves() -> Result<()> {
    e2e::require_pool!(Program("docker-registry"));
    let pool = PoolPlan::default().start().await?;
    let _registry = registry(&pool).await?;
    let cluster = &pool.cluster;
    let docker = &pool.docker;
    let _marathon = Marathon::start("marathon", cluster.home(), cluster.binary(), &cluster.address, &[]).await?;
    let first = pool.engine(0);
    let name = "localhost:5000/app";
    let app = json!({"id": "/web", "cmd": "cat /version; echo; exec sleep 600", "cpus": 1.5, "mem": 32, "portDefinitions": [],
        "container": {"type": "DOCKER", "docker": {"image": name}}});
    docker.write("app.json", &app.to_string())?;
    // Three instances need both agents. One of them lacks the first image, or has the second under its tag.
    for (version, change) in [("one", "apply -f app.json"), ("two", "app scale /web 3")] {
        build(&first, "proffer-test/busybox", version, &format!("-t {name}")).await?;
        first.run(&format!("docker push {name}; proffer {change}")).await?;
    }
    docker.eventually("proffer logs /web | sed 's/.* //' | xargs", "one one one").await
}

#[harness::test]
async fn users_cannot_replace_shared_images_or_those_of_others() -> Result<()> {
    e2e::require_pool!(Program("docker-registry"));
    let mut pool = PoolPlan { security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let _registry = registry(&pool).await?;
    let alice = pool.user("alice", "docker").await?;
    let bob = pool.user("bob", "docker").await?;
    let admin = &pool.docker;
    let name = "localhost:5000/app";
    admin.eventually("docker images --format '{{.Repository}}'", "proffer-test/busybox").await?;
    build(admin, "proffer-test/busybox", "shared", &format!("-t {name}")).await?;
    alice.fails(&format!("docker pull {name}"), 1, "did not come from a registry").await?;
    admin.run(&format!("docker push {name}; docker rmi {name}")).await?;
    // This pulls it.
    bob.prints(&format!("docker run --rm {name} cat /version"), "shared").await?;
    bob.run(&format!("docker pull {name}")).await?;
    bob.fails(&format!("docker rmi {name}"), 1, "needs the permission privileged").await?;
    let shared = admin.run(&format!("docker images -q {name}")).await?;

    let printed = build(&alice, "proffer-test/busybox", "alice", "-t base").await?;
    assert!(printed.contains("Successfully tagged base:latest"), "{printed}");
    let own = build(&alice, "base", "alice", "-q -t derived").await?;
    assert_eq!(build(&alice, "base", "alice", "-q -t derived").await?, own, "the second build uses the cache");
    for replace in [
        format!("docker tag derived {name}"),
        format!("docker save {name} >app.tar; docker rmi {name}; gzip <app.tar | docker load"),
        format!("docker create --name made derived true; docker commit made {name}"),
        format!("docker export made | docker import - {name}; docker rm made"),
    ] {
        alice.run(&replace).await?;
        assert_ne!(alice.run(&format!("docker images -q {name}")).await?, shared, "{replace}");
        admin.prints(&format!("docker images -q {name}"), &shared).await?;
    }
    both_run(&alice, name, "alice").await?;
    both_run(&bob, name, "shared").await?;
    alice.fails("echo no archive | docker load", 1, "no valid tar").await?;

    let list = "docker images --format '{{.Repository}}' | sort | xargs";
    // In the containerd store, the loaded image has an id of its own, and stays without a tag.
    alice.run("docker image prune -f").await?;
    alice.prints(list, "base derived localhost:5000/app proffer-test/busybox").await?;
    bob.prints(list, "localhost:5000/app proffer-test/busybox").await?;
    for reference in ["derived", "proffer.invalid/alice/derived", &own] {
        bob.fails(&format!("docker tag {reference} mine"), 1, "No such image").await?;
    }
    alice.prints(&format!("docker pull {name} >&2; docker images -q {name}"), &shared).await?;
    bob.run("docker image prune -af").await?;
    alice.prints("docker inspect -f '{{.RepoTags}}' derived", "[derived:latest]").await?;
    alice.run("docker image prune -af").await?;
    admin.prints(&format!("docker image prune -f >/dev/null; {list}"), "localhost:5000/app proffer-test/busybox").await
}

#[harness::test]
async fn networks_and_volumes_stay_with_their_first_container() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan { security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let docker = pool.user("alice", "docker").await?;
    let on_engines = "for engine in $ENGINE1 $ENGINE2; do \
                      docker -H $engine volume ls -q; docker -H $engine network ls -f type=custom --format '{{.Name}}'; \
                      echo .; done | xargs";
    docker.eventually("docker images --format '{{.Repository}}'", "proffer-test/busybox").await?;
    let id = docker.run("docker network create --label a=b net").await?;
    docker.run("docker volume create data; docker network create spare; docker volume create node1/chosen").await?;
    docker.prints(on_engines, "chosen . .").await?;

    docker.run("docker run -d --name db -e constraint:node==node2 -v data:/mnt -v /tmp $IMAGE sleep 600").await?;
    docker.run("docker exec db sh -c 'echo kept >/mnt/file'; docker network connect --alias store net db").await?;
    docker.run("docker run --rm --network net $IMAGE ping -c 1 store").await?;
    docker.prints("docker run --rm -v data:/mnt $IMAGE cat /mnt/file", "kept").await?;
    docker.fails("docker run --rm -v data:/a -v chosen:/b $IMAGE true", 125, "chosen is on node1").await?;
    docker
        .prints("docker network inspect -f '{{.Id}} {{range .Containers}}{{.Name}}{{end}}' net", &format!("{id} db"))
        .await?;
    docker.prints("docker network ls --no-trunc -q -f label=a=b", &id).await?;
    docker.prints("docker network ls --format '{{.Name}}' | xargs", "bridge host net none spare").await?;
    docker.fails("docker network rm net", 1, "active endpoints").await?;
    docker.fails("docker volume rm data", 1, "volume is in use").await?;
    docker.prints("docker network prune -f | xargs", "Deleted Networks: spare").await?;

    // Compose hands anonymous volumes on by name.
    let anonymous = "$(docker inspect -f '{{range .Mounts}}{{if eq .Destination \"/tmp\"}}{{.Name}}{{end}}{{end}}' db)";
    docker.run(&format!("docker run --rm --network net -v {anonymous}:/tmp $IMAGE true")).await?;

    // The engine would connect the container to whichever network has the name by then.
    docker.run("docker network create gone; docker create --name late --network gone $IMAGE true").await?;
    docker.run("docker network disconnect gone late; docker network rm gone").await?;
    let error = docker.fails("docker start late", 1, "not found").await?;
    assert!(error.contains("because it was removed"), "the request has reached the engine: {error}");

    // These belong to another framework.
    pool.engine(0).run("docker volume create foreign; docker network create foreign").await?;
    docker.run("docker network create foreign").await?;
    for flag in ["-v foreign:/mnt", "--network foreign"] {
        docker
            .fails(&format!("docker run --rm -e constraint:node==node1 {flag} $IMAGE true"), 125, "not yours")
            .await?;
    }
    docker.run("docker network disconnect net db; docker network rm net foreign; docker rm -f db").await?;
    docker.run("docker volume rm data; docker volume rm -f missing foreign chosen; docker volume prune -f").await?;
    docker.prints("docker volume ls -q", "").await?;
    docker.prints(on_engines, "foreign foreign . .").await?;
    docker.fails("docker network create -d overlay wide", 1, "docker swarm init").await.map(drop)
}
