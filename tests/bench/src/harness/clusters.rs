//! Starts the clusters of benchmarks, with their registry in a directory or in a real ZooKeeper.

use super::figures::Figures;
use anyhow::{Context, Result};
use e2e::{
    binary::{Profile, proffer},
    cluster::{
        Cluster, Plan, Security,
        auth::{Auth, Role, logins_below},
        free_port,
    },
    external::zookeeper::Ensemble,
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal;
use std::{path::PathBuf, process::Command};
use tempfile::TempDir;

/// How the binaries are built that are measured: as this program is, so that one that is being written can be tried
/// without waiting for an optimised build.
pub(crate) const PROFILE: Profile = if cfg!(debug_assertions) { Profile::Dev } else { Profile::Release };

/// A size, of which a build that is only tried takes a hundredth.
pub(crate) const fn size(measured: usize) -> usize {
    if cfg!(debug_assertions) { measured / 100 } else { measured }
}

/// A cluster without security, with so many agents with these resources, whose registry is in a directory.
pub(crate) fn plan(agents: usize, resources: &str) -> Plan {
    Plan { profile: PROFILE, security: Security::Open, ..Plan::agents(agents, resources) }
}

/// The binary that is measured: the one that `PROFFER_TEST_BINARY` names, or the result of `cargo build --release`.
pub(crate) fn binary() -> Result<PathBuf> {
    proffer(PROFILE)
}

/// Whether the binary can secure a cluster. Version 0.1 cannot.
pub(crate) fn has_tls() -> Result<bool> {
    accepts(&["master", "--secure", "--help"])
}

/// Whether the binary has Slurm's commands. Version 0.1 has none.
pub(crate) fn has_slurm() -> Result<bool> {
    accepts(&["slurm", "--help"])
}

fn accepts(arguments: &[&str]) -> Result<bool> {
    Ok(Command::new(binary()?).args(arguments).output().context("start the binary")?.status.success())
}

/// Ends a cluster. Its files stay until the end: see [`super::environment::set_directory`].
pub(crate) fn end(cluster: Cluster) {
    let _ = cluster.end().keep();
}

/// Where registries are.
#[derive(Debug)]
pub(crate) struct RegistryBackend {
    ensemble: Option<Ensemble>,
    paths: usize,
}

impl RegistryBackend {
    /// A directory of each cluster's own, or a ZooKeeper server for all.
    pub(crate) async fn prepare(zookeeper: bool) -> Result<Self> {
        let ensemble = if zookeeper { Some(Ensemble::start(1).await?) } else { None };
        Ok(Self { ensemble, paths: 0 })
    }

    /// Where figures go that were measured there.
    pub(crate) fn figures(&self, figures: &Figures) -> Figures {
        figures.with_suffix(if self.ensemble.is_some() { "_zk" } else { "" })
    }

    /// Starts a new cluster there, with so many agents with these resources, for the schedulers of this process.
    pub(crate) async fn start(&mut self, security: Security, agents: usize, resources: &str) -> Result<Cluster> {
        let mut plan = Plan { security, ..plan(agents, resources) };
        if let Some(ensemble) = &self.ensemble {
            self.paths += 1;
            plan.master = vec!["--zk".to_owned(), ensemble.address(&format!("/bench{}", self.paths))];
        }
        let cluster = plan.start().await?;
        cluster.auth.credential().adopt();
        Ok(cluster)
    }
}

/// Masters that a real ZooKeeper elects. They end when this is dropped.
#[derive(Debug)]
pub(crate) struct Masters {
    running: Vec<(String, Process)>,
    /// The address for agents and clients.
    pub(crate) address: String,
    pub(crate) auth: Auth,
    flags: Vec<String>,
    binary: PathBuf,
    started: usize,
    directory: TempDir,
    _ensemble: Ensemble,
}

impl Masters {
    /// Starts so many with these flags besides.
    pub(crate) async fn start(count: usize, flags: &[&str]) -> Result<Self> {
        let ensemble = Ensemble::start(1).await?;
        let mut masters = Self {
            running: Vec::new(),
            address: ensemble.address("/proffer"),
            auth: Auth::Open,
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            binary: binary()?,
            started: 0,
            directory: tempfile::Builder::new().prefix("proffer-bench-").tempdir().context("make a directory")?,
            _ensemble: ensemble,
        };
        for _ in 0..count {
            masters.start_one()?;
        }
        Ok(masters)
    }

    /// Starts one with these flags besides, which secures the cluster for the schedulers of this process.
    pub(crate) async fn start_secured(flags: &[&str]) -> Result<Self> {
        let mut masters = Self::start(1, &[flags, &["--secure"]].concat()).await?;
        masters.auth = Auth::founded(&masters.running[0].0, &masters.newest_directory()).await?;
        masters.auth.credential().adopt();
        Ok(masters)
    }

    /// Starts another one, and waits until it has joined the cluster if that is secured.
    pub(crate) async fn add_standby(&mut self) -> Result<()> {
        self.start_one()?;
        let file = self.newest_directory().join("security/membership.json");
        until("the master has joined", || async { (self.auth.tokens().is_none() || file.exists()).then_some(()) }).await
    }

    fn newest_directory(&self) -> PathBuf {
        self.directory().join(format!("master{}", self.started))
    }

    /// Starts another one.
    pub(crate) fn start_one(&mut self) -> Result<()> {
        let listen = format!("127.0.0.1:{}", free_port()?);
        let mut arguments = ["master", "--listen", &listen, "--zk", &self.address].map(str::to_owned).to_vec();
        arguments.extend(self.flags.iter().cloned());
        self.started += 1;
        let name = format!("master{}", self.started);
        arguments.push(format!("--dir={}", self.newest_directory().display()));
        arguments.extend(self.auth.flags(Role::Master));
        let environment = [logins_below(self.directory())];
        let process = Process::start_with(&name, self.directory(), &self.binary, &arguments, &environment)?;
        self.running.push((listen, process));
        Ok(())
    }

    /// Starts a program beside them, which ends when the returned value is dropped.
    pub(crate) fn start_beside(&self, name: &str, program: &std::path::Path, arguments: &[String]) -> Result<Process> {
        Process::start(name, self.directory.path(), program, arguments)
    }

    /// Ends the master at this address with a signal.
    pub(crate) async fn end(&mut self, address: &str, signal: Signal) -> Result<()> {
        let position = self.running.iter().position(|(listen, _)| listen == address);
        let (_, mut process) = self.running.remove(position.context("the leader is none of the masters")?);
        process.signal(signal)?;
        process.ended().await?;
        Ok(())
    }

    /// The process of the master at this address.
    pub(crate) fn pid(&self, address: &str) -> Result<u32> {
        let (_, process) = self.running.iter().find(|(listen, _)| listen == address).context("no master is there")?;
        Ok(process.pid().as_raw().cast_unsigned())
    }

    pub(crate) fn binary(&self) -> &std::path::Path {
        &self.binary
    }

    /// Where everything of them is kept.
    pub(crate) fn directory(&self) -> &std::path::Path {
        self.directory.path()
    }
}
