//! Formats the status as text.

use crate::output::age;
use proffer_client::{datetime, printable};
use proffer_framework::operator::v1;
use proto_types::{
    resources::{Quantities, ResourceName},
    wording::{bytes, count, cpus},
};
use std::collections::BTreeMap;

/// The most characters of one line. Reasons may quote a task's output.
const LINE_MAX: usize = 2100;

/// The state of the cluster, and below it the problems.
pub(super) fn status(status: &v1::ClusterStatus, now_ms: u64) -> String {
    let facts = facts(status, now_ms).into_iter().filter(|(_, text)| !text.is_empty());
    let mut lines: Vec<String> = facts.map(|(label, text)| format!("{label:<11} {text}")).collect();
    lines.push(String::new());
    lines.push(match (status.problems_by_cause().len(), status.registry.is_empty()) {
        (_, true) => "The leader runs an earlier release, and reports only security problems.".to_owned(),
        (0, false) => "No problems.".to_owned(),
        (problems, false) => format!("{}:", count(problems as u64, "problem")),
    });
    lines.extend(status.problems_by_cause().iter().flat_map(|one| problem(one, now_ms)));
    lines.iter().map(|line| printable::line(line, LINE_MAX)).collect::<Vec<_>>().join("\n")
}

/// Labels and their texts. An empty text is left out.
fn facts(status: &v1::ClusterStatus, now_ms: u64) -> Vec<(&str, String)> {
    let cluster = status.cluster.clone().unwrap_or_default();
    let mut facts = vec![
        ("cluster", format!("{}, version {}", cluster.cluster_id, cluster.version)),
        ("console", status.console_url.clone()),
        ("leader", format!("{} for {}, epoch {}", cluster.leader, age(cluster.elected_ms, now_ms), cluster.epoch)),
    ];
    let servers = status.servers.iter().filter_map(|record| Some((record.announcement.as_ref()?, &record.down)));
    let (standbys, services): (Vec<_>, Vec<_>) = servers.partition(|(said, _)| said.role == "master");
    facts.extend(standbys.iter().map(|(said, down)| ("standby", server(said, false, down))));
    let is_alone = standbys.is_empty() && !status.registry.is_empty();
    facts.extend(is_alone.then(|| ("standby", "none".to_owned())));
    facts.push(("registry", status.registry.clone()));
    facts.extend(status.control_machines.iter().flat_map(|machines| control_machines(machines, now_ms)));
    facts.extend(services.iter().map(|(said, down)| (said.role.as_str(), server(said, said.is_standby, down))));
    let frameworks = format!("{} connected, {} away", cluster.frameworks_connected, cluster.frameworks_disconnected);
    facts.extend([
        ("agents", agents(&cluster, status)),
        ("frameworks", frameworks),
        ("tasks", format!("{} active", cluster.tasks_active)),
    ]);
    facts.extend(resources(&cluster, status));
    facts.push(("security", security(status)));
    facts
}

fn control_machines(machines: &v1::ControlMachines, now_ms: u64) -> [(&'static str, String); 2] {
    let survived = match machines.survived_losses {
        0 => "no loss".to_owned(),
        losses => format!("the loss of {losses}"),
    };
    let backup =
        if machines.backup_ms == 0 { "none".to_owned() } else { format!("{} ago", age(machines.backup_ms, now_ms)) };
    [
        ("control", format!("{}; the cluster survives {survived}", count(machines.count.into(), "machine"))),
        ("backup", backup),
    ]
}

fn server(said: &v1::Announcement, is_standby: bool, down: &str) -> String {
    let place = if said.url.is_empty() || said.role == "master" { &said.address } else { &said.url };
    let state = match (down.is_empty(), is_standby) {
        (false, _) => ", down",
        (true, true) => ", standby",
        (true, false) => "",
    };
    format!("{place}, version {}{state}", said.version)
}

fn agents(cluster: &v1::Cluster, status: &v1::ClusterStatus) -> String {
    let away = cluster.agents_disconnected + cluster.agents_unreachable;
    let versions: BTreeMap<_, _> = status.agent_versions.iter().collect();
    let describe = |(version, agents)| match versions.len() {
        1 => format!("; version {version}"),
        _ => format!("; {agents} of version {version}"),
    };
    format!("{} connected, {away} away{}", cluster.agents_connected, versions.iter().map(describe).collect::<String>())
}

/// One line for each kind of resource that the agents have.
fn resources(cluster: &v1::Cluster, status: &v1::ClusterStatus) -> Vec<(&'static str, String)> {
    let read = |wire: &[v1::Resource]| -> Quantities {
        proffer_proto::convert::quantities_from_wire(wire.to_vec(), "resources").unwrap_or_default()
    };
    let total = read(&cluster.total);
    let requested = read(&cluster.used);
    let line = |name: ResourceName, show: fn(u64) -> String, used: Option<String>| {
        let total = total.get(&name).milli();
        let requested = requested.get(&name).milli();
        let free = total.saturating_sub(requested);
        let used = used.map(|used| format!(", {used} used"));
        let text = format!("{} of {} free, {} requested", show(free), show(total), show(requested));
        if total == 0 { String::new() } else { text + &used.unwrap_or_default() }
    };
    let mebibytes = |milli: u64| bytes((milli / 1000).saturating_mul(1 << 20));
    vec![
        ("cpus", line(ResourceName::Cpus, cpus, status.used_cpus_milli.map(cpus))),
        ("memory", line(ResourceName::Mem, mebibytes, status.used_memory_bytes.map(bytes))),
        ("disk", line(ResourceName::Disk, mebibytes, None)),
        ("gpus", line(ResourceName::Gpus, cpus, None)),
    ]
}

fn security(status: &v1::ClusterStatus) -> String {
    match status.is_secured && !status.authority.is_empty() {
        true => format!("every caller needs a credential; certificate authority {}", status.authority),
        false => "callers need no credential".to_owned(),
    }
}

fn problem(problem: &v1::Problem, now_ms: u64) -> Vec<String> {
    let mut lines = vec![String::new(), format!("{}: {}", problem.severity, problem.title)];
    let since = || format!("{} ({})", datetime::show(problem.since_ms), age(problem.since_ms, now_ms));
    lines.extend((problem.since_ms > 0).then(|| format!("  since:  {}", since())));
    lines.push(format!("  reason: {}", problem.reason));
    lines.extend((!problem.remedy.is_empty()).then(|| format!("  remedy: {}", problem.remedy)));
    for consequence in &problem.consequences {
        lines.push(format!("  effect: {}", consequence.title));
        lines.push(format!("    reason: {}", consequence.reason));
        lines.extend((!consequence.remedy.is_empty()).then(|| format!("    remedy: {}", consequence.remedy)));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_counts_once_and_shows_the_remedies_of_its_consequences() {
        let [title, reason, remedy] = ["/db waits", "Its volume is away.", "proffer volume list"].map(str::to_owned);
        let waits = v1::Problem { title, reason, remedy, ..Default::default() };
        let problems = vec![v1::Problem::default(), waits.clone()];
        let mut cluster = v1::ClusterStatus { registry: "embedded".to_owned(), problems, ..Default::default() };
        assert!(status(&cluster, 0).contains("2 problems:"), "the master does not group them");
        cluster.causes = vec![v1::Problem { consequences: vec![waits], ..Default::default() }];
        let text = status(&cluster, 0);
        let details = "  effect: /db waits\n    reason: Its volume is away.\n    remedy: proffer volume list";
        assert!(text.contains("1 problem:") && text.ends_with(details), "{text}");
    }
}
