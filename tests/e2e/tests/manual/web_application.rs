//! Follows `docs/services/web-application.md` in a private network, with PostgreSQL, HAProxy and Pebble.

use crate::manual::{
    markdown::{Page, Part},
    shell::Line,
};
use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Cluster, Plan, auth::Role, free_port},
    external::pebble::Pebble,
    process::{Process, machine::Network},
    require,
    roles::{balancer::Balancer, marathon::Marathon, vip_proxy::VipProxy},
    wait::until,
};
use nix::sched::{CloneFlags, unshare};
use std::{fs, path::Path, time::Duration};
use tokio::process::Command;

const HOST: &str = "shop.example.com";

/// A reader's shell.
struct Shell<'a> {
    cluster: &'a Cluster,
    work: &'a Path,
}

impl Shell<'_> {
    async fn run(&self, line: &str) -> Result<String> {
        let mut command = Command::new("sh");
        command.args(["-c", line]).current_dir(self.work).kill_on_drop(true).envs(self.cluster.auth.environment());
        command.env("PATH", format!("{}:{}", self.work.display(), std::env::var("PATH")?));
        command.env("HOME", self.work).env("PROFFER_MASTER", &self.cluster.address);
        let ended =
            tokio::time::timeout(Duration::from_secs(180), command.output()).await.context(line.to_owned())??;
        let (output, errors) = (String::from_utf8_lossy(&ended.stdout), String::from_utf8_lossy(&ended.stderr));
        ensure!(ended.status.success(), "{line}: {output}{errors}");
        Ok(output.trim().to_owned())
    }
}

/// Writes the page's files, and returns its commands.
fn read_page(work: &Path) -> Result<Vec<Line>> {
    let (mut lines, mut file) = (Vec::new(), None);
    for part in Page::read(Path::new("docs/services/web-application.md"))?.parts {
        match (part, file.take()) {
            (Part::Line(line), _) => {
                file = line.strip_prefix("<!-- file: ").and_then(|rest| rest.strip_suffix(" -->")).map(str::to_owned);
            }
            (Part::Block { text, .. }, Some(name)) => fs::write(work.join(name), text)?,
            (Part::Block { text, .. }, None) => lines.extend(Line::all(&text)),
        }
    }
    Ok(lines)
}

/// Gives this thread, and all that it starts from now on, an `/etc/resolv.conf` that names 127.0.0.1.
async fn use_own_name_server(directory: &Path) -> Result<()> {
    fs::write(directory.join("resolv.conf"), "nameserver 127.0.0.1\n")?;
    unshare(CloneFlags::CLONE_NEWNS).context("create a mount namespace")?;
    let mount = "mount --make-rprivate / && chmod 644 resolv.conf && mount --bind resolv.conf /etc/resolv.conf";
    ensure!(Command::new("sh").args(["-c", mount]).current_dir(directory).status().await?.success(), "{mount}");
    Ok(())
}

fn start_name_server(cluster: &Cluster) -> Result<Process> {
    let line = format!("dns --dir dns --listen 127.0.0.1:53 --http-port 0 --forward none --master {}", cluster.address);
    let arguments: Vec<String> = line.split(' ').map(str::to_owned).chain(cluster.auth.flags(Role::Observer)).collect();
    Process::start("dns", cluster.directory.path(), cluster.binary(), &arguments).map(Process::watched)
}

#[harness::test]
async fn the_web_application_finds_its_database_on_another_port() -> Result<()> {
    require!(Root, Mounts, NetworkNamespaces, Program("haproxy"), Program("pebble"), Program("psql"));
    let (_network, work) = (Network::enter()?, harness::directory("files")?);
    let work = work.path();
    use_own_name_server(work).await?;
    let mut plan = Plan::agents(1, "cpus:4;mem:2048;disk:1024;ports:[31000-31999]");
    let engine = work.join("no-engine").display().to_string();
    plan.agents[0].extend(["--hostname", "127.0.0.1", "--docker-socket", &engine].map(str::to_owned));
    let cluster = plan.start().await?;
    let (directory, binary) = (cluster.directory.path(), cluster.binary());
    let http = free_port()?;
    let pebble = Pebble::start(directory, http, Duration::from_secs(90 * 86_400)).await?;
    let flags = pebble.flags();
    let flags: Vec<&str> = flags.iter().map(String::as_str).chain(["--role", "services"]).collect();
    let marathon = Marathon::start("marathon", directory, binary, &cluster.address, &flags).await?;
    let balancer = Balancer::start_at(directory, binary, &marathon.api.address, http).await?;
    let _proxy = VipProxy::start(directory, binary, &marathon.api.address, "198.18.0.0/16")?;
    let _names = start_name_server(&cluster)?;

    std::os::unix::fs::symlink(binary, work.join("proffer"))?;
    let (root, https) = (pebble.root().await?, balancer.https);
    let curl = format!("fail\nnoproxy *\ncacert {}\nconnect-to {HOST}:443:127.0.0.1:{https}\n", root.display());
    fs::write(work.join(".curlrc"), curl)?;
    let shell = Shell { cluster: &cluster, work };
    let mut visits = Vec::new();
    for line in read_page(work)? {
        if !line.code.starts_with("curl ") {
            // An instance may have got the page's port by chance.
            let tasks = marathon.api.get("/v2/tasks").await?;
            let is_used =
                |port: &u16| tasks["tasks"].as_array().into_iter().flatten().any(|task| task["ports"][0] == *port);
            let port = (31_500..32_000).find(|port| !is_used(port)).context("a free port")?;
            shell.run(&line.code.replace("31500", &port.to_string())).await?;
            continue;
        }
        let answer = until(&line.code, async || shell.run(&line.code).await.ok()).await?;
        let ports = marathon.api.tasks("/shop/db").await?[0]["ports"].clone();
        let web: Vec<_> = marathon.api.tasks("/shop/web").await?.iter().map(|task| task["id"].clone()).collect();
        visits.push((answer, ports, web));
    }
    let [first, second] = visits.as_slice() else { anyhow::bail!("the page must have two requests: {visits:?}") };
    assert_eq!((first.0.as_str(), second.0.as_str()), ("visit 1", "visit 2"));
    assert_ne!(first.1, second.1, "the database has another port");
    assert_eq!(first.2, second.2, "the web tier has kept running");
    Ok(())
}
