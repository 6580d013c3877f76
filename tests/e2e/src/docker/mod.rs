//! A cluster with the Docker front, whose agents have a machine and an engine each.
//!
//! The master, the front and the clients run in the test's own private network. So a test needs a runtime with one
//! thread.

mod client;

pub use crate::process::machine::TEST_HOST;
pub use client::Client;

use crate::{
    binary::Profile,
    cluster::{
        Cluster, Plan, Security,
        auth::{Role, logins_below},
        free_port,
        running::Running,
    },
    external::{
        docker_engine::{Engine, Kind},
        docker_plugins, image,
    },
    process::{
        Process, descendants,
        machine::{Machine, Network},
    },
    wait::until,
};
use anyhow::{Context, Result};
use futures::future::try_join_all;
use nix::{sys::signal::Signal, unistd::Pid};
use serde_json::json;
use std::{
    env, fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};
use tempfile::TempDir;

/// Names the kinds of engines for the tests that choose none, such as `containerd,classic`.
const KINDS: &str = "PROFFER_TEST_DOCKER_ENGINES";

/// Like `require!`, with all that a [`Pool`] needs, and these further requirements.
#[macro_export]
macro_rules! require_pool {
    ($($further:tt)*) => {
        $crate::require!(Root, Mounts, NetworkNamespaces, Program("dockerd"), Program("iptables"), $($further)*)
    };
}

/// What a [`Pool`] is made of.
#[derive(Debug, Clone)]
pub struct PoolPlan {
    pub profile: Profile,
    /// `Insecure` by default. `Open` is impossible, because the agents are on other machines.
    pub security: Security,
    pub agents: usize,
    /// The resources of each agent.
    pub resources: &'static str,
    pub engines: Engines,
    /// The kinds of the agents' engines, in turns. By default, they are the installed one.
    pub kinds: &'static [Kind],
    /// Whether clients have `docker compose` and buildx, which needs micromamba. Without buildx, `docker build` uses the
    /// classic builder.
    pub plugins: bool,
    /// Further flags of the front, separated by spaces.
    pub front: &'static str,
    /// Further flags of the master, separated by spaces.
    pub master: &'static str,
}

/// How the operator has set up the engines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engines {
    /// With Docker's defaults: an engine that restarts ends its containers.
    Separate,
    /// With `--live-restore`: containers outlive the engine's process.
    LiveRestore,
    /// Joined for overlay networks. The first is the Swarm manager, and the others are workers.
    Joined,
}

/// A running cluster with the front. Everything of it ends when this is dropped.
///
/// The agent with index 0 is `node1`. Only its engine has the busybox image at first.
#[derive(Debug)]
pub struct Pool {
    /// The administrator's client of the front.
    pub docker: Client,
    /// The processes of `proffer docker connect`.
    pub connections: Vec<Process>,
    pub front: Process,
    /// The front's address.
    pub address: String,
    pub cluster: Cluster,
    pub engines: Vec<Engine>,
    pub machines: Vec<Machine>,
    pub network: Network,
    plugins: Vec<PathBuf>,
    plan: PoolPlan,
    _engine_files: TempDir,
}

impl Default for PoolPlan {
    fn default() -> Self {
        Self {
            profile: Profile::Dev,
            security: Security::Insecure,
            agents: 2,
            resources: "cpus:4;mem:8192;ports:[31000-31999]",
            engines: Engines::Separate,
            kinds: &[],
            plugins: false,
            front: "",
            master: "",
        }
    }
}

impl PoolPlan {
    /// Starts it, and waits until the front answers.
    pub async fn start(self) -> Result<Pool> {
        self.start_with(|_| Ok(())).await
    }

