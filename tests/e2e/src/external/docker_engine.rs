//! A Docker engine of a test's own, to be killed and hung.

use crate::{
    process::{Process, descendants, machine::Machine},
    wait::until,
};
use anyhow::{Context, Result, bail};
use bollard::{API_DEFAULT_VERSION, Docker};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::{
    path::{Path, PathBuf},
    process::Command,
};

/// Seconds that a client waits for the engine's answer.
const CLIENT_TIMEOUT: u64 = 60;

/// Which engine runs, and how it stores images.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The machine's own program, with its defaults.
    Installed,
    /// The engine that `tests/docker-engine.sh` downloads, with the classic image store.
    Classic,
    /// The same with the containerd image store.
    Containerd,
    /// Like [`Self::Classic`], with `userns-remap`.
    Remapped,
    /// Podman's service, from the same download. It has no init program.
    Podman,
}

impl Kind {
    /// Reads a list such as `containerd,installed`.
    pub fn list(text: &str) -> Result<Vec<Self>> {
        let read = |word| match word {
            "installed" => Ok(Self::Installed),
            "classic" => Ok(Self::Classic),
            "containerd" => Ok(Self::Containerd),
            _ => bail!("{word:?} is no kind of engine; write installed, classic or containerd"),
        };
        text.split(',').map(read).collect()
    }

    /// The directory that this engine needs on top of `/usr`. Unless it is downloaded, the test is skipped.
    pub fn programs(self) -> Result<Option<PathBuf>> {
        if self == Self::Installed {
            return Ok(None);
        }
        let cache = super::cache("docker-engine")?;
        harness::require!(Download(&cache.join("complete")));
        Ok(Some(cache.join("root/usr")))
    }

    fn settings(self) -> Value {
        match self {
            Self::Installed | Self::Podman => json!({}),
            Self::Remapped => json!({"features": {"containerd-snapshotter": false}, "userns-remap": "nobody:nogroup"}),
            _ => json!({"features": {"containerd-snapshotter": self == Self::Containerd}}),
        }
    }

    /// The script that starts a downloaded engine in its directory. It gets the arguments of `dockerd`.
    fn script(self) -> &'static str {
        match self {
            Self::Podman => include_str!("podman.sh"),
            Self::Remapped => {
                r#"printf '%s:165536:65536\n' nobody nogroup >ids
                mount --bind ids /etc/subuid
                mount --bind ids /etc/subgid
                exec /usr/sbin/dockerd "$@""#
            }
            _ => r#"exec /usr/sbin/dockerd "$@""#,
        }
    }
}

/// A running engine. It ends, with its containers, when this is dropped.
#[derive(Debug)]
pub struct Engine {
    process: Process,
    directory: PathBuf,
    keeps_containers: bool,
    machine: Option<Machine>,
    kind: Kind,
}

impl Engine {
    /// Starts an engine that keeps everything below this directory, and waits until it answers. Containers may outlive its
    /// process, as an operator may choose. It looks for programs in the subdirectory `bin` first. Its containers have no
    /// network.
    ///
    /// # Errors
    /// If it does not start, such as without root or `dockerd`.
    pub async fn start(directory: &Path, keeps_containers: bool) -> Result<Self> {
        Self::start_anywhere(None, directory, keeps_containers, Kind::Installed).await
    }

    /// Starts an engine with the usual bridge and packet filter, which change only the network of this machine.
    pub async fn start_on(machine: &Machine, directory: &Path, keeps_containers: bool) -> Result<Self> {
        Self::start_kind(machine, directory, keeps_containers, Kind::Installed).await
    }

    /// Like [`Self::start_on`], with any kind of engine.
    pub async fn start_kind(machine: &Machine, directory: &Path, keeps_containers: bool, kind: Kind) -> Result<Self> {
        Self::start_anywhere(Some(machine.clone()), directory, keeps_containers, kind).await
    }

    async fn start_anywhere(
        machine: Option<Machine>,
        directory: &Path,
        keeps_containers: bool,
        kind: Kind,
    ) -> Result<Self> {
        std::fs::create_dir_all(directory).context("make a directory for an engine")?;
        // Settings of the machine's own engine are not for this one.
        std::fs::write(directory.join("config.json"), kind.settings().to_string())
            .context("write the engine's settings")?;
        let process = start(machine.as_ref(), directory, keeps_containers, kind)?;
        let engine = Self { process, directory: directory.to_owned(), keeps_containers, machine, kind };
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
        Docker::connect_with_unix(&socket, CLIENT_TIMEOUT, API_DEFAULT_VERSION)
            .map(agent_executor::docker::without_version)
            .context("connect to an engine")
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
        self.process = start(self.machine.as_ref(), &self.directory, self.keeps_containers, self.kind)?;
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

fn start(machine: Option<&Machine>, directory: &Path, keeps_containers: bool, kind: Kind) -> Result<Process> {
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
        let mut program = "dockerd";
        if let Some(programs) = kind.programs()? {
            // The engine starts itself anew for some work, so a loader with other libraries would not be enough.
            let script = format!("mount -t overlay overlay -o \"lowerdir=$0:/usr\" /usr\n{}", kind.script());
            let before = ["--mount", "sh", "-ec", &script, &programs.display().to_string()].map(str::to_owned);
            program = "unshare";
            arguments = before.into_iter().chain(arguments).collect();
        }
        return machine.start("dockerd", directory, Path::new(program), &arguments, &environment).map(Process::watched);
    }
    // What it mounts, and its network, are seen by itself and its containers alone, and gone with them. An engine that
    // is to have no bridge removes the one that it finds, which is that of the machine's own engine.
    let alone = "--net --mount --propagation private dockerd --storage-driver vfs --bridge=none --iptables=false --ip6tables=false";
    let arguments: Vec<String> = alone.split(' ').map(str::to_owned).chain(arguments).collect();
    Process::start_with("dockerd", directory, Path::new("unshare"), &arguments, &environment).map(Process::watched)
}
