//! Tries the labels of unfinished releases before they decide the routes. Only a load balancer knows its own files and
//! ports, so marathon-lite would otherwise replace the working instances with some that get no traffic.

use super::{Listener, Model, Options, Report, build, is_in_use};
use crate::{
    labels::Effect,
    source::{AppId, Apps},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Why a version of an app would lose a port that is served now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Objection {
    pub version: String,
    pub reason: String,
}

pub type Objections = BTreeMap<AppId, Objection>;

/// `served` is the model of these apps and options. `is_taken` says whether any program listens somewhere.
#[must_use]
pub fn objections(apps: &Apps, served: &Model, options: &Options, is_taken: &dyn Fn(Listener) -> bool) -> Objections {
    let mut next = apps.clone();
    // The new index of each port that is served now.
    let mut kept = BTreeMap::new();
    for service in served.services.values() {
        let Some((version, release)) = apps.get(&service.app).and_then(|app| app.pending_release()) else { continue };
        let (_, ports) = kept.entry(&service.app).or_insert_with(|| {
            next.insert(service.app.clone(), Arc::new(release.definition.clone()));
            (version, Vec::new())
        });
        ports.extend(release.index_of(service.index as usize));
    }
    let mut objections = Objections::new();
    let reports = if kept.is_empty() { Vec::new() } else { try_out(&next, served, options, is_taken) };
    for report in reports.iter().filter(|report| matches!(report.effect, Effect::PortLeftOut | Effect::AppLeftOut)) {
        let Some((version, ports)) = kept.get(&report.app) else { continue };
        if report.port.is_none_or(|port| ports.contains(&(port as usize))) {
            let reason = report.reason();
            objections.entry(report.app.clone()).or_insert(Objection { version: (*version).to_owned(), reason });
        }
    }
    objections
}

/// What the load balancer would report about these apps.
fn try_out(apps: &Apps, served: &Model, options: &Options, is_taken: &dyn Fn(Listener) -> bool) -> Vec<Report> {
    let listeners = |model: &Model| -> BTreeSet<Listener> {
        model
            .services
            .values()
            .filter(|service| service.listens)
            .map(|service| (service.port, service.address))
            .collect()
    };
    let trial = build(apps, options);
    let own = listeners(served);
    let mut taken = listeners(&trial.model);
    taken.retain(|listener| !is_in_use(&own, *listener) && is_taken(*listener));
    if taken.is_empty() {
        return trial.reports;
    }
    build(apps, &Options { taken_ports: &options.taken_ports | &taken, ..options.clone() }).reports
}