    /// The same, after `prepare` has changed each engine.
    pub async fn start_with(self, prepare: fn(&Engine) -> Result<()>) -> Result<Pool> {
        let binary = crate::binary::proffer(self.profile)?;
        let plugins = self.plugins.then(docker_plugins::directories).transpose()?.unwrap_or_default();
        let kinds = self.engine_kinds()?;

        let network = Network::enter()?;
        let files = harness::directory("engines").context("make a directory")?;
        let machines = try_join_all((1..=self.agents).map(|number| network.add(number, files.path()))).await?;
        let keeps_containers = self.engines == Engines::LiveRestore;
        let start = async |(machine, kind): (&Machine, &Kind)| {
            Engine::start_kind(machine, &files.path().join(&machine.name), keeps_containers, *kind).await
        };
        let engines = try_join_all(machines.iter().zip(kinds.iter().cycle()).map(start)).await?;
        engines.iter().try_for_each(prepare)?;
        image::busybox(&engines[0].client()?).await?;

        let cluster = self.cluster(binary, &machines, &engines).start().await?;
        let address = format!("{TEST_HOST}:{}", free_port()?);
        let front = start_front(&cluster, "docker", &address, &words(self.front))?;
        let docker = administrator(&cluster, &engines, &plugins)?.at(&format!("tcp://{address}"));
        let mut pool = Pool {
            docker,
            connections: Vec::new(),
            front,
            address,
            cluster,
            engines,
            machines,
            network,
            plugins,
            plan: self,
            _engine_files: files,
        };
        if pool.plan.engines == Engines::Joined {
            pool.join_engines().await?;
        }
        pool.front_answers().await?;
        if pool.plan.security == Security::Secured {
            // The front answers before it has reported to the master, where clients look for it.
            pool.docker.eventually(&format!("proffer server list | grep -cF {}", pool.address), "1").await?;
            pool.docker = pool.connect(pool.docker.clone()).await?;
        }
        Ok(pool)
    }

    fn engine_kinds(&self) -> Result<Vec<Kind>> {
        let kinds = match self.kinds {
            [] => Kind::list(env::var(KINDS).as_deref().unwrap_or("installed"))?,
            chosen => chosen.to_vec(),
        };
        // A test is skipped before it has started anything.
        kinds.iter().try_for_each(|kind| kind.programs().map(drop))?;
        Ok(kinds)
    }

    fn cluster(&self, binary: PathBuf, machines: &[Machine], engines: &[Engine]) -> Plan {
        let mut plan = Plan::agents(self.agents, self.resources);
        for (flags, engine) in plan.agents.iter_mut().zip(engines) {
            flags.extend(["--docker-socket".to_owned(), engine.socket().display().to_string()]);
        }
        let binary = Some(binary);
        let master = words(self.master);
        let machines = machines.to_vec();
        Plan { binary, security: self.security, master, host: TEST_HOST, machines, ..plan }
    }
}

impl Pool {
    /// A client of one agent's engine, past the front.
    #[must_use]
    pub fn engine(&self, index: usize) -> Client {
        self.docker.at(&host_of(&self.engines[index]))
    }

    /// Adds a user with these permissions to a secured cluster. The client uses `proffer docker connect`.
    pub async fn user(&mut self, name: &str, permissions: &str) -> Result<Client> {
        let token = self.docker.run(&format!("proffer user add {name} --may {permissions} --quiet")).await?;
        let client = at_home(&self.docker, &self.cluster.home().join(name), &self.plugins)?;
        self.connect(client.with(access::token::VARIABLE, &token)).await
    }

    /// Kills the front's process.
    pub async fn kill_front(&mut self) -> Result<()> {
        self.front.signal(Signal::SIGKILL)?;
        self.front.ended().await.map(drop)
    }

    /// Starts the front after its end, and waits until it answers.
    pub async fn start_front(&mut self) -> Result<()> {
        self.front = start_front(&self.cluster, "docker", &self.address, &words(self.plan.front))?;
        self.front_answers().await
    }

    /// The process of an agent's node executor, if it runs.
    #[must_use]
    pub fn node_executor(&self, index: usize) -> Option<Pid> {
        descendants::in_role(&self.cluster.agent_directory(index), "docker-node")
    }

    /// Kills an agent's node executor, and waits for its end.
    pub async fn kill_node_executor(&self, index: usize) -> Result<()> {
        let pid = until("the node executor runs", async || self.node_executor(index)).await?;
        nix::sys::signal::kill(pid, Signal::SIGKILL).context("kill the node executor")?;
        until("the node executor has ended", async || (!descendants::is_alive(pid)).then_some(())).await
    }

