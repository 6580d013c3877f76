//! How clients get to the front: `proffer docker connect`, and the socket of `proffer up`.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Security, free_port, manual::ManualCluster, running::Running},
    docker::{Client, PoolPlan, TEST_HOST},
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal;
use std::path::Path;

const NAMES: &str = "docker ps --all --format '{{.Names}}' | sort | xargs";

/// Waits until a process has printed all that it prints at its start. Returns the client with its `DOCKER_HOST`.
async fn exported(client: &Client, process: &Process) -> Result<Client> {
    let has_started = until("it has started", async || process.printed().contains("Ctrl-C").then_some(()));
    has_started.await.with_context(|| process.printed())?;
    let printed = process.printed();
    let host = printed.lines().find_map(|line| line.split_once("export DOCKER_HOST="));
    Ok(client.at(host.with_context(|| printed.clone())?.1))
}

/// Sends Ctrl-C, after which the client's socket must be gone.
async fn interrupt(mut process: Process, client: &Client) -> Result<()> {
    process.signal(Signal::SIGINT)?;
    ensure!(process.ended().await?.success(), "{}", process.printed());
    ensure!(!Path::new(client.host.trim_start_matches("unix://")).exists(), "{} is left", client.host);
    Ok(())
}

#[harness::test]
async fn connect_waits_before_it_says_that_there_is_no_front() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let ran = site.run_as("", "docker connect").await?;
    let (notice, failure) = ran.errors.split_once('\n').with_context(|| format!("{ran:?}"))?;
    assert!(notice.contains("waiting for `proffer docker`") && notice.contains("lists no instance"), "{ran:?}");
    assert!(ran.code == Some(1) && failure.contains("start `proffer docker`"), "{ran:?}");
    Ok(())
}

#[harness::test]
async fn a_socket_carries_the_login_and_outlasts_a_restore_of_the_front() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan { security: Security::Secured, agents: 1, ..PoolPlan::default() }.start().await?;
    let administrator = pool.docker.clone();
    let version = pool.engine(0).run("docker version --format '{{.Server.Version}}'").await?;
    administrator.run(&format!("proffer agents --json | grep -A1 docker-engine | grep -F {version}")).await?;

    let token = administrator.run("proffer user add ann --may view --quiet").await?;
    let ann = administrator.with(access::token::VARIABLE, &token);
    ann.fails("proffer docker connect", 1, "lacks the permission docker").await?;
    ann.fails("proffer docker connect --front $PROFFER_MASTER", 1, "proffer docker").await?;
    administrator.run("proffer user change ann --may docker --may-not view").await?;
    administrator.fails("echo kept >file; proffer docker connect --socket file", 2, "is not a socket").await?;
    ann.eventually(&format!("curl -sk --oauth2-bearer $PROFFER_TOKEN https://{}/_ping", pool.address), "OK").await?;

    let connect = ann.start("ann", "proffer docker connect")?;
    let ann = exported(&ann, &connect).await?;
    for line in [format!("export TESTCONTAINERS_HOST_OVERRIDE={TEST_HOST}\n"), "export DOCKER_BUILDKIT=0\n".to_owned()]
    {
        assert!(connect.printed().contains(&line), "{}", connect.printed());
    }
    ann.prints("stat -c %a ${DOCKER_HOST#unix://}", "600").await?;
    // `cat` only ends after the end of the input has passed through the socket and TLS.
    ann.prints("head -c 3000000 /dev/zero | docker run --rm -i $IMAGE cat | wc -c", "3000000").await?;
    ann.run("docker volume create unused; docker run -d --name kept $IMAGE sleep 600").await?;
    ann.prints("docker inspect --format '{{index .Config.Labels \"proffer.owner\"}}' kept", "user:ann").await?;

    ann.eventually("proffer tasks --active | grep -c kept", "1").await?;

    administrator.run("proffer backup create backup | grep 'master, docker'; docker volume create later").await?;
    ann.run("docker run --rm -v rows:/data $IMAGE touch /data/row").await?;
    pool.kill_front().await?;
    let directory = pool.cluster.home().join("docker");
    administrator.run(&format!("proffer backup restore backup --docker-dir {}", directory.display())).await?;
    pool.start_front().await?;
    ann.eventually(NAMES, "kept").await?;
    ann.prints("docker volume ls --quiet | xargs", "rows unused").await?;
    ann.prints("docker run --rm -v rows:/data $IMAGE ls /data", "row").await?;
    administrator.prints("docker volume ls --quiet --filter name=later", "").await?;
    interrupt(connect, &ann).await
}

#[harness::test]
async fn up_shares_an_engine_with_another_cluster_and_leaves_nothing_there() -> Result<()> {
    e2e::require_pool!();
    let pool = PoolPlan { agents: 1, ..PoolPlan::default() }.start().await?;
    pool.docker.run("docker run -d --name foreign -v foreign:/data $IMAGE sleep 600").await?;

    let port = free_port()?;
    let socket = pool.engines[0].socket().display().to_string();
    let user = pool.docker.with("PROFFER_MASTER", &format!("127.0.0.1:{port}")).with(access::token::VARIABLE, "");
    let user = user.with("PROFFER_DOCKER_SOCKET", &socket).with("PROFFER_DNS_FORWARD", "none");
    let ports = format!("--port {port} --marathon-port 0 --batch-port 0 --http-port 0 --dns-port 0");
    let up = user.start("up", &format!("proffer up --agents 2 {ports}"))?;
    let user = exported(&user, &up).await?;
    user.prints("docker run --rm $IMAGE echo first", "first").await?;
    user.run(
        "docker network create own
         docker run -d --name db -e constraint:node==127.0.0.1 --network own $IMAGE sleep 600
         docker run -d --name web -e constraint:node==127.0.0.2 -v own:/data $IMAGE sleep 600",
    )
    .await?;
    user.prints(NAMES, "db web").await?;
    user.prints("docker info --format '{{.Containers}}'", "2").await?;
    user.eventually("proffer status | grep -c '^ *docker .*http'", "1").await?;
    pool.docker.prints(NAMES, "foreign").await?;

    // From here on, the socket needs the login that this command stores.
    user.run("proffer user add joe --may developer").await?;
    user.eventually("docker run --rm $IMAGE echo second", "second").await?;

    interrupt(up, &user).await?;
    let engine = pool.engine(0);
    engine.prints(NAMES, "foreign").await?;
    engine.prints("docker volume ls --quiet; docker network ls --quiet --filter type=custom", "foreign").await
}
