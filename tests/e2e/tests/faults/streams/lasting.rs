//! Streams last as long as their caller may use them: idle or busy, and whatever happens to other credentials.

use super::{
    lasting_rows::{self, cause},
    round::Round,
    rows::Row,
};
use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{
        Security,
        manual::{ManualCluster, address, says},
    },
    docker::PoolPlan,
    process::Process,
};
use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP};
use serde_json::Value;
use std::{env, fs, os::unix::fs::symlink, path::Path, process::Command, time::Duration};
use tokio::time::sleep;

/// Longer than each timeout of a connection, and than the certificates are valid.
const STREAM_AGE: Duration = Duration::from_secs(65);
const MASTER_FLAGS: &str = "--certificate-lifetime 60s";

/// With HTTP/2, curl answers no pings while it waits for its input.
const CURL: &str = "curl -sSN --http1.1 --fail-with-body --noproxy 127.0.0.1";

/// Longer than `logs` waits for an agent.
const BETWEEN_OUTAGES: Duration = Duration::from_secs(31);

/// Runs the rows for Ann and for Bob, whose token is withdrawn meanwhile. `start` gets a user, a name and a script.
async fn check_table(
    home: &Path,
    rows: &[Row],
    start: impl Fn(&str, &str, &Path) -> Result<Process>,
    change_credentials: impl AsyncFnOnce() -> Result<()>,
) -> Result<()> {
    let begin = async |user: &str| {
        let mut rounds = [Round::new(home, &format!("{user}-idle"))?, Round::busy(home, &format!("{user}-busy"))?];
        for round in &mut rounds {
            for rows in rows.chunks(8) {
                round.begin(rows, |name, script| start(user, name, script)).await?;
            }
        }
        anyhow::Ok(rounds)
    };
    let of_ann = begin("ann").await?;
    let of_bob = begin("bob").await?;
    let mut wrong = Vec::new();
    change_credentials().await?;
    sleep(STREAM_AGE).await;
    for round in of_bob {
        wrong.extend(round.wrong_ends(cause).await?);
    }
    for round in of_ann {
        wrong.extend(round.wrong_ends(|_| None).await?);
    }
    ensure!(wrong.is_empty(), "these ended in the wrong way:\n{}", wrong.join("\n"));
    Ok(())
}

pub(super) async fn join(site: &ManualCluster, name: &str, kind: &str, flags: &str) -> Result<Process> {
    let token = site.run(&format!("token create {kind} --quiet")).await?;
    site.start(name, &format!("{name} {flags} --join {token}"))
}

pub(super) fn command(site: &ManualCluster, arguments: &[&str]) -> Result<Process> {
    Process::spawn(arguments[0], site.home(), Command::new(site.binary()).args(arguments).envs(site.environment()))
}

#[harness::test]
async fn streams_of_the_cluster_end_only_with_their_own_credential() -> Result<()> {
    e2e::require!(Root, Program("curl"), Program("python3"));
    let site = ManualCluster::new()?;
    let marathon = address()?;
    let _master = site.found(MASTER_FLAGS).await?;
    let flags = "--listen 127.0.0.1:0 --resources cpus:64;mem:65536;disk:200 --stop-tasks";
    let _agent = join(&site, "agent", "agent", flags).await?;
    let _marathon = join(&site, "marathon", "service", &format!("--listen {marathon}")).await?;
    let _batch = join(&site, "batch", "service", &format!("--listen {}", address()?)).await?;
    let host = command(&site, &["run", "--name", "host", "--shell", "truncate -s 24M large; echo begun; sleep 3600"])?;
    says(&host, "begun").await?;
    site.eventually("server list", |list| list.contains("batch") && list.contains("marathon")).await?;
    site.run("slurm link bin").await?;
    symlink(site.binary(), site.home().join("bin/proffer"))?;
    fs::write(site.home().join("ca.pem"), site.run("ca show").await?)?;
    let agents: Value = serde_json::from_str(&site.run("agents --json").await?)?;

    // The uploads are far above this limit, which must not keep their user from making calls.
    let account = "--may administrator --bytes 500000 --quiet";
    let ann = site.run(&format!("user add ann --unix-user daemon {account}")).await?;
    let bob = site.run(&format!("user add bob --unix-user bin {account}")).await?;
    let start = |user: &str, name: &str, script: &Path| {
        let mut bash = Command::new("bash");
        let home = site.home().display();
        let token = if user == "ann" { &ann } else { &bob };
        bash.arg(script).envs(site.environment()).env("PROFFER_TOKEN", token);
        bash.env("PATH", format!("{home}/bin:{}", env::var("PATH")?)).env("MARATHON", format!("https://{marathon}"));
        bash.env("MASTER", format!("https://{}", site.masters));
        bash.env("CURL", format!("{CURL} --cacert {home}/ca.pem -u :{token}"));
        Process::spawn(name, site.home(), bash.env("AGENT", agents[0]["id"].as_str().context("the agent's id")?))
    };
    let change_credentials = async || {
        site.run("user add carl --may view").await?;
        site.run(&format!("token withdraw {bob}")).await?;
        e2e::wait::eventually(|| site.refusal(&bob, "app list")).await?;
        e2e::wait::eventually(|| site.refusal(&bob, "job list")).await.map(drop)
    };
    check_table(site.home(), lasting_rows::CLUSTER, start, change_credentials).await
}

