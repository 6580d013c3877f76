//! haproxy-gen with a HAProxy of its own, beside a cluster.

use crate::{
    cluster::{
        auth::{Auth, Role},
        free_port,
    },
    process::{Process, descendants::KillOnDrop},
    wait::until,
};
use anyhow::{Context, Result};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// An app that is reached as `<id>.org`: a web server that says which version it is, and that drops what it has when it is
/// asked to end.
#[must_use]
pub fn web(id: &str, version: &str, instances: u32) -> Value {
    let cmd = "echo $VERSION > index.html; exec /bin/busybox httpd -f -p $PORT0";
    json!({"id": format!("/{id}"), "cmd": cmd, "env": {"VERSION": version}, "cpus": 0.1, "mem": 16, "instances": instances,
           "labels": {"HAPROXY_0_VHOST": format!("{id}.org"), "HAPROXY_0_BIND_ADDR": "127.0.0.1",
                      "PROFFER_DRAIN_SECONDS": "600"},
           "healthChecks": [{"protocol": "HTTP", "path": "/", "portIndex": 0, "gracePeriodSeconds": 60,
                             "intervalSeconds": 1, "timeoutSeconds": 10, "maxConsecutiveFailures": 30}]})
}

/// A haproxy-gen that runs. It ends when this is dropped, and then its HAProxy.
#[derive(Debug)]
pub struct Balancer {
    pub process: Process,
    _haproxy: KillOnDrop,
    /// The port of virtual hosts.
    pub http: u16,
    /// The same for HTTPS. It opens with the first certificate.
    pub https: u16,
    /// The address of its own pages.
    pub own: String,
    auth: Auth,
    directory: PathBuf,
    binary: PathBuf,
    arguments: Vec<String>,
}

impl Balancer {
    /// Starts one that follows the marathon-lite at this address.
    pub async fn start(directory: &Path, binary: &Path, marathon: &str) -> Result<Self> {
        Self::start_at(directory, binary, marathon, free_port()?).await
    }

    /// The same with this port for virtual hosts.
    pub async fn start_at(directory: &Path, binary: &Path, marathon: &str, http: u16) -> Result<Self> {
        harness::require!(Program("haproxy"), Program("/bin/busybox"));
        let own = free_port()?;
        let stats = free_port()?;
        let https = free_port()?;
        let home = directory.join("haproxy");
        let own = format!("127.0.0.1:{own}");
        let flags = [
            ("--marathon", format!("http://{marathon}")),
            ("--dir", home.display().to_string()),
            ("--listen", own.clone()),
            ("--stats", format!("127.0.0.1:{stats}")),
            ("--bind", "127.0.0.1".to_owned()),
            ("--http-port", http.to_string()),
            ("--https-port", https.to_string()),
            ("--appid-port", "0".to_owned()),
        ];
        let flags = flags.into_iter().flat_map(|(flag, value)| [flag.to_owned(), value]);
        let mut arguments: Vec<String> = ["haproxy-gen".to_owned()].into_iter().chain(flags).collect();
        let auth = Auth::at(marathon);
        arguments.extend(auth.flags(Role::Balancer));
        arguments.extend(auth.tokens().map(|tokens| format!("--master={}", tokens.master)));
        let process = Process::start("haproxy-gen", directory, binary, &arguments)?.watched();
        let directory = directory.to_owned();
        let binary = binary.to_owned();
        let balancer =
            Self { process, _haproxy: KillOnDrop(home), http, https, own, auth, directory, binary, arguments };
        balancer.answers().await?;
        Ok(balancer)
    }

    /// Ends it by this signal, but not its HAProxy, and starts it again.
    pub async fn restart(&mut self, signal: Signal) -> Result<()> {
        self.process.signal(signal)?;
        self.process.ended().await?;
        self.process = Process::start("haproxy-gen", &self.directory, &self.binary, &self.arguments)?.watched();
        self.answers().await
    }

    /// What it answers itself.
    pub async fn ask(&self, path: &str) -> Result<String> {
        let answer = self.auth.http().get(&self.own, path)?.send().await.context("ask haproxy-gen")?;
        answer.error_for_status().context("ask haproxy-gen")?.text().await.context("the answer of haproxy-gen")
    }

    /// The processes of HAProxy that serve.
    pub async fn workers(&self) -> Result<Vec<u32>> {
        let pids = self.ask("/_haproxy_getpids").await?;
        pids.split(' ').map(|pid| pid.parse().context("a process id")).collect()
    }

    /// Waits until this is so of its status.
    pub async fn shows<T>(&self, what: &str, is_so: impl Fn(&Value) -> Option<T>) -> Result<T> {
        until(what, || async { is_so(&serde_json::from_str(&self.ask("/status").await.ok()?).ok()?) }).await
    }

    /// Waits until so many servers of an app get traffic, and no others are left.
    pub async fn served_by(&self, app: &str, servers: u64) -> Result<()> {
        let is_so = |status: &Value| {
            let service = status["services"].as_array()?.iter().find(|service| service["app"] == app)?;
            (service["ready"] == servers && service["draining"] == 0).then_some(())
        };
        self.shows(&format!("{servers} servers for {app}"), is_so).await
    }

    async fn answers(&self) -> Result<()> {
        self.shows("haproxy-gen answers", |_| Some(())).await
    }
}
