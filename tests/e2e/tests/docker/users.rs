//! What a user with only the permission `docker` can do, and what that user cannot see or reach.

use anyhow::{Result, ensure};
use e2e::{
    cluster::{Security, running::Running},
    docker::{Client, Pool, PoolPlan, TEST_HOST},
};
use proffer_proto::v1::{Budget, SetBudgetsRequest, owner_service_client::OwnerServiceClient};

const NAMES: &str = "docker ps --all --format '{{.Names}}' | sort | xargs";
const NEEDS_PRIVILEGED: &str = "lacks the permission privileged";

/// Sends the body of a refused build only after the whole answer, and prints the status.
const LATE_UPLOAD: &str = r#"python3 -c '
import os, socket
client = socket.socket(socket.AF_UNIX)
client.connect(os.environ["DOCKER_HOST"].removeprefix("unix://"))
client.sendall(b"POST /build?networkmode=host HTTP/1.1\r\nConnection: close\r\nContent-Length: 4000000\r\n\r\nx")
answer = client.makefile().read()
client.sendall(bytes(3999999))
print(answer.split()[1])'"#;

/// `data` belongs to root, so the service only works with the image's own user.
const PROJECT: &str = r#"
version: "2.4"
services:
  db:
    image: ${IMAGE}
    command: sh -c 'echo secret >/data/row && exec httpd -f -p 5432 -h /data'
    volumes: [data:/data]
    restart: unless-stopped
    mem_limit: 64m
    logging: {options: {max-size: 1m}}
  web:
    build: {context: ., args: [IMAGE]}
    command: sh -c 'until wget -q -O /tmp/row http://db:5432/row; do sleep 0.1; done; exec httpd -f -p 80 -h /tmp'
    ports: ["8000:80"]
    depends_on: [db]
    tmpfs: /tmp
    cap_drop: [NET_RAW]
volumes:
  data:
"#;

