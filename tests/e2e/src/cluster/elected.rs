//! Several masters, of which a real ZooKeeper elects one, and agents, in a secured cluster.

use super::{
    auth::{Auth, Role, logins_below},
    running::Running,
};
use crate::{
    binary::{Profile, proffer},
    cluster::free_port,
    external::zookeeper::Ensemble,
    faults::proxy::Proxy,
    process::{Process, descendants::KillOnDrop},
    wait::until,
};
use anyhow::{Context, Result};
use nix::sys::signal::Signal;
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    process::ExitStatus,
};
use tempfile::TempDir;

/// Its path in ZooKeeper.
const PATH: &str = "/proffer";

/// A cluster with several masters. Everything of it ends when this is dropped.
#[derive(Debug)]
pub struct Elected {
    agents: Vec<Process>,
    masters: Vec<Master>,
    /// What is left of them in the end.
    _cleanup: KillOnDrop,
    pub ensemble: Ensemble,
    /// Where everything else lives.
    pub directory: TempDir,
    binary: PathBuf,
    auth: Auth,
    sessions: Sessions,
}

/// The length of the masters' sessions in ZooKeeper.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sessions {
    Default,
    /// Only for a test that waits for an expiry, because a busy machine can lose such a session.
    Short,
}

/// A master, running or not.
#[derive(Debug)]
struct Master {
    /// Where it listens.
    address: String,
    process: Option<Process>,
    links: Option<Links>,
}

#[derive(Debug)]
pub struct Links {
    /// On which agents, schedulers and tools reach it.
    pub front: Proxy,
    /// On which it reaches each server of ZooKeeper.
    pub zookeeper: Vec<Proxy>,
}

impl Links {
    async fn start(address: &str, ensemble: &Ensemble) -> Result<Self> {
        let front = Proxy::start(address).await?;
        let mut zookeeper = Vec::new();
        for host in ensemble.hosts() {
            zookeeper.push(Proxy::start(&host).await?);
        }
        Ok(Self { front, zookeeper })
    }
}

impl Running for Elected {
    fn home(&self) -> &Path {
        self.directory.path()
    }

    fn auth(&self) -> &Auth {
        &self.auth
    }

    fn agent_count(&self) -> usize {
        self.agents.len()
    }

    async fn leader_address(&self) -> Result<String> {
        Ok(self.reached_at(self.leader(&[]).await?))
    }
}

/// Sandboxes are kept although the machine's disk may be as good as full.
const KEEPS: [&str; 2] = ["--gc-disk-headroom", "0"];

impl Elected {
    /// Starts so many masters and agents, and waits until one leads them all.
    pub async fn start(masters: usize, agents: usize, sessions: Sessions) -> Result<Self> {
        Self::start_with(masters, agents, sessions, false).await
    }

    /// Starts such a cluster, with a proxy on each link to and from a master.
    pub async fn start_proxied(masters: usize, agents: usize, sessions: Sessions) -> Result<Self> {
        Self::start_with(masters, agents, sessions, true).await
    }

    async fn start_with(masters: usize, agents: usize, sessions: Sessions, proxied: bool) -> Result<Self> {
        let binary = proffer(Profile::Dev)?;
        // Each server is a Java process, so a single master gets only one.
        let ensemble = Ensemble::start(if masters > 1 { 3 } else { 1 }).await?;
        let directory = harness::directory("cluster").context("make a directory")?;
        let cleanup = KillOnDrop(directory.path().to_owned());
        let auth = Auth::default();
        let mut cluster = Self {
            agents: Vec::new(),
            masters: Vec::new(),
            _cleanup: cleanup,
            ensemble,
            directory,
            binary,
            auth,
            sessions,
        };
        for index in 0..masters {
            let address = format!("127.0.0.1:{}", free_port()?);
            let links = if proxied { Some(Links::start(&address, &cluster.ensemble).await?) } else { None };
            cluster.masters.push(Master { address, process: None, links });
            cluster.start_master(index)?;
            cluster.admit_master(index).await?;
        }
        for index in 0..agents {
            let agent = cluster.start_agent(index, &cluster.address())?;
            cluster.agents.push(agent);
        }
        cluster.connected().await?;
        Ok(cluster)
    }

    /// Waits until the first master has secured the cluster, or until another one has joined it and so could lead.
    async fn admit_master(&mut self, index: usize) -> Result<()> {
        let directory = self.master_directory(index);
        if index == 0 {
            self.auth = Auth::founded(self.master(index), &directory).await?;
        }
        self.auth.note(&self.reached_at(index));
        let file = directory.join("security/membership.json");
        until("the master has joined", || async { file.exists().then_some(()) }).await
    }

    fn master_directory(&self, index: usize) -> PathBuf {
        self.directory.path().join(format!("master{index}"))
    }

    /// The address for agents and clients.
    #[must_use]
    pub fn address(&self) -> String {
        self.ensemble.address(PATH)
    }

    #[must_use]
    pub fn binary(&self) -> &Path {
        &self.binary
    }

    #[must_use]
    pub fn master(&self, index: usize) -> &str {
        &self.masters[index].address
    }

