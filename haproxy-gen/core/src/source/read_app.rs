//! One app of an answer.

use super::{
    App, AppId, AppPort, CheckProtocol, HealthCheck, Network, Release, Releases, SkippedPart, TaskId, TaskState,
    json::{JsonNode, Malformed},
    read::ParsedApp,
    read_ports::{network_at, ports_at},
    read_task::task_at,
};
use imbl::{OrdMap, OrdSet};
use std::{collections::BTreeMap, sync::Arc};

/// Ports, health checks or labels beyond this are a mistake or an attack.
const MOST_PARTS: usize = 1_000;

/// A day: no health check is rarer.
const LONGEST_SECONDS: u64 = 86_400;

pub(super) fn app_at(place: &JsonNode<'_>, id: AppId, refused: &mut Vec<SkippedPart>) -> Result<ParsedApp, Malformed> {
    let mut app = with_releases(place, definition_at(place, &id)?)?;
    let changed_at = place.get("versionInfo").filter(|_| !place.has_key("releases"));
    let changed_at = changed_at.map(|info| info.text("lastConfigChangeAt")).transpose()?.flatten();
    let with_tasks = place.has_key("tasks");
    if let Some(tasks) = place.get("tasks") {
        for (index, value) in place.list("tasks")? {
            let place = tasks.element(index, value);
            match task_at(&place, &app) {
                Ok(Some(task)) => {
                    if place.text("state")?.is_some_and(|name| TaskState::is_unreachable(&name)) {
                        app.unreachable.insert(task.id.clone());
                    }
                    app.tasks.insert(task.id.clone(), Arc::new(task));
                }
                Ok(None) => {}
                Err(malformed) => {
                    let task = place.text("id").ok().flatten().unwrap_or_default();
                    refused.push(SkippedPart { app: Some(app.id.clone()), task: Some(task), malformed });
                }
            }
        }
    }
    Ok(ParsedApp { app: Arc::new(app), with_tasks, changed_at })
}

/// An app without its tasks. Its set of unready tasks only says whether it has a readiness check.
fn definition_at(place: &JsonNode<'_>, id: &AppId) -> Result<App, Malformed> {
    let network = network_at(place)?;
    let ports = ports_at(place, network)?;
    let app = App {
        id: id.clone(),
        instances: u32::try_from(place.count("instances", u64::from(u32::MAX))?.unwrap_or(1)).unwrap_or(u32::MAX),
        labels: labels_at(place)?,
        network,
        checks: checks_at(place, (network == Network::Bridge).then_some(&ports[..]))?,
        ports,
        tasks: OrdMap::new(),
        unready: (!place.list("readinessChecks")?.is_empty()).then(OrdSet::new),
        unreachable: OrdSet::new(),
        releases: Releases::default(),
    };
    for (what, number) in [("labels", app.labels.len()), ("ports", app.ports.len()), ("checks", app.checks.len())] {
        if number > MOST_PARTS {
            return Err(place.wrong(format!("has {number} {what}, and the limit is {MOST_PARTS}")));
        }
    }
    Ok(app)
}

/// The app with the definition that decides its routes, and with the other releases that marathon-lite lists.
fn with_releases(place: &JsonNode<'_>, current: App) -> Result<App, Malformed> {
    let mut others = Vec::new();
    let mut routed = None;
    if let Some(list) = place.get("releases") {
        for (index, value) in place.list("releases")? {
            let entry = list.element(index, value);
            let definition = definition_at(&entry.need("definition")?, &current.id)?;
            if entry.need("hasRoutes")?.as_bool()? {
                routed = Some(App { instances: current.instances, ..definition.clone() });
            }
            others.push((versions_at(&entry)?, definition));
        }
    }
    let has_readiness =
        others.iter().map(|(_, other)| other).chain([&current]).any(|release| release.unready.is_some());
    let (mut app, current) = match routed {
        Some(routed) => {
            let current = Release::new(&routed, &current);
            (routed, current)
        }
        None => (current, None),
    };
    let mut listed = BTreeMap::new();
    for (versions, definition) in others {
        let release = Release::new(&app, &definition);
        listed.extend(versions.into_iter().map(|version| (version, release.clone())));
    }
    app.releases = Releases { version: place.text("version")?, listed, current };
    app.unready = has_readiness.then(|| unready_at(place)).transpose()?;
    Ok(app)
}