#[harness::test]
async fn a_user_runs_a_compose_file_and_reaches_neither_other_users_nor_the_machine() -> Result<()> {
    e2e::require_pool!(Program("/usr/bin/docker-compose"));
    let mut pool = PoolPlan { security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let ann = pool.user("ann", "docker").await?;
    let joe = pool.user("joe", "docker").await?;
    ann.write("shop/docker-compose.yml", PROJECT)?;
    ann.write("shop/Dockerfile", "ARG IMAGE\nFROM $IMAGE\nRUN touch /built\n")?;
    ann.run("cd shop; /usr/bin/docker-compose up -d").await?;
    ann.eventually(&format!("curl -fsS http://{TEST_HOST}:8000/row"), "secret").await?;

    joe.run("docker run -d --name own -v /var/run/docker.sock:/var/run/docker.sock $IMAGE sleep 600").await?;
    others_are_hidden(&ann, &joe).await?;
    the_machine_is_out_of_reach(&joe).await?;

    // The other user's tag does not change what this one runs.
    joe.run("docker exec own touch /replaced; docker commit own $IMAGE; docker run --rm $IMAGE ls /replaced").await?;
    ann.fails("docker run --rm $IMAGE ls /replaced", 1, "No such file").await?;

    joe.run("docker rm -f own; docker system prune --force --all --volumes").await?;
    ann.prints(NAMES, "shop_db_1 shop_web_1").await?;
    ann.run("cd shop; /usr/bin/docker-compose down --timeout 0 --volumes").await?;
    pool.claims_are(&[]).await
}

#[harness::test]
async fn users_prune_only_their_own_volumes_and_use_only_the_memory_that_they_claim() -> Result<()> {
    e2e::require_pool!();
    let plan = PoolPlan { agents: 1, security: Security::Secured, ..PoolPlan::default() };
    let mut pool = PoolPlan { front: "--mem-limit claim --wait 10s", ..plan }.start().await?;
    let ann = pool.user("ann", "docker").await?;
    let joe = pool.user("joe", "docker").await?;
    // Side by side, because a container without room is only refused after the front's wait.
    tokio::try_join!(volumes_and_memory_are_limited(&pool, &ann), containers_count_for_the_budget(&pool, &joe))?;
    Ok(())
}

async fn containers_count_for_the_budget(pool: &Pool, joe: &Client) -> Result<()> {
    // As the batch framework does for its policy.
    let users = [("joe".to_owned(), Budget { mem_milli: Some(300_000), ..Budget::default() })].into();
    let request = SetBudgetsRequest { framework: "batch".to_owned(), users, ..SetBudgetsRequest::default() };
    OwnerServiceClient::new(pool.cluster.auth.channel(&pool.cluster.address).await?).set_budgets(request).await?;
    let warning = "proffer run --docker own -- true 2>&1 | grep -c 'tasks do not get the image own' || true";
    joe.prints(warning, "0").await?;
    joe.prints(&format!("echo FROM $IMAGE | docker build -q -t own - >&2; {warning}"), "1").await?;
    joe.run("docker run -d --memory 200m $IMAGE sleep 600").await?;
    let why = "joe may hold mem:300 in all frameworks together, and has mem:100 of that left";
    joe.fails("echo FROM $IMAGE | docker build --memory 200m -", 1, why).await?;
    joe.fails("docker run --memory 200m $IMAGE true", 125, why).await.map(drop)
}

async fn volumes_and_memory_are_limited(pool: &Pool, ann: &Client) -> Result<()> {
    let admin = &pool.docker;
    let engine = pool.engine(0);
    let limit = "docker inspect -f '{{.HostConfig.Memory}}' made";
    ann.prints(&format!("docker create --name made -v /a $IMAGE true >&2; {limit}"), "268435456").await?;
    ann.fails("docker update --memory 1g --memory-swap 1g --memory-reservation 64m made", 1, "cannot raise").await?;
    ann.fails("docker create --memory 100g --memory-reservation 64m $IMAGE true", 1, "102400 MiB").await?;

    // The second container shares /a, and has two volumes of its own.
    let commit = "docker commit --change 'VOLUME /a /b' made data";
    ann.run(&format!("{commit}; docker create --name next --volumes-from made --mount target=/c data true")).await?;
    ann.run("docker rm made next").await?;
    let count = "docker volume ls -q | wc -l";
    let of_ann = engine.run("docker volume ls -q | sed -n 1p").await?;
    engine.run("docker volume create").await?;
    admin.prints(&format!("docker create --name made -v /a -v {of_ann}:/b $IMAGE true >&2; {limit}"), "0").await?;
    engine.prints(count, "5").await?;
    admin.run("docker rm made; docker volume prune -f").await?;
    engine.prints(count, "4").await?;
    ann.run("docker volume prune -f --filter label=other").await?;
    engine.prints(count, "4").await?;
    ann.run("docker volume prune -f").await?;
    engine.prints(count, "1").await
}

#[harness::test]
async fn tasks_reach_only_their_owners_networks_and_images_which_a_purge_removes() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan { agents: 1, security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let ann = pool.user("ann", "docker,framework:lab").await?;
    let joe = pool.user("joe", "docker,framework:lab").await?;
    let admin = pool.docker.clone();
    let engine = pool.engine(0);
    ann.run("docker network create --internal back; docker create --name db --network back -v data:/d $IMAGE true")
        .await?;
    let id = ann.run("docker commit db own").await?;
    let name = engine.run(&format!("docker inspect -f '{{{{index .RepoTags 0}}}}' {id}")).await?;
    for options in ["$IMAGE --network back", &name, &id] {
        let line = format!("proffer run --cpus 0.1 --docker {options} -- true");
        ann.run(&line).await?;
        joe.fails(&format!("{line} || exit 1"), 1, "belongs to another user").await?;
    }
    // The sandbox of such a task is staged until its container has started.
    let write = "sh -c 'echo kept >/out/file; cat $PROFFER_SANDBOX/out/file'";
    joe.prints(&format!("proffer run --cpus 0.1 --docker $IMAGE --volume ./out:/out -- {write}"), "kept").await?;

    let left = "user ann is removed\nleft: container db\nleft: network back\nleft: volume data";
    admin.prints("proffer user remove ann", left).await?;
    std::fs::rename(pool.cluster.home().join("ann"), pool.cluster.home().join("first-ann"))?;
    pool.user("ann", "docker").await?.prints("docker ps -aq; docker volume ls -q", "").await?;
    admin.run("proffer user remove ann~1 --purge").await?;
    engine.prints("docker ps -aq; docker volume ls -q; docker network ls -q --filter type=custom", "").await
}

async fn others_are_hidden(ann: &Client, joe: &Client) -> Result<()> {
    let id = ann.run("docker inspect --format '{{.Id}}' shop_db_1").await?;
    let agent = ann.run("docker inspect --format '{{.Node.Name}}' shop_db_1").await?;
    joe.prints(NAMES, "own").await?;
    joe.prints("docker volume ls -q; docker network ls -q --filter type=custom", "").await?;
    for reference in ["shop_db_1", &id] {
        for command in ["container inspect _", "logs _", "exec _ true", "stop _", "rename _ mine", "commit _"] {
            joe.fails(&format!("docker {}", command.replace('_', reference)), 1, "No such container").await?;
        }
    }
    let network = ann.run("docker network inspect --format '{{.Id}}' shop_default").await?;
    for (option, name) in [
        ("--volumes-from ", id.as_str()),
        ("--network container:", &id),
        ("--pid container:", &id),
        ("--ipc container:", &id),
        ("--link ", "shop_db_1"),
        ("--network ", "shop_default"),
        ("--network ", &network),
        ("--mount target=/data,source=", "shop_data"),
    ] {
        joe.fails(&format!("docker run -e constraint:node=={agent} {option}{name} $IMAGE true"), 125, name).await?;
    }
    joe.fails("docker network connect shop_default own", 1, "not found").await?;

    let exec = post(ann, "/containers/shop_db_1/exec", r#"{"Cmd": ["true"]}"#).await?;
    let exec = serde_json::from_str::<serde_json::Value>(&exec)?["Id"].as_str().unwrap_or_default().to_owned();
    let refused = post(joe, &format!("/exec/{exec}/start"), r#"{"Detach": true}"#).await?;
    ensure!(refused.contains("No such exec instance"), "{refused}");
    ensure!(post(ann, &format!("/exec/{exec}/start"), r#"{"Detach": true}"#).await?.is_empty());

    // The socket in a container leads to the pool, with the rights of the container's owner.
    let socket =
        "pid=$(docker inspect -f '{{.State.Pid}}' own); export DOCKER_HOST=unix:///proc/$pid/root/var/run/docker.sock";
    joe.prints(&format!("{socket}; {NAMES}"), "own").await?;
    joe.fails(&format!("{socket}; docker run -v $HOME:/host $IMAGE true"), 125, NEEDS_PRIVILEGED).await?;
    joe.fails(&format!("{socket}; docker run --privileged $IMAGE true"), 125, NEEDS_PRIVILEGED).await.map(drop)
}

async fn the_machine_is_out_of_reach(joe: &Client) -> Result<()> {
    for option in [
        "--privileged",
        "--network host",
        "--pid host",
        "--cap-add SYS_ADMIN",
        "--device /dev/null",
        "--security-opt systempaths=unconfined",
        "-v /:/host",
        "--mount type=bind,source=/proc,target=/host",
        "--mount target=/host,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=$HOME",
    ] {
        joe.fails(&format!("docker run --rm {option} $IMAGE true"), 125, NEEDS_PRIVILEGED).await?;
    }
    for command in [
        "docker exec --privileged own true",
        "docker volume create --opt type=none --opt o=bind --opt device=$HOME host",
        "docker network create --driver macvlan outside",
        "echo FROM $IMAGE | docker build --network host -",
    ] {
        joe.fails(command, 1, NEEDS_PRIVILEGED).await?;
    }
    joe.prints(LATE_UPLOAD, "403").await?;
    // The engine would accept this spelling, and a HostConfig in the start of an old version.
    let refused = post(joe, "/containers/create", r#"{"image": "'$IMAGE'", "privileged": true}"#).await?;
    ensure!(refused.contains(NEEDS_PRIVILEGED), "{refused}");
    joe.run("docker create --name old $IMAGE true").await?;
    post(joe, "/v1.23/containers/old/start", r#"{"Privileged": true}"#).await?;
    joe.prints("docker wait old; docker inspect -f '{{.HostConfig.Privileged}}' old", "0\nfalse").await
}

async fn post(client: &Client, path: &str, body: &str) -> Result<String> {
    let curl = "curl -sS --unix-socket ${DOCKER_HOST#unix://} -H 'Content-Type: application/json'";
    client.run(&format!("{curl} -d '{body}' http://docker{path}")).await
}
