//! A cluster with every role, started from one installed binary, and the steps of
//! docs/operate/backup-and-upgrades.md that change it.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{auth::Auth, running::Running},
    external::zookeeper::Ensemble,
    ports::{Ports, own_port},
    process::{Process, descendants::KillOnDrop},
    roles::{
        balancer::Balancer,
        marathon::{Api, Marathon},
    },
    wait::until,
};
use nix::sys::signal::Signal;
use proffer_proto::v1::{AgentRecord, AgentState};
use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
};
use tempfile::TempDir;

const MASTERS: usize = 3;

/// Agents at the start. One more may be added.
const AGENTS: usize = 2;

/// All servers of one kind.
#[derive(Debug, Clone, Copy)]
pub(super) enum Role {
    Masters,
    Agents,
    Marathon,
    Batch,
    HaproxyGen,
}

/// The cluster. It is not secured. Everything ends when this is dropped.
pub(super) struct Installation {
    pub(super) balancer: Balancer,
    pub(super) marathon: Marathon,
    batch: Server,
    agents: Vec<Server>,
    masters: Vec<Server>,
    _cleanup: KillOnDrop,
    ensemble: Ensemble,
    ports: Ports,
    directory: TempDir,
}

/// A process that can be started again from the installed binary.
struct Server {
    process: Process,
    name: String,
    address: String,
    arguments: Vec<String>,
}

impl Server {
    fn start(home: &Path, name: &str, words: &[&str]) -> Result<Self> {
        let address = format!("127.0.0.1:{}", own_port()?);
        let directory = home.join(name).display().to_string();
        let own = ["--listen", &address, "--dir", &directory];
        let arguments: Vec<String> = words.iter().chain(&own).map(|&word| word.to_owned()).collect();
        let process = Process::start(name, home, &installed(home), &arguments)?.watched();
        Ok(Self { process, name: name.to_owned(), address, arguments })
    }

    async fn start_again(&mut self, home: &Path) -> Result<()> {
        self.process = Process::start(&self.name, home, &installed(home), &self.arguments)?.watched();
        self.answers().await
    }

    async fn answers(&self) -> Result<()> {
        let api = Api::new(&self.address);
        let answers = until(&self.name, async || api.text("/metrics").await.ok()).await;
        answers.map(drop).with_context(|| self.process.printed())
    }
}

impl Running for Installation {
    fn home(&self) -> &Path {
        self.directory.path()
    }

    fn auth(&self) -> &Auth {
        &Auth::Open
    }

    fn agent_count(&self) -> usize {
        self.agents.len()
    }

    async fn leader_address(&self) -> Result<String> {
        let masters: Vec<Api> = self.masters.iter().map(|master| Api::new(&master.address)).collect();
        until("a master leads", || async {
            for master in &masters {
                if master.get("/api/v1/cluster").await.is_ok() {
                    return Some(master.address.clone());
                }
            }
            None
        })
        .await
    }
}

impl Installation {
    /// Starts all roles from this binary. marathon-lite keeps its state in ZooKeeper, the batch framework in a directory.
    pub(super) async fn start(binary: &Path) -> Result<Self> {
        let directory = harness::directory("cluster").context("make a directory")?;
        let home = directory.path();
        let ensemble = Ensemble::start(1).await?;
        let cleanup = KillOnDrop(home.to_owned());
        let ports = Ports::claim()?;
        let zk = ensemble.address("/proffer");
        let store = ensemble.address("/marathon");
        symlink(binary.canonicalize()?, installed(home)).context("install the binary")?;
        let masters =
            (0..MASTERS).map(|index| Server::start(home, &format!("master{index}"), &["master", "--zk", &zk]));
        let masters = masters.collect::<Result<_>>()?;
        let batch = Server::start(home, "batch", &["batch", "--master", &zk])?;
        let marathon = Marathon::start("marathon", home, &installed(home), &zk, &["--zk", &store]).await?;
        let balancer = Balancer::start(home, &installed(home), &marathon.api.address).await?;
        let agents = Vec::new();
        let mut cluster =
            Self { balancer, marathon, batch, agents, masters, _cleanup: cleanup, ensemble, ports, directory };
        for _ in 0..AGENTS {
            cluster.add_agent().await?;
        }
        cluster.batch_serves().await?;
        Ok(cluster)
    }