fn versions_at(release: &JsonNode<'_>) -> Result<Vec<String>, Malformed> {
    let list = release.need("versions")?;
    let version = |(index, value)| Ok(list.element(index, value).as_text()?.to_owned());
    release.list("versions")?.into_iter().map(version).collect()
}

fn unready_at(place: &JsonNode<'_>) -> Result<OrdSet<TaskId>, Malformed> {
    let mut unready = OrdSet::new();
    if let Some(results) = place.get("readinessCheckResults") {
        for (index, value) in place.list("readinessCheckResults")? {
            let result = results.element(index, value);
            if !result.need("ready")?.as_bool()? {
                unready.insert(TaskId(result.need("taskId")?.as_text()?.to_owned()));
            }
        }
    }
    Ok(unready)
}

fn labels_at(place: &JsonNode<'_>) -> Result<BTreeMap<String, String>, Malformed> {
    let mut labels = BTreeMap::new();
    if let Some(place) = place.get("labels") {
        for (key, value) in place.entries()? {
            labels.insert(key.clone(), place.child(key, value).as_text()?.to_owned());
        }
    }
    Ok(labels)
}

/// `mapped` has the ports of an app in a bridge.
fn checks_at(place: &JsonNode<'_>, mapped: Option<&[AppPort]>) -> Result<Vec<HealthCheck>, Malformed> {
    let Some(list) = place.get("healthChecks") else {
        return Ok(Vec::new());
    };
    let read = |(index, value)| {
        let place = list.element(index, value);
        let check = check_at(&place)?;
        let protocol = place.text("protocol")?.unwrap_or_default();
        Ok(match mapped.zip(check.port).filter(|_| protocol.starts_with("MESOS_")) {
            Some((mapped, inner)) => from_outside(check, mapped, inner),
            None => check,
        })
    };
    place.list("healthChecks")?.into_iter().map(read).collect()
}

/// An agent asks a port inside the container. HAProxy can only repeat that where the port is mapped.
fn from_outside(check: HealthCheck, mapped: &[AppPort], inner: u16) -> HealthCheck {
    match (0..).zip(mapped).find(|(_, port)| port.container == Some(inner) && port.protocol.has_tcp()) {
        Some((index, _)) => HealthCheck { port_index: Some(index), port: None, ..check },
        None => HealthCheck { protocol: CheckProtocol::Other, ..check },
    }
}

fn check_at(place: &JsonNode<'_>) -> Result<HealthCheck, Malformed> {
    let protocol = match place.text("protocol")?.as_deref() {
        None | Some("HTTP" | "MESOS_HTTP") => CheckProtocol::Http,
        Some("HTTPS" | "MESOS_HTTPS") => CheckProtocol::Https,
        Some("TCP" | "MESOS_TCP") => CheckProtocol::Tcp,
        Some(_) => CheckProtocol::Other,
    };
    let seconds = |key: &str, default: u64| -> Result<u64, Malformed> {
        Ok(place.count(key, LONGEST_SECONDS)?.unwrap_or(default).max(1) * 1_000)
    };
    let index = place.count("portIndex", u64::from(u16::MAX))?;
    let port = place.port("port")?;
    Ok(HealthCheck {
        protocol,
        path: place.text("path")?,
        // Marathon means the first port if neither is named.
        port_index: index.and_then(|index| u32::try_from(index).ok()).or(port.is_none().then_some(0)),
        port,
        interval_ms: seconds("intervalSeconds", 60)?,
        timeout_ms: seconds("timeoutSeconds", 20)?,
        failures: u32::try_from(place.count("maxConsecutiveFailures", 1_000_000)?.unwrap_or(3)).unwrap_or(u32::MAX),
    })
}
