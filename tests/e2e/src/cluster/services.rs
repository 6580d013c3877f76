//! A cluster with marathon-lite beside it, for services that listen.

use crate::{
    clients::poller::Poller,
    cluster::{Cluster, Plan},
    ports::Ports,
    roles::marathon::Marathon,
    workloads::web::Web,
};
use anyhow::Result;

/// A cluster with marathon-lite beside it. Agents have [names and addresses](harness::hosts) of their own, and ports that
/// nobody else has.
#[derive(Debug)]
pub struct Services {
    /// It ends before the cluster does.
    pub marathon: Marathon,
    pub cluster: Cluster,
    /// What services write down.
    pub web: Web,
    ports: Ports,
}

impl Services {
    /// Starts a cluster of so many agents; `adjust` may change what is planned for it.
    pub async fn start(agents: usize, adjust: impl FnOnce(&mut Plan)) -> Result<Self> {
        let ports = Ports::claim()?;
        let mut plan = plan(agents, &ports);
        adjust(&mut plan);
        let cluster = plan.start().await?;
        let home = cluster.directory.path();
        let web = Web::new(&home.join("web"))?;
        let marathon = Marathon::start("marathon", home, cluster.binary(), &cluster.address, &[]).await?;
        Ok(Self { marathon, cluster, web, ports })
    }

    /// Asks all services over and over.
    #[must_use]
    pub fn poll(&self) -> Poller {
        Poller::start(&self.web, &self.ports)
    }
}

/// A cluster whose agents services can be reached on.
#[must_use]
pub fn plan(agents: usize, ports: &Ports) -> Plan {
    let mut plan = Plan::agents(agents, "");
    for (index, flags) in plan.agents.iter_mut().enumerate() {
        let std::ops::Range { start, end } = ports.of_agent(index, agents);
        let resources = format!("cpus:4;mem:1024;disk:1024;ports:[{start}-{}]", end - 1);
        *flags = vec!["--resources".into(), resources, "--hostname".into(), harness::hosts::name(index + 1)];
    }
    plan
}
