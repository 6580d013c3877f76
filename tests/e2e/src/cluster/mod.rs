//! A cluster of real processes: one master and some agents.

pub mod all_roles;
pub mod auth;
pub mod elected;
pub mod manual;
pub mod running;
pub mod services;
pub mod up;
pub mod world;

use crate::{
    binary::{Profile, proffer},
    faults::{disk::Disk, proxy::Proxy},
    process::{Process, descendants::KillOnDrop, machine::Machine},
    wait::until,
};
use anyhow::{Context, Result};
use auth::{Auth, Role, logins_below};
use proffer_proto::v1::AgentState;
use running::Running;
use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};
use tempfile::TempDir;

pub use crate::ports::own_port as free_port;

/// Who gets into a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Security {
    /// Those with a credential, over TLS.
    Secured,
    /// Everybody on this machine. It needs no flags, so past releases can take part.
    Open,
    /// Everybody: its roles run with `--insecure`.
    Insecure,
}

/// What a cluster is made of.
#[derive(Debug, Clone)]
pub struct Plan {
    pub profile: Profile,
    pub security: Security,
    /// Another file to run, such as a copy of the binary. None: the binary itself.
    pub binary: Option<PathBuf>,
    /// The flags of each agent, besides where it lives and which master it belongs to.
    pub agents: Vec<Vec<String>>,
    /// Flags of the master, besides where it lives and listens.
    pub master: Vec<String>,
    /// What the agents have in their environment, besides what this process has.
    pub environment: Vec<(String, String)>,
    /// What the master has in its environment, besides.
    pub master_environment: Vec<(String, String)>,
    /// Whether each agent reaches the master through a proxy of its own.
    pub proxied: bool,
    /// The size of the disk that each agent's work directory has for itself; none: it shares that of the machine.
    pub disk_mib: Option<u32>,
    /// The address at which the master listens, without a port.
    pub host: &'static str,
    /// The machine of each agent. Agents without one run beside the master.
    pub machines: Vec<Machine>,
}

/// A running cluster. Everything of it ends when this is dropped.
#[derive(Debug)]
pub struct Cluster {
    /// The agents, by the order of the plan.
    pub agents: Vec<Process>,
    pub master: Process,
    /// The master's address.
    pub address: String,
    pub auth: Auth,
    /// The agents' links to the master, by the order of the plan, if they are proxied.
    pub links: Vec<Proxy>,
    /// What is left of them in the end.
    cleanup: KillOnDrop,
    /// The agents' disks, by the order of the plan, if they have their own. They go before the directory does.
    pub disks: Vec<Disk>,
    /// Where everything lives.
    pub directory: TempDir,
    plan: Plan,
    binary: PathBuf,
}

impl Plan {
    /// A secured cluster of so many agents, each with these resources.
    #[must_use]
    pub fn agents(count: usize, resources: &str) -> Self {
        let flags = vec!["--resources".to_owned(), resources.to_owned()];
        Self {
            profile: Profile::Dev,
            security: Security::Secured,
            binary: None,
            agents: vec![flags; count],
            master: Vec::new(),
            environment: Vec::new(),
            master_environment: Vec::new(),
            proxied: false,
            disk_mib: None,
            host: "127.0.0.1",
            machines: Vec::new(),
        }
    }

    /// Starts it and waits until every agent is registered.
    pub async fn start(self) -> Result<Cluster> {
        let binary = self.binary.clone().map_or_else(|| proffer(self.profile), Ok)?;
        let directory = harness::directory("cluster").context("make a directory")?;
        // Apps run as nobody on a secured cluster, and write their evidence here.
        fs::set_permissions(&directory, Permissions::from_mode(0o1777)).context("let everybody write there")?;
        let address = format!("{}:{}", self.host, free_port()?);
        let master = start_master(&binary, &directory, &address, &self)?;
        let cleanup = KillOnDrop(directory.path().to_owned());
        let auth = match self.security {
            Security::Secured => {
                Auth::founded(&address, &directory.path().join("master")).await.with_context(|| master.printed())?
            }
            Security::Open => Auth::Open,
            Security::Insecure => Auth::Insecure,
        };
        auth.note(&address);
        let mut links = Vec::new();
        for _ in self.agents.iter().filter(|_| self.proxied) {
            links.push(Proxy::start(&address).await?);
        }
        let agents = Vec::new();
        let disks = Vec::new();
        let mut cluster =
            Cluster { agents, master, address, auth, links, cleanup, disks, directory, plan: self, binary };
        for index in 0..cluster.plan.agents.len() {
            if let Some(mib) = cluster.plan.disk_mib {
                cluster.disks.push(Disk::mount(&cluster.agent_directory(index), mib)?);
            }
            let agent = cluster.start_agent(index)?;
            cluster.agents.push(agent);
        }
        cluster.connected().await?;
        Ok(cluster)
    }
}

