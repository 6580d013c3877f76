//! A Docker engine of a test's own, to be killed and hung.

use crate::{
    process::{Process, descendants, machine::Machine},
    wait::until,
};
use anyhow::{Context, Result};
use bollard::{API_DEFAULT_VERSION, Docker};
use nix::sys::signal::Signal;
use std::{
    path::{Path, PathBuf},
    process::Command,
};

/// Seconds that a client waits for the engine's answer.
const CLIENT_TIMEOUT: u64 = 60;

/// A running engine. It ends, with its containers, when this is dropped.
#[derive(Debug)]
pub struct Engine {
    process: Process,
    directory: PathBuf,
    keeps_containers: bool,
    machine: Option<Machine>,
}

impl Engine {
    /// Starts an engine that keeps everything below this directory, and waits until it answers. Containers may outlive its
    /// process, as an operator may choose. It looks for programs in the subdirectory `bin` first. Its containers have no
    /// network.
    ///
    /// # Errors
    /// If it does not start, such as without root or `dockerd`.
    pub async fn start(directory: &Path, keeps_containers: bool) -> Result<Self> {
        Self::start_anywhere(None, directory, keeps_containers).await
    }

    /// Starts an engine with the usual bridge and packet filter, which change only the network of this machine.
    pub async fn start_on(machine: &Machine, directory: &Path, keeps_containers: bool) -> Result<Self> {
        Self::start_anywhere(Some(machine.clone()), directory, keeps_containers).await
    }

    async fn start_anywhere(machine: Option<Machine>, directory: &Path, keeps_containers: bool) -> Result<Self> {
        std::fs::create_dir_all(directory).context("make a directory for an engine")?;
        // Settings of the machine's own engine are not for this one.
        std::fs::write(directory.join("config.json"), "{}").context("write the engine's settings")?;
        let process = start(machine.as_ref(), directory, keeps_containers)?;
        let engine = Self { process, directory: directory.to_owned(), keeps_containers, machine };
        engine.answers().await?;
        Ok(engine)
    }

    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.directory.join("docker.sock")
    }

    /// A client of it.
    pub fn client(&self) -> Result<Docker> {
        let socket = self.socket().display().to_string();
        Docker::connect_with_unix(&socket, CLIENT_TIMEOUT, API_DEFAULT_VERSION).context("connect to an engine")
    }

    async fn answers(&self) -> Result<()> {
        until("the engine answers", || async { self.client().ok()?.ping().await.ok() })
            .await
            .map(|_| ())
            .with_context(|| self.process.printed())
    }

    /// Sends its process a signal.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        self.process.signal(signal)
    }

    /// Ends it by this signal and starts it again.
    pub async fn restart(&mut self, signal: Signal) -> Result<()> {
        self.end(signal).await?;
        self.start_again().await
    }

    /// Sends its process this signal, and waits for its end.
    pub async fn end(&mut self, signal: Signal) -> Result<()> {
        self.process.signal(signal)?;
        self.process.ended().await?;
        // Its containerd dies with it, but later. A new engine would wait for that one instead of starting its own.
        let file = self.directory.join("exec/containerd/containerd.pid");
        if let Ok(pid) = std::fs::read_to_string(&file) {
            let command = format!("/proc/{}/cmdline", pid.trim());
            let is_gone = || std::fs::read(&command).map_or(true, |words| words.is_empty());
            until("containerd has ended", || async { is_gone().then_some(()) }).await?;
            let _ = std::fs::remove_file(file);
        }
        Ok(())
    }

    /// Starts it after its end, and waits until it answers.
    pub async fn start_again(&mut self) -> Result<()> {
        // A killed engine leaves it behind, and a new one may take another process for the old one.
        let _ = std::fs::remove_file(self.directory.join("pid"));
        self.process = start(self.machine.as_ref(), &self.directory, self.keeps_containers)?;
        self.answers().await
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        let _ = self.process.signal(Signal::SIGCONT);
        let host = format!("unix://{}", self.socket().display());
        let docker = |arguments: &[&str]| Command::new("docker").args(["-H", &host]).args(arguments).output();
        if let Ok(listed) = docker(&["ps", "--all", "--quiet"]) {
            let ids = String::from_utf8_lossy(&listed.stdout);
            let _ = docker(&["rm", "--force", "--volumes"].into_iter().chain(ids.lines()).collect::<Vec<_>>());
        }
        self.process.expect_exit();
        descendants::kill_all_naming(&self.directory);
    }
}

fn start(machine: Option<&Machine>, directory: &Path, keeps_containers: bool) -> Result<Process> {
    let path = |name: &str| directory.join(name).display().to_string();
    let mut arguments: Vec<String> = [
        "--config-file",
        &path("config.json"),
        "--data-root",
        &path("data"),
        "--exec-root",
        &path("exec"),
        "--pidfile",
        &path("pid"),
        "--host",
        &format!("unix://{}", path("docker.sock")),
    ]
    .map(str::to_owned)
    .into();
    arguments.extend(keeps_containers.then(|| "--live-restore".to_owned()));
    let programs = std::env::var("PATH").unwrap_or_default();
    let environment = [("PATH".to_owned(), format!("{}:{programs}", path("bin")))];
    if let Some(machine) = machine {
        return machine
            .start("dockerd", directory, Path::new("dockerd"), &arguments, &environment)
            .map(Process::watched);
    }
    // What it mounts, and its network, are seen by itself and its containers alone, and gone with them. An engine that
    // is to have no bridge removes the one that it finds, which is that of the machine's own engine.
    let alone = "--net --mount --propagation private dockerd --storage-driver vfs --bridge=none --iptables=false --ip6tables=false";
    let arguments: Vec<String> = alone.split(' ').map(str::to_owned).chain(arguments).collect();
    Process::start_with("dockerd", directory, Path::new("unshare"), &arguments, &environment).map(Process::watched)
}