    /// Where agents and clients reach a master.
    #[must_use]
    pub fn reached_at(&self, index: usize) -> String {
        let master = &self.masters[index];
        master.links.as_ref().map_or_else(|| master.address.clone(), |links| links.front.address())
    }

    /// The links of a master.
    ///
    /// # Errors
    /// If the cluster was started without proxies.
    pub fn links(&self, index: usize) -> Result<&Links> {
        self.masters[index].links.as_ref().context("the cluster has no proxies")
    }

    /// Starts a master that does not run.
    pub fn start_master(&mut self, index: usize) -> Result<()> {
        let master = &self.masters[index];
        let zk = match &master.links {
            Some(links) => {
                let hosts: Vec<String> = links.zookeeper.iter().map(Proxy::address).collect();
                format!("zk://{}{PATH}", hosts.join(","))
            }
            None => self.address(),
        };
        let advertise = self.reached_at(index);
        let home = self.master_directory(index).display().to_string();
        let own =
            ["master", "--secure", "--listen", &master.address, "--advertise", &advertise, "--zk", &zk, "--dir", &home];
        // A lost agent is noticed soon, but one that is only slow is not lost.
        let short = ["--ping-interval", "1s", "--ping-misses", "5"];
        let mut arguments: Vec<String> = own.into_iter().chain(short).map(str::to_owned).collect();
        arguments.extend((self.sessions == Sessions::Short).then(|| "--zk-session-timeout=6s".to_owned()));
        if index > 0 {
            arguments.extend(self.auth.flags(Role::Master));
        }
        let name = format!("master{index}");
        let directory = self.directory.path();
        let process =
            Process::start_with(&name, directory, &self.binary, &arguments, &[logins_below(directory)])?.watched();
        self.masters[index].process = Some(process);
        Ok(())
    }

    /// Erases all that ZooKeeper has stored. Masters that notice it exit.
    pub async fn wipe_zookeeper(&mut self) -> Result<()> {
        self.masters.iter().filter_map(|master| master.process.as_ref()).for_each(Process::expect_exit);
        self.ensemble.wipe().await
    }

    /// Sends a master a signal.
    pub fn signal_master(&self, index: usize, signal: Signal) -> Result<()> {
        self.masters[index].process.as_ref().context("the master does not run")?.signal(signal)
    }

    /// Has a master stand still until it gets SIGCONT.
    pub async fn stop_master(&self, index: usize) -> Result<()> {
        self.masters[index].process.as_ref().context("the master does not run")?.stop().await
    }

    /// Sends a master a signal that ends it, and waits for its end.
    pub async fn end_master(&mut self, index: usize, signal: Signal) -> Result<ExitStatus> {
        let mut process = self.masters[index].process.take().context("the master does not run")?;
        process.signal(signal)?;
        process.ended().await
    }

    /// Waits until a master ends by itself, and returns what it has printed.
    pub async fn final_output(&mut self, index: usize) -> Result<String> {
        let mut process = self.masters[index].process.take().context("the master does not run")?;
        process.ended().await?;
        Ok(process.printed())
    }

    /// What a master says that leads; none: it does not lead, or does not answer.
    pub async fn get_if_leading(&self, index: usize, path: &str) -> Option<Value> {
        let asked = self.auth.http().get(self.master(index), path).ok()?.send();
        let answer = tokio::time::timeout(std::time::Duration::from_secs(2), asked).await.ok()?.ok()?;
        if !answer.status().is_success() {
            return None;
        }
        serde_json::from_slice(&answer.bytes().await.ok()?).ok()
    }

    /// Waits until one of the masters leads besides those that are left out.
    pub async fn leader(&self, but: &[usize]) -> Result<usize> {
        until("a master leads", || async {
            for index in (0..self.masters.len()).filter(|index| !but.contains(index)) {
                if self.get_if_leading(index, "/api/v1/cluster").await.is_some() {
                    return Some(index);
                }
            }
            None
        })
        .await
    }

    /// Kills an agent's process. Its executors and tasks run on.
    pub async fn kill_agent(&mut self, index: usize) -> Result<()> {
        self.agents[index].signal(Signal::SIGKILL)?;
        self.agents[index].ended().await?;
        Ok(())
    }

    /// Starts an agent that was killed, as one of the cluster that has this address.
    pub fn restart_agent(&mut self, index: usize, address: &str) -> Result<()> {
        self.agents[index] = self.start_agent(index, address)?;
        Ok(())
    }

    #[must_use]
    pub fn agent(&self, index: usize) -> &Process {
        &self.agents[index]
    }

    fn start_agent(&self, index: usize, master: &str) -> Result<Process> {
        let home = self.directory.path().join(format!("agent{index}")).display().to_string();
        let arguments = ["agent", "--master", master, "--listen", "127.0.0.1:0", "--stop-tasks", "--dir", &home];
        let mut arguments: Vec<String> =
            arguments.into_iter().chain(["--resources", "cpus:4;mem:4096"]).chain(KEEPS).map(str::to_owned).collect();
        arguments.extend(self.auth.flags(Role::Agent));
        Process::start(&format!("agent{index}"), self.directory.path(), &self.binary, &arguments).map(Process::watched)
    }
}
