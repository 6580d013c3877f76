//! The tasks that have names in DNS, and why others have none.

mod labels;

pub(super) use labels::Labels;

use crate::read_model::Snapshot;
use dns_names::{Name, sanitize};
use labels::Refusal;
use master_core::effect::TaskView;
use proffer_proto::v1;
use prost::Message;
use proto_types::{
    FrameworkId, TaskInfo, TaskKey, TaskState,
    container::{Container, Network},
    task::DiscoveryPort,
};
use std::collections::BTreeMap;

/// The room for all tasks in the list of machines. Its readers take no message above 4 MiB.
const BYTES_MAX: usize = 2 << 20;

/// The ports of one task that get names.
const PORTS_MAX: usize = 64;

type Entry<'a> = (&'a TaskKey, v1::DiscoveredTask);

pub(super) fn list(snapshot: &Snapshot, labels: &Labels<'_>) -> Vec<v1::DiscoveredTask> {
    entries(snapshot, labels, BYTES_MAX).into_iter().map(|(_, task)| task).collect()
}

/// Why running tasks of this framework have a `Discovery`, but no names. None: there are no such tasks.
pub(super) fn explain(snapshot: &Snapshot, id: &FrameworkId) -> Option<v1::ReasonLine> {
    let wanted: Vec<_> = snapshot.discoverable.iter().filter(|(key, _)| key.framework == *id).collect();
    if wanted.is_empty() {
        return None;
    }
    let labels = Labels::of(snapshot);
    let message = match labels.get(id)? {
        Err(refusal) => format!("its tasks have no names in DNS, because {}; give it another name", reason(refusal)),
        Ok(label) => {
            if let Some((key, _)) = wanted.iter().find(|(key, view)| describe(snapshot, key, view, label).is_none()) {
                format!("the task {} has no name in DNS, because the name in its Discovery {INVALID}", key.task)
            } else {
                let listed = entries(snapshot, &labels, BYTES_MAX);
                let listed = listed.iter().filter(|(key, _)| key.framework == *id).count();
                let missing = Some(wanted.len() - listed).filter(|missing| *missing > 0)?;
                format!("DNS lacks {missing} of its tasks, because their owner's share of the names is used up")
            }
        }
    };
    Some(v1::ReasonLine { code: "no_dns_names".to_owned(), message, agents: 0 })
}

const INVALID: &str = "is too long, or has no letter or digit";

fn reason(refusal: &Refusal) -> String {
    match refusal {
        Refusal::Invalid => format!("its name {INVALID}"),
        Refusal::Reserved => "the cluster uses its name there".to_owned(),
        Refusal::Taken(label) | Refusal::Encloses(label) => {
            format!("the name {label} belongs to a framework of another owner")
        }
    }
}

fn entries<'a>(snapshot: &'a Snapshot, labels: &Labels<'_>, room: usize) -> Vec<Entry<'a>> {
    let mut by_owner: BTreeMap<&str, Vec<Entry<'a>>> = BTreeMap::new();
    for (key, view) in snapshot.discoverable.iter() {
        if let Some(Ok(label)) = labels.get(&key.framework)
            && let Some(framework) = snapshot.frameworks.get(&key.framework)
            && let Some(task) = describe(snapshot, key, view, label)
        {
            by_owner.entry(labels::owner(&framework.principal)).or_default().push((key, task));
        }
    }
    share(by_owner.into_values().collect(), room)
}

/// Gives each owner an equal part of the room, and what one does not need to the others.
fn share(mut owners: Vec<Vec<Entry<'_>>>, mut room: usize) -> Vec<Entry<'_>> {
    owners.sort_by_cached_key(|tasks| tasks.iter().map(|(_, task)| task.encoded_len()).sum::<usize>());
    let count = owners.len();
    let mut listed = Vec::new();
    for (served, tasks) in owners.into_iter().enumerate() {
        let for_others = room - room / (count - served);
        for (key, task) in tasks {
            let bytes = task.encoded_len();
            if room >= for_others + bytes {
                room -= bytes;
                listed.push((key, task));
            }
        }
    }
    listed
}

/// None: its name is not possible in DNS.
fn describe(snapshot: &Snapshot, key: &TaskKey, view: &TaskView, label: &str) -> Option<v1::DiscoveredTask> {
    let info = view.info.as_ref()?;
    let discovery = info.discovery.as_ref()?;
    let name = sanitize(&discovery.name);
    Name::new(&format!("{name}.{label}")).ok()?;
    let ports = discovery.ports.iter().take(PORTS_MAX).map(describe_port).collect();
    let is_lost = snapshot.tasks.get(key).is_some_and(|now| now.latest.state == TaskState::Unreachable);
    Some(v1::DiscoveredTask {
        task_id: key.task.to_string(),
        framework_label: label.to_owned(),
        discovery: Some(v1::Discovery { name, ports, ..v1::Discovery::default() }),
        agent_id: view.agent.to_string(),
        hostname: view.hostname.clone(),
        addresses: own_address(info, view).into_iter().collect(),
        unhealthy: !view.latest.healthy.unwrap_or(info.health_check.is_none()),
        unreachable: is_lost || snapshot.agents.get(&view.agent).is_some_and(|agent| agent.is_silent()),
    })
}

fn describe_port(port: &DiscoveryPort) -> v1::DiscoveryPort {
    let name = Some(sanitize(&port.name)).filter(|name| Name::new(name).is_ok()).unwrap_or_default();
    v1::DiscoveryPort { number: port.number.into(), name, protocol: port.protocol.clone() }
}

/// As with apps, only an address in a named network counts. Other machines cannot reach one in the bridge.
fn own_address(info: &TaskInfo, view: &TaskView) -> Option<String> {
    let Container::Docker(docker) = info.container.as_ref()?;
    let address = view.latest.container.as_ref()?.ip_address.clone();
    address.filter(|_| matches!(docker.network, Network::Named(_)))
}

#[cfg(test)]
mod tests;
