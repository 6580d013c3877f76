//! The pool as one engine and as a part of the cluster: descriptions, events, standbys and lost permissions.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Security, free_port},
    docker::{Client, Pool, PoolPlan, TEST_HOST, start_front},
    external::zookeeper::Ensemble,
    process::Process,
    wait::{eventually, until},
};
use nix::sys::signal::Signal;
use reqwest::Method;
use serde_json::Value;

const EVENTS: &str = "docker events --format '{{.Type}} {{.Action}} {{.Actor.Attributes.name}}'";

/// The status and the body of an answer of the front.
async fn ask(address: &str, method: Method, path: &str) -> Result<(u16, String)> {
    proffer_client::tls::install_provider();
    let http = reqwest::Client::builder().no_proxy().build()?;
    let answer = http.request(method, format!("http://{address}{path}")).send().await?;
    Ok((answer.status().as_u16(), answer.text().await?))
}

async fn has_printed(process: &Process, line: &str) -> Result<()> {
    let printed = until(line, async || process.printed().contains(line).then_some(()));
    printed.await.with_context(|| process.printed())
}

/// Follows events from now on, however late the client connects.
async fn follow_events(client: &Client) -> Result<Process> {
    let now = client.run("date +%s.%N").await?;
    client.start("events", &format!("{EVENTS} --since {now}"))
}

#[harness::test]
async fn the_pool_is_one_engine_and_a_part_of_the_cluster() -> Result<()> {
    e2e::require_pool!();
    let pool = PoolPlan { front: "--wait 10s", ..PoolPlan::default() }.start().await?;
    let docker = &pool.docker;
    let events = follow_events(&pool.docker).await?;
    docker.run("docker network create back; docker volume create data").await?;
    let run = "docker run -d --stop-timeout 0 --cpu-shares 1536";
    docker
        .run(&format!("{run} --name one -e constraint:node==node1 --network back -v data:/d $IMAGE sleep 999"))
        .await?;
    docker.run(&format!("{run} --name two -e constraint:node==node2 $IMAGE sleep 999")).await?;
    pool.engine(0).run("docker create --name foreign $IMAGE true; docker network create foreign").await?;

    let info =
        "{{.Containers}} {{.ContainersRunning}} {{.Swarm.LocalNodeState}}{{range .DriverStatus}} {{index . 0}}{{end}}";
    docker.eventually(&format!("docker info --format '{info}'"), "2 2 inactive node1 node2").await?;
    let of_one: u64 = pool.engine(0).run("docker info --format '{{.NCPU}}'").await?.parse()?;
    docker.prints("docker info --format '{{.NCPU}}'", &(2 * of_one).to_string()).await?;
    let version = "docker version --format '{{.Server.APIVersion}} {{.Server.Os}}'";
    docker.prints(version, &pool.engine(0).run(version).await?).await?;
    let usage = "docker system df --format '{{.Type}} {{.TotalCount}}' | head -3";
    docker.prints(usage, "Images 1\nContainers 2\nLocal Volumes 1").await?;

    let refusal = "docker run --rm --cpu-shares 3072 $IMAGE true";
    let why = docker.fails(refusal, 125, "3 cpus").await?;
    ensure!(why.contains("2.5"), "{why}");
    shows_in_the_cluster(&pool).await?;
    unknown_requests_get_dockers_errors(&pool).await?;

    // The stream goes on when an agent's tunnel returns, and repeats nothing.
    pool.kill_node_executor(1).await?;
    docker.eventually("docker stop two", "two").await?;
    docker.run("docker stop one").await?;
    docker.eventually("proffer history one | grep -c 'exited with code 137'", "1").await?;
    let network = docker.run("docker network inspect --format '{{.Id}}' back").await?;
    let past = "docker events --since 10m --until 0s";
    let connected = format!("{past} --filter network={network} --filter event=connect --format '{{{{.Actor.ID}}}}'");
    docker.prints(&connected, &network).await?;
    docker.run("docker rm -f one two; docker network rm back").await?;
    for line in ["container destroy one", "container destroy two", "network destroy back"] {
        has_printed(&events, line).await?;
    }
    let printed = events.printed();
    for line in ["container start one", "container start two", "container die two", "network connect back"] {
        assert_eq!(printed.matches(line).count(), 1, "{line} in {printed}");
    }
    ensure!(!printed.contains("foreign"), "{printed}");
    docker.prints(&format!("{past} --filter event=start --format '{{{{.Actor.Attributes.name}}}}'"), "one\ntwo").await
}

