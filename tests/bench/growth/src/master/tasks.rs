//! Tasks that start, report and end.

use super::cluster::{Cluster, task};
use crate::Cost;
use anyhow::{Result, ensure};
use master_core::{Input, OperatorCall};
use proto_types::{
    Filters, RequestId, Role, TaskKey, TaskState,
    scheduling::{Accept, Acceptance, Call},
    task::Launch,
};
use std::collections::BTreeSet;

const AGENT: &str = "cpus:1000;mem:1000000;ports:[31000-32000]";
const TASK: &str = "cpus:0.1;mem:32";

/// One framework with so many tasks on one agent.
fn with_tasks(count: usize) -> Result<(Cluster, Vec<TaskKey>)> {
    let mut cluster = Cluster::new()?;
    cluster.add_frameworks(1, &Role::any());
    let running = |index| Ok(cluster.running(0, &Role::any(), task(index, TASK)?));
    let tasks = (0..count).map(running).collect::<Result<Vec<_>>>()?;
    let keys = tasks.iter().map(|task| task.key.clone()).collect();
    cluster.register(None, AGENT, tasks)?;
    Ok((cluster, keys))
}

/// A scheduler acknowledges the waiting updates of one task, each with its own call.
pub(super) fn acknowledge_backlog(updates: usize) -> Result<Cost> {
    let (mut cluster, keys) = with_tasks(1)?;
    let sequences = (2..).take(updates);
    sequences.clone().for_each(|sequence| cluster.update(0, &keys[0], TaskState::Running, sequence));
    ensure!(cluster.seen.unacknowledged == updates);
    let cost = Cost::time(|| {
        sequences.for_each(|sequence| cluster.call(0, Call::Acknowledge(vec![(keys[0].task.clone(), sequence)])))
    });
    ensure!(cluster.seen.unacknowledged == 0);
    Ok(cost)
}

/// An operator drains an agent. Its tasks end and are acknowledged one at a time.
pub(super) fn drain(tasks: usize) -> Result<Cost> {
    let (mut cluster, keys) = with_tasks(tasks)?;
    let agent = cluster.agents[0].clone();
    let mut early = 0;
    let cost = cluster.time(|cluster| {
        cluster.operate(OperatorCall::DrainAgent {
            agent,
            max_grace: None,
            deadline: None,
            mark_gone: false,
            let_jobs_finish: false,
        });
        for key in &keys {
            early = cluster.seen.drained;
            cluster.update(0, key, TaskState::Killed, 2);
            cluster.call(0, Call::Acknowledge(vec![(key.task.clone(), 2)]));
        }
    });
    ensure!((early, cluster.seen.drained) == (0, 1));
    Ok(cost)
}

/// One Accept launches a group of two tasks on each agent.
pub(super) fn accept_groups(groups: usize) -> Result<Cost> {
    let mut cluster = Cluster::new()?;
    cluster.add_frameworks(1, &Role::any());
    cluster.add_agents(groups, AGENT)?;
    cluster.allocate();
    let mut acceptances = Vec::new();
    for (index, offer) in cluster.offers.drain(..).flat_map(|(_, offers)| offers).enumerate() {
        let tasks = vec![task(2 * index, TASK)?, task(2 * index + 1, TASK)?];
        let launches = vec![Launch { executor: None, tasks, group: true }];
        acceptances.push(Acceptance { offers: vec![offer], launches, filters: Filters::default() });
    }
    let accept = Accept { request: "request".parse()?, acceptances, all_or_nothing: false, malformed: BTreeSet::new() };
    let cost = cluster.time(|cluster| cluster.call(0, Call::Accept(accept)));
    ensure!(cluster.seen.launched == 2 * groups);
    Ok(cost)
}

/// Tasks go through 40 agents with 8 cpus each, as in `bench offers`: offer, accept, two updates, acknowledgement.
pub(super) fn launch_and_end(count: usize) -> Result<Cost> {
    const CPUS: usize = 8;
    let mut cluster = Cluster::new()?;
    cluster.add_frameworks(1, &Role::any());
    cluster.add_agents(40, &format!("cpus:{CPUS};mem:8192;disk:8192;ports:[31000-32000]"))?;
    let mut tasks = (0..count).map(|index| task(index, "cpus:1")).collect::<Result<Vec<_>>>()?;
    let requests = (0..count.div_ceil(40 * CPUS)).map(|number| RequestId::new(number.to_string()));
    let requests = requests.collect::<Result<Vec<_>, _>>()?;
    let cost = cluster.time(|cluster| {
        for request in requests {
            cluster.allocate();
            let mut acceptances = Vec::new();
            for offer in cluster.offers.drain(..).flat_map(|(_, offers)| offers) {
                let tasks = tasks.split_off(tasks.len().saturating_sub(CPUS));
                let launches = vec![Launch { executor: None, tasks, group: false }];
                acceptances.push(Acceptance { offers: vec![offer], launches, filters: Filters::default() });
            }
            let accept = Accept { request, acceptances, all_or_nothing: false, malformed: BTreeSet::new() };
            cluster.call(0, Call::Accept(accept));
            let acknowledgements = cluster.finish_launched();
            cluster.call(0, Call::Acknowledge(acknowledgements));
        }
    });
    ensure!(cluster.seen.launched == count && cluster.seen.unacknowledged == 0);
    Ok(cost)
}

/// The master forgets agents that are gone. Each of them ran a task of a different framework.
pub(super) fn forget_agents(agents: usize) -> Result<Cost> {
    let mut cluster = Cluster::new()?;
    cluster.add_frameworks(agents, &Role::any());
    for index in 0..agents {
        let running = cluster.running(index, &Role::any(), task(index, TASK)?);
        let acknowledgement = (running.key.task.clone(), u64::MAX);
        cluster.register(None, AGENT, vec![running])?;
        cluster.operate(OperatorCall::MarkAgentGone(cluster.agents[index].clone()));
        cluster.call(index, Call::Acknowledge(vec![acknowledgement]));
    }
    let cost = cluster.time(|cluster| cluster.give(Input::Tick));
    ensure!(cluster.seen.forgotten == agents);
    Ok(cost)
}
