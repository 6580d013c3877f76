//! The invariants of haproxy-gen.

use super::{Checker, apps::running_by_app, invariants::Invariant, releases::is_in_stack};
use crate::{
    balancer::{Haproxy, resolve},
    world::World,
};
use haproxy_gen_core::{
    model::ServerState,
    render::Map,
    source::{AppId, Apps, HealthState, TaskId},
};
use marathon_lite_core::app::PathId;
use std::collections::{BTreeMap, BTreeSet};

/// The ports at which HAProxy has served each app.
#[derive(Debug, Default)]
pub(super) struct TrafficHistory {
    ports: BTreeMap<AppId, u16>,
    /// How often each app may still lose its port, because a user has asked to delete it.
    deletions: BTreeMap<AppId, u32>,
    is_restored: bool,
}

impl TrafficHistory {
    pub(super) fn app_deleted(&mut self, id: &PathId) {
        if let Ok(id) = AppId::new(id.as_str()) {
            *self.deletions.entry(id).or_default() += 1;
        }
    }

    /// A restore may remove any app, or bring back one that had its port.
    pub(super) fn restored(&mut self) {
        self.is_restored = true;
    }

    /// Notes the port of an app. Returns the previous one if the app has lost it without being deleted.
    fn note_port(&mut self, id: &AppId, port: Option<u16>) -> Option<u16> {
        let before = match port {
            Some(port) => self.ports.insert(id.clone(), port),
            None => self.ports.remove(id),
        };
        let before = before.filter(|before| Some(*before) != port && !self.is_restored)?;
        let Some(deletions) = self.deletions.get_mut(id).filter(|count| **count > 0) else { return Some(before) };
        *deletions -= 1;
        None
    }
}

/// The name and the port of an app's backend.
fn backend_of<'a>(haproxy: &'a Haproxy, id: &AppId) -> Option<(&'a String, u16)> {
    let prefix = format!("{}_", id.stem());
    haproxy.running.backends.iter().find_map(|name| Some((name, name.strip_prefix(&prefix)?.parse().ok()?)))
}

impl Checker {
    /// haproxy-gen has brought HAProxy up to date with these apps.
    pub fn balancer_updated(&mut self, haproxy: &Haproxy, apps: &Apps) {
        for id in apps.keys().chain(self.traffic.ports.keys()).cloned().collect::<BTreeSet<AppId>>() {
            let port = backend_of(haproxy, &id).map(|(_, port)| port);
            // Renames and rollbacks remove the apps of the stack.
            if let Some(before) = self.traffic.note_port(&id, port).filter(|_| !is_in_stack(id.as_str())) {
                self.violate(Invariant::AnAppKeepsItsPort, format!("{id} had port {before}, and now has {port:?}"));
            }
        }
        for (key, _) in haproxy.running.servers.iter().filter(|(_, server)| server.state == ServerState::Ready) {
            let task = haproxy.tasks.get(key).and_then(|task| proto_types::TaskId::new(task.0.as_str()).ok());
            if !task.as_ref().is_some_and(|task| self.apps.has_passed(task)) {
                let detail = format!("{key} is ready, and {task:?} has never passed a health check");
                self.violate(Invariant::OnlyHealthyInstancesGetTraffic, detail);
            }
        }
    }

    /// haproxy-gen tells marathon-lite that nobody uses these tasks any more. After a restart, it does not wait for the
    /// sessions of unhealthy ones.
    pub fn balancer_releases(&mut self, haproxy: &Haproxy, apps: &Apps, tasks: &BTreeSet<TaskId>) {
        let is_unhealthy = |id: &TaskId| {
            apps.values().filter_map(|app| app.tasks.get(id)).any(|task| task.verdict != HealthState::Alive)
        };
        for (key, task) in haproxy.tasks.iter().filter(|(_, task)| tasks.contains(task) && !is_unhealthy(task)) {
            let server = haproxy.running.servers.get(key);
            if server.is_some_and(|server| server.state == ServerState::Ready || server.sessions > 0) {
                self.violate(Invariant::NoInstanceIsReleasedInUse, format!("{task} is released; {key} is {server:?}"));
            }
        }
    }
}

/// HAProxy has a backend for each app and no other; apps that want the same port count as one. The app's host name
/// leads there, and its servers are the running instances.
pub(super) fn haproxy_serves_the_healthy_instances(world: &World) -> Option<String> {
    let haproxy = &world.balancer.as_ref()?.haproxy;
    let (_, view) = world.marathon()?;
    let backends = &haproxy.running.backends;
    let balanced = || view.root.apps().filter(|app| app.run_once.is_none());
    let claims = balanced().map(|app| app.labels.get("HAPROXY_0_PORT").map_or(app.id.as_str(), String::as_str));
    let claims: BTreeSet<&str> = claims.collect();
    let served = balanced().filter_map(|app| Some((app, backend_of(haproxy, &AppId::new(app.id.as_str()).ok()?)?.0)));
    let served: Vec<_> = served.collect();
    if backends.len() != claims.len() || served.len() != claims.len() {
        return Some(format!("HAProxy has {backends:?} for {claims:?}"));
    }
    let running = running_by_app(world);
    served.into_iter().find_map(|(app, backend)| {
        if let Some(name) = app.labels.get("HAPROXY_0_VHOST") {
            let routed = haproxy.running.maps.get(&Map::Domains).and_then(|domains| domains.get(name)?.first());
            if routed != Some(backend) {
                return Some(format!("{name} leads to {routed:?}, not to {backend}"));
            }
        }
        let tasks = running.get(&app.id).into_iter().flatten();
        let mut wanted: Vec<_> = tasks
            .map(|(index, key)| {
                (resolve(&world.agent(*index).info.hostname), world.checker.evidence.port_of(key), ServerState::Ready)
            })
            .collect();
        let servers = haproxy.running.servers_of(backend);
        let mut found: Vec<_> = servers.map(|(_, server)| (server.address, Some(server.port), server.state)).collect();
        wanted.sort();
        found.sort();
        (found != wanted).then(|| format!("{backend} has {found:?}, not {wanted:?}"))
    })
}