async fn shows_in_the_cluster(pool: &Pool) -> Result<()> {
    for (command, wanted) in [
        ("proffer tasks", "two"),
        ("proffer top --once --json", "two"),
        ("proffer history --failed", "3 cpus"),
        ("proffer status", "3 cpus"),
        ("proffer status", "docker"),
    ] {
        // `status` fails while there is a problem.
        let script = format!("out=$({command} || true); [[ $out == *'{wanted}'* ]] && echo found || echo \"$out\"");
        pool.docker.eventually(&script, "found").await?;
    }
    let (_, page) = ask(&pool.address, Method::GET, "/ui/?q=node2").await?;
    let page = page.replace("&#x2f;", "/");
    ensure!(page.contains(">two<") && !page.contains(">one<") && page.contains("/ui/tasks/"), "{page}");
    let (_, of_master) = ask(&pool.cluster.address, Method::GET, "/").await?;
    let links = of_master.replace("&#x2f;", "/");
    let link = links.split('"').find(|link| link.starts_with("./ui/via/docker-")).unwrap_or_default();
    ensure!(!link.is_empty(), "{of_master}");
    let (_, relayed) = ask(&pool.cluster.address, Method::GET, &link[1..]).await?;
    ensure!(relayed.contains(">two<"), "{relayed}");
    let (_, metrics) = ask(&pool.address, Method::GET, "/metrics").await?;
    for line in ["proffer_docker_containers{state=\"running\"} 2\n", "proffer_docker_engines_ready 2\n"] {
        ensure!(metrics.contains(line), "{metrics}");
    }
    Ok(())
}

async fn unknown_requests_get_dockers_errors(pool: &Pool) -> Result<()> {
    for (method, path, status, text) in [
        (Method::GET, "/v1.41/images/search", 501, "GET /v1.41/images/search"),
        (Method::PATCH, "/v1.41/info", 501, "PATCH /v1.41/info"),
        (Method::POST, "/health", 501, "POST /health"),
        (Method::GET, "/v1.41/services", 503, "Swarm mode"),
        (Method::GET, "/v1.41/events?filters=%7B", 400, "filters"),
        (Method::GET, "/v1.41/events?since=9&until=1", 400, "since"),
        (Method::GET, "/v1.41/images/a%2F..%2F..%2Finfo/json", 400, "not a valid name"),
        (Method::GET, "/proffer/link", 403, "node executors"),
    ] {
        let (found, body) = ask(&pool.address, method, path).await?;
        let message =
            serde_json::from_str::<Value>(&body).with_context(|| format!("{path}: {body}"))?["message"].take();
        ensure!(found == status && message.as_str().is_some_and(|one| one.contains(text)), "{path}: {found} {body}");
    }
    Ok(())
}

#[harness::test]
async fn a_standby_passes_everything_on_and_then_takes_over() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan { agents: 1, ..PoolPlan::default() }.start().await?;
    pool.kill_front().await?;
    let zookeeper = Ensemble::start(1).await?;
    let flags = ["--zk", &zookeeper.address("/docker"), "--framework-name", "elected"].map(str::to_owned);
    let mut fronts = Vec::new();
    for name in ["first", "second"] {
        let address = format!("{TEST_HOST}:{}", free_port()?);
        let front = start_front(&pool.cluster, name, &address, &flags)?;
        let answers = async || ask(&address, Method::GET, "/_ping").await.ok().filter(|(status, _)| *status == 200);
        until("the front answers", answers).await.with_context(|| front.printed())?;
        fronts.push((front, address));
    }
    let (leader, _) = &fronts[0];
    let (_, standby) = &fronts[1];
    ensure!(ask(standby, Method::GET, "/metrics").await?.1.contains("proffer_docker_leads 0"));
    let docker = pool.docker.at(&format!("tcp://{standby}"));
    docker.prints("echo hello | docker run --rm -i $IMAGE cat", "hello").await?;
    docker.run("docker run -d --name web $IMAGE sleep 999; echo kept > file; docker cp file web:/file").await?;

    leader.signal(Signal::SIGTERM)?;
    docker.eventually("docker exec web cat /file", "kept").await?;
    ensure!(ask(standby, Method::GET, "/metrics").await?.1.contains("proffer_docker_leads 1"));
    pool.claims_are(&["web"]).await
}

#[harness::test]
async fn published_ports_answer_at_a_standby_on_another_machine() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan { agents: 1, ..PoolPlan::default() }.start().await?;
    pool.kill_front().await?;
    let zookeeper = Ensemble::start_with(1, "clientPortAddress=0.0.0.0\n").await?;
    let home = pool.cluster.directory.path().to_owned();
    let zk = zookeeper.address("/docker").replace("127.0.0.1", TEST_HOST);
    let flags = ["--zk", &zk, "--framework-name", "elected"].map(str::to_owned);
    let leader = start_front(&pool.cluster, "first", &pool.address, &flags)?;
    pool.docker.eventually("docker ps --quiet && echo up", "up").await?;
    let machine = pool.network.add(2, &home).await?;
    let standby = format!("{}:8082", machine.address);
    let line = format!("docker --insecure --master {} --listen {standby} --dir second", pool.cluster.address);
    let words: Vec<_> = line.split(' ').map(str::to_owned).chain(flags).collect();
    let _standby = machine.start("second", &home, pool.cluster.binary(), &words, &[])?;

    pool.docker.run("docker run -d --name web -p 31500:80 $IMAGE httpd -f").await?;
    let port = format!("{}:31500", machine.address);
    let answers = || until("the port answers", async || ask(&port, Method::GET, "/").await.ok());
    answers().await?;
    leader.signal(Signal::SIGTERM)?;
    let leads =
        async || ask(&standby, Method::GET, "/metrics").await.ok().filter(|(_, text)| text.contains("_leads 1"));
    until("the standby leads", leads).await?;
    answers().await.map(drop)
}

