//! Traffic to services through a real HAProxy, while everything around them changes.

mod arrival;
mod changes;
mod rendering;
pub(crate) mod stable_addresses;

use crate::harness::{clusters, figures::Figures};
use anyhow::Result;
use e2e::{
    cluster::Cluster,
    roles::{balancer::Balancer, dns::NameServer, marathon::Marathon},
};

pub(crate) async fn run(figures: &Figures) -> Result<()> {
    rendering::measure(figures)?;
    let mut setup = Setup::start().await?;
    changes::measure(figures, &mut setup).await?;
    arrival::measure(figures, &setup).await
}

/// A cluster with marathon-lite, haproxy-gen and a name server beside it. Everything ends when this is dropped.
struct Setup {
    balancer: Balancer,
    names: NameServer,
    marathon: Marathon,
    cluster: Cluster,
}

impl Setup {
    async fn start() -> Result<Self> {
        let mut plan = clusters::plan(2, "");
        for (flags, ports) in plan.agents.iter_mut().zip(["31000-31499", "31500-31999"]) {
            let resources = format!("cpus:8;mem:4096;ports:[{ports}]");
            *flags = ["--hostname", "127.0.0.1", "--resources", &resources].map(str::to_owned).into();
        }
        let cluster = plan.start().await?;
        let directory = cluster.directory.path();
        let marathon = Marathon::start("marathon", directory, cluster.binary(), &cluster.address, &[]).await?;
        let balancer = Balancer::start(directory, cluster.binary(), &marathon.api.address).await?;
        let names = NameServer::start(directory, cluster.binary(), &cluster.address, &marathon.api.address)?;
        Ok(Self { balancer, names, marathon, cluster })
    }
}
