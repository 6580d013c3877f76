//! HAProxy made from the text form of `/v2/tasks`, line by line, as cron jobs did before there were load balancers that
//! follow events.

use crate::marathon::listening::{agents, web};
use anyhow::{Context, Result, ensure};
use e2e::{cluster::free_port, process::Process, roles::marathon::Marathon, wait::until};
use serde_json::json;
use std::{
    collections::BTreeSet,
    fmt::Write as _,
    path::{Path, PathBuf},
    process::Command,
};

/// Where Debian's package has it.
const HAPROXY: &str = "/usr/sbin/haproxy";

/// What a line tells of a service.
struct Service<'a> {
    app: &'a str,
    port: u16,
    servers: Vec<&'a str>,
}

/// Reads a line as a shell does: words between blanks. None: it names no port, so nobody listens for it.
fn read(line: &str) -> Option<Service<'_>> {
    let mut words = line.split_whitespace();
    let app = words.next()?;
    let port = words.next()?.parse().ok()?;
    Some(Service { app, port, servers: words.collect() })
}

fn configuration(endpoints: &str) -> Result<String> {
    let mut text =
        "defaults\n  mode tcp\n  timeout connect 5s\n  timeout client 50s\n  timeout server 50s\n".to_owned();
    for Service { app, port, servers } in endpoints.lines().filter_map(read) {
        write!(text, "\nlisten {app}-{port}\n  bind 127.0.0.1:{port}\n  balance roundrobin\n")?;
        for (index, server) in servers.iter().enumerate() {
            writeln!(text, "  server {app}-{index} {server} check")?;
        }
    }
    Ok(text)
}

/// Writes the configuration that the endpoints make, and has HAProxy look at it.
fn configure(directory: &Path, endpoints: &str) -> Result<PathBuf> {
    let file = directory.join("haproxy.cfg");
    std::fs::write(&file, configuration(endpoints)?).context("write the configuration")?;
    let checked = Command::new(HAPROXY).args(["-c", "-f"]).arg(&file).output().context("start HAProxy")?;
    ensure!(checked.status.success(), "{endpoints}\n{}", String::from_utf8_lossy(&checked.stderr));
    Ok(file)
}

#[harness::test]
async fn proxies_are_made_from_lines_of_text() -> Result<()> {
    harness::require!(Program(HAPROXY));
    let cluster = agents(2)?.start().await?;
    let directory = cluster.directory.path();
    let marathon = Marathon::start("marathon", directory, cluster.binary(), &cluster.address, &[]).await?;
    let front = free_port()?;
    let back = free_port()?;
    let ports = json!([{"port": front, "name": "front"}, {"port": back, "name": "back"}]);
    marathon.api.post("/v2/apps", &web("/shop/web", &json!({"instances": 2, "portDefinitions": ports}))).await?;
    let silent = json!({"id": "/silent", "cmd": "sleep 1000", "cpus": 0.1, "mem": 16, "portDefinitions": []});
    marathon.api.post("/v2/apps", &silent).await?;
    marathon.api.settles().await?;

    let endpoints = marathon.api.text("/v2/tasks").await?;
    let services: Vec<Service<'_>> = endpoints.lines().filter_map(read).collect();
    let told: Vec<_> = services.iter().map(|one| (one.app, one.port, one.servers.len())).collect();
    assert_eq!(told, [("shop_web", front, 2), ("shop_web", back, 2)], "{endpoints}");
    let file = configure(directory, &endpoints)?.display().to_string();
    let _haproxy =
        Process::start("haproxy", directory, Path::new(HAPROXY), &["-db".to_owned(), "-f".to_owned(), file])?.watched();

    let instances = marathon.api.tasks("/shop/web").await?;
    let expected: BTreeSet<String> = instances.iter().filter_map(|one| one["id"].as_str().map(str::to_owned)).collect();
    let mut answered = BTreeSet::new();
    while answered.len() < expected.len() {
        let id = until("an instance answers through HAProxy", || answer(front)).await?;
        assert!(expected.contains(&id), "{id}");
        answered.insert(id);
    }
    Ok(())
}

/// The id of the instance that answers at this port.
async fn answer(port: u16) -> Option<String> {
    let answer = reqwest::get(format!("http://127.0.0.1:{port}/")).await.ok()?;
    Some(answer.text().await.ok()?.trim().to_owned())
}
