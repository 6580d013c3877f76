//! Roles with guarantees and limits.

use super::cluster::{Cluster, task};
use crate::Cost;
use anyhow::{Result, ensure};
use master_core::RoleChange;
use proto_types::{Resources, Role, TaskState};

const AGENT: &str = "cpus:2;mem:2048;disk:2048";

fn role(index: usize) -> Result<Role> {
    Ok(Role::new(format!("role{index}"))?)
}

fn limit(amounts: &str) -> Result<RoleChange> {
    let limit = amounts.parse::<Resources>()?.quantities().iter().cloned().collect();
    Ok(RoleChange { limit: Some(limit), ..RoleChange::default() })
}

/// Mesos's benchmark LargeAndSmallQuota: as many agents and frameworks as roles. Every sixth role is guaranteed two agents,
/// the others half an agent. Returns the cost of setting the guarantees.
fn with_guarantees(roles: usize) -> Result<(Cluster, Cost)> {
    let mut cluster = Cluster::new()?;
    cluster.add_agents(roles, AGENT)?;
    let mut changes = Vec::new();
    for index in 0..roles {
        cluster.add_frameworks(1, &role(index)?);
        let amounts = if index % 6 == 0 { "cpus:4;mem:4096;disk:4096" } else { "cpus:1;mem:1024;disk:1024" };
        let guarantee = Some(amounts.parse::<Resources>()?.quantities());
        changes.push((role(index)?, RoleChange { guarantee, ..limit(amounts)? }));
    }
    let cost = cluster.time(|cluster| changes.into_iter().for_each(|(role, change)| cluster.update_role(role, change)));
    ensure!(cluster.seen.roles_updated == roles);
    Ok((cluster, cost))
}

/// An operator gives every role a guarantee.
pub(super) fn set_guarantees(roles: usize) -> Result<Cost> {
    Ok(with_guarantees(roles)?.1)
}

/// Every role is offered its guarantee.
pub(super) fn offer_guarantees(roles: usize) -> Result<Cost> {
    let (mut cluster, _) = with_guarantees(roles)?;
    let cost = cluster.time(Cluster::allocate);
    ensure!(cluster.offers.len() == roles);
    Ok(cost)
}

/// Agents return to a new leader that has three limited roles for each of them. A round follows every registration.
pub(super) fn agents_return(agents: usize) -> Result<Cost> {
    let mut before = Cluster::new()?;
    before.add_agents(agents, AGENT)?;
    for index in 0..3 * agents {
        before.update_role(role(index)?, limit("cpus:100000")?);
    }
    ensure!(before.seen.roles_updated == 3 * agents);
    let mut cluster = before.successor()?;
    cluster.add_frameworks(1, &role(0)?);
    let mut returned = Ok(());
    let cost = cluster.time(|cluster| {
        returned = before
            .agents
            .iter()
            .try_for_each(|id| cluster.register(Some(id.clone()), AGENT, Vec::new()).map(|()| cluster.allocate()));
    });
    returned?;
    ensure!(cluster.agents == before.agents && cluster.seen.offers == agents);
    Ok(cost)
}

/// A task ends in a role that is far from its limit.
pub(super) fn end_task_below_limit(agents: usize) -> Result<Cost> {
    end_task(agents, 100 * agents)
}

/// A task ends in a role that uses all cpus that it may have.
pub(super) fn end_task_at_limit(agents: usize) -> Result<Cost> {
    end_task(agents, agents)
}

/// The end of one task and the next round, averaged over ten. The role's 100 frameworks have declined everything else.
fn end_task(agents: usize, cpus_max: usize) -> Result<Cost> {
    const FRAMEWORKS: usize = 100;
    let mut cluster = Cluster::new()?;
    let role = role(0)?;
    cluster.update_role(role.clone(), limit(&format!("cpus:{cpus_max}"))?);
    cluster.add_frameworks(FRAMEWORKS, &role);
    let mut keys = Vec::new();
    for index in 0..agents {
        let running = cluster.running(index % FRAMEWORKS, &role, task(index, "cpus:1;mem:128")?);
        keys.push(running.key.clone());
        cluster.register(None, AGENT, vec![running])?;
    }
    cluster.decline_everything();
    ensure!(cluster.seen.roles_updated == 1 && cluster.seen.offers == FRAMEWORKS * agents);
    keys.truncate(10);
    let cost = cluster.time(|cluster| {
        for (agent, key) in keys.iter().enumerate() {
            cluster.update(agent, key, TaskState::Finished, 2);
            cluster.allocate();
        }
    });
    ensure!(cluster.seen.offers == keys.len());
    Ok(Cost::Milliseconds(cost.amount() / keys.len() as f64))
}
