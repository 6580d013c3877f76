//! Keeps the state for the agent up to date: whether the network is ready, and its problems.

use crate::firewall::Verdict;
use agent::network::state::{Problem, State};
use haproxy_gen::source::Snapshot;
use proffer_framework::operator::v1::{self, Announcement};
use proto_types::wording::shell_word;
use std::{io, net::Ipv4Addr, path::Path, sync::Arc, time::Duration};
use tokio::{sync::watch, time::sleep};

const POLL_STARTING: Duration = Duration::from_millis(50);
const POLL: Duration = Duration::from_millis(500);

/// The most stable addresses that a problem names.
const NAMED_MAX: usize = 5;

pub(crate) struct Report<'a> {
    pub(crate) directory: &'a Path,
    pub(crate) version: String,
    pub(crate) resolver: Result<Ipv4Addr, Problem>,
    pub(crate) snapshots: watch::Receiver<Arc<Snapshot>>,
    pub(crate) firewall: watch::Receiver<Verdict>,
    /// Whether the proxy serves the apps, or why there is no proxy.
    pub(crate) proxy: Result<watch::Receiver<bool>, String>,
    /// The problems of the resolver and of the proxy.
    pub(crate) announcements: Vec<watch::Receiver<Announcement>>,
}

pub(crate) fn without_resolver(address: Ipv4Addr, error: &io::Error) -> Problem {
    let (remedy, command) = match error.kind() {
        io::ErrorKind::AddrInUse => (
            "Stop the resolver of an earlier agent on this machine, or let the other name server listen on single addresses",
            "ss -lunp sport = :53",
        ),
        _ => ("Run the agent as root", ""),
    };
    let reason = format!(
        "Its tasks cannot look up the cluster's names, because it cannot listen on port 53 of {address}: {error}. \
         {remedy}, and restart the agent."
    );
    Problem { state: "has no resolver".to_owned(), reason, command: command.to_owned() }
}

impl Report<'_> {
    pub(crate) async fn keep_writing(&self) {
        let mut written = State::default();
        loop {
            let snapshot = Arc::clone(&self.snapshots.borrow());
            let is_served = snapshot.apps.is_some() && self.proxy.as_ref().map_or(true, |served| *served.borrow());
            let is_settled = is_served || snapshot.apps.is_none() && snapshot.away.is_some();
            let state = State {
                version: self.version.clone(),
                pid: nix::unistd::getpid().as_raw(),
                resolver: self.resolver.as_ref().ok().copied(),
                is_ready: written.is_ready || is_settled && *self.firewall.borrow() != Verdict::Pending,
                problems: self.problems(&snapshot),
            };
            if state != written {
                match state.write(self.directory) {
                    Ok(()) => written = state,
                    Err(error) => tracing::debug!(%error, "cannot write the state for the agent"),
                }
            }
            sleep(if written.is_ready { POLL } else { POLL_STARTING }).await;
        }
    }

    fn problems(&self, snapshot: &Snapshot) -> Vec<Problem> {
        let mut problems: Vec<Problem> = self.resolver.clone().err().into_iter().collect();
        problems.extend(self.proxy.as_ref().err().and_then(|why| without_proxy(why, snapshot)));
        if let Verdict::Blocked(problem) = &*self.firewall.borrow() {
            problems.push(problem.clone());
        }
        // In a cluster without marathon-lite, nothing is missing.
        let has_had_apps = snapshot.apps.is_some() || self.directory.join("proxy/haproxy.cfg").exists();
        for announcement in &self.announcements {
            let announced = announcement.borrow().problems.clone();
            let counted = announced.into_iter().filter(|problem| has_had_apps || !problem.is_symptom);
            problems.extend(counted.map(|problem| self.of_part(problem)));
        }
        problems
    }

    fn of_part(&self, problem: v1::Problem) -> Problem {
        let command = format!("tail {}", shell_word(&self.directory.join("log").display().to_string()));
        Problem { state: format!("reports: {}", problem.title), reason: problem.reason, command }
    }
}

/// None: no app has a stable address.
fn without_proxy(why: &str, snapshot: &Snapshot) -> Option<Problem> {
    let apps =
        snapshot.apps.iter().flat_map(|apps| apps.values()).filter(|app| app.stable_addresses().next().is_some());
    let apps: Vec<String> = apps.take(NAMED_MAX).map(|app| app.id.to_string()).collect();
    let reason = format!(
        "Its tasks cannot reach stable addresses, such as those of {}: {why}. Install HAProxy, and restart the agent.",
        apps.join(", ")
    );
    let command = "apt-get install haproxy && systemctl restart proffer-agent".to_owned();
    (!apps.is_empty()).then(|| Problem { state: "has no proxy".to_owned(), reason, command })
}

#[cfg(test)]
mod tests {
    use super::*;
    use haproxy_gen_core::source::{AppCache, read_apps};

    const ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 0);
    const WEB: &str = r#"{"id": "/web", "ports": [10000], "tasks": []}"#;
    const DB: &str = r#"{"id": "/db", "ports": [10001], "tasks": [],
                         "labels": {"PROFFER_STABLE_ADDRESSES": "db:5432 198.18.7.9 0"}}"#;

    /// The problems of a network without HAProxy.
    fn problems(resolver: Result<Ipv4Addr, Problem>, apps: &[&str]) -> Vec<Problem> {
        let mut cache = AppCache::default();
        cache.merge(read_apps(format!(r#"{{"apps": [{}]}}"#, apps.join(",")).as_bytes()).unwrap());
        let snapshot = Arc::new(Snapshot { apps: Some(cache.apps().clone()), ..Snapshot::default() });
        let report = Report {
            directory: Path::new("network"),
            version: String::new(),
            resolver,
            snapshots: watch::channel(Arc::clone(&snapshot)).1,
            firewall: watch::channel(Verdict::NoFinding).1,
            proxy: Err("HAProxy is missing".to_owned()),
            announcements: Vec::new(),
        };
        report.problems(&snapshot)
    }

    #[test]
    fn a_missing_resolver_has_the_remedy_for_its_cause() {
        for (cause, remedy) in
            [(io::ErrorKind::AddrInUse, "listen on single addresses"), (io::ErrorKind::PermissionDenied, "as root")]
        {
            let found = problems(Err(without_resolver(ADDRESS, &cause.into())), &[]);
            assert!(found.len() == 1 && found[0].state == "has no resolver", "{found:?}");
            assert!(found[0].reason.contains("port 53 of 198.18.0.0") && found[0].reason.contains(remedy), "{found:?}");
        }
    }

    #[test]
    fn a_missing_proxy_is_a_problem_once_an_app_has_a_stable_address() {
        assert!(problems(Ok(ADDRESS), &[WEB]).is_empty());
        let found = problems(Ok(ADDRESS), &[WEB, DB]);
        assert!(found.len() == 1 && found[0].state == "has no proxy", "{found:?}");
        assert!(found[0].reason.contains("those of /db: HAProxy is missing"), "{found:?}");
    }
}
