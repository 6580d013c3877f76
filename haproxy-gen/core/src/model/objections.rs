//! Tries the labels of unfinished releases before they decide the routes. Only a load balancer knows its own files and
//! ports, so marathon-lite would otherwise replace the working instances with some that get no traffic.

use super::{Model, Options, build};
use crate::{
    labels::Effect,
    source::{AppId, Apps},
};
use std::{collections::BTreeMap, sync::Arc};

/// Why a version of an app would lose a port that is served now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Objection {
    pub version: String,
    pub reason: String,
}

pub type Objections = BTreeMap<AppId, Objection>;

/// `served` is the model of these apps and options.
#[must_use]
pub fn objections(apps: &Apps, served: &Model, options: &Options) -> Objections {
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
    let reports = if kept.is_empty() { Vec::new() } else { build(&next, options).reports };
    for report in reports.iter().filter(|one| matches!(one.effect, Effect::PortLeftOut | Effect::AppLeftOut)) {
        let Some((version, ports)) = kept.get(&report.app) else { continue };
        if report.port.is_none_or(|port| ports.contains(&(port as usize))) {
            let reason = format!("{}: {}; {}", report.label, report.why, report.remedy);
            objections.entry(report.app.clone()).or_insert(Objection { version: (*version).to_owned(), reason });
        }
    }
    objections
}