impl Running for Cluster {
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
        Ok(self.address.clone())
    }
}

impl Cluster {
    #[must_use]
    pub fn binary(&self) -> &Path {
        &self.binary
    }

    /// The flags with which the agent of this number is started the next time.
    pub fn agent_flags(&mut self, index: usize) -> &mut Vec<String> {
        &mut self.plan.agents[index]
    }

    /// Ends its processes and keeps its directory.
    #[must_use]
    pub fn end(self) -> TempDir {
        let Self { agents, master, cleanup, directory, .. } = self;
        drop((agents, master));
        drop(cleanup);
        directory
    }

    /// Where the agent of this number keeps its work.
    #[must_use]
    pub fn agent_directory(&self, index: usize) -> PathBuf {
        self.directory.path().join(format!("agent{index}"))
    }

    /// The files of a framework's task on the agent of this number.
    #[must_use]
    pub fn sandbox(&self, index: usize, framework: &str, task: &str) -> PathBuf {
        self.agent_directory(index).join("sandboxes").join(framework).join(task)
    }

    /// Kills the master and starts it again where it was.
    pub async fn restart_master(&mut self) -> Result<()> {
        self.restart_master_with(nix::sys::signal::Signal::SIGKILL).await
    }

    /// Ends the master with this signal, and starts it again where it was.
    pub async fn restart_master_with(&mut self, signal: nix::sys::signal::Signal) -> Result<()> {
        self.master.signal(signal)?;
        self.master.ended().await?;
        self.start_master_again()
    }

    /// Starts the master where it was, after it has ended.
    pub fn start_master_again(&mut self) -> Result<()> {
        self.master = start_master(&self.binary, &self.directory, &self.address, &self.plan)?;
        Ok(())
    }

    /// Kills an agent's process and starts it again where it was. If all agents were connected, the master has noticed the
    /// kill by then, so that it neither launches on the old link nor lists that as connected.
    pub async fn restart_agent(&mut self, index: usize) -> Result<()> {
        let were_all_connected = self.are_all_connected().await == Some(true);
        self.kill_agent(index).await?;
        if were_all_connected {
            let has_noticed = async || self.are_all_connected().await.filter(|all| !all);
            until("the master has noticed the kill", has_noticed).await?;
        }
        self.agents[index] = self.start_agent(index)?;
        Ok(())
    }

    /// None if the master does not answer.
    async fn are_all_connected(&self) -> Option<bool> {
        let agents = self.list_agents().await.ok()?;
        Some(agents.iter().filter(|agent| agent.state() == AgentState::Connected).count() >= self.agents.len())
    }

    /// Kills an agent's process. Its executors and tasks run on.
    pub async fn kill_agent(&mut self, index: usize) -> Result<()> {
        self.agents[index].signal(nix::sys::signal::Signal::SIGKILL)?;
        self.agents[index].ended().await?;
        Ok(())
    }

    /// Starts the agent of this number.
    pub fn start_agent(&self, index: usize) -> Result<Process> {
        let master = self.links.get(index).map_or_else(|| self.address.clone(), Proxy::address);
        let mut arguments: Vec<String> =
            ["agent", "--master", &master, "--listen", "127.0.0.1:0", "--stop-tasks", "--dir"]
                .map(str::to_owned)
                .into();
        arguments.push(self.agent_directory(index).display().to_string());
        arguments.extend(self.auth.flags(Role::Agent));
        arguments.extend(self.plan.agents[index].iter().cloned());
        let name = format!("agent{index}");
        let directory = self.directory.path();
        match self.plan.machines.get(index) {
            Some(machine) => {
                machine.start(&name, directory, &self.binary, &arguments, &self.plan.environment).map(Process::watched)
            }
            None => Process::start_with(&name, directory, &self.binary, &arguments, &self.plan.environment)
                .map(Process::watched),
        }
    }
}

fn start_master(binary: &Path, directory: &TempDir, address: &str, plan: &Plan) -> Result<Process> {
    let home = directory.path().join("master").display().to_string();
    let mut arguments: Vec<String> = ["master", "--listen", address, "--dir", &home].map(str::to_owned).into();
    match plan.security {
        Security::Secured => arguments.push("--secure".to_owned()),
        Security::Open => {}
        Security::Insecure => arguments.push("--insecure".to_owned()),
    }
    if plan.proxied {
        // Agents would learn the master's own address, and use it when their proxy fails.
        arguments.extend(["--advertise".to_owned(), format!("127.0.0.1:{}", free_port()?)]);
    }
    arguments.extend(plan.master.iter().cloned());
    let environment = [&plan.master_environment[..], &[logins_below(directory.path())]].concat();
    Process::start_with("master", directory.path(), binary, &arguments, &environment).map(Process::watched)
}