#[harness::test]
async fn a_lost_permission_ends_streams_ports_and_the_socket() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan { agents: 1, security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let ann = pool.user("ann", "docker").await?;
    let joe = pool.user("joe", "docker").await?;
    let mut of_ann = follow_events(&ann).await?;
    let of_joe = follow_events(&joe).await?;
    let options = "-p 31500:80 --network private -v /var/run/docker.sock:/var/run/docker.sock";
    ann.run(&format!("docker network create private; docker run -d --name secret {options} $IMAGE httpd -f")).await?;
    let mut attached = ann.start("exec", "docker exec secret sh -c 'echo begun; sleep 999'")?;
    has_printed(&attached, "begun").await?;
    let port = format!("{TEST_HOST}:31500");
    until("the port answers", async || ask(&port, Method::GET, "/").await.ok()).await?;
    let source = "docker inspect --format '{{range .Mounts}}{{.Source}}{{end}}' secret";
    let inside = pool.docker.at(&format!("unix://{}", pool.engine(0).run(source).await?));
    inside.prints("docker ps --format '{{.Names}}'", "secret").await?;

    joe.run("docker run --name other $IMAGE true").await?;
    has_printed(&of_joe, "container die other").await?;
    has_printed(&of_ann, "network connect private").await?;
    let seen = of_joe.printed();
    let own = of_ann.printed();
    ensure!(!seen.contains("secret") && !seen.contains("private") && !own.contains("other"), "{seen}\n{own}");
    joe.prints("docker info --format '{{.Containers}}'", "1").await?;

    pool.docker.run("proffer user change ann --may-not docker").await?;
    attached.ended().await?;
    of_ann.ended().await?;
    until("the port is closed", async || tokio::net::TcpStream::connect(&port).await.err()).await?;
    for client in [&ann, &inside] {
        client.fails("docker ps", 1, "user:ann lacks the permission docker").await?;
    }
    joe.run("docker rm other").await?;
    has_printed(&of_joe, "container destroy other").await?;
    let audit = "proffer audit | grep -c 'user:ann.*create container.*container secret'";
    pool.docker.eventually(audit, "1").await
}

#[harness::test]
async fn a_user_who_loses_privileged_can_only_stop_and_remove_what_needed_it() -> Result<()> {
    e2e::require_pool!();
    let mut pool = PoolPlan { agents: 1, security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let ann = pool.user("ann", "docker,privileged").await?;
    ann.run("docker volume create -o type=tmpfs -o device=tmpfs device").await?;
    ann.run("docker network create --subnet 10.231.7.0/24 subnet").await?;
    ann.run("docker run -d --name capable --cap-add SYS_NICE $IMAGE sleep 999").await?;
    let inheriting = [("one", "-v device:/x"), ("two", "--network subnet"), ("three", "--pid container:capable")];
    for (name, option) in inheriting.into_iter().chain([("plain", "-v data:/x")]) {
        ann.run(&format!("docker create --name {name} {option} $IMAGE sleep 999")).await?;
    }
    ann.run("docker create --name connected $IMAGE sleep 999 && docker network connect subnet connected").await?;

    pool.docker.run("proffer user change ann --may-not privileged").await?;
    let why = "may give access to the agent's machine: user:ann lacks the permission privileged";
    eventually(async || ann.fails("docker exec capable true", 1, why).await).await?;
    for line in ["cp capable:/etc/hosts -", "restart capable", "network connect subnet plain"] {
        ann.fails(&format!("docker {line}"), 1, why).await?;
    }
    ann.fails("docker start connected", 1, &format!("network subnet {why}")).await?;
    ann.fails("docker attach capable", 1, "403").await?;
    for (name, option) in inheriting {
        ann.fails(&format!("docker start {name}"), 1, why).await?;
        ann.fails(&format!("docker create {option} $IMAGE true"), 1, why).await?;
    }
    ann.run("docker start plain && docker exec plain true && docker logs capable && docker kill capable").await?;
    ann.run("docker rm -f one two three capable connected plain && docker volume rm device && docker network rm subnet")
        .await
        .map(drop)
}