#[harness::test]
async fn streams_of_docker_end_only_with_their_own_credential() -> Result<()> {
    e2e::require_pool!();
    let plan = PoolPlan { agents: 1, security: Security::Secured, master: MASTER_FLAGS, ..PoolPlan::default() };
    let mut pool = PoolPlan { resources: "cpus:32;mem:65536", ..plan }.start().await?;
    let ann = pool.user("ann", "administrator").await?;
    let bob = pool.user("bob", "administrator").await?;
    ann.eventually("docker images --format '{{.Repository}}'", "proffer-test/busybox").await?;
    let start = |user: &str, name: &str, script: &Path| {
        (if user == "ann" { &ann } else { &bob }).start(name, &format!("bash {}", script.display()))
    };
    let change_credentials = async || {
        bob.run("proffer user add carl --may view; proffer token withdraw $PROFFER_TOKEN").await?;
        bob.eventually("docker ps >/dev/null || echo refused", "refused").await
    };
    check_table(&pool.docker.directory, lasting_rows::DOCKER, start, change_credentials).await?;
    // Each of Bob's two rounds has a broken answer in all rows but the upload.
    let connect = pool.connections.last().context("Bob's socket")?;
    let cuts = 2 * (lasting_rows::DOCKER.len() - 1);
    let is_reported = async || (connect.printed().matches("the token was withdrawn").count() >= cuts).then_some(());
    e2e::wait::until("`docker connect` names each cause", is_reported).await.with_context(|| connect.printed())
}

#[harness::test]
async fn logs_of_a_silent_task_wait_for_its_agent_in_each_outage() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let mut agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    let work = "echo begun; until [ -e go ]; do sleep 0.3; done; echo last-line; sleep 3600";
    let run = command(&site, &["run", "--name", "silent", "--shell", work])?;
    says(&run, "begun").await?;
    let logs = command(&site, &["logs", "-f", "silent"])?;
    says(&logs, "begun").await?;
    for pause in [BETWEEN_OUTAGES, Duration::ZERO] {
        agent.signal(SIGKILL)?;
        agent.ended().await?;
        site.connected(0).await?;
        agent = site.agent("agent", "")?;
        site.connected(1).await?;
        sleep(pause).await;
    }
    e2e::wait::eventually(|| site.run("exec silent -- touch go")).await?;
    says(&logs, "last-line").await
}

#[harness::test]
async fn an_owner_follows_a_silent_task_while_a_new_master_waits_for_its_agent() -> Result<()> {
    let site = ManualCluster::new()?;
    let mut master = site.found("").await?;
    let agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    let token = site.run("user add bob --may developer --quiet").await?;
    let as_bob = |arguments: &[&str]| {
        let mut command = Command::new(site.binary());
        Process::spawn(
            arguments[0],
            site.home(),
            command.args(arguments).envs(site.environment()).env("PROFFER_TOKEN", &token),
        )
    };
    let work = "echo begun; until [ -e go ]; do sleep 0.3; done; echo last-line; sleep 3600";
    let run = as_bob(&["run", "--name", "silent", "--shell", work])?;
    says(&run, "begun").await?;
    let logs = as_bob(&["logs", "-f", "silent"])?;
    says(&logs, "begun").await?;

    agent.signal(SIGSTOP)?;
    master.signal(SIGKILL)?;
    master.ended().await?;
    let _master = site.found("").await?;
    // The follower asks again several times meanwhile.
    sleep(Duration::from_secs(3)).await;
    agent.signal(SIGCONT)?;
    e2e::wait::eventually(|| site.run("exec silent -- touch go")).await?;
    says(&logs, "last-line").await
}
