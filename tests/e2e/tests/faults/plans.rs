//! Clusters that notice quickly what is amiss.

use anyhow::Result;
use e2e::cluster::{Cluster, Plan};

/// A cluster of one master with a scheduler.
pub(crate) type World = e2e::cluster::world::World<Cluster>;

/// A missing agent is marked after five to eight seconds. With shorter pings, an agent on a busy machine would be marked
/// too, and the master would take each late tick for a stall and count anew.
pub(crate) const SHORT_PINGS: [&str; 4] = ["--ping-interval", "1s", "--ping-misses", "5"];

/// A plan of so many agents, with short pings.
pub(crate) fn plan(agents: usize, resources: &str) -> Plan {
    let mut plan = Plan::agents(agents, resources);
    plan.master.extend(SHORT_PINGS.map(str::to_owned));
    plan
}

/// Starts it, with a scheduler.
pub(crate) async fn start(plan: Plan) -> Result<World> {
    World::within(plan.start().await?).await
}
