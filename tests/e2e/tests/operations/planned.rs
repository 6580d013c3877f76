//! Operations that an operator plans. None of them may lose a request.

use crate::operations::cluster::Cluster;
use anyhow::{Context, Result, ensure};
use harness::wait::eventually;
use proffer_client::datetime::now;
use rand::{RngExt, rngs::StdRng};
use std::path::{Path, PathBuf};

const CERTIFICATE_START: &str = "-----BEGIN CERTIFICATE";

impl Cluster {
    pub(crate) async fn deploy(&self) -> Result<()> {
        self.user.run(&format!("proffer app update /web env.VERSION=v{}", now())).await?;
        self.wait_for_site().await
    }

    pub(crate) async fn scale(&mut self, instances: usize) -> Result<()> {
        self.instances = instances;
        self.user.run(&format!("proffer app scale /web {instances}")).await?;
        self.wait_for_site().await
    }

    /// A new host name makes HAProxy reload.
    pub(crate) async fn add_or_remove_app(&mut self) -> Result<()> {
        self.has_extra_app = !self.has_extra_app;
        match self.has_extra_app {
            true => self.add_app("extra", "labels.PROFFER_DRAIN_SECONDS=2").await,
            false => self.user.run("proffer app rm /extra").await.map(drop),
        }
    }

    /// Drains all agents of the site at once, and reactivates them.
    pub(crate) async fn empty_agents(&mut self) -> Result<()> {
        // One of the three agents has to stay.
        self.scale(self.instances.min(2)).await?;
        let hosts: Vec<String> = self.site_instances().await?.into_iter().map(|[_, host]| host).collect();
        let agents = self.machines.iter().filter(|machine| hosts.contains(machine.host()));
        let (numbers, hosts): (Vec<u8>, Vec<&str>) = agents.map(|one| (one.number, one.host().as_str())).unzip();
        let began = now();
        self.user.run(&format!("proffer agent drain {}", hosts.join(" "))).await?;
        eventually(async || {
            let agents = self.json("agents").await?;
            let drained = agents.as_array().into_iter().flatten().filter(|agent| agent["duty"] == "DRAINED");
            ensure!(drained.count() == hosts.len(), "{hosts:?} are not drained: {agents}");
            Ok(())
        })
        .await?;
        self.wait_for_site().await?;
        self.user.run(&format!("proffer agent reactivate {}", hosts.join(" "))).await?;
        self.record.borrow_mut().reruns.extend(numbers.into_iter().map(|number| (number, began..now())));
        Ok(())
    }

    pub(crate) async fn renew_certificate(&mut self) -> Result<()> {
        self.certificate = self.new_certificate().await?;
        self.install_certificate(&self.certificate)?;
        eventually(async || self.expect_certificate().await).await
    }

    /// The last good certificate has to stay, also through a reload, until the file is repaired.
    pub(crate) async fn break_certificate(&mut self, random: &mut StdRng) -> Result<()> {
        let new = self.new_certificate().await?;
        let (key, _) = self.certificate.split_once(CERTIFICATE_START).context("no certificate")?;
        let (_, certificate) = new.split_once(CERTIFICATE_START).context("no certificate")?;
        let broken = [&format!("{key}{CERTIFICATE_START}{certificate}"), "", &new[..new.len() / 2]];
        self.install_certificate(broken[random.random_range(0..broken.len())])?;
        self.wait_for_problem("web.pem").await?;
        self.add_or_remove_app().await?;
        self.wait_for_site().await?;
        self.expect_certificate().await?;
        self.renew_certificate().await
    }

    /// Cuts the power of the first control machine, works without it, and lets a new machine take its place.
    pub(crate) async fn replace_first_machine(&mut self) -> Result<()> {
        self.machines[0].control("power-off").await?;
        // Neither command is repeated: each has to wait for the failover by itself.
        let (apps, job) = tokio::join!(self.user.run("proffer app list"), self.jobs.submit("-- true"));
        apps.and(job)?;
        self.deploy().await?;
        self.wait_for_problem(self.machines[0].host()).await?;
        self.replace_control_machine(0).await?;
        self.wait_for_recovery().await
    }

    pub(crate) async fn back_up(&self) -> Result<PathBuf> {
        let name = format!("backup-{}", now());
        self.user.run(&format!("proffer backup create {name}")).await?;
        Ok(self.user.home().join(name))
    }

    pub(crate) async fn restore_from(&self, file: &Path) -> Result<()> {
        let machine = self.machines.iter().find(|machine| machine.runs("master")).context("no control machine")?;
        std::fs::copy(file, machine.shell.home().join("backup"))?;
        machine.shell.run("proffer backup restore backup --control").await.map(drop)
    }
}
