//! Finds services whose instances run but get no traffic from HAProxy.
//!
//! HAProxy's own health checks may be a minute apart, and many apps have none. So haproxy-gen also probes servers: it
//! opens a connection to each one, and passes the failures in as [`Unreachable`].

use crate::{
    apply::{Running, ServerKey},
    labels::Effect,
    model::{Built, Model, Server, ServerState, Service},
    source::{AppId, Apps},
};
use proto_types::{
    subject::{Subject, SubjectKind},
    time::Monotonic,
};
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};
use unresponsive::Unresponsive;

/// How long servers may fail before that counts. A reload or the end of a task takes less.
pub(crate) const GRACE_PERIOD: Duration = Duration::from_secs(6);

/// The same for an app without a healthy instance, which may be starting.
const START_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// How long a failed request makes its service suspect.
const RECENT: Duration = Duration::from_secs(30);

/// The servers that fail their probes, with the reason.
pub type Unreachable = BTreeMap<SocketAddr, String>;

/// A service of which some or all servers do not work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    pub app: AppId,
    pub port: u16,
    /// The number of instances that should get traffic.
    pub wanted: usize,
    /// The number of these that do.
    pub working: usize,
    /// Why one of the others does not.
    pub why: String,
    /// The agents of the others.
    pub agents: BTreeSet<Subject>,
}

/// Remembers since when servers and requests fail.
#[derive(Debug, Clone, Default)]
pub struct Availability {
    /// The last seen worker, with its counters of failed connections.
    counted: Option<(u32, BTreeMap<String, u64>)>,
    /// When a connection last failed, by backend. Only recent failures are kept.
    failed_at: BTreeMap<String, Monotonic>,
    unresponsive: Unresponsive,
    servers_since: BTreeMap<ServerKey, Monotonic>,
    services_since: BTreeMap<String, Monotonic>,
    /// When the source's apps first arrived, and the services among them. Nothing was watched before that.
    first_update: Option<(Monotonic, BTreeSet<String>)>,
}

impl Availability {
    pub fn update(
        &mut self,
        apps: &Apps,
        built: &Built,
        running: &Running,
        unreachable: &Unreachable,
        now: Monotonic,
    ) -> Vec<Outage> {
        self.first_update.get_or_insert_with(|| (now, built.model.services.keys().cloned().collect()));
        self.count_failures(running, now);
        self.unresponsive.update(running, now);
        let servers_before = std::mem::take(&mut self.servers_since);
        let services_before = std::mem::take(&mut self.services_since);
        let unplaced = built.reports.iter().filter(|report| report.effect == Effect::TaskLeftOut);
        let unplaced: BTreeMap<_, _> = unplaced.map(|report| ((&report.app, report.port), report)).collect();
        let mut outages = Vec::new();
        for service in built.model.services.values() {
            let wanted = ready(service).count();
            let mut working = 0;
            let mut lasting = None;
            let mut why = None;
            let mut agents = BTreeSet::new();
            for server in ready(service) {
                let key = ServerKey { backend: service.name.clone(), server: server.name.clone() };
                let silent =
                    || self.unresponsive.is_silent(&key).then(|| format!("{} answers no request", address(server)));
                let Some(fault) = fault(&key, server, running, unreachable).or_else(silent) else {
                    working += 1;
                    continue;
                };
                let since = servers_before.get(&key).copied().unwrap_or(now);
                self.servers_since.insert(key, since);
                lasting = lasting.or_else(|| (now.since(since) >= GRACE_PERIOD).then(|| fault.clone()));
                why = why.or(Some(fault));
                agents.extend(agent_of(apps, service, server));
            }
            if working == 0 {
                let left_out = unplaced.get(&(&service.app, Some(service.index)));
                let known = why.or_else(|| left_out.map(|report| format!("{}: {}", report.label, report.why)));
                let grace_period = if known.is_some() { GRACE_PERIOD } else { START_GRACE_PERIOD };
                let Some(why) = known.or_else(|| self.unanswered(service, apps)) else { continue };
                // Counted for the service, because instances that keep crashing never fail for long.
                let since =
                    services_before.get(&service.name).copied().unwrap_or_else(|| self.failure_start(service, now));
                self.services_since.insert(service.name.clone(), since);
                lasting = lasting.or((now.since(since) >= grace_period).then_some(why));
            }
            let outage = |why| Outage { app: service.app.clone(), port: service.port, wanted, working, why, agents };
            outages.extend(lasting.map(outage));
        }
        outages
    }

    /// After a power cut, the source answers late. A service that is then found failing has failed since the start.
    fn failure_start(&self, service: &Service, now: Monotonic) -> Monotonic {
        match &self.first_update {
            Some((first, services)) if now.since(*first) < GRACE_PERIOD && services.contains(&service.name) => {
                Monotonic::default()
            }
            _ => now,
        }
    }

