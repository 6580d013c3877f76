//! Two users in one role run the database sample while a third fills the cluster, and every part is killed.

use super::{
    databases::{Client, servers},
    leading_machine,
};
use anyhow::{Context, Result, ensure};
use e2e::{
    binary::sample,
    site::{Shell, Site},
    wait::eventually,
};
use rand::{SeedableRng, rngs::StdRng, seq::SliceRandom};
use regex::Regex;
use std::{collections::BTreeSet, fs};

const SEED: u64 = 64;
const NODES: [&str; 3] = ["node1", "node2", "node3"];
const OWNERS: [&str; 2] = ["amy", "ben"];

#[derive(Debug, Clone, Copy)]
enum Fault {
    Scheduler(&'static str),
    RollingRestart(&'static str),
    Servers(&'static str),
    Executors(&'static str),
    Agent(&'static str),
    Leader,
}

/// Runs a line as this user of the cluster, and again whenever it ends.
async fn keep_running(laptop: &Shell, user: &str, line: &str) -> Result<()> {
    fs::write(laptop.home().join(format!("{user}.sh")), format!("while sleep 1; do {line}; done"))?;
    laptop.run(&format!("PROFFER_TOKEN_FILE={user}.token setsid --fork bash {user}.sh &>{user}.log")).await.map(drop)
}

async fn inject(site: &Site, fault: Fault) -> Result<()> {
    let laptop = site.shell("ann", "laptop");
    let kill = async |shell: Shell, pattern: &str| shell.run(&format!("pkill -KILL -f '{pattern}'")).await.map(drop);
    match fault {
        Fault::Scheduler(user) => kill(laptop, &format!("^./database {user}")).await,
        Fault::RollingRestart(user) => {
            laptop.run(&format!("echo 2 >{user}.revision")).await?;
            Box::pin(inject(site, Fault::Scheduler(user))).await
        }
        Fault::Servers(node) => kill(site.shell("root", node), "^redis-server").await,
        Fault::Executors(node) => kill(site.shell("root", node), "^[^ ]*proffer executor").await,
        Fault::Agent(node) => kill(site.shell("root", node), "^[^ ]*proffer agent").await,
        Fault::Leader => kill(site.shell("root", &leading_machine(site).await?), "^[^ ]*proffer master").await,
    }
}

/// Checks by the engine's events that each server's container has ended before its next one starts. Returns the starts.
async fn count_single_writers(node: &Shell) -> Result<usize> {
    let events = node.run("cat events").await?;
    let name = Regex::new(r"(?:amy|ben)-\d")?;
    let mut running = BTreeSet::new();
    for event in events.lines() {
        let server = name.find(event).with_context(|| format!("no server in {event}"))?.as_str();
        let is_in_order = if event.starts_with("start") { running.insert(server) } else { running.remove(server) };
        ensure!(is_in_order, "{server} had two writers:\n{events}");
    }
    Ok(events.lines().filter(|event| event.starts_with("start")).count())
}

#[harness::test]
async fn two_databases_in_one_role_keep_their_rows_through_faults() -> Result<()> {
    let site = Site::with_agents(3, NODES.len()).await?;
    let laptop = site.shell("ann", "laptop");
    fs::copy(sample("database")?, laptop.home().join("database"))?;
    for user in OWNERS.iter().chain(&["cat"]) {
        let token = site
            .shell("root", "control1")
            .run(&format!("proffer user add {user} --may framework:shop --quiet"))
            .await?;
        laptop.run(&format!("umask 077; echo {token} >{user}.token; echo 1 >{user}.revision")).await?;
    }
    let events = "docker events --filter event=start --filter event=die --format '{{.Action}} {{.Actor.Attributes}}'";
    for node in NODES {
        site.shell("root", node).run(&format!("docker pull redis && setsid --fork {events} &>events")).await?;
    }
    keep_running(&laptop, "cat", "proffer map --role shop --cpus 0.25 -- sleep {} ::: $(yes 7 | head -9999)").await?;
    eventually(async || laptop.run("test $(proffer tasks | grep -c RUNNING) -ge 12").await).await?;
    for user in OWNERS {
        keep_running(&laptop, user, &format!("./database {user} shop redis $(cat {user}.revision)")).await?;
    }
    let client = Client::start(&site, &OWNERS).await?;
    client.check().await?;

    let mut faults = vec![Fault::Leader; 2];
    faults.extend(OWNERS.into_iter().flat_map(|user| [Fault::Scheduler(user), Fault::RollingRestart(user)]));
    faults
        .extend(NODES.into_iter().flat_map(|node| [Fault::Servers(node), Fault::Executors(node), Fault::Agent(node)]));
    faults.shuffle(&mut StdRng::seed_from_u64(SEED));
    for fault in faults {
        eventually(async || inject(&site, fault).await).await?;
        println!("{fault:?}: {}", client.check().await.with_context(|| format!("after {fault:?}"))?);
    }
    for database in OWNERS {
        eventually(async || {
            let servers = servers(&site, database).await?;
            let restarted = servers.keys().filter(|task| !task.ends_with(".1")).count();
            ensure!(restarted == NODES.len(), "{servers:?}");
            Ok(())
        })
        .await?;
    }
    client.check().await?;
    for node in NODES {
        let starts = count_single_writers(&site.shell("root", node)).await?;
        ensure!(starts >= 2 * OWNERS.len(), "{node} has only started {starts} servers");
    }
    Ok(())
}
