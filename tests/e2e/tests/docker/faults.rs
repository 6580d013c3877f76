//! Each process on the way to a container is killed while clients are at work.

use anyhow::{Result, ensure};
use e2e::{
    cluster::running::Running,
    docker::{Engines, Pool, PoolPlan},
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal;

/// Two containers that must outlive every fault. The one on node2 serves a published port.
const LASTING: &str = "
    docker run -d --name one -e constraint:node==node1 $IMAGE sleep 600
    docker run -d --name two -e constraint:node==node2 -p 8000:80 $IMAGE \
        sh -c 'busybox mkdir /www; echo served > /www/index.html; exec httpd -f -h /www'";

const FETCH: &str = r#"exec 3<>/dev/tcp/10.0.0.1/8000; printf 'GET / HTTP/1.0\r\n\r\n' >&3; tail -n 1 <&3"#;

/// Starts containers until the file `stop` exists, and notes those whose start succeeded. Every third one stays.
const LOAD: &str = r#"
    for ((n = 0; ; n++)); do
        [ -e stop ] && exit
        if ((n % 3 == 0 && $(wc -l < started) < 8)); then
            docker run -d --name "stays-$n" -e constraint:node==node2 $IMAGE sleep 600 && echo "stays-$n" >> started
        else
            docker run --rm --name "brief-$n" $IMAGE true && echo >> finished
        fi || sleep 0.2
    done"#;

/// Prints the sorted names of the containers at both engines.
fn at_engines(flags: &str) -> String {
    format!(
        "for host in $ENGINE1 $ENGINE2; do docker -H $host ps {flags} --format '{{{{.Names}}}}'; done | LC_ALL=C sort"
    )
}

async fn start(engines: Engines) -> Result<(Pool, Process)> {
    // A client that lost its connection leaves a container behind that was never started.
    let pool = PoolPlan { engines, front: "--created-for 5s", ..PoolPlan::default() }.start().await?;
    pool.docker.run(LASTING).await?;
    pool.docker.run("touch started finished").await?;
    pool.docker.write("load.sh", LOAD)?;
    let load = pool.docker.start("load", "bash load.sh")?;
    recovers(&pool).await?;
    Ok((pool, load))
}

/// Waits until the load makes progress, and both lasting containers are reached.
async fn recovers(pool: &Pool) -> Result<()> {
    pool.docker.eventually("docker exec one true; docker exec two echo reached", "reached").await?;
    pool.docker.eventually(FETCH, "served").await?;
    let before = pool.docker.run("wc -l < finished").await?;
    pool.docker.eventually(&format!("test $(wc -l < finished) -gt {before}"), "").await
}

/// Ends the load, and compares what clients were told with the engines, the front and the master.
async fn nothing_is_lost_or_doubled(pool: &Pool, mut load: Process) -> Result<()> {
    pool.docker.run("touch stop").await?;
    load.ended().await?;
    let listed = |flags| format!("docker ps {flags} --format '{{{{.Names}}}}' | LC_ALL=C sort");
    pool.docker.eventually(&format!("diff <({}) <({})", listed("-a"), at_engines("-a")), "").await?;
    let all = pool.docker.run(&at_engines("-a")).await?;
    let all: Vec<&str> = all.lines().collect();
    ensure!(all.windows(2).all(|pair| pair[0] != pair[1]), "a name exists twice: {all:?}");
    for name in pool.docker.run("cat started").await?.lines().chain(["one", "two"]) {
        ensure!(all.contains(&name), "{name} is lost: {all:?}");
    }
    pool.docker.eventually(&format!("{} | sed -n /brief/p", at_engines("")), "").await?;
    let running = pool.docker.run(&at_engines("")).await?;
    pool.claims_are(&running.lines().collect::<Vec<_>>()).await?;
    pool.docker.run("docker rm --force $(docker ps --all --quiet)").await?;
    pool.docker.prints(&at_engines("-a"), "").await?;
    pool.claims_are(&[]).await
}

const START_TIMES: &str = "docker inspect --format '{{.Id}} {{.State.StartedAt}} {{.State.Running}}' one two";

#[harness::test]
async fn containers_outlive_the_front_and_their_node_executor() -> Result<()> {
    e2e::require_pool!();
    let (mut pool, load) = start(Engines::Separate).await?;
    let before = pool.docker.run(START_TIMES).await?;

    pool.kill_front().await?;
    pool.start_front().await?;
    recovers(&pool).await?;

    pool.kill_node_executor(1).await?;
    recovers(&pool).await?;

    // Neither remembers anything of the other.
    pool.kill_front().await?;
    pool.kill_node_executor(1).await?;
    pool.start_front().await?;
    recovers(&pool).await?;

    pool.docker.prints(START_TIMES, &before).await?;
    nothing_is_lost_or_doubled(&pool, load).await
}

#[harness::test]
async fn containers_outlive_their_agent_and_an_engine_with_live_restore() -> Result<()> {
    e2e::require_pool!();
    let (mut pool, load) = start(Engines::LiveRestore).await?;
    let before = pool.docker.run(START_TIMES).await?;

    pool.cluster.kill_agent(1).await?;
    pool.docker.prints("docker exec two echo reached", "reached").await?;
    pool.cluster.agents[1] = pool.cluster.start_agent(1)?;
    recovers(&pool).await?;

    pool.engines[0].end(Signal::SIGKILL).await?;
    pool.docker.fails("docker logs one", 1, "agent").await?;
    pool.docker.prints("docker exec two echo reached", "reached").await?;
    pool.engines[0].start_again().await?;
    recovers(&pool).await?;

    pool.docker.prints(START_TIMES, &before).await?;
    nothing_is_lost_or_doubled(&pool, load).await
}

#[harness::test]
async fn a_drained_agent_starts_no_container_at_a_boot() -> Result<()> {
    const POLICIES: &str = "docker inspect --format '{{json .HostConfig.RestartPolicy}}' always on-failure";
    e2e::require_pool!();
    let mut pool = PoolPlan { agents: 1, ..PoolPlan::default() }.start().await?;
    let run = "docker run -d --stop-signal KILL --name";
    pool.docker.run(&format!("{run} always --restart always $IMAGE sleep 600")).await?;
    pool.docker.run(&format!("{run} on-failure --restart on-failure:3 $IMAGE sleep 600")).await?;
    pool.claims_are(&["always", "on-failure"]).await?;
    let policies = pool.docker.run(POLICIES).await?;

    pool.docker.run("proffer agent drain node1").await?;
    pool.claims_are(&[]).await?;
    pool.kill_node_executor(0).await?;
    pool.engines[0].restart(Signal::SIGTERM).await?;
    pool.engine(0).prints("docker ps --quiet | wc -l", "0").await?;

    pool.docker.run("proffer agent reactivate node1").await?;
    pool.docker.eventually("docker ps --quiet | wc -l", "2").await?;
    pool.docker.eventually(POLICIES, &policies).await
}

#[harness::test]
async fn claims_follow_what_the_engine_the_network_and_operators_do() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan::default().start().await?;
    let run = "docker run -d --stop-timeout 1 -e constraint:node==node1 --name";
    pool.docker.run(&format!("{run} always --restart always $IMAGE sleep 600; {run} once $IMAGE sleep 600")).await?;
    pool.claims_are(&["always", "once"]).await?;

    pool.engines[1].signal(Signal::SIGSTOP)?;
    let front = &pool.address;
    let name = "0".repeat(64);
    let lists = format!("curl -fsS http://{front}/volumes & curl -fsSi http://{front}/images/json");
    let listed = pool.docker.run(&format!("{lists} & docker volume rm -f {name} 2>&1 & wait")).await;
    pool.engines[1].signal(Signal::SIGCONT)?;
    let listed = listed?;
    for warning in ["anonymous volumes may be missing", "images may be missing", "cannot tell whether volume"] {
        assert!(listed.contains(warning), "{listed}");
    }

    pool.engines[0].restart(Signal::SIGTERM).await?;
    pool.docker.eventually("docker ps --format '{{.Names}}'", "always").await?;
    pool.claims_are(&["always"]).await?;
    pool.docker.eventually("docker start once", "once").await?;
    pool.claims_are(&["always", "once"]).await?;

    let find = async || {
        let mut tasks = pool.cluster.list_tasks().await.ok()?.into_iter().filter_map(|task| task.info);
        tasks.find(|task| task.name == "once")
    };
    let task = until("the claim is listed", find).await?;
    pool.docker.run(&format!("proffer kill {}", task.id)).await?;
    pool.docker.eventually("docker inspect --format '{{.State.Status}}' once", "exited").await?;
    pool.claims_are(&["always"]).await?;

    pool.docker.run("docker run -d --name far -e constraint:node==node2 $IMAGE sleep 600").await?;
    pool.network.cut(&pool.machines[1])?;
    pool.docker.prints("docker exec always echo reached", "reached").await?;
    pool.docker
        .eventually("docker ps --format '{{.Names}} {{.Status}}' | sed -n 's/ .*agent away.*//p'", "far")
        .await?;
    // A request that is sent just before the front notices the cut fails with the connection's error.
    pool.docker.eventually("(docker logs far 2>&1 || true) | sed -n 's/.* is away.*/away/p'", "away").await?;
    pool.network.reconnect(&pool.machines[1])?;
    pool.docker.eventually("docker exec far echo reached", "reached").await?;
    pool.claims_are(&["always", "far"]).await?;

    // The agents of tests have --stop-tasks.
    pool.cluster.agents[1].signal(nix::sys::signal::Signal::SIGTERM)?;
    pool.cluster.agents[1].ended().await?;
    pool.engine(1).prints("docker inspect --format '{{.State.Status}}' far", "exited").await?;
    pool.cluster.agents[1] = pool.cluster.start_agent(1)?;
    pool.docker.eventually("docker start far", "far").await?;

    pool.docker.run("proffer teardown docker").await?;
    pool.docker.eventually(&at_engines("-a"), "").await
}