    /// Waits until the tasks that are not over have exactly these names, in alphabetical order.
    pub async fn claims_are(&self, names: &[&str]) -> Result<()> {
        let what = format!("the claims are {names:?}");
        match until(&what, async || (self.claims().await.ok()? == names).then_some(())).await {
            Ok(()) => Ok(()),
            Err(error) => Err(error.context(format!("the claims are {:?}", self.claims().await))),
        }
    }

    /// The sorted names of the tasks that are not over.
    pub async fn claims(&self) -> Result<Vec<String>> {
        let mut names: Vec<String> =
            self.cluster.list_tasks().await?.into_iter().filter_map(|task| Some(task.info?.name)).collect();
        names.sort();
        Ok(names)
    }

    async fn front_answers(&self) -> Result<()> {
        let http = self.cluster.auth.http();
        let ask = async || http.get(&self.address, "/_ping").ok()?.send().await.ok()?.error_for_status().ok();
        until("the front answers", ask).await.map(drop).with_context(|| self.front.printed())
    }

    async fn connect(&mut self, client: Client) -> Result<Client> {
        let socket = client.directory.join("docker.sock").display().to_string();
        let process = client.start("connect", &format!("proffer docker connect --socket {socket}"))?;
        let client = client.at(&format!("unix://{socket}"));
        let opened = until("the socket is open", async || tokio::net::UnixStream::connect(&socket).await.ok());
        opened.await.with_context(|| process.printed())?;
        self.connections.push(process);
        Ok(client)
    }

    async fn join_engines(&self) -> Result<()> {
        let first = self.engine(0);
        let address = &self.machines[0].address;
        first.run(&format!("docker swarm init --advertise-addr {address}")).await?;
        let token = first.run("docker swarm join-token --quiet worker").await?;
        for index in 1..self.engines.len() {
            self.engine(index).run(&format!("docker swarm join --token {token} {address}:2377")).await?;
        }
        Ok(())
    }
}

/// Starts an instance of the front. Unless the flags have `--zk`, it stores its state in a directory of this name.
pub fn start_front(cluster: &Cluster, name: &str, address: &str, flags: &[String]) -> Result<Process> {
    let home = cluster.home().join(name).display().to_string();
    let mut arguments =
        ["docker", "--master", &cluster.address, "--listen", address, "--dir", &home].map(str::to_owned).to_vec();
    arguments.extend(cluster.auth.flags(Role::Framework));
    arguments.extend_from_slice(flags);
    cluster.auth.note(address);
    Process::start(name, cluster.home(), cluster.binary(), &arguments).map(Process::watched)
}

fn administrator(cluster: &Cluster, engines: &[Engine], plugins: &[PathBuf]) -> Result<Client> {
    let programs = cluster.home().join("programs");
    fs::create_dir(&programs)?;
    symlink(cluster.binary(), programs.join("proffer"))?;
    let path = format!("{}:{}", programs.display(), env::var("PATH").unwrap_or_default());
    let variables = [("PATH", path), ("PROFFER_MASTER", cluster.address.clone()), ("IMAGE", image::BUSYBOX.to_owned())];
    let variables =
        variables.into_iter().chain(cluster.auth.environment()).map(|(name, value)| (name.to_owned(), value));
    let engines = engines.iter().zip(1..).map(|(engine, number)| (format!("ENGINE{number}"), host_of(engine)));
    let client =
        Client { host: String::new(), directory: PathBuf::new(), environment: variables.chain(engines).collect() };
    at_home(&client, &cluster.home().join("admin"), plugins)
}

/// The same client in a new home directory.
fn at_home(client: &Client, directory: &Path, plugins: &[PathBuf]) -> Result<Client> {
    let (name, logins) = logins_below(directory);
    let client = client.with("HOME", &directory.display().to_string()).with(&name, &logins);
    let client = Client { directory: directory.to_owned(), ..client };
    client.write(".docker/config.json", &json!({"cliPluginsExtraDirs": plugins}).to_string())?;
    Ok(client)
}

fn host_of(engine: &Engine) -> String {
    format!("unix://{}", engine.socket().display())
}

fn words(flags: &str) -> Vec<String> {
    flags.split_whitespace().map(str::to_owned).collect()
}
