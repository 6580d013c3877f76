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
    pub process: Process,
    arguments: Vec<String>,
    environment: Vec<(String, String)>,
}

impl Batch {
    /// Starts it on a free port, and waits until it answers.
    pub async fn start(cluster: &Cluster) -> Result<Self> {
        Self::start_with_environment(cluster, &[]).await
    }

    pub async fn start_with_environment(cluster: &Cluster, environment: &[(String, String)]) -> Result<Self> {
        let batch = Self::launch(cluster, &[], environment).await?;
        let linked = Command::new(cluster.binary()).args(["slurm", "link"]).arg(&batch.links).output()?;
        ensure!(linked.status.success(), "{linked:?}");
        Ok(batch)
    }

    /// The same without Slurm's commands, which version 0.1 lacks.
    pub async fn start_without_links(cluster: &Cluster) -> Result<Self> {
        Self::start_with_flags(cluster, &[]).await
    }

    /// Starts it with further flags, and without Slurm's commands.
    pub async fn start_with_flags(cluster: &Cluster, flags: &[&str]) -> Result<Self> {
        Self::launch(cluster, flags, &[]).await
    }

    async fn launch(cluster: &Cluster, flags: &[&str], environment: &[(String, String)]) -> Result<Self> {
        let address = format!("127.0.0.1:{}", free_port()?);
        let links = cluster.home().join("bin");
        let home = cluster.home().join("batch").display().to_string();
        let mut arguments =
            ["batch", "--master", &cluster.address, "--listen", &address, "--dir", &home].map(str::to_owned).to_vec();
        arguments.extend(cluster.auth.flags(Role::Framework));
        arguments.extend(flags.iter().map(|flag| (*flag).to_owned()));
        cluster.auth.note(&address);
        let process =
            Process::start_with("batch", cluster.home(), cluster.binary(), &arguments, environment)?.watched();
        let api = Api::new(&address);
        until("the batch framework answers", async || api.get("/v1/jobs").await.ok()).await?;
        Ok(Self { api, links, process, arguments, environment: environment.to_vec() })
    }

    /// Starts it where it was, after it has ended. It does not wait for an answer.
    pub fn start_again(&mut self, cluster: &Cluster) -> Result<()> {
        self.process =
            Process::start_with("batch", cluster.home(), cluster.binary(), &self.arguments, &self.environment)?
                .watched();
        Ok(())
    }
}
