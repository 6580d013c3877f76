//! Reports a whole machine as down if several of the cluster's processes on that machine are down, and no
//! process there is up.

use super::{Observations, ProblemDetector, SUBJECTS_MAX, ServerKey, names};
use proto_types::{
    AgentInfo,
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::shell_word,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

/// Shows which host names and addresses belong to the same machine. The master only collects this data while
/// [`ProblemDetector::hosts_to_locate`] returns hosts.
#[derive(Debug, Clone, Default)]
pub struct Machines {
    /// The IP address of each host name that could be resolved.
    pub addresses: BTreeMap<String, String>,
    /// The hosts of the leader and of the agents that answer.
    pub live: BTreeSet<String>,
}

/// One of the cluster's processes on a machine. It is an agent, a Proffer server or a ZooKeeper server.
struct Part<'a> {
    host: &'a str,
    role: &'a str,
    /// This is set if the process is down. The subject names the process in a problem, and the time is when the outage
    /// began.
    down: Option<(Subject, Wall)>,
}

impl ProblemDetector {
    /// Returns the hosts whose IP addresses the detector needs in order to find dead machines. Returns an empty set
    /// while every server is up.
    #[must_use]
    pub fn hosts_to_locate(&self, observations: &Observations, now: Wall) -> BTreeSet<String> {
        let servers = self.server_parts(observations, now);
        if servers.iter().all(|part| part.down.is_none()) {
            return BTreeSet::new();
        }
        servers.into_iter().chain(self.agent_parts(now)).map(|part| part.host.to_owned()).collect()
    }

    pub(super) fn dead_machines(&self, observations: &Observations, now: Wall) -> Vec<Problem> {
        let Some(Machines { addresses, live }) = &observations.machines else { return Vec::new() };
        let mut machines: BTreeMap<&str, Vec<Part<'_>>> = BTreeMap::new();
        for part in self.agent_parts(now).into_iter().chain(self.server_parts(observations, now)) {
            machines.entry(addresses.get(part.host).map_or(part.host, String::as_str)).or_default().push(part);
        }
        let live: BTreeSet<&str> = live.iter().map(|host| addresses.get(host).unwrap_or(host).as_str()).collect();
        let problem = |(address, parts): (&&str, &Vec<Part<'_>>)| {
            let has_master = parts.iter().any(|part| part.role == "master");
            match observations.control.as_ref().filter(|_| has_master) {
                // A control machine counts as down even if an agent or a proxy still runs on it.
                Some(health) => control_machine_down(address, parts, health),
                None => machine_down(address, &parts.iter().collect::<Vec<_>>()).filter(|_| !live.contains(address)),
            }
        };
        machines.iter().filter_map(problem).collect()
    }

    fn agent_parts(&self, now: Wall) -> Vec<Part<'_>> {
        let parts = self.agents.unreachable(now).filter_map(|(id, view, since)| {
            let down = Some((Subject::agent(id, &view.info.hostname), since));
            Some(Part { host: agent_host(&view.info)?, role: "agent", down })
        });
        parts.collect()
    }

    fn server_parts<'a>(&'a self, observations: &'a Observations, now: Wall) -> Vec<Part<'a>> {
        let servers = self.servers.iter().filter_map(|(key, server)| {
            let down = server.down().map(|(_, since)| (self.servers.unique_subject(key), since));
            Some(Part { host: server_host(key)?, role: &key.role, down })
        });
        let zookeeper = observations.zookeeper.iter().filter_map(|server| {
            let down = server.fault.is_some().then(|| (Subject::new(SubjectKind::Server, &server.address), now));
            Some(Part { host: identifying(host_of(&server.address))?, role: "ZooKeeper", down })
        });
        servers.chain(zookeeper).collect()
    }
}

fn control_machine_down(address: &str, parts: &[Part<'_>], health: &control_machines::Health) -> Option<Problem> {
    let own: Vec<_> = parts.iter().filter(|part| part.down.is_some() || part.role != super::VIP_PROXY).collect();
    let general = machine_down(address, &own)?;
    let outdated =
        health.machines.members.iter().find(|member| member.is_outdated && member.address.to_string() == address);
    let reason = match outdated.and_then(|member| health.fault_of(member)) {
        Some(fault) => format!("This control machine {fault}. Remove it, and run the printed command there."),
        None => format!(
            "Nothing of this control machine answers: {}. Check its power, its network and `systemctl status \
             proffer-control`. If it will not return, was installed anew or has a new address, remove it, and run the \
             printed command on its replacement.",
            names(own.iter().map(|part| part.role))
        ),
    };
    // The problem should also name this machine's ZooKeeper server. `general.subjects` lacks that server if the server
    // does not vote, because the masters only watch the voting servers.
    let zookeeper = SocketAddr::new(address.parse().ok()?, control_machines::PORTS[0]).to_string();
    let zookeeper = Some(Subject::new(SubjectKind::Server, zookeeper))
        .filter(|subject| health.machines.has_ensemble && !general.subjects.contains(subject));
    let subjects = general.subjects.iter().cloned().chain(zookeeper).collect();
    Some(Problem { reason, subjects, remedy: health.removal(address)?, ..general })
}

fn machine_down(address: &str, parts: &[&Part<'_>]) -> Option<Problem> {
    let down: Vec<&(Subject, Wall)> = parts.iter().map(|part| part.down.as_ref()).collect::<Option<_>>()?;
    // At least two processes must be down, because one stopped process does not show that its machine is down.
    let [(first, _), _, ..] = down[..] else { return None };
    let has_name = first.kind == SubjectKind::Agent && first.name != address;
    let name = if has_name { format!("{} ({address})", first.name) } else { address.to_owned() };
    Some(Problem {
        kind: ProblemKind::MachineDown,
        severity: Severity::Warning,
        since: down.iter().map(|(_, since)| *since).min()?,
        subjects: down.iter().take(SUBJECTS_MAX).map(|(subject, _)| subject.clone()).collect(),
        title: format!("Machine {name} is down or cut off"),
        reason: format!(
            "Nothing that ran there answers: {}. Check its power and network. If it will not return, remove its parts \
             with their own remedies.",
            names(parts.iter().map(|part| part.role))
        ),
        remedy: format!("ping -c 3 -- {}", shell_word(address)),
    })
}

/// The name or address of an agent's machine.
#[must_use]
pub fn agent_host(info: &AgentInfo) -> Option<&str> {
    identifying(host_of(&info.address)).or_else(|| identifying(&info.hostname))
}

fn server_host(key: &ServerKey) -> Option<&str> {
    // `key.machine` is normally the IP address from which the server called. If the call did not come over the network,
    // the field has a description in words. The server's announced address is then used instead.
    identifying(&key.machine)
        .filter(|machine| machine.parse::<IpAddr>().is_ok())
        .or_else(|| identifying(host_of(&key.address)))
}

fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// Returns the host, unless it is a name or address that every machine has, such as `localhost`.
fn identifying(host: &str) -> Option<&str> {
    let host = host.trim_matches(['[', ']']);
    let is_common = host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback() || address.is_unspecified());
    (!is_common && !["", "localhost"].contains(&host)).then_some(host)
}
