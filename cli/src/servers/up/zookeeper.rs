//! A real ensemble of ZooKeeper on this machine, for a cluster with several masters.

use super::{ports::Ports, role::Role};
use anyhow::{Context, Result};
use cli_commands::usage;
use control::{Installation, zookeeper::SETTINGS};
use std::{
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
};

/// Servers: the fewest of which one may die.
const SERVERS: usize = 3;

/// Settings of an ensemble.
#[derive(Debug)]
pub(super) struct Ensemble {
    servers: Vec<Server>,
}

#[derive(Debug)]
struct Server {
    port: u16,
    arguments: Vec<String>,
}

impl Ensemble {
    /// Writes the settings of servers on free ports, which keep their state in this directory.
    pub(super) fn prepare(directory: &Path, free: &mut Ports) -> Result<Self> {
        let installation = Installation::find().map_err(|missing| {
            usage(format!("--zk: {missing}, or use a running ensemble with --zk zk://HOST:PORT/PATH"))
        })?;
        let mut ports = Vec::new();
        for _ in 0..SERVERS {
            ports.push([free.free()?, free.free()?, free.free()?]);
        }
        let mut peers = String::new();
        for (number, [_, follow, elect]) in (1..).zip(&ports) {
            writeln!(peers, "server.{number}=127.0.0.1:{follow}:{elect}")?;
        }
        let mut servers = Vec::new();
        for (number, [port, ..]) in (1..).zip(&ports) {
            let home = directory.join(Role::ZooKeeper(number - 1).to_string());
            fs::create_dir_all(&home).with_context(|| home.display().to_string())?;
            fs::write(home.join("myid"), format!("{number}\n")).context("myid")?;
            let settings = home.join("zoo.cfg");
            let text = format!(
                "{SETTINGS}dataDir={}\nclientPort={port}\nclientPortAddress=127.0.0.1\n{peers}",
                home.display()
            );
            fs::write(&settings, text).context("zoo.cfg")?;
            servers.push(Server { port: *port, arguments: installation.prepare(&settings)? });
        }
        Ok(Self { servers })
    }

    /// How many servers there are.
    pub(super) fn len(&self) -> usize {
        self.servers.len()
    }

    /// The program and the arguments that start a server.
    pub(super) fn command(&self, index: usize) -> (PathBuf, Vec<String>) {
        (PathBuf::from("java"), self.servers[index].arguments.clone())
    }

    /// The address of the cluster in it.
    pub(super) fn address(&self) -> String {
        let servers: Vec<String> = self.servers.iter().map(|server| format!("127.0.0.1:{}", server.port)).collect();
        format!("zk://{}/proffer", servers.join(","))
    }
}
