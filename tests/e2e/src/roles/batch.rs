//! The batch framework beside a cluster.

use super::marathon::Api;
use crate::{
    cluster::{Cluster, auth::Role, free_port, running::Running},
    process::Process,
    wait::until,
};
use anyhow::{Result, ensure};
use std::{path::PathBuf, process::Command};

/// A running batch framework. It ends when this is dropped.
pub struct Batch {
    pub api: Api,
    /// The directory with Slurm's commands.
    pub links: PathBuf,
    _process: Process,
}

impl Batch {
    /// Starts it on a free port, and waits until it answers.
    pub async fn start(cluster: &Cluster) -> Result<Self> {
        let (address, links) = (format!("127.0.0.1:{}", free_port()?), cluster.home().join("bin"));
        let home = cluster.home().join("batch").display().to_string();
        let mut arguments =
            ["batch", "--master", &cluster.address, "--listen", &address, "--dir", &home].map(str::to_owned).to_vec();
        arguments.extend(cluster.auth.flags(Role::Framework));
        cluster.auth.note(&address);
        let process = Process::start("batch", cluster.home(), cluster.binary(), &arguments)?;
        let linked = Command::new(cluster.binary()).args(["slurm", "link"]).arg(&links).output()?;
        ensure!(linked.status.success(), "{linked:?}");
        let api = Api::new(&address);
        until("the batch framework answers", async || api.get("/v1/jobs").await.ok()).await?;
        Ok(Self { api, links, _process: process })
    }
}