    /// Starts another agent and returns its host name.
    pub(super) async fn add_agent(&mut self) -> Result<String> {
        let index = self.agents.len();
        let ports = self.ports.of_agent(index, AGENTS + 1);
        let host = host_of_agent(index);
        let resources = format!("cpus:4;mem:1024;ports:[{}-{}]", ports.start, ports.end - 1);
        let zk = self.ensemble.address("/proffer");
        let no_engine = self.home().join("docker.sock").display().to_string();
        let words =
            ["agent", "--master", &zk, "--hostname", &host, "--resources", &resources, "--docker-socket", &no_engine];
        let agent = Server::start(self.home(), &format!("agent{index}"), &words)?;
        self.agents.push(agent);
        self.connected().await?;
        Ok(host)
    }

    pub(super) fn batch_api(&self) -> Api {
        Api::new(&self.batch.address)
    }

    /// Replaces the installed binary. Running processes keep theirs.
    pub(super) fn install(&self, binary: &Path) -> Result<()> {
        let draft = self.home().join("proffer.new");
        symlink(binary.canonicalize()?, &draft).context("link the binary")?;
        fs::rename(&draft, installed(self.home())).context("put the binary in place")
    }

    /// Restarts the servers of a role one by one, and waits until each works again.
    pub(super) async fn restart(&mut self, role: Role) -> Result<()> {
        match role {
            Role::Masters => self.restart_masters().await,
            Role::Agents => self.restart_agents().await,
            Role::Marathon => {
                stop(&mut self.marathon.process).await?;
                self.marathon.start_again().await
            }
            Role::Batch => {
                stop(&mut self.batch.process).await?;
                self.batch.start_again(self.directory.path()).await?;
                self.batch_serves().await
            }
            Role::HaproxyGen => self.balancer.restart(Signal::SIGTERM).await,
        }
    }

    async fn restart_masters(&mut self) -> Result<()> {
        let leader = self.leader_address().await?;
        self.masters.sort_by_key(|master| master.address == leader);
        for master in &mut self.masters {
            stop(&mut master.process).await?;
            master.start_again(self.directory.path()).await?;
        }
        self.connected().await
    }

    async fn restart_agents(&mut self) -> Result<()> {
        let home = self.home().to_owned();
        let version = self.installed_version()?;
        for index in 0..self.agents.len() {
            let agent = &mut self.agents[index];
            stop(&mut agent.process).await?;
            agent.start_again(&home).await?;
            let is_changed = |agent: &AgentRecord| {
                agent.state() == AgentState::Connected
                    && agent
                        .info
                        .as_ref()
                        .is_some_and(|info| info.hostname == host_of_agent(index) && info.version == version)
            };
            until(&format!("agent{index} is connected with version {version}"), || async {
                self.list_agents().await.ok()?.iter().any(is_changed).then_some(())
            })
            .await?;
        }
        ensure!(self.list_agents().await?.len() == self.agents.len(), "an agent has lost its id");
        Ok(())
    }

    /// Stops the agents together with their tasks and executors.
    pub(super) async fn stop(mut self) -> Result<()> {
        for agent in &mut self.agents {
            stop(&mut agent.process).await?;
            agent.arguments.push("--stop-tasks".to_owned());
            agent.start_again(self.directory.path()).await?;
        }
        Ok(())
    }

    async fn batch_serves(&self) -> Result<()> {
        let serves = self.batch_api().shows("the batch framework serves", "/v1/jobs", |_| Some(())).await;
        serves.with_context(|| self.batch.process.printed())
    }

    fn installed_version(&self) -> Result<String> {
        let output = Command::new(installed(self.home())).arg("--version").output().context("ask for the version")?;
        let said = String::from_utf8(output.stdout)?;
        Ok(said.split_whitespace().nth(1).context("the program names its version")?.to_owned())
    }
}

fn host_of_agent(index: usize) -> String {
    format!("127.0.0.{}", index + 1)
}

fn installed(home: &Path) -> PathBuf {
    home.join("proffer")
}

async fn stop(process: &mut Process) -> Result<()> {
    process.signal(Signal::SIGTERM)?;
    let status = process.ended().await?;
    ensure!(status.success(), "{status}: {}", process.printed());
    Ok(())
}
