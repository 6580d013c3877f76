//! `proffer setup load-balancer`.

use super::{
    Joining, check_token,
    checks::Checks,
    owner::{self, AsOwner},
    unit::Unit,
    wait,
};
use crate::inspect::status::fetch;
use access::Kind;
use anyhow::{Context, Result, ensure};
use proffer_framework::{MasterAddress, operator::Operator};
use std::{
    net::IpAddr,
    path::{Path, PathBuf},
};

const DIRECTORY: &str = "/var/lib/proffer/haproxy";

/// The setting that leaves the fixed host ports of instances free.
const BESIDE_AGENT: &str = "beside-agent";

async fn unit() -> Result<Unit> {
    Unit::find("haproxy-gen", "proffer haproxy-gen").await
}

/// Tells this machine's present or later load balancer of the agent. That of a control machine reads the same file.
pub(super) async fn note_agent() -> Result<()> {
    let mut unit = unit().await?;
    unit.settings.set(BESIDE_AGENT, true)?;
    if !unit.settings.is_changed() {
        return Ok(());
    }
    if has_run(Path::new(&unit.settings.text("dir").unwrap_or_else(|| DIRECTORY.to_owned()))) {
        unit.mark_changed()?;
        eprintln!(
            "# Restart proffer-haproxy-gen, or proffer-control on a control machine, so that the load balancer leaves \
             the instances' fixed ports free."
        );
    }
    unit.settings.save()
}

fn has_run(directory: &Path) -> bool {
    directory.join("haproxy.cfg").exists()
}

/// A machine that has passed the checks for a load balancer.
pub(super) struct LoadBalancer {
    joining: Joining,
    unit: Unit,
    directory: PathBuf,
    address: IpAddr,
}

impl LoadBalancer {
    pub(super) async fn check(joining: Joining) -> Result<Self> {
        let mut unit = unit().await?;
        let directory = PathBuf::from(unit.settings.set_default("dir", DIRECTORY)?);
        if control::State::find(directory.parent().unwrap_or(&directory))?.is_some_and(|state| state.is_member()) {
            return Err(crate::usage("this is a control machine; run `proffer setup control --load-balancer` instead"));
        }
        check_token(&joining.join, Kind::Service, "load-balancer", &directory)?;
        let address = control::own_address(joining.machine.address, Some(&joining.master))?;
        let mut checks = Checks::default();
        checks.haproxy().await;
        checks.clock(&joining.master).await?;
        // The HAProxy of an earlier run may still have the ports.
        if !has_run(&directory) {
            checks.ports(&control::balancer_ports(unit.settings.path.parent()));
        }
        checks.report(joining.machine.ignore_checks)?;
        Ok(Self { joining, unit, directory, address })
    }

    pub(super) async fn start_beside_agent(mut self) -> Result<()> {
        self.unit.settings.set(BESIDE_AGENT, true)?;
        Box::pin(self.start()).await
    }

    pub(super) async fn start(mut self) -> Result<()> {
        let (Joining { join, master, .. }, settings) = (&self.joining, &mut self.unit.settings);
        settings.set("master", master.reveal())?;
        for (key, value) in control::balancer_defaults(self.address) {
            settings.set_default(key, &value)?;
        }
        owner::create(&self.directory)?;
        let has_joined = {
            let _owner = AsOwner::of(&self.directory)?;
            Box::pin(membership::join_ahead(Kind::Service, &self.directory, join, master, self.address)).await?
        };
        if has_joined {
            self.unit.mark_changed()?;
        }
        let has_started = self.unit.start().await?;
        self.unit.wait_for(wait(|| self.check_reported())).await?;
        eprintln!(
            "# {} is a load balancer{}.",
            self.address,
            if has_started { "" } else { " already, and nothing was changed" }
        );
        Ok(())
    }

    async fn check_reported(&self) -> Result<()> {
        let credential = membership::credential_in(&self.directory)?.context("haproxy-gen has no certificate")?;
        let mut operator =
            Operator::of(MasterAddress::list(&self.joining.master.reveal())?).with_credential(credential);
        let mut servers = fetch::status(&mut operator).await?.servers.into_iter();
        let is_own = |server: proffer_framework::operator::v1::ServerRecord| {
            server.down.is_empty()
                && server.machine.parse() == Ok(self.address)
                && server.announcement.is_some_and(|said| said.role == "haproxy-gen")
        };
        ensure!(servers.any(is_own), "haproxy-gen has not reported to the masters");
        Ok(())
    }
}