    /// Whether something fails, also if it is not an outage yet.
    #[must_use]
    pub fn has_faults(&self) -> bool {
        !self.servers_since.is_empty() || !self.services_since.is_empty()
    }

    /// The servers to probe. True marks those to probe first.
    ///
    /// Many apps have a port that nobody listens at. So a port without a host name or a health check is only probed
    /// after a connection to it has failed.
    #[must_use]
    pub fn probes(&self, model: &Model, unreachable: &Unreachable) -> BTreeMap<SocketAddr, bool> {
        let mut probes = BTreeMap::new();
        for service in model.services.values() {
            let avoided = avoided(service, unreachable);
            for server in ready(service) {
                let is_suspect = self.failed_at.contains_key(&service.name) || avoided.contains(&server.name);
                let is_checked = service.check.is_some() && server.check_port.is_none();
                if is_suspect || is_checked || !service.vhosts.is_empty() {
                    probes.insert(address(server), is_suspect);
                }
            }
        }
        probes
    }

    fn count_failures(&mut self, running: &Running, now: Monotonic) {
        self.failed_at.retain(|_, failed| now.since(*failed) < RECENT);
        // The first counters may be old. After a long wait for the source, they are all that tells of that time.
        if self.counted.is_none() && now.0 >= GRACE_PERIOD {
            self.counted = Some((running.pid, BTreeMap::new()));
        }
        if let Some((pid, counted)) = &self.counted {
            // A new worker counts from zero.
            let before = |backend: &String| counted.get(backend).filter(|_| *pid == running.pid).copied().unwrap_or(0);
            let grown = running.failures.iter().filter(|(backend, count)| **count > before(backend));
            self.failed_at.extend(grown.map(|(backend, _)| (backend.clone(), now)));
        }
        self.counted = Some((running.pid, running.failures.clone()));
    }

    /// Why requests fail for a service without servers. An app that is scaled to zero is meant to have none.
    fn unanswered(&self, service: &Service, apps: &Apps) -> Option<String> {
        let is_wanted = apps.get(&service.app).is_some_and(|app| app.instances > 0);
        (is_wanted && self.failed_at.contains_key(&service.name))
            .then(|| "no instance is running and healthy".to_owned())
    }
}

/// The model in which unreachable servers get no new connections, as long as their service has another server.
#[must_use]
pub fn avoiding<'a>(model: &'a Model, unreachable: &Unreachable) -> Cow<'a, Model> {
    let mut result = Cow::Borrowed(model);
    for service in model.services.values() {
        for name in avoided(service, unreachable) {
            let servers = result.to_mut().services.get_mut(&service.name).map(|service| &mut service.servers);
            if let Some(server) = servers.and_then(|servers| servers.get_mut(name)) {
                server.state = ServerState::Drain;
            }
        }
    }
    result
}

fn avoided<'a>(service: &'a Service, unreachable: &Unreachable) -> BTreeSet<&'a String> {
    let fails = |server: &&Server| unreachable.contains_key(&address(server));
    if ready(service).all(|server| fails(&server)) {
        return BTreeSet::new();
    }
    ready(service).filter(fails).map(|server| &server.name).collect()
}

fn ready(service: &Service) -> impl Iterator<Item = &Server> {
    service.servers.values().filter(|server| server.state == ServerState::Ready)
}

fn agent_of(apps: &Apps, service: &Service, server: &Server) -> Option<Subject> {
    let task = apps.get(&service.app)?.tasks.get(&server.task)?;
    Some(Subject::new(SubjectKind::Agent, task.agent.as_ref()?).named(&task.host))
}

fn address(server: &Server) -> SocketAddr {
    SocketAddr::new(server.address, server.port)
}

/// Why a server gets no traffic.
fn fault(key: &ServerKey, server: &Server, running: &Running, unreachable: &Unreachable) -> Option<String> {
    let address = address(server);
    if let Some(why) = unreachable.get(&address) {
        return Some(format!("the load balancer cannot connect to {address}: {why}"));
    }
    let Some(found) = running.servers.get(key) else {
        return Some(format!("HAProxy does not have the server {address}"));
    };
    if found.address != Some(server.address) || found.port != server.port {
        Some(format!("HAProxy has a wrong address for {address}"))
    } else if found.state != ServerState::Ready {
        Some(format!("{address} is disabled in HAProxy"))
    } else {
        running.down.contains(key).then(|| format!("{address} fails HAProxy's health check"))
    }
}

#[cfg(test)]
mod tests;
mod unresponsive;
