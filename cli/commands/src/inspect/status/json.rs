//! Formats the status as JSON.

use proffer_framework::operator::v1;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) fn status(status: &v1::ClusterStatus) -> Value {
    json!({
        "cluster": status.cluster.as_ref().map(proffer_proto::json::cluster),
        "secured": status.is_secured,
        "registry": status.registry,
        "control_machines": status.control_machines.map(|machines| json!({
            "count": machines.count,
            "survived_losses": machines.survived_losses,
            "backup_ms": (machines.backup_ms > 0).then_some(machines.backup_ms),
        })),
        "console_url": status.console_url,
        "servers": status.servers.iter().filter_map(server).collect::<Vec<_>>(),
        "agent_versions": status.agent_versions.iter().collect::<BTreeMap<_, _>>(),
        "usage": { "cpus_milli": status.used_cpus_milli, "memory_bytes": status.used_memory_bytes },
        "problems": status.problems_by_cause().iter().map(problem).collect::<Vec<_>>(),
    })
}

pub(crate) fn server(server: &v1::ServerRecord) -> Option<Value> {
    let said = server.announcement.as_ref()?;
    Some(json!({
        "role": said.role,
        "address": said.address,
        "machine": server.machine,
        "url": said.url,
        "version": said.version,
        "standby": said.is_standby,
        "framework_id": said.framework_id,
        "heard_ms": server.heard_ms,
        "down": Some(&server.down).filter(|why| !why.is_empty()),
    }))
}

fn problem(problem: &v1::Problem) -> Value {
    let subjects = problem.subjects.iter().map(
        |subject| json!({ "kind": subject.kind, "id": subject.id, "framework_id": subject.framework_id, "name": subject.name }),
    );
    // Without subjects, the reason names the objects itself.
    let message = match problem.subjects.is_empty() {
        true => problem.reason.clone(),
        false => format!("{}. {}", problem.title, problem.reason),
    };
    json!({
        "kind": problem.kind,
        "severity": problem.severity,
        "since_ms": Some(problem.since_ms).filter(|since| *since > 0),
        "subjects": subjects.collect::<Vec<_>>(),
        "title": problem.title,
        "reason": problem.reason,
        "remedy": problem.remedy,
        "message": message,
        "consequences": problem.consequences.iter().map(self::problem).collect::<Vec<_>>(),
    })
}
