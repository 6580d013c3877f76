//! The pass over demands on a full cluster.

use super::cluster::{Cluster, task};
use crate::Cost;
use anyhow::{Result, ensure};
use proto_types::{
    Role,
    demand::{Demand, SetDemands},
    scheduling::{Call, Subject},
};

const FRAMEWORKS: usize = 50;
/// Enough passes to give 10,000 demands their earmarks.
const PASSES: usize = 59;

/// As many demands as agents. Each agent has a task of three cpus and one free cpu, and each demand needs two.
fn waiting(agents: usize) -> Result<Cluster> {
    let mut cluster = Cluster::new()?;
    let role = Role::any();
    let size = "cpus:2;mem:64".parse()?;
    cluster.add_frameworks(1 + FRAMEWORKS, &role);
    for index in 0..agents {
        let running = cluster.running(0, &role, task(index, "cpus:3;mem:64")?);
        cluster.register(None, "cpus:4;mem:8192", vec![running])?;
    }
    for scheduler in 1..=FRAMEWORKS {
        let demands = (0..agents.div_ceil(FRAMEWORKS)).map(|index| Demand::new(index.to_string(), &size, 1)).collect();
        cluster.call(scheduler, Call::SetDemands(SetDemands { demands, ..SetDemands::default() }));
    }
    cluster.tick();
    Ok(cluster)
}

fn time_pass(mut cluster: Cluster) -> Result<Cost> {
    let cost = cluster.time(Cluster::tick);
    cluster.call(1, Call::Explain(Subject::Framework));
    ensure!(cluster.seen.explanation.contains("are kept for it"), "{}", cluster.seen.explanation);
    Ok(cost)
}

/// All demands are new.
pub(super) fn first_pass(agents: usize) -> Result<Cost> {
    time_pass(waiting(agents)?)
}

/// All demands have earmarks.
pub(super) fn later_pass(agents: usize) -> Result<Cost> {
    let mut cluster = waiting(agents)?;
    (0..PASSES).for_each(|_| cluster.tick());
    time_pass(cluster)
}
