//! `proffer setup load-balancer`.

use super::{
    Joining, check_token,
    checks::Checks,
    owner::{self, AsOwner},
    shared_ports::{Agent, Servers},
    unit::Unit,
    wait,
};
use access::Kind;
use anyhow::{Context, Result, ensure};
use proffer_framework::{MasterAddress, operator::Operator};
use std::{
    net::IpAddr,
    path::{Path, PathBuf},
};

const ROLE: &str = "haproxy-gen";
const DIRECTORY: &str = "/var/lib/proffer/haproxy";

/// Tells this machine's present or later load balancer of the agent. That of a control machine reads the same file.
pub(super) async fn note_agent(agent_unit: &Unit, agent: &Agent) -> Result<()> {
    let mut unit = agent_unit.of_other_role(ROLE).await?;
    agent.add_to(&mut unit.settings)?;
    if !unit.settings.is_changed() {
        return Ok(());
    }
    if has_run(Path::new(&unit.settings.text("dir").unwrap_or_else(|| DIRECTORY.to_owned()))) {
        unit.mark_changed()?;
        eprintln!(
            "# Restart proffer-haproxy-gen, or proffer-control on a control machine, so that the load balancer leaves \
             the agent's ports free."
        );
    }
    unit.settings.save()
}

fn has_run(directory: &Path) -> bool {
    directory.join("haproxy.cfg").exists()
}

pub(super) async fn run(joining: Joining) -> Result<()> {
    let balancer = LoadBalancer::check(joining).await?;
    Box::pin(balancer.join()).await?;
    balancer.servers().tell_agent(&balancer.unit).await?;
    Box::pin(balancer.start()).await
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
        let mut unit = Unit::find(ROLE, "proffer haproxy-gen").await?;
        let directory = PathBuf::from(unit.settings.set_default("dir", DIRECTORY)?);
        if control::State::find(directory.parent().unwrap_or(&directory))?.is_some_and(|state| state.is_member()) {
            return Err(crate::usage("this is a control machine; run `proffer setup control --load-balancer` instead"));
        }
        check_token(&joining.join, Kind::Service, "load-balancer", &directory)?;
        let joining = joining.with_present_masters(&directory).await;
        let address = control::own_address(joining.machine.address, Some(&joining.master))?;
        let mut checks = Checks::default();
        checks.haproxy().await;
        checks.clock(&joining.master).await?;
        // The HAProxy of an earlier run may still have the ports.
        if !has_run(&directory) {
            checks.ports(&control::balancer_ports(unit.settings.path.parent()));
        }
        checks.report(joining.machine.ignore_checks)?;
        Box::pin(membership::check_join(&directory, &joining.join, &joining.master)).await?;
        Ok(Self { joining, unit, directory, address })
    }

    pub(super) fn servers(&self) -> Servers<'_> {
        let ports = control::balancer_ports_on_all_addresses(self.unit.settings.path.parent());
        Servers { ports, load_balancer: Some(&self.directory) }
    }

    pub(super) async fn join(&self) -> Result<()> {
        let Joining { join, master, .. } = &self.joining;
        owner::create(&self.directory)?;
        let has_joined = {
            let _owner = AsOwner::of(&self.directory)?;
            Box::pin(membership::join_ahead(Kind::Service, &self.directory, join, master, self.address)).await?
        };
        if has_joined { self.unit.mark_changed() } else { Ok(()) }
    }

    pub(super) async fn start_beside_agent(mut self, agent: &Agent) -> Result<()> {
        agent.add_to(&mut self.unit.settings)?;
        Box::pin(self.start()).await
    }

    async fn start(mut self) -> Result<()> {
        let settings = &mut self.unit.settings;
        // A new load balancer has no stored masters, so this must name one that runs.
        settings.set("master", self.joining.master.reveal())?;
        for (key, value) in control::balancer_defaults(self.address) {
            settings.set_default(key, &value)?;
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
        let mut servers = operator.status().await?.servers.into_iter();
        let is_own = |server: proffer_framework::operator::v1::ServerRecord| {
            server.down.is_empty()
                && server.machine.parse() == Ok(self.address)
                && server.announcement.is_some_and(|said| said.role == ROLE)
        };
        ensure!(servers.any(is_own), "haproxy-gen has not reported to the masters");
        Ok(())
    }
}
